"""A client for the load that wrk cannot send: requests that are drawn one by one, and subscriptions over WebSockets.

It is one thread of Python, so it suits figures of the server's CPU time, and latencies include its own reads.
"""

import io
import json
import socket
import struct
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import Any

from harness.graphql import body
from harness.process import cpu_seconds
from harness.vivarium import Node

from .load import Slice, once

UPGRADE = (
    b"GET /graphql HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n"
    b"sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\nsec-websocket-protocol: graphql-transport-ws\r\n\r\n"
)
PONG = b"\x8a\x80\0\0\0\0"
CONNECTIONS, TIMEOUT_S = 16, 30


class Connection:
    """An HTTP/1.1 connection that can be upgraded to a WebSocket."""

    def __init__(self, cleanup: ExitStack, node: Node) -> None:
        self.socket = cleanup.enter_context(socket.create_connection(("127.0.0.1", node.port)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Python's own timeout would add a system call to every read.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", TIMEOUT_S, 0))
        self.reader = cleanup.enter_context(io.BufferedReader(self.socket.makefile("rb", 0), 4096))

    def response(self) -> bytes:
        status = self.reader.readline()
        assert status[9:10] in (b"1", b"2"), status
        headers = dict(line.partition(b": ")[::2] for line in iter(self.reader.readline, b"\r\n"))
        answer = self.reader.read(int(headers.get(b"content-length", 0)))
        assert b'"errors"' not in answer, answer
        return answer

    def upgrade(self) -> "Connection":
        self.socket.sendall(UPGRADE)
        self.response()
        self.send({"type": "connection_init"})
        self.message()
        return self

    def send(self, message: dict[str, Any]) -> None:
        self.socket.sendall(frame(message))

    def subscribe(self, name: int, query: str, **variables: Any) -> bytes:
        self.send({"type": "subscribe", "id": str(name), "payload": {"query": query, "variables": variables}})
        first = self.message()
        assert first.startswith(b'{"type":"next"'), first
        return first

    def message(self) -> bytes:
        fragments = []
        while True:
            kind, length = self.reader.read(2)
            payload = self.reader.read(int.from_bytes(self.reader.read(2), "big") if length == 126 else length)
            assert kind != 0x88, payload
            if kind == 0x89:
                self.socket.sendall(PONG)
                continue
            fragments.append(payload)
            if kind & 0x80:
                return b"".join(fragments)


class Client:
    """Kept connections to one node, which closes those that stay idle for long."""

    def __init__(self, cleanup: ExitStack, node: Node) -> None:
        self.cleanup, self.node = cleanup, node
        self.pool = [Connection(cleanup, node) for _ in range(CONNECTIONS)]
        # Keeps accepting them out of the first measurement.
        self.send_all([http("POST", "/graphql", body("{__typename}"), node.key)] * CONNECTIONS)

    def call(self, request: bytes) -> bytes:
        self.pool[0].socket.sendall(request)
        return self.pool[0].response()

    def send_all(self, requests: list[bytes]) -> list[bytes]:
        """With one request in flight on each connection."""
        answers = []
        for start in range(0, len(requests), CONNECTIONS):
            batch = list(zip(self.pool, requests[start : start + CONNECTIONS]))
            for connection, request in batch:
                connection.socket.sendall(request)
            answers += [connection.response() for connection, _ in batch]
        return answers

    def cpu_micros_each(self, requests: list[bytes]) -> float:
        before = cpu_seconds([self.node])
        self.send_all(requests)
        return (cpu_seconds([self.node]) - before) / len(requests) * 1e6

    def web_socket(self) -> Connection:
        return Connection(self.cleanup, self.node).upgrade()


@dataclass
class Batch:
    """A load whose slices are a number of requests, however long they take. `draw` gets 0, 1, 2 and so on."""

    node: Node
    draw: Callable[[int], bytes]
    size: int
    # Of all slices so far.
    answers: list[str] = field(default_factory=list)

    def warm_up(self) -> None:
        self.send(0)

    def send(self, seconds: float) -> Slice:
        requests = [self.draw(len(self.answers) + nth) for nth in range(self.size)]
        with ExitStack() as cleanup:
            client = Client(cleanup, self.node)
            spent = once(self.node, lambda: self.answers.extend(map(bytes.decode, client.send_all(requests))))
        return Slice(self.size, spent.seconds, spent.cpu_seconds)


def frame(message: dict[str, Any]) -> bytes:
    """Pads the text so that one length encoding suffices, and masks it with zeros."""
    text = json.dumps(message).ljust(126).encode()
    return struct.pack("!BBHI", 0x81, 0xFE, len(text), 0) + text


def http(method: str, path: str, content: str = "", token: str = "") -> bytes:
    headers = "host: localhost\r\n"
    if content:
        headers += f"content-type: application/json\r\ncontent-length: {len(content.encode())}\r\n"
    if token:
        headers += f"authorization: Bearer {token}\r\n"
    return f"{method} {path} HTTP/1.1\r\n{headers}\r\n{content}".encode()


def graphql(query: str, **variables: object) -> bytes:
    return http("POST", "/graphql", body(query, **variables))
