"""Law: saving what was read changes nothing, and saving one changed value changes no other. Hidden is not null.

Schemas, rules, roles, data and models are drawn. The admin's export, which has hidden values too, is the oracle.
"""

import copy
import json
import random
import re
from collections.abc import Iterator
from dataclasses import dataclass, field, is_dataclass, make_dataclass
from datetime import datetime
from decimal import Decimal
from functools import partial
from typing import Any

import properties
import pydantic
import pytest
from properties import Clients

from vivarium_db import Ref, Vivarium, _snapshots, errors

CASES_PER_SEED = 12
RULES = {
    "plain": "",
    "masked": "@access(to: [READ], where: { open: { eq: true } }) @access(to: [UPDATE])",
    "protected": "@access(to: [READ])",
    "hidden": "@hidden",
}
NUMBERS = ("1", "1.10", "0.12345678901234567890123", "9007199254740993", "-2.5")
HINTS = {"String": str, "Int": int, "Decimal": Decimal, "DateTime": datetime, "JSON": Any}
Path = tuple[str | int, ...]


@dataclass
class Field:
    name: str
    kind: str
    rule: str = "plain"
    is_list: bool = False
    members: list["Field"] = field(default_factory=list)

    def sdl(self) -> str:
        return f"{self.name}: {f'[{self.kind}!]' if self.is_list else self.kind} {RULES[self.rule]}"


def draw_fields(rng: random.Random, owner: str, depth: int) -> list[Field]:
    fields = []
    for number in range(rng.randint(4, 7) if depth == 0 else rng.randint(2, 4)):
        kind = rng.choice([*HINTS, "JSON", "Person", "Person", *["embedded"] * (6, 2, 0)[depth]])
        rules = ["plain"] * 4 + ["hidden"] * (number > 0) + ["masked", "masked", "protected"] * (depth == 0)
        drawn = Field(f"f{number}", kind, rng.choice(rules), kind != "Person" and rng.random() < 0.3)
        if kind == "Person" and drawn.rule in ("masked", "hidden"):
            drawn.rule = "plain"
        if kind == "embedded":
            drawn.kind = f"{owner}E{number}"
            drawn.members = draw_fields(rng, drawn.kind, depth + 1)
        fields.append(drawn)
    return fields


def embedded_types(fields: list[Field]) -> Iterator[str]:
    for each in fields:
        if each.members:
            yield f"type {each.kind} {{ {' '.join(member.sdl() for member in each.members)} }}"
            yield from embedded_types(each.members)


def draw_schema(rng: random.Random, fields: list[Field]) -> str:
    visible = rng.choice(["", ", where: { open: { eq: true } }", ", where: { open: { eq: true } }"])
    return f"""
        type Person @collection @access(to: [READ], role: "app"{visible}) {{ id: ID! open: Boolean! }}
        type Item @collection @access(to: [READ, UPDATE], role: "app") {{
          id: ID! open: Boolean! other: Int! at: DateTime! @updatedAt {" ".join(each.sdl() for each in fields)}
        }}
        {" ".join(embedded_types(fields))}"""


def draw_json(rng: random.Random, depth: int = 0) -> Any:
    """Numbers are marked strings, so that they reach the server with all their digits."""
    form = rng.choice(
        ["object"] * (4, 2, 0)[depth] + ["list"] * (depth < 2) + ["number", "text"] + ["null"] * (depth > 0)
    )
    if form == "object":
        return {name: draw_json(rng, depth + 1) for name in rng.sample("abcd", rng.randint(1, 3))}
    if form == "list":
        return [draw_json(rng, depth + 1) for _ in range(rng.randint(0, 3))]
    return {"number": f"#{rng.choice(NUMBERS)}", "text": "x", "null": None}[form]


def draw_value(rng: random.Random, of: Field, people: list[str], *, is_element: bool = False) -> Any:
    if not is_element and rng.random() < 0.12:
        return None
    if of.is_list and not is_element:
        return [draw_value(rng, of, people, is_element=True) for _ in range(rng.randint(0, 3))]
    if of.members:
        return {member.name: draw_value(rng, member, people) for member in of.members}
    if of.kind == "JSON":
        return draw_json(rng)
    texts = {"String": ["a", "🌱"], "Decimal": ["1.50", "0.1234567890123456789012"], "Person": people}
    others: dict[str, Any] = {"Int": [0, 1, 7], "DateTime": ["2026-01-01T00:00:00Z", "2026-02-03T04:05:06.000007Z"]}
    return rng.choice((texts | others)[of.kind])


def draw_model(rng: random.Random, fields: list[Field], library: str, extra: dict[str, Any]) -> Any:
    """A model with some of the readable fields."""
    hints = dict(extra)
    for each in fields:
        if each.rule != "hidden" and (not hints or rng.random() < 0.8):
            hint: Any = draw_model(rng, each.members, library, {}) if each.members else HINTS.get(each.kind)
            hint = hint or (str if library == "pydantic" else rng.choice([str, Ref]))
            hints[each.name] = (list[hint] if each.is_list else hint) | None
    if library == "pydantic":
        definitions: dict[str, Any] = {name: (hint, None) for name, hint in hints.items()}
        return pydantic.create_model("Model", **definitions)
    members = [(name, hint, field(default=None)) for name, hint in hints.items()]
    return make_dataclass("Model", members, slots=library == "slots")


def members_of(value: Any) -> dict[Any, Any]:
    if isinstance(value, list):
        return dict(enumerate(value))
    if is_dataclass(value) or isinstance(value, pydantic.BaseModel):
        return {name: getattr(value, name) for name in type(value).__annotations__}
    return value if isinstance(value, dict) else {}


def places(value: Any, fields: list[Field], path: Path) -> Iterator[tuple[Path, Field]]:
    """The values in a record that a program can change."""
    for each in fields:
        if each.name in members_of(value):
            member, below = members_of(value)[each.name], (*path, each.name)
            yield below, each
            elements = enumerate(member or []) if each.is_list else ()
            for place, one in [((*below, at), one) for at, one in elements] if each.is_list else [(below, member)]:
                yield from json_places(one, place) if each.kind == "JSON" else places(one, each.members, place)


def json_places(value: Any, path: Path) -> Iterator[tuple[Path, Field]]:
    if isinstance(value, dict):
        yield (*path, "new"), Field("new", "member")
    for step, member in members_of(value).items():
        yield (*path, step), Field(str(step), "member")
        yield from json_places(member, (*path, step))


def at(value: Any, path: Path) -> Any:
    return at(members_of(value).get(path[0]), path[1:]) if path else value


def assign(record: Any, path: Path, value: Any) -> None:
    holder = at(record, path[:-1])
    if hasattr(holder, "__setitem__"):
        holder[path[-1]] = value
    else:
        setattr(holder, str(path[-1]), value)


class World:
    def __init__(self, rng: random.Random, db: Vivarium, fields: list[Field], clients: Clients) -> None:
        self.rng, self.db, self.fields, self.clients = rng, db, fields, clients
        self.keys = {role: db.create_key(role, role) for role in ("admin", "app")}
        self.people = [one["id"] for one in db.collection("people").create_many([{"open": True}, {"open": False}])]

    def request(self, method: str, path: str, body: str | None = None) -> str:
        headers = {"authorization": f"Bearer {self.keys['admin']}", "content-type": "application/json"}
        response = self.clients.http.request(method, self.db.url + path, content=body, headers=headers)
        assert response.is_success, response.text
        return response.text

    def stored(self) -> dict[str, Any]:
        item: dict[str, Any] = json.loads(
            self.request("GET", "/admin/export?collection=Item"), parse_float="#{}".format
        )
        return item

    def read(self, role: str, item_id: str) -> tuple[Any, Any, str]:
        rng, form = self.rng, self.rng.choice(["dict", "dict", "paths", "dataclass", "slots", "pydantic"])
        client = self.clients.draw(rng, self.db.url, self.keys[role])
        if form == "dict":
            items = client.collection("items")
        elif form == "paths":
            readable = [each for each in self.fields if each.rule != "hidden"]
            paths = [f"{each.name}.f0" if each.members else each.name for each in readable]
            items = client.collection("items", fields=[*paths, "other", "at"])
        else:
            extra = {"id": str | None, "other": int | None, "at": datetime | None}
            items = client.collection("items", draw_model(rng, self.fields, form, extra))
        return items, self.clients.run(items.get(item_id)), form

    def edit(self, record: Any, expected: dict[str, Any]) -> Path | None:
        """Changes at most one value, in the record and in what the export should become."""
        rng, found = self.rng, list(places(record, self.fields, ()))
        if not found or rng.random() < 0.25:
            return None
        path, of = rng.choice(found)
        old = at(record, path)
        if of.is_list and old and rng.random() < 0.7:
            if of.members and rng.random() < 0.5 and isinstance(old[0], dict):
                old.append({})
                at(expected, path).append(dict.fromkeys(member.name for member in of.members))
            else:
                del old[0], at(expected, path)[0]
            return path
        values = {"String": "new", "Int": 99, "JSON": {"k": rng.choice([1, None])}, "member": rng.choice(["new", True])}
        new = None if of.is_list or rng.random() < 0.3 else values.get(of.kind)
        if new is None and old is None:
            return None
        assign(record, path, copy.deepcopy(new))
        assign(expected, path, new)
        return path

    def may_refuse(self, role: str, path: Path, error: Exception) -> bool:
        """A value that must be replaced whole cannot keep what the caller has not read."""
        top = next(each for each in self.fields if each.name == path[0])
        if isinstance(error, errors.BadUserInputError):
            return role == "app" and top.rule == "protected"
        owners, replaces = self.fields, role == "app" and top.rule == "masked"
        for step in path:
            of = next((each for each in owners if each.name == step), None)
            if of:
                owners, replaces = of.members, replaces or of.is_list or of.kind == "JSON"
        return replaces and bool(top.members) and "could erase" in str(error)

    def check_case(self) -> None:
        rng, role = self.rng, self.rng.choice(["admin", "app", "app"])
        data = {each.name: draw_value(rng, each, self.people) for each in self.fields}
        body = json.dumps(data | {"open": rng.random() < 0.6, "other": 0})
        item_id = json.loads(self.request("POST", "/rest/items", re.sub(r'"#([^"]+)"', r"\1", body)))["id"]
        items, record, form = self.read(role, item_id)
        # Only these forms remember what was read. The others write all that they hold.
        if form in ("dataclass", "pydantic") and rng.random() < 0.8:
            self.db.collection("items").patch(item_id, open=True, other=1)
        elif rng.random() < 0.3:
            self.db.collection("items").patch(item_id, other=0)
        before = self.stored()
        expected = copy.deepcopy(before)
        path = self.edit(record, expected)
        case = f"{role} saves {path} of the {form} {record} over {before}"
        try:
            self.clients.run(items.save(record))
        except (ValueError, errors.BadUserInputError) as error:
            if path is None or not self.may_refuse(role, path, error):
                raise AssertionError(f"refused without a reason: {case}") from error
            path, expected = None, before
        after = self.stored()
        assert after == expected | ({"at": after["at"]} if path else {}), f"other values have changed: {case}"
        self.request("DELETE", f"/rest/items/{item_id}")


def law(server: Vivarium, clients: Clients, rng: random.Random) -> None:
    fields = draw_fields(rng, "Item", 0)
    with properties.database(server, draw_schema(rng, fields)) as db:
        world = World(rng, db, fields, clients)
        for _ in range(CASES_PER_SEED):
            world.check_case()


def test_save_changes_only_what_the_program_has_changed(law_server: Vivarium, clients: Clients) -> None:
    properties.check(partial(law, law_server, clients), properties.seeds(1, CASES_PER_SEED))


def test_the_law_kills_the_planted_bug(law_server: Vivarium, clients: Clients, monkeypatch: pytest.MonkeyPatch) -> None:
    """What the program has read is forgotten, so its nulls and old values overwrite what has become visible."""
    monkeypatch.setattr(_snapshots, "recall", lambda *_: None)
    with pytest.raises(AssertionError, match="other values have changed"):
        properties.check(partial(law, law_server, clients), properties.SEEDS_TO_KILL)
