"""LangChain's two stores for pgvector, on psycopg and on asyncpg, and asyncpg with pgvector's codecs."""

import asyncio
import math
import uuid
from typing import Any

import asyncpg
from langchain_core.documents import Document
from langchain_core.embeddings import Embeddings
from langchain_postgres import Column, PGEngine, PGVector, PGVectorStore
from langchain_postgres.v2.indexes import HNSWIndex, HNSWQueryOptions, IVFFlatIndex
from pgvector.asyncpg import register_vector

from corpus import DIMENSIONS, QUESTION, TEXTS, cosine_distance, embed, nearest
from servers import POSTGRES_BIN
from steps import DATABASE_URL, GRAPHQL_URL, rows, same, succeed

DOCUMENTS = [
    Document(text, id=str(uuid.uuid5(uuid.NAMESPACE_OID, name)), metadata={"name": name, **metadata})
    for name, (text, metadata) in TEXTS.items()
]
FILTERS: list[tuple[dict[str, Any], list[str]]] = [
    ({"topic": "pets"}, ["cats", "dogs"]),
    ({"topic": {"$ne": "pets"}}, ["bread", "taxes"]),
    ({"page": {"$gt": 1}}, ["dogs", "bread", "taxes"]),
    ({"page": {"$between": [2, 3]}}, ["dogs", "bread"]),
    ({"topic": {"$in": ["food", "money"]}}, ["bread", "taxes"]),
    ({"topic": {"$nin": ["food", "money"]}}, ["cats", "dogs"]),
    ({"topic": {"$ilike": "F%"}}, ["bread"]),
    ({"draft": {"$exists": True}}, ["taxes"]),
    ({"$or": [{"page": 1}, {"$and": [{"topic": "food"}, {"page": {"$lte": 3}}]}]}, ["cats", "bread"]),
    ({"$not": {"topic": "pets"}}, ["bread", "taxes"]),
]


class Words(Embeddings):
    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return list(map(embed, texts))

    def embed_query(self, text: str) -> list[float]:
        return embed(text)


def url(driver: str) -> str:
    return DATABASE_URL.replace("postgresql:", f"postgresql+{driver}:")


def names(documents: list[Document]) -> list[str]:
    return [document.metadata["name"] for document in documents]


async def searches(store: PGVector | PGVectorStore) -> None:
    ids = [str(document.id) for document in DOCUMENTS]
    for _ in range(2):
        await store.aadd_documents(DOCUMENTS, ids=ids)
    scored = await store.asimilarity_search_with_score(QUESTION, k=3)
    same(names([document for document, _ in scored]), nearest()[:3])
    assert all(math.isclose(score, cosine_distance(it.metadata["name"]), abs_tol=1e-6) for it, score in scored), scored
    for condition, expected in FILTERS:
        found = await store.asimilarity_search(QUESTION, filter=condition)
        same((condition, names(found)), (condition, nearest(*expected)))
    same(names(await store.amax_marginal_relevance_search(QUESTION, k=2))[0], "cats")
    await store.adelete(ids[:1])
    same(names(await store.aget_by_ids(ids[:2])), ["dogs"])


def first_store() -> None:
    store = PGVector.from_documents(DOCUMENTS, Words(), connection=url("psycopg"), collection_name="notes")
    same(names(store.similarity_search(QUESTION, k=2, filter={"page": {"$gt": 1}})), nearest()[1:3])
    store.delete_collection()
    same(rows("SELECT count(*) FROM langchain_pg_embedding"), [(0,)])
    asyncio.run(searches(PGVector(Words(), connection=url("psycopg"), async_mode=True)))
    # asyncpg takes one statement at a time, and the store sends two to create the extension.
    options = {"async_mode": True, "create_extension": False, "pre_delete_collection": True}
    asyncio.run(searches(PGVector(Words(), connection=url("asyncpg"), **options)))


async def second_store(driver: str) -> None:
    engine, table = PGEngine.from_connection_string(url(driver)), f"chunks_{driver}"
    await engine.ainit_vectorstore_table(table, DIMENSIONS, metadata_columns=[Column("topic", "TEXT")])
    store = await PGVectorStore.create(
        engine, Words(), table, metadata_columns=["topic"], index_query_options=HNSWQueryOptions(ef_search=80)
    )
    await store.aapply_vector_index(HNSWIndex(m=8), concurrently=True)
    assert await store.ais_valid_index()
    await searches(store)
    await store.areindex()
    await store.adrop_vector_index()
    assert not await store.ais_valid_index()
    await store.aapply_vector_index(IVFFlatIndex(name=f"{table}_pets", lists=1, partial_indexes="topic = 'pets'"))
    await engine.close()


async def codecs(schema: str) -> None:
    connection = await asyncpg.connect(DATABASE_URL)
    await register_vector(connection, schema=schema)
    row = await connection.fetchrow("SELECT $1::vector, $2::halfvec", [1.5, 2], [0.1, -2])
    same((list(row[0]), row[1].to_list()), ([1.5, 2], [0.0999755859375, -2]))
    await connection.close()


def dump() -> None:
    """A dump makes the same indexes again, and leaves the types to their extension."""
    psql = [str(POSTGRES_BIN / "psql"), "--no-psqlrc", "--set=ON_ERROR_STOP=1"]
    trigrams = "CREATE EXTENSION pg_trgm; CREATE INDEX ON chunks_asyncpg USING gin (content gin_trgm_ops)"
    succeed(*psql, DATABASE_URL, f"--command={trigrams}", "--command=CREATE DATABASE copy")
    text = succeed(str(POSTGRES_BIN / "pg_dump"), "--no-owner", DATABASE_URL)
    assert "CREATE EXTENSION IF NOT EXISTS vector WITH SCHEMA public" in text and "CREATE TYPE" not in text, text
    copy = DATABASE_URL.removesuffix("main") + "copy"
    succeed(*psql, copy, stdin=text)
    indexes = "SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1"
    same(rows(indexes, copy), rows(indexes))
    same(sum("USING ivfflat" in row[0] or "gin_trgm_ops" in row[0] for row in rows(indexes)), 3)


def main() -> None:
    first_store()
    for driver in ["psycopg", "asyncpg"]:
        asyncio.run(second_store(driver))
    for schema in ["public", "pg_catalog"] if GRAPHQL_URL else ["public"]:
        asyncio.run(codecs(schema))
    dump()


main()
