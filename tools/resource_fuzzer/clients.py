"""Sends one request over HTTP, a WebSocket or the SQL port, and names its outcome: a status, and the first error's code.

An outcome that begins with 2 is a success.
"""

import hashlib
import hmac
import re
import socket
import struct
from base64 import b64decode, b64encode
from dataclasses import dataclass, field
from typing import BinaryIO

from harness.graphql import connect
from harness.process import WAIT_SECONDS_MAX
from harness.vivarium import Node

UPGRADE = (
    b"GET /graphql HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\n"
    b"sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
    b"sec-websocket-protocol: graphql-transport-ws\r\n\r\n"
)
CLOSE_OPCODE = 8
SQL_PROTOCOL = 3 << 16


@dataclass(frozen=True)
class HttpRequest:
    path: str
    body: str | None
    headers: dict[str, str] = field(default_factory=lambda: {"content-type": "application/json"})
    # Only the first line of the response is read.
    is_stream: bool = False

    def send(self, node: Node, key: str) -> str:
        headers = {**self.headers, "authorization": f"Bearer {key}"} if key else self.headers
        with connect(node) as connection:
            body = None if self.body is None else self.body.encode()
            connection.request("GET" if body is None else "POST", self.path, body, headers)
            response = connection.getresponse()
            return _outcome(response.status, response.readline() if self.is_stream else response.read())


@dataclass(frozen=True)
class SocketRequest:
    """A visitor's operation on a new WebSocket. Only its first message is read."""

    operation: str

    def send(self, node: Node, key: str) -> str:
        with _connect(node.port) as link, link.makefile("rb") as reader:
            link.sendall(UPGRADE)
            while reader.readline().strip():
                pass
            link.sendall(_frame('{"type": "connection_init"}'))
            _read_socket_message(reader)

            link.sendall(_frame(f'{{"type": "subscribe", "id": "1", "payload": {self.operation}}}'))
            message = _read_socket_message(reader)
            return _outcome(200 if message.startswith(b'{"type":"next"') else 400, message)


@dataclass(frozen=True)
class SqlRequest:
    """The statements of one simple query, in a new session of the SQL port."""

    statements: str

    def send(self, node: Node, key: str) -> str:
        with _connect(node.sql_port) as link, link.makefile("rb") as reader:
            _sign_in(link, reader, key)
            link.sendall(_sql_message(b"Q", self.statements.encode() + b"\0"))
            return _read_until_ready(reader)


@dataclass(frozen=True)
class Steps:
    """Requests in turn, up to the first that fails. Only those to the admin API get the key."""

    requests: list[HttpRequest]

    def send(self, node: Node, key: str) -> str:
        outcome = ""
        for request in self.requests:
            outcome = request.send(node, key if request.path.startswith("/admin/") else "")
            if outcome != "200":
                break
        return outcome


Request = HttpRequest | SocketRequest | SqlRequest | Steps


def _outcome(status: int, answer: bytes) -> str:
    code = re.search(rb'"code": ?"(\w+)"', answer)
    return f"{status} {code[1].decode()}" if code else str(status)


def _connect(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), timeout=WAIT_SECONDS_MAX)


def _read(reader: BinaryIO, length: int) -> bytes:
    data = reader.read(length)
    if len(data) < length:
        raise ConnectionError("the node has closed the connection")
    return data


def _frame(text: str) -> bytes:
    """A frame of text, masked with zeros."""
    payload = text.encode()
    if len(payload) < 126:
        length = struct.pack("!B", 0x80 | len(payload))
    elif len(payload) < 1 << 16:
        length = struct.pack("!BH", 0xFE, len(payload))
    else:
        length = struct.pack("!BQ", 0xFF, len(payload))
    return b"\x81" + length + bytes(4) + payload


def _read_socket_message(reader: BinaryIO) -> bytes:
    fragments = []
    while True:
        head, length = _read(reader, 2)
        if length >= 126:
            length = int.from_bytes(_read(reader, 2 if length == 126 else 8), "big")
        payload = _read(reader, length)

        opcode = head & 0x0F
        if opcode == CLOSE_OPCODE:
            raise ConnectionError("the node has closed the socket")
        # The higher opcodes are pings and pongs.
        if opcode < CLOSE_OPCODE:
            fragments.append(payload)
            if head & 0x80:
                return b"".join(fragments)


def _sql_message(kind: bytes, payload: bytes) -> bytes:
    return kind + struct.pack("!I", len(payload) + 4) + payload


def _read_sql_message(reader: BinaryIO) -> tuple[bytes, bytes]:
    kind, length = struct.unpack("!cI", _read(reader, 5))
    return kind, _read(reader, length - 4)


def _read_until_ready(reader: BinaryIO) -> str:
    outcome = "200"
    while True:
        kind, payload = _read_sql_message(reader)
        if kind == b"Z":
            return outcome
        if kind == b"E":
            state = next(part[1:] for part in payload.split(b"\0") if part.startswith(b"C"))
            outcome = f"400 {state.decode()}"


def _sign_in(link: socket.socket, reader: BinaryIO, key: str) -> None:
    """SCRAM-SHA-256 (RFC 5802), without a check of the server."""
    link.sendall(_sql_message(b"", struct.pack("!I", SQL_PROTOCOL) + b"user\0admin\0database\0main\0\0"))
    _read_sql_message(reader)
    first = b"n=,r=climb"
    link.sendall(_sql_message(b"p", b"SCRAM-SHA-256\0" + struct.pack("!I", len(first) + 3) + b"n,," + first))

    challenge = _read_sql_message(reader)[1][4:]
    nonce, salt, rounds = (part[2:] for part in challenge.split(b","))
    salted = hashlib.pbkdf2_hmac("sha256", key.encode(), b64decode(salt), int(rounds))
    client_key = hmac.digest(salted, b"Client Key", "sha256")
    last = b"c=biws,r=" + nonce
    signature = hmac.digest(hashlib.sha256(client_key).digest(), b",".join([first, challenge, last]), "sha256")
    proof = bytes(one ^ other for one, other in zip(client_key, signature, strict=True))
    link.sendall(_sql_message(b"p", last + b",p=" + b64encode(proof)))
    _read_until_ready(reader)
