# Generated from ../_async/transport.py by generate_sync.py. Do not edit.
"""Sends calls over HTTP, and retries them as `Retry` decides."""

import json
import math
import time
from collections.abc import Generator
from contextlib import closing, suppress
from time import perf_counter

import httpx

from .._api import INTROSPECTION, Api
from .._background import Background
from .._call import Call, error_in, graphql_call, parse_error
from .._results import Message
from .._retry import Failure, Position, Retry, broken
from .._session import Session
from ..errors import NetworkError, ResponseError, UnauthenticatedError

APIS_MAX = 32
"""Bounds the memory of a client that serves many databases."""
PLAIN_WRITE_SECONDS_MAX = 3600
"""A schema change responds only after it has converted all records, and cannot be retried after a timeout."""
PROBES = 2
"""Of each node. The first may include a DNS lookup."""
PROBE_SECONDS_MAX = 2


class Transport:
    def __init__(self, session: Session, http: httpx.Client) -> None:
        self.session, self.http, self.background = session, http, Background()
        self._apis: dict[str, tuple[str, Api]] = {}
        """The API of each recently used database, with the `ETag` of its schema."""

    def api(self, prefix: str) -> Api:
        """The caller's API. The cached one is used while the schema and the caller's roles are unchanged."""
        tag = (self.send(Call("HEAD", f"{prefix}/schema.graphql"))).headers.get("etag", "")
        cached = self._apis.get(prefix)
        if cached and tag and cached[0] == tag:
            return cached[1]
        api = Api((self.send(graphql_call(f"{prefix}/graphql", INTROSPECTION, None))).json()["data"])
        if len(self._apis) >= APIS_MAX:
            self._apis.clear()
        self._apis[prefix] = tag, api
        return api

    def _node(self) -> str:
        """The node for an attempt. No call waits for the timing of the nodes, and an idle client sends nothing."""
        node = self.session.node
        if self.session.begins_survey():
            self.background.start(self._survey)
        return node

    def _survey(self) -> None:
        self.session.rank({node: self._least_seconds(node) for node in self.session.nodes})

    def _least_seconds(self, node: str) -> float:
        """Infinite for a node that does not respond."""
        least = math.inf
        # A client that was closed meanwhile raises `RuntimeError`.
        with suppress(httpx.HTTPError, RuntimeError):
            for _ in range(PROBES):
                began = perf_counter()
                (self.http.get(f"{node}/health/live", timeout=PROBE_SECONDS_MAX)).raise_for_status()
                least = min(least, perf_counter() - began)
        return least

    def send(self, call: Call) -> httpx.Response:
        """Returns a successful response, or raises."""
        retry = Retry(self.session, call)
        while True:
            node, headers, response = self._node(), retry.headers(), None
            error: Failure | None
            try:
                response = self._exchange(call, self._request(node, call, headers), retry)
            except httpx.RequestError as cause:
                error = broken(node, cause)
            else:
                error = error_in(call, response)
                if not isinstance(error, NetworkError):
                    self.session.observe(response.headers.get("vivarium-version"))
                if "vivarium-avoid" in response.headers:
                    self.session.spare(node)
                if error is None:
                    return response
            # A redirect to another origin drops the credential.
            credential = (response.request.headers if response else headers).get("authorization")
            time.sleep(retry.delay(node, error, response, credential))

    def _exchange(self, call: Call, request: httpx.Request, retry: Retry) -> httpx.Response:
        """A write follows only the redirects that keep its method: the response to a GET says nothing about it."""
        follows = self.http.follow_redirects
        response = self.http.send(request, follow_redirects=follows and call.effect == "read")
        for _ in range(self.http.max_redirects if follows and call.effect == "keyed write" else 0):
            if response.status_code not in (307, 308) or response.next_request is None:
                break
            retry.redirected(response.request.headers.get("authorization"))
            response = self.http.send(response.next_request, auth=None, follow_redirects=False)
        return response

    def subscribe(self, call: Call, after: str | None) -> Generator[Message, None, None]:
        """Invariant: a new connection starts after the token of the last message that was yielded."""
        retry = Retry(self.session, call)
        delivered: Position | None = None
        while True:
            node, credential = self._node(), self.session.authorization()
            headers = credential | {"accept": "application/x-ndjson"} | ({"last-event-id": after} if after else {})
            try:
                with closing(self._messages(call, self._request(node, call, headers))) as messages:
                    for message in messages:
                        retry.delivered()
                        position = Position(message.version, credential.get("authorization"))
                        if not position.repeats(delivered):
                            delivered, after = position, message.token
                            self.session.observe(message.version)
                            yield message
                delay = retry.delay(node, NetworkError(f"{node} closed the stream"), None)
            except httpx.RequestError as cause:
                delay = retry.delay(node, broken(node, cause), None)
            except _InterruptedError as end:
                # Sending the old token of a refreshed session again would end that session.
                if isinstance(end.error, UnauthenticatedError) and self.session.authorization() != credential:
                    end.response = None
                elif isinstance(end.error, ResponseError) and end.error.retryable:
                    self.session.avoid(node)
                delay = retry.delay(node, end.error, end.response)
            time.sleep(delay)

    def _messages(self, call: Call, request: httpx.Request) -> Generator[Message, None, None]:
        """Yields the messages of one connection. A truncated last line is dropped."""
        with closing(self.http.send(request, stream=True)) as response:
            if "ndjson" not in response.headers.get("content-type", ""):
                response.read()
                error = error_in(call, response) or NetworkError("the response is not a stream")
                raise _InterruptedError(error, response)
            partial = b""
            # httpx would also end a line at U+2028, which JSON strings may contain.
            for chunk in response.iter_bytes():
                *lines, partial = (partial + chunk).split(b"\n")
                for line in filter(None, lines):
                    yield _message(line, response)

    def _request(self, node: str, call: Call, headers: dict[str, str]) -> httpx.Request:
        timeout = self.session.timeout
        return self.http.build_request(
            call.method,
            node + call.path,
            params=call.params or None,
            content=call.body,
            headers=headers | call.headers,
            timeout=httpx.Timeout(timeout, read=PLAIN_WRITE_SECONDS_MAX if call.effect == "plain write" else timeout),
        )


class _InterruptedError(Exception):
    """The server refused or ended a subscription."""

    def __init__(self, error: Failure, response: httpx.Response | None) -> None:
        self.error, self.response = error, response


def _message(line: bytes, response: httpx.Response) -> Message:
    try:
        result = json.loads(line)
    except ValueError:
        result = None
    error = parse_error(result, response.status_code)
    if error and "data" not in result:
        raise _InterruptedError(error, response)
    if not isinstance(result, dict) or "data" not in result:
        raise _InterruptedError(NetworkError(f"the stream has an invalid line: {line[:200]!r}"), response)
    version = result.get("extensions", {}).get("version")
    if version is None:
        raise ValueError("the operation is not a subscription")
    return Message(result["data"], error.errors if error else (), version, result["extensions"].get("token", version))
