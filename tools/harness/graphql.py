"""Single requests with a JSON body. An answer with errors raises."""

import json
from contextlib import closing
from http.client import HTTPConnection
from typing import Any

from .process import WAIT_SECONDS_MAX, Failure, Server


def body(query: str, **variables: object) -> str:
    return json.dumps({"query": query, "variables": variables}, separators=(",", ":"))


def connect(server: Server) -> closing[HTTPConnection]:
    return closing(HTTPConnection("127.0.0.1", server.port, timeout=WAIT_SECONDS_MAX))


def exchange(connection: HTTPConnection, request: str, path: str = "/graphql", token: str = "") -> Any:
    headers = {"content-type": "application/json"}
    if token:
        headers["authorization"] = f"Bearer {token}"
    connection.request("POST", path, request.encode(), headers)
    response = connection.getresponse()
    answer = response.read()
    if response.status != 200 or b'"errors"' in answer:
        raise Failure(f"{request[:200]} got {response.status} {answer[:500]!r}")
    return json.loads(answer)


def post(server: Server, request: str, path: str = "/graphql", token: str = "") -> Any:
    with connect(server) as connection:
        return exchange(connection, request, path, token)
