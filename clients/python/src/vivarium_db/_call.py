"""One request as the client sends it, and the errors in its response."""

import json
import re
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal
from urllib.parse import quote

import httpx

from ._files import encode_operation
from ._scalars import dumps
from .errors import BY_CODE, NetworkError, ResponseError

Effect = Literal["read", "keyed write", "plain write"]
"""Only a keyed write has an idempotency key, so only it can be retried when its outcome is unknown."""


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
    is_download: bool = False

    def __post_init__(self) -> None:
        if self.effect == "keyed write":
            if self.idempotency_key is None:
                self.idempotency_key = uuid.uuid4().hex
            self.headers["idempotency-key"] = header_value("An idempotency key", self.idempotency_key)
            if self.is_graphql:
                self.headers["prefer"] = "respond-async"
        if self.body is not None:
            self.headers.setdefault("content-type", "application/json")


def graphql_call(
    path: str, query: str, variables: Mapping[str, Any] | None, name: str | None = None, key: str | None = None
) -> Call:
    # A query that contains the word also gets a key, which the server ignores.
    effect: Effect = "keyed write" if re.search(r"\bmutation\b", query) else "read"
    media_type, body = encode_operation({"query": query, "variables": variables, "operationName": name})
    return Call("POST", path, effect, body, headers={"content-type": media_type}, idempotency_key=key, is_graphql=True)


def json_body(value: object) -> bytes:
    return dumps(value).encode()


def segment(text: str) -> str:
    """Encodes a name as one path segment. An empty or dot segment would address another resource."""
    if not text:
        raise ValueError("a name, an id or a key cannot be empty")
    return quote(text, safe="") if text.strip(".") else text.replace(".", "%2E")


def header_value(what: str, text: str) -> str:
    """Validated here, because the error of httpx would include the secret."""
    if not re.fullmatch(r"[!-~]+", text):
        raise ValueError(f"{what} must consist of visible ASCII characters")
    return text


def if_match(version: str | None) -> dict[str, str]:
    return {} if version is None else {"if-match": f'"{header_value("A version", version)}"'}


def error_in(call: Call, response: httpx.Response) -> ResponseError | NetworkError | None:
    """None for the server's success. Any response that is not recognizably the server's is a `NetworkError`."""
    if call.is_download and response.is_success:
        return None if {"x-request-id", "content-disposition"} <= response.headers.keys() else _foreign(response)
    is_json = "json" in response.headers.get("content-type", "")
    may_be_success = response.is_success and (is_json or not response.content)
    # This avoids parsing the response to a read twice.
    has_data = not call.is_graphql or (response.content.startswith(b'{"data":') and b'"errors"' not in response.content)
    if may_be_success and call.effect == "read" and has_data and _has_server_headers(call, response):
        return None
    try:
        body = json.loads(response.content) if response.content else None
    except ValueError:
        return _foreign(response)
    # A record or a value may have a member `errors`.
    if call.is_graphql or not response.is_success:
        error = parse_error(body, response.status_code)
        # The control plane's errors are the only ones without `retryable`.
        is_admin = call.path.endswith("/admin/graphql") and response.is_success and _has_server_headers(call, response)
        if error and (isinstance(error.details.get("retryable"), bool) or is_admin):
            return error
        if not (isinstance(body, dict) and isinstance(body.get("data"), dict)) or "errors" in body:
            return _foreign(response)
        # The cost identifies the server even if a gateway drops its headers.
        if may_be_success and isinstance(body.get("extensions"), dict) and "cost" in body["extensions"]:
            return None
    return None if may_be_success and _has_server_headers(call, response) else _foreign(response)


def _has_server_headers(call: Call, response: httpx.Response) -> bool:
    """Some proxies set `X-Request-Id` too, so it counts only where a response may have no version."""
    headers = response.headers
    if call.path.endswith("/schema.graphql") and call.method == "HEAD":
        return bool(headers.get("content-type", "").startswith("application/graphql"))
    return "vivarium-version" in headers or (call.effect != "keyed write" and "x-request-id" in headers)


def _foreign(response: httpx.Response) -> NetworkError:
    return NetworkError(f"{response.url} responded with status {response.status_code}: {response.text[:200]}")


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
