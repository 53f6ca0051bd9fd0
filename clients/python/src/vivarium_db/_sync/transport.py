# Generated from ../_async/transport.py by generate_sync.py. Do not edit.
"""Sends calls over HTTP, again where `Retry` says so."""

import json
import time
from collections.abc import Generator
from contextlib import closing
from typing import Any

import httpx

from .._call import Call, error_in, parse_error
from .._results import Message
from .._retry import Failure, Retry, broken
from .._session import Session
from ..errors import NetworkError, ResponseError, UnauthenticatedError

PLAIN_WRITE_SECONDS_MAX = 3600
"""A schema change answers when it has converted all records, and cannot be repeated after a timeout."""


class Transport:
    def __init__(self, session: Session, http: httpx.Client) -> None:
        self.session, self.http = session, http

    def send(self, call: Call) -> httpx.Response:
        """Returns an answer without errors, or raises."""
        retry = Retry(self.session, call)
        while True:
            node, response = self.session.node, None
            error: Failure | None
            try:
                response = self.http.send(self._request(node, call, self.session.headers()))
            except httpx.RequestError as cause:
                error = broken(node, cause)
            else:
                self.session.observe(response.headers.get("vivarium-version"))
                error = error_in(call, response)
                if error is None:
                    return response
            time.sleep(retry.delay(node, error, response))

    def subscribe(self, call: Call, after: str | None) -> Generator[Message, None, None]:
        """Invariant: a new connection starts after the version of the last message that the caller was given."""
        retry, delivered = Retry(self.session, call), None
        while True:
            node, credential = self.session.node, self.session.authorization()
            token = delivered or after
            headers = credential | {"accept": "application/x-ndjson"} | ({"last-event-id": token} if token else {})
            try:
                with closing(self._messages(call, self._request(node, call, headers))) as messages:
                    for message in messages:
                        retry.delivered()
                        # A new connection repeats the version if nothing was committed meanwhile.
                        if message.version != delivered:
                            delivered = message.version
                            self.session.observe(delivered)
                            yield message
                delay = retry.delay(node, NetworkError(f"{node} ended the stream"), None)
            except httpx.RequestError as cause:
                delay = retry.delay(node, broken(node, cause), None)
            except _InterruptedError as end:
                # Presenting the old token of a refreshed session again would end that session.
                if isinstance(end.error, UnauthenticatedError) and self.session.authorization() != credential:
                    end.response = None
                elif isinstance(end.error, ResponseError) and end.error.retryable:
                    self.session.avoid(node)
                delay = retry.delay(node, end.error, end.response)
            time.sleep(delay)

    def _messages(self, call: Call, request: httpx.Request) -> Generator[Message, None, None]:
        """The messages of one connection, without a last line that was cut off."""
        with closing(self.http.send(request, stream=True)) as response:
            if "ndjson" not in response.headers.get("content-type", ""):
                response.read()
                raise _InterruptedError(error_in(call, response) or NetworkError("the answer is no stream"), response)
            partial = b""
            # httpx would also end a line at U+2028, which JSON strings may contain.
            for chunk in response.iter_bytes():
                *lines, partial = (partial + chunk).split(b"\n")
                for line in filter(None, lines):
                    yield _message(json.loads(line), response)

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


def _message(result: dict[str, Any], response: httpx.Response) -> Message:
    error = parse_error(result, response.status_code)
    if error and "data" not in result:
        raise _InterruptedError(error, response)
    version = result.get("extensions", {}).get("version")
    if version is None:
        raise ValueError("the operation is not a subscription")
    return Message(result["data"], error.errors if error else (), version)
