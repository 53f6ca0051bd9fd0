"""LlamaIndex's store for PostgreSQL with its HNSW settings, through psycopg2 and asyncpg."""

import asyncio
import math
from typing import Any

from llama_index.core.schema import NodeRelationship, RelatedNodeInfo, TextNode
from llama_index.core.vector_stores.types import FilterOperator, MetadataFilter, MetadataFilters, VectorStoreQuery
from llama_index.vector_stores.postgres import PGVectorStore

from corpus import DIMENSIONS, QUESTION, TEXTS, cosine_distance, embed, nearest
from steps import DATABASE_URL, rows, same

NODES = [
    TextNode(
        id_=name,
        text=text,
        metadata=metadata,
        embedding=embed(text),
        relationships={NodeRelationship.SOURCE: RelatedNodeInfo(node_id=metadata["topic"])},
    )
    for name, (text, metadata) in TEXTS.items()
]
FILTERS: list[tuple[str, FilterOperator, Any, list[str]]] = [
    ("topic", FilterOperator.EQ, "pets", ["cats", "dogs"]),
    ("page", FilterOperator.GTE, 3, ["bread", "taxes"]),
    ("topic", FilterOperator.NIN, ["pets", "food"], ["taxes"]),
    ("topic", FilterOperator.TEXT_MATCH_INSENSITIVE, "OO", ["bread"]),
    ("tags", FilterOperator.CONTAINS, "home", ["cats", "bread"]),
    ("tags", FilterOperator.ALL, ["home", "fur"], ["cats"]),
    ("draft", FilterOperator.IS_EMPTY, None, ["cats", "dogs", "bread"]),
]


def open_store(table: str, operator_class: str, **options: Any) -> PGVectorStore:
    return PGVectorStore.from_params(
        connection_string=DATABASE_URL.replace("postgresql:", "postgresql+psycopg2:"),
        async_connection_string=DATABASE_URL.replace("postgresql:", "postgresql+asyncpg:"),
        table_name=table,
        embed_dim=DIMENSIONS,
        hnsw_kwargs={
            "hnsw_m": 16,
            "hnsw_ef_construction": 64,
            "hnsw_ef_search": 40,
            "hnsw_dist_method": operator_class,
        },
        **options,
    )


def question(filters: MetadataFilters | None = None) -> VectorStoreQuery:
    return VectorStoreQuery(query_embedding=embed(QUESTION), similarity_top_k=3, filters=filters)


async def use(table: str, operator_class: str, **options: Any) -> None:
    store = open_store(table, operator_class, **options)
    store.add(NODES[:2])
    await store.async_add(NODES[2:])
    # The store only logs a statement of its setup that fails.
    [(definition,)] = rows(f"SELECT indexdef FROM pg_indexes WHERE indexname = 'data_{table}_embedding_idx'")
    assert definition.endswith(f"USING hnsw (embedding {operator_class}) WITH (m='16', ef_construction='64')"), (
        definition
    )
    for found in [store.query(question()), await store.aquery(question())]:
        same(found.ids, nearest()[:3])
        for name, similarity in zip(nearest(), found.similarities or [], strict=False):
            assert math.isclose(1 - similarity, cosine_distance(name), abs_tol=1e-3), found
    for key, operator, value, expected in FILTERS:
        filters = MetadataFilters(filters=[MetadataFilter(key=key, operator=operator, value=value)])
        same((operator, store.query(question(filters)).ids), (operator, nearest(*expected)))
        same((operator, (await store.aquery(question(filters))).ids), (operator, nearest(*expected)))
    await store.close()

    store = open_store(table, operator_class, **options)
    store.delete("pets")
    await store.adelete_nodes(["taxes"])
    same(store.query(question()).ids, ["bread"])
    await store.close()


asyncio.run(use("plain", "vector_cosine_ops"))
keys = {("topic", "text"), ("page", "float"), ("tags", "text[]")}
asyncio.run(use("halves", "halfvec_cosine_ops", use_halfvec=True, use_jsonb=True, indexed_metadata_keys=keys))
