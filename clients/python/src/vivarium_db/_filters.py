"""Keyword filters, such as `total__gte=100`, as parameters of the REST API."""

from collections.abc import Mapping, Sequence
from typing import Any

from ._codec import Codec
from ._model import camel_case, is_model
from ._relations import id_of
from ._scalars import dumps

OPERATORS = frozenset(
    {"eq", "ne", "gt", "gte", "lt", "lte", "in", "not_in", "is_null"}
    | {"contains", "starts_with", "ends_with", "regex", "ignore_case"}
    | {"has", "has_any", "has_all", "contained_in", "is_empty", "has_key"}
)
# These are also common names of fields. With None they are taken for one, since no operator of them accepts it.
SEARCH_OPERATORS = frozenset({"matches", "near", "within"})
LISTS = (list, tuple, set, frozenset)


def filter_params(codec: Codec[Any], where: Mapping[str, Any] | None, filters: Mapping[str, Any]) -> dict[str, str]:
    conditions: dict[str, Any] = {}
    for keyword, value in filters.items():
        steps = keyword.split("__")
        is_operator = steps[-1] in OPERATORS or (steps[-1] in SEARCH_OPERATORS and value is not None)
        operator = steps.pop() if len(steps) > 1 and is_operator else None
        if value is None:
            # Ignoring the filter would widen a bulk write.
            if operator not in (None, "eq", "ne"):
                raise ValueError(f"{keyword} is None: omit the filter, or use is_null")
            operator, value = "is_null", operator != "ne"
        names = codec.path(steps)
        if _names_records(value) and names[-1] != "id":
            names.append("id")
        path = ".".join([*names, camel_case(operator)] if operator else names)
        if path in conditions:
            raise ValueError(f"the filter {path} is given twice")
        conditions[path] = _operand(value)
    params = {"filter": dumps(conditions)} if conditions else {}
    return params if where is None else params | {"where": dumps(where)}


def order_params(codec: Codec[Any], order_by: str | Sequence[str] | Mapping[str, Any]) -> dict[str, str]:
    if isinstance(order_by, Mapping):
        return {"orderBy": dumps(order_by)} if order_by else {}
    keys = [
        ("-" if key.startswith("-") else "") + ".".join(codec.path(key.removeprefix("-").replace("__", ".").split(".")))
        for key in ([order_by] if isinstance(order_by, str) else order_by)
    ]
    return {"orderBy": ",".join(keys)} if keys else {}


def _names_records(value: Any) -> bool:
    return any(map(_names_records, value)) if isinstance(value, LISTS) else is_model(type(value))


def _operand(value: Any) -> Any:
    if isinstance(value, LISTS):
        return [_operand(element) for element in value]
    return id_of(value) if is_model(type(value)) else value
