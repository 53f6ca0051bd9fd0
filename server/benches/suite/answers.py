"""Sends single HTTP requests, and brings the answers of different servers into one form to compare them."""

import json
from contextlib import closing
from http.client import HTTPConnection
from itertools import zip_longest
from typing import Any

from .process import WAIT_SECONDS_MAX, Failure, Server


def body(query: str, **variables: object) -> str:
    return json.dumps({"query": query, "variables": variables}, separators=(",", ":"))


def connect(server: Server) -> closing[HTTPConnection]:
    return closing(HTTPConnection("127.0.0.1", server.port, timeout=WAIT_SECONDS_MAX))


def exchange(connection: HTTPConnection, request: str, path: str = "/graphql") -> Any:
    connection.request("POST", path, request.encode(), {"content-type": "application/json"})
    response = connection.getresponse()
    answer = response.read()
    if response.status != 200 or b'"errors"' in answer:
        raise Failure(f"{request[:200]} got {response.status} {answer[:500]!r}")
    return json.loads(answer)


def post(server: Server, request: str, path: str = "/graphql") -> Any:
    with connect(server) as connection:
        return exchange(connection, request, path)


def rows(server: Server, request: str) -> list[str]:
    """A GraphQL answer without its field names, as psql prints rows. Nested lists stand in brackets."""
    value = post(server, request)["data"]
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
