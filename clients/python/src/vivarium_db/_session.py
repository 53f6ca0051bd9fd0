"""State shared by the requests of one client: the nodes, the key, the retry limits and the newest version seen."""

import os
import random
import re
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

import httpx

from ._call import header_value

Key = str | Callable[[], str | None]

STAY_SECONDS = 60
"""How long hints are ignored after a change of nodes: the leader may be the only one that can be reached."""


@dataclass(repr=False)
class Session:
    """Thread-safe."""

    nodes: list[str]
    key: Key
    retries: int
    retry_window: float
    timeout: float
    read_your_writes: bool
    version: int | None = None
    _current: int = 0
    _stays_until: float = float("-inf")
    _lock: threading.Lock = field(default_factory=threading.Lock)

    @property
    def node(self) -> str:
        """The node that gets the next attempt."""
        return self.nodes[self._current]

    def avoid(self, node: str) -> None:
        """Switches to the next node after a failure, unless a concurrent request has already done so."""
        with self._lock:
            if self.node == node:
                self._advance(1)

    def spare(self, node: str) -> None:
        """Follows a node's hint to use another one. A random choice spreads its clients."""
        with self._lock:
            if self.node == node and len(self.nodes) > 1 and time.monotonic() >= self._stays_until:
                self._advance(random.randrange(1, len(self.nodes)))

    def _advance(self, steps: int) -> None:
        self._current = (self._current + steps) % len(self.nodes)
        self._stays_until = time.monotonic() + STAY_SECONDS

    def observe(self, version: str | None) -> None:
        if version is not None:
            with self._lock:
                self.version = max(self.version or 0, int(version))

    def authorization(self) -> dict[str, str]:
        key = ((self.key() if callable(self.key) else self.key) or "").strip()
        return {"authorization": f"Bearer {header_value('A key', key)}"} if key else {}

    def headers(self) -> dict[str, str]:
        version = self.version if self.read_your_writes else None
        return self.authorization() | ({} if version is None else {"prefer-version": str(version)})


def locate(url: str | Sequence[str] | None, database: str | None) -> tuple[list[str], str]:
    """The base URLs of the nodes and the database's name. Arguments take precedence over the environment."""
    if url is None:
        url = os.environ.get("VIVARIUM_URL") or "http://127.0.0.1:4000"
    nodes = []
    for text in [url] if isinstance(url, str) else url:
        parsed = httpx.URL(text)
        if parsed.scheme not in ("http", "https") or not parsed.host or parsed.userinfo or parsed.query:
            raise ValueError("`url` must be an http or https URL without a user name or a query")
        rest = re.search(r"(?:/db/([^/]+))?(?:/graphql)?/*$", parsed.path)
        assert rest, "every part of the pattern is optional"
        nodes.append(str(parsed.copy_with(path=parsed.path[: rest.start()])).rstrip("/"))
        database = database or rest[1]
    if not nodes:
        raise ValueError("`url` must contain at least one server")
    return nodes, database or os.environ.get("VIVARIUM_DATABASE") or "main"
