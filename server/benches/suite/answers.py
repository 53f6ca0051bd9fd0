"""Brings the answers of different servers into one form, to compare them."""

from itertools import zip_longest

from harness.graphql import post
from harness.process import Failure, Server


def rows(server: Server, request: str, token: str = "") -> list[str]:
    """A GraphQL answer without its field names, as psql prints rows. Nested lists stand in brackets."""
    value = post(server, request, token=token)["data"]
    while isinstance(value, dict) and len(value) == 1:
        [value] = value.values()
    if value is None:
        return []
    return [_text(row) for row in (value if isinstance(value, list) else [value])]


def require_equal(what: str, found: list[str], expected: list[str]) -> None:
    if not expected:
        raise Failure(f"{what}: no rows to compare")
    for number, (ours, theirs) in enumerate(zip_longest(found, expected), 1):
        if ours != theirs:
            raise Failure(f"{what}: row {number} is {ours}, expected {theirs}")


def _text(value: object) -> str:
    if isinstance(value, dict):
        return "|".join(map(_text, value.values()))
    if isinstance(value, list):
        return str([_text(each) for each in value])
    return str(value)
