"""`save` under access rules, with hidden members, and beside other writers."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

import httpx
import pytest
from conftest import numbers
from faults import Faulty

import vivarium_db
from vivarium_db import Meta, Vivarium, _snapshots, errors

SCHEMA = """
type User @collection @access(to: [READ, UPDATE, SUBSCRIBE], role: "app", where: { open: { eq: true } }) {
  id: ID! open: Boolean! badge: Badge @relation(inverse: "user") boss: User
}
type Badge @collection @access(to: [READ, UPDATE], role: "app", where: { open: { eq: true } }) {
  id: ID! open: Boolean! user: User! @relation(inverse: "badge")
}
type Place { city: String! country: String! @default(value: "DE") pin: String @hidden keeper: User extra: JSON }
type Step { text: String! minutes: Int by: User }
type Task @collection @access(to: [READ, UPDATE], role: "app") {
  id: ID!
  name: String @unique
  role: String @access(to: [READ])
  owner: User!
  helpers: [User!]!
  data: JSON
  place: Place
  steps: [Step!]
  updatedAt: DateTime! @updatedAt
}
"""
RATE = "0.12345678901234567890123"


@dataclass
class Step:
    text: str


@dataclass
class Task:
    name: str | None = None
    role: str | None = None
    owner: str | None = None
    steps: list[Step] | None = field(default_factory=list)
    id: str | None = None


@dataclass
class VersionedTask:
    name: str | None = None
    meta: Meta | None = None
    id: str | None = None


@dataclass
class Tasks:
    admin: Vivarium
    app: Vivarium
    http: httpx.Client
    id: str
    hidden: str
    visible: str

    def exported(self) -> str:
        return self.http.get("/admin/export", params={"collection": "Task"}).text


@pytest.fixture(scope="module")
def server() -> Iterator[Vivarium]:
    """Requests without a key stay an admin's, although the schema has rules."""
    with vivarium_db.start(arguments=["--dev-access"]) as db:
        yield db


@pytest.fixture
def tasks(server: Vivarium) -> Iterator[Tasks]:
    """A task whose owner is hidden from the role `app`."""
    admin = server.create_database(f"test-{next(numbers)}")
    admin.apply_schema(SCHEMA)
    hidden, visible = (user["id"] for user in admin.collection("users").create_many([{"open": False}, {"open": True}]))
    with httpx.Client(base_url=admin.url) as http, httpx.Client(headers={"vivarium-as": "role=app"}) as as_app:
        body = f"""{{
            "name": "a", "role": "r", "owner": "{hidden}", "data": {{"rate": {RATE}, "list": [{{"rate": {RATE}}}]}},
            "place": {{"city": "Ulm", "country": "AT", "pin": "1234", "keeper": "{hidden}"}},
            "steps": [{{"text": "one", "minutes": 5, "by": "{hidden}"}}, {{"text": "two", "by": "{visible}"}}]
        }}"""
        created = http.post("/rest/tasks", content=body, headers={"content-type": "application/json"})
        yield Tasks(admin, Vivarium(admin.url, http=as_app), http, created.json()["id"], hidden, visible)


def test_only_changed_attributes_are_sent(tasks: Tasks) -> None:
    network = Faulty()
    collection = network.client(tasks.admin).collection("tasks", Task)
    task = collection.get(tasks.id)
    tasks.admin.collection("tasks").patch(tasks.id, role="newer")
    assert collection.save(task).role == "newer"
    task.name = "b"
    collection.save(task)
    assert [(request.method, request.content) for request in network.requests if request.method != "GET"] == [
        ("PATCH", b'{"name":"b"}')
    ]


def test_a_null_that_was_hidden_is_kept_when_it_becomes_visible(tasks: Tasks) -> None:
    collection = tasks.app.collection("tasks", Task)
    task = collection.get(tasks.id)
    assert task.owner is None
    tasks.admin.collection("users").patch(tasks.hidden, open=True)
    task.name = "b"
    assert collection.save(task).owner == tasks.hidden


def test_a_protected_field_is_refused_only_if_it_has_changed(tasks: Tasks) -> None:
    collection = tasks.app.collection("tasks")
    task = collection.get(tasks.id)
    collection.patch(task, name="b")
    assert collection.save(task | {"name": "c"})["name"] == "c"
    with pytest.raises(errors.BadUserInputError, match="/role"):
        collection.save(task | {"role": "root"})


def test_json_keeps_its_digits_and_nulls_beside_a_merge_and_relations(tasks: Tasks) -> None:
    collection = tasks.app.collection("tasks", fields=["*", "_meta", "helpers"])
    task = collection.get(tasks.id)
    task["data"]["none"], task["data"]["list"][0]["new"], task["place"]["city"] = None, True, "Bonn"
    task["helpers"] = [tasks.visible]
    assert collection.save(task) == collection.get(tasks.id)
    assert task["helpers"]["nodes"] == [{"id": tasks.visible}]
    assert f'"data":{{"rate":{RATE},"list":[{{"rate":{RATE},"new":true}}],"none":null}}' in tasks.exported()
    assert f'"city":"Bonn","country":"AT","pin":"1234","keeper":"{tasks.hidden}"' in tasks.exported()

    tasks.admin.collection("tasks").create({"name": "taken", "owner": tasks.hidden})
    with pytest.raises(errors.UniqueViolationError) as raised:
        collection.save(task | {"name": "taken", "data": {"other": None}})
    assert raised.value.details["pointer"] == "/name"


def test_a_new_embedded_value_gets_its_defaults(tasks: Tasks) -> None:
    collection = tasks.app.collection("tasks")
    task = collection.save(collection.get(tasks.id) | {"place": None})
    task["place"] = {"city": "Rome", "keeper": {"id": tasks.visible}, "extra": {"a": None}}
    assert collection.save(dict(task))["place"] == task["place"] | {"country": "DE"}


def test_a_list_is_not_replaced_if_that_could_erase_something(tasks: Tasks) -> None:
    before = tasks.exported()
    plain, modelled = tasks.app.collection("tasks"), tasks.admin.collection("tasks", Task)
    task, model = plain.get(tasks.id), modelled.get(tasks.id)
    task["steps"][1]["text"] = "second"
    with pytest.raises(ValueError, match=r"'steps\.by', whose null may be a record that is hidden"):
        plain.save(task)
    model.steps = [Step("first"), Step("two")]
    with pytest.raises(ValueError, match=r"'steps\.minutes', which was not read"):
        modelled.save(model)
    with pytest.raises(ValueError, match=r"'pin', which is hidden"):
        plain.save(plain.get(tasks.id) | {"place": {"city": "Rome"}})
    assert tasks.exported() == before

    task = plain.get(tasks.id)
    task["steps"].append({"text": "three"})
    plain.save(task)
    model = modelled.get(tasks.id)
    model.steps = [Step("three"), Step("one")]
    modelled.save(model)
    assert tasks.admin.collection("tasks").get(tasks.id)["steps"] == [
        {"text": "three", "minutes": None, "by": None},
        {"text": "one", "minutes": 5, "by": {"id": tasks.hidden}},
    ]


def test_a_schema_change_is_noticed(tasks: Tasks) -> None:
    collection = tasks.admin.collection("tasks")
    task = collection.get(tasks.id)
    del task["steps"][0]
    collection.save(task)
    tasks.admin.apply_schema(SCHEMA.replace("minutes: Int", "minutes: Int note: String @hidden"))
    task["steps"][0]["text"] = "second"
    with pytest.raises(ValueError, match="'note', which is hidden"):
        collection.save(task)


def test_a_hidden_record_that_stores_the_relation_stays_linked(tasks: Tasks) -> None:
    badge = tasks.admin.collection("badges").create({"open": False, "user": tasks.visible})
    user = tasks.app.collection("users", fields=["*", "badge"]).get(tasks.visible)
    assert user["badge"] is None
    network = Faulty()
    with httpx.Client(transport=network, headers={"vivarium-as": "role=app"}) as http:
        Vivarium(tasks.app.url, http=http).collection("users").save(user)
    assert "PATCH" not in [request.method for request in network.requests]
    assert tasks.admin.collection("badges").get(badge) == badge


def test_an_unchanged_model_with_an_old_version_is_refused(tasks: Tasks) -> None:
    collection = tasks.app.collection("tasks", VersionedTask)
    task = collection.get(tasks.id)
    version = task.meta
    assert collection.save(task).meta == version
    collection.patch(task, name="b")
    with pytest.raises(errors.PreconditionFailedError):
        collection.save(task)


def test_a_snapshot_is_freed_with_its_model(tasks: Tasks) -> None:
    task = tasks.app.collection("tasks", Task).get(tasks.id)
    key = id(task)
    assert key in _snapshots._snapshots
    del task
    gc.collect()
    assert key not in _snapshots._snapshots


@pytest.mark.parametrize("role", ["admin", "app"])
def test_changes_select_only_the_references_that_a_record_stores(tasks: Tasks, role: str) -> None:
    """Any other relation would need the history of its collection."""
    after = tasks.admin.version
    tasks.admin.collection("users").patch(tasks.visible, boss=tasks.visible)
    users = getattr(tasks, role).collection("users")
    with closing(users.changes(after=after)) as batches:
        changes: list[Any] = next(batches).changes
    assert changes[0].record == users.get(tasks.visible)
    assert changes[0].record.keys() == {"id", "open", "boss"}
