"""Comparison of JSON values, and JSON text whose numbers keep their digits."""

import json
from collections.abc import Hashable
from typing import Any, Self

from ._scalars import dumps


class ExactFloat(float):
    """A number with its JSON text. It stays inside this package, because some serializers refuse subclasses."""

    text: str

    def __new__(cls, text: str) -> Self:
        number = super().__new__(cls, text)
        number.text = text
        return number


def loads_exact(content: bytes) -> Any:
    return json.loads(content, parse_float=ExactFloat)


def dumps_exact(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ",".join(f"{dumps(name)}:{dumps_exact(member)}" for name, member in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(dumps_exact, value)) + "]"
    return value.text if isinstance(value, ExactFloat) else dumps(value)


def plain(value: Any) -> Any:
    """A copy that has only JSON's types."""
    return json.loads(dumps(value))


def same(one: Any, other: Any) -> bool:
    return frozen(one) == frozen(other)


def frozen(value: Any) -> Hashable:
    """A key that is equal for equal JSON values. Unlike in Python, `true` differs from 1."""
    if isinstance(value, dict):
        return frozenset((name, frozen(member)) for name, member in value.items())
    if isinstance(value, list):
        return tuple(map(frozen, value))
    return (bool, value) if isinstance(value, bool) else value
