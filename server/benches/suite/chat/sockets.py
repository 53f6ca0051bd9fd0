"""Thousands of WebSockets on one thread. Any error or close fails the part."""

import select
import socket
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from harness.process import WAIT_SECONDS_MAX, Failure
from harness.vivarium import Node

from ..wire import PONG, UPGRADE, frame

PING_OPCODE = 9
POLL_SECONDS = 0.05


@dataclass
class _Socket:
    link: socket.socket
    # The frames that are sent after the upgrade, and after the acknowledgement.
    init: bytes
    subscribes: bytes
    is_upgraded: bool = False
    unread: bytes = b""


class Sockets:
    """Counts the results of all sockets, and notes which of them have received the text in `awaited`."""

    def __init__(self) -> None:
        self.poller = select.epoll()
        self.open: dict[int, _Socket] = {}
        self.results = 0
        self.awaited = b""
        self.reached: set[int] = set()

    def connect(self, node: Node, token: str, queries: list[str], variables: Mapping[str, object]) -> None:
        link = socket.create_connection(("127.0.0.1", node.port))
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        link.sendall(UPGRADE)
        init = frame({"type": "connection_init", "payload": {"authorization": f"Bearer {token}"}})
        subscribes = b"".join(
            frame({"type": "subscribe", "id": str(nth), "payload": {"query": query, "variables": variables}})
            for nth, query in enumerate(queries)
        )
        self.open[link.fileno()] = _Socket(link, init, subscribes)
        self.poller.register(link, select.EPOLLIN)

    def pump(self, seconds: float) -> None:
        for descriptor, _ in self.poller.poll(seconds):
            self._read(self.open[descriptor])

    def until(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not condition():
            if time.monotonic() > deadline:
                raise Failure("a subscriber lacks a result")
            self.pump(POLL_SECONDS)

    def rest(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.until(lambda: time.monotonic() > end)

    def close(self) -> None:
        for each in self.open.values():
            each.link.close()
        self.open.clear()

    def _read(self, client: _Socket) -> None:
        received = client.link.recv(1 << 16)
        if not received:
            raise Failure("the node has closed a socket")
        data = client.unread + received
        if not client.is_upgraded and b"\r\n\r\n" in data:
            data = data.partition(b"\r\n\r\n")[2]
            client.is_upgraded = True
            client.link.sendall(client.init)
        while client.is_upgraded and len(data) >= 2:
            start = 4 if data[1] == 126 else 2
            end = start + (int.from_bytes(data[2:4], "big") if data[1] == 126 else data[1])
            if len(data) < end:
                break
            self._take(client, data[0] & 15, data[start:end])
            data = data[end:]
        client.unread = data

    def _take(self, client: _Socket, opcode: int, payload: bytes) -> None:
        if opcode == PING_OPCODE:
            client.link.sendall(PONG)
        elif payload.startswith(b'{"type":"connection_ack"'):
            client.link.sendall(client.subscribes)
        elif payload.startswith(b'{"type":"next"') and b'"errors"' not in payload:
            self.results += 1
            if self.awaited in payload:
                self.reached.add(client.link.fileno())
        else:
            raise Failure(f"socket {len(self.open)} or an earlier one got {payload[:300]!r}")
