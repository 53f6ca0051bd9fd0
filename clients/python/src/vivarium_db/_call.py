"""One request as the client sends it, and the errors in its answer."""

import json
import re
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal
from urllib.parse import quote

import httpx

from ._scalars import dumps
from .errors import BY_CODE, NetworkError, ResponseError

Effect = Literal["read", "keyed write", "plain write"]
"""The server honours an idempotency key on a keyed write, so only that one can be repeated while it is in doubt."""


@dataclass
class Call:
    method: str
    path: str
    effect: Effect = "read"
    body: bytes | None = None
    params: Mapping[str, str] = field(default_factory=dict)
    headers: dict[str, str] = field(default_factory=dict)
    idempotency_key: str | None = None
    is_graphql: bool = False

    def __post_init__(self) -> None:
        if self.effect == "keyed write":
            if self.idempotency_key is None:
                self.idempotency_key = uuid.uuid4().hex
            self.headers["idempotency-key"] = header_value("An idempotency key", self.idempotency_key)
        if self.body is not None:
            self.headers["content-type"] = "application/json"


def graphql_call(
    path: str, query: str, variables: Mapping[str, Any] | None, name: str | None = None, key: str | None = None
) -> Call:
    # A query that merely contains the word gets a key too, which does no harm.
    effect: Effect = "keyed write" if re.search(r"\bmutation\b", query) else "read"
    body = json_body({"query": query, "variables": variables, "operationName": name})
    return Call("POST", path, effect, body, idempotency_key=key, is_graphql=True)


def json_body(value: object) -> bytes:
    return dumps(value).encode()


def segment(text: str) -> str:
    """A name as one segment of a path. An empty one, or dots, would make it the path of something else."""
    if not text:
        raise ValueError("a name, an id or a key cannot be empty")
    return quote(text, safe="") if text.strip(".") else text.replace(".", "%2E")


def header_value(what: str, text: str) -> str:
    """Checked here, because httpx would put a secret into its error."""
    if not re.fullmatch(r"[!-~]+", text):
        raise ValueError(f"{what} consists of visible ASCII characters")
    return text


def if_match(version: str | None) -> dict[str, str]:
    return {} if version is None else {"if-match": f'"{header_value("A version", version)}"'}


def error_in(call: Call, response: httpx.Response) -> ResponseError | NetworkError | None:
    # A record or a value may have a member `errors`; the search spares GraphQL's answers a second parse.
    may_have_errors = call.is_graphql and b'"errors"' in response.content
    is_json = "json" in response.headers.get("content-type", "")
    if response.is_success and not may_have_errors and (is_json or not response.content):
        return None
    try:
        error = parse_error(json.loads(response.content), response.status_code)
    except ValueError:
        error = None
    if error is None and not (response.is_success and is_json):
        return NetworkError(f"{response.url} answered with status {response.status_code}: {response.text[:200]}")
    return error


def parse_error(body: Any, status: int) -> ResponseError | None:
    """The errors of a GraphQL response or of a problem document. Any other JSON has none."""
    try:
        if "code" in body and "detail" in body:
            shared = {name: body.get(name) for name in ("requestId", "retryable")}
            further = (body.get("errors") or [])[1:]
            found = [(problem["detail"], shared | problem) for problem in [body, *further]]
        else:
            found = [(error["message"], _members(error)) for error in body["errors"]]
        first, *others = (
            BY_CODE.get(about.get("code", ""), ResponseError)(text, about, status) for text, about in found
        )
    except (AttributeError, KeyError, TypeError, ValueError):
        return None
    first.others, first.data = others, body.get("data")
    for other in others:
        first.add_note(str(other))
    return first


def _members(error: dict[str, Any]) -> dict[str, Any]:
    places = {name: error[name] for name in ("path", "locations") if name in error}
    return {**places, **error.get("extensions", {})}
