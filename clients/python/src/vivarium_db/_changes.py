"""The GraphQL subscription that streams a collection's changes, with records in the form that REST gives them."""

from collections.abc import Sequence
from typing import Any

from .errors import NotFoundError

INTROSPECTION = """
{ __schema { types { name fields { name type { ...Named } } } } }
fragment Named on __Type { name ofType { name ofType { name ofType { name } } } }
"""

Types = dict[str, dict[str, str]]
"""For each object type, the named type of each field."""


def subscription(introspection: dict[str, Any], plural: str, paths: Sequence[str]) -> str:
    types: Types = {
        kind["name"]: {field["name"]: _named(field["type"]) for field in kind["fields"]}
        for kind in introspection["__schema"]["types"]
        if kind["fields"]
    }
    record = types.get(types["Query"].get(plural, ""), {}).get("nodes")
    for stream, change in types.get("Subscription", {}).items():
        if record and stream not in types["Query"] and types[change].get("previous") == record:
            current = next(name for name, kind in types[change].items() if kind == record and name != "previous")
            selection = _selection(types, record, [path.split(".") for path in paths])
            return (
                f"subscription ($where: {record}Where) {{ changes: {stream}(where: $where) {{ "
                f"kind id changedFields record: {current} {selection} previous {selection} }} }}"
            )
    raise NotFoundError(f"{plural!r} is no collection whose changes the caller may read", {"code": "NOT_FOUND"})


def _named(kind: dict[str, Any]) -> str:
    return kind["name"] or _named(kind["ofType"])


def _selection(types: Types, name: str, paths: list[list[str]]) -> str:
    fields = types[name]
    if _is_connection(types, name):
        return f"{{ nodes {_selection(types, fields['nodes'], paths)} pageInfo {{ hasNextPage endCursor }} }}"
    chosen: dict[str, list[list[str]]] = {"id": []} if _is_record(types, name) else {}
    for first, *rest in paths or [["*"]]:
        if first == "*":
            for field, kind in fields.items():
                if field != "_meta" and not _is_connection(types, kind):
                    chosen.setdefault(field, []).append(["id"] if _is_record(types, kind) else ["*"])
        elif first in fields:
            is_reference = _is_record(types, fields[first])
            chosen.setdefault(first, []).append(rest or (["id"] if is_reference else ["*"]))
        else:
            raise ValueError(f"{name} has no field {first!r}")
    parts = (
        f"{field} {_selection(types, fields[field], below)}" if fields[field] in types else field
        for field, below in chosen.items()
    )
    return f"{{ {' '.join(parts)} }}"


def _is_record(types: Types, name: str) -> bool:
    return "_meta" in types.get(name, {})


def _is_connection(types: Types, name: str) -> bool:
    return types.get(name, {}).get("pageInfo") == "PageInfo"
