"""An HTTP proxy on loopback, in front of a server of the tests. A function of the test handles each request."""

import http.client
import itertools
import socket
import struct
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx

WAIT_SECONDS_MAX = 60
JSON = {"content-type": "application/json"}
HTML = {"content-type": "text/html"}


@dataclass(frozen=True)
class Reply:
    status: int
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""


FOREIGN_STATUSES = (200, 200, 201, 202, 301, 302, 303, 307, 400, 401, 403, 404, 408, 409, 412, 429, 500, 502, 503, 504)
FOREIGN_BODIES: tuple[tuple[dict[str, str], bytes], ...] = (
    (HTML, b"<h1>No backend</h1>"),
    ({}, b""),
    (JSON, b"{"),
    (JSON, b"[]"),
    (JSON, b"null"),
    (JSON, b'{"message":"ok"}'),
    (JSON, b'{"data":{"status":"queued"}}\n'),
    (JSON, b'{"errors":[{"message":"denied"}]}'),
    (JSON, b'{"errors":[{"message":"denied","extensions":{"code":"FORBIDDEN"}}]}\n'),
    ({"content-type": "application/problem+json"}, b'{"code":"PRECONDITION_FAILED","detail":"stale"}'),
)


class Exchange(BaseHTTPRequestHandler):
    server: "Proxy"
    body = b""

    def forward(self, path: str | None = None, **headers: str) -> Reply:
        with self.open(path, **headers) as response:
            return Reply(response.status, {name.lower(): text for name, text in response.getheaders()}, response.read())

    @contextmanager
    def open(self, path: str | None = None, **headers: str) -> Iterator[http.client.HTTPResponse]:
        sent = {name.lower(): text for name, text in self.headers.items()} | {"accept-encoding": "identity"} | headers
        with closing(http.client.HTTPConnection("127.0.0.1", self.server.target, WAIT_SECONDS_MAX)) as connection:
            connection.request(self.command, path or self.path, self.body, sent)
            with connection.getresponse() as response:
                yield response

    def reply(self, reply: Reply) -> None:
        """Without a length, the body ends when the connection closes."""
        lines = [f"{name}: {text}\r\n" for name, text in reply.headers.items() if name != "transfer-encoding"]
        self.write(f"HTTP/1.0 {reply.status} -\r\n{''.join(lines)}\r\n".encode() + reply.body)

    def write(self, data: bytes) -> None:
        # The client may have timed out.
        with suppress(OSError):
            self.connection.sendall(data)

    def reset(self) -> None:
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.rfile.close()
        self.connection.close()

    def stall(self) -> None:
        """Sends nothing until the client closes the connection."""
        with suppress(OSError):
            self.connection.recv(1)

    def dispatch(self) -> None:
        length = int(self.headers.get("content-length", 0))
        self.body = self.rfile.read(length)
        if len(self.body) == length:
            _, route, rest = self.path.split("/", 2)
            self.path = f"/{rest}"
            self.server.dispatch(route, self)

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = dispatch  # noqa: N815

    def log_message(self, *_: object, **__: object) -> None:
        pass


class Proxy(ThreadingHTTPServer):
    def __init__(self, url: str) -> None:
        super().__init__(("127.0.0.1", 0), Exchange)
        self.target = httpx.URL(url).port
        self._routes: dict[str, Callable[[Exchange], None]] = {}
        self._numbers = itertools.count()
        self._lock = threading.Lock()
        self._failures: list[Exception] = []

    @contextmanager
    def route(self, handler: Callable[[Exchange], None]) -> Iterator[str]:
        """Yields a base URL. After the block none of its requests is in flight, and late ones are dropped."""
        name = f"route-{next(self._numbers)}"
        self._routes[name] = handler
        try:
            yield f"http://127.0.0.1:{self.server_port}/{name}"
        finally:
            with self._lock:
                del self._routes[name]
            if self._failures:
                raise RuntimeError("the proxy has failed") from self._failures.pop()

    def dispatch(self, route: str, exchange: Exchange) -> None:
        with self._lock:
            try:
                if self._failures:
                    # A subscription would otherwise reconnect indefinitely.
                    exchange.reply(Reply(400, JSON, b'{"code":"FAILED","detail":"","retryable":false}'))
                elif route in self._routes:
                    self._routes[route](exchange)
            except Exception as error:
                self._failures.append(error)


@contextmanager
def open_proxy(url: str) -> Iterator[Proxy]:
    with Proxy(url) as proxy:
        thread = threading.Thread(target=proxy.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield proxy
        finally:
            proxy.shutdown()
            thread.join()
