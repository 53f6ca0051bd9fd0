"""Fields that are computed from other records are read, filtered and sorted by, and never written."""

from __future__ import annotations

from contextlib import closing
from dataclasses import dataclass, field

import pytest
from conftest import numbers

from vivarium_db import Vivarium

SCHEMA = """
union Thing = Part | Shelf
type Shelf @collection { id: ID! }
type Part @collection {
  id: ID! name: String! grams: Int! shelf: Shelf
  parent: Part @relation(inverse: "parts") parts: [Part!]! @relation(inverse: "parent")
  weight: Int! @computed(expr: "sum(subtree.grams)")
  heaviest: Part @computed(expr: "parts", orderBy: { grams: DESC })
  subtree: [Part!]! @computed(expr: "reach(parts, 0)")
  place: Thing @computed(expr: "coalesce(parent, shelf)")
}
"""


@dataclass
class Part:
    name: str
    grams: int
    parent: Part | None = None
    weight: int | None = None
    heaviest: Part | None = None
    subtree: list[Part] = field(default_factory=list)
    id: str | None = None


@pytest.fixture
def db(server: Vivarium) -> Vivarium:
    name = f"test-{next(numbers)}"
    server.admin("mutation ($name: String!) { createDatabase(name: $name) { name } }", {"name": name})
    db = server.database(name)
    db.apply_schema(SCHEMA)
    return db


def test_models_read_derived_fields_and_save_leaves_them_out(db: Vivarium) -> None:
    parts = db.collection("parts", Part, include=["subtree"])
    bike = parts.save(Part("bike", 100))
    wheel = parts.save(Part("wheel", 20, bike))
    assert bike.id
    bike.name = "cycle"
    parts.save(bike)
    assert (bike.weight, [part.name for part in bike.subtree]) == (120, ["cycle", "wheel"])
    assert bike.heaviest
    assert bike.heaviest.id == wheel.id
    assert [part.name for part in parts.find(weight__gt=5, order_by="weight")] == ["wheel", "cycle"]
    assert parts.save(Part("copy", 200, weight=1, id=bike.id)).weight == 220


def test_dicts_and_their_changes_have_derived_fields_only_on_request(db: Vivarium) -> None:
    parts = db.collection("parts")
    with closing(parts.changes()) as batches:
        next(batches)
        bike = parts.create({"name": "bike", "grams": 100})
        assert "weight" not in bike
        assert next(change.record for batch in batches for change in batch.changes) == bike
    weighed = db.collection("parts", fields=["*", "weight"])
    assert weighed.save(weighed.get(bike["id"]) | {"grams": 7})["weight"] == 7
