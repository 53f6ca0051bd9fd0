"""The caller's GraphQL API, from introspection, and the operations that are built from it.

Invariant: a selection returns records in the form that REST returns them.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Self

from .errors import NotFoundError

INTROSPECTION = """
{ __schema { types { name fields { name description type { ...Named } } inputFields { name type { ...Named } } } } }
fragment Named on __Type { kind name ofType { kind name ofType { kind name ofType { name } } } }
"""
PAGE_INFO = "pageInfo { hasNextPage hasPreviousPage startCursor endCursor }"
DERIVED = "Computed from other records."
"""The server ends the description of such a field with this line."""
META_FIELDS = ("version", "createdAt", "updatedAt")


@dataclass(frozen=True)
class FieldType:
    name: str
    """The named type; for a list, that of its elements."""
    is_list: bool
    is_derived: bool


class Api:
    def __init__(self, introspection: dict[str, Any]) -> None:
        self._types = {
            kind["name"]: {field["name"]: _field_type(field) for field in kind["fields"] or kind["inputFields"]}
            for kind in introspection["__schema"]["types"]
            if kind["fields"] or kind["inputFields"]
        }

    @classmethod
    def empty(cls) -> Self:
        return cls({"__schema": {"types": []}})

    def fields(self, type_name: str) -> dict[str, FieldType]:
        """The fields of an object or input type. Empty for any other name."""
        return self._types.get(type_name, {})

    def is_record(self, type_name: str) -> bool:
        return "_meta" in self.fields(type_name)

    def is_connection(self, type_name: str) -> bool:
        return self._field(type_name, "pageInfo") == "PageInfo"

    def is_relation(self, type_name: str) -> bool:
        return self.is_record(type_name) or self.is_connection(type_name)

    def record_type(self, plural: str) -> str | None:
        """The type of a collection that the caller may list or update."""
        payload = self.fields(self._field("Mutation", f"update{_capitalize(plural)}") or "")
        updated = next((kind.name for kind in payload.values() if self.is_record(kind.name)), None)
        return self._field(self._field("Query", plural), "nodes") or updated

    def changes(self, plural: str, paths: Sequence[str]) -> str:
        """The subscription that streams the changes of a collection."""
        record = self.record_type(plural)
        for stream, change in self.fields("Subscription").items():
            if record and stream not in self.fields("Query") and self._field(change.name, "previous") == record:
                members = self.fields(change.name).items()
                current = next(name for name, kind in members if kind.name == record and name != "previous")
                selection = self.selection(record, paths)
                return (
                    f"subscription ($where: {record}Where) {{ changes: {stream}(where: $where) {{ "
                    f"kind id changedFields record: {current} {selection} previous {selection} }} }}"
                )
        raise NotFoundError(f"{plural!r} is not a collection whose changes the caller may read", {"code": "NOT_FOUND"})

    def update(self, record: str, arguments: Sequence[str], paths: Sequence[str]) -> str:
        """The mutation that updates one record. `arguments` has some of `data`, `merge` and `push`."""
        singular = next(name for name, kind in self.fields(f"{record}Payload").items() if kind.name == record)
        suffixes = {"data": "Update", "merge": "Merge", "push": "ListChange"}
        declared = "".join(f", ${name}: {record}{suffixes[name]}" for name in arguments)
        passed = "".join(f", {name}: ${name}" for name in arguments)
        return (
            f"mutation ($id: ID!, $version: CommitVersion!{declared}) {{ "
            f"result: update{_capitalize(singular)}(by: {{ id: $id }}, ifVersion: $version{passed}) "
            f"{{ record: {singular} {self.selection(record, paths)} }} }}"
        )

    def selection(self, type_name: str, paths: Sequence[str]) -> str:
        """The selection set for the paths of REST's `fields`."""
        return self._selection(type_name, [path.split(".") for path in paths])

    def _selection(self, name: str, paths: list[list[str]]) -> str:
        fields = self.fields(name)
        if self.is_connection(name):
            return f"{{ nodes {self._selection(fields['nodes'].name, paths)} {PAGE_INFO} }}"
        chosen: dict[str, list[list[str]]] = {"id": []} if self.is_record(name) else {}
        for first, *rest in paths or [["*"]]:
            if first != "*" and first not in fields:
                raise ValueError(f"{name} has no field {first!r}")
            for field in self._default_fields(name) if first == "*" else [first]:
                chosen.setdefault(field, []).append(rest or ["id" if self.is_relation(fields[field].name) else "*"])
        parts = (
            f"{field} {self._selection(fields[field].name, below)}" if self.fields(fields[field].name) else field
            for field, below in chosen.items()
        )
        return f"{{ {' '.join(parts)} }}"

    def _default_fields(self, name: str) -> Sequence[str]:
        """What `*` selects. A relation that the other side stores would need that collection's history in a stream."""
        if name == "RecordMeta":
            return META_FIELDS
        # Introspection shows which references a record stores only through its group keys.
        has_groups = "aggregate" in self.fields(f"{name}Connection")
        return [
            field
            for field, kind in self.fields(name).items()
            if field != "_meta"
            and not kind.is_derived
            and not self.is_connection(kind.name)
            and not (self.is_record(kind.name) and has_groups and field not in self.fields(f"{name}GroupKey"))
        ]

    def _field(self, type_name: str | None, field: str) -> str | None:
        kind = self.fields(type_name or "").get(field)
        return kind.name if kind else None


def _capitalize(name: str) -> str:
    return name[:1].upper() + name[1:]


def _field_type(field: dict[str, Any]) -> FieldType:
    is_list, kind = False, field["type"]
    while not kind["name"]:
        is_list, kind = is_list or kind["kind"] == "LIST", kind["ofType"]
    return FieldType(kind["name"], is_list, (field.get("description") or "").endswith(DERIVED))
