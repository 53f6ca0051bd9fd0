"""State shared by the requests of one client: the nodes, the key, the retry limits and the newest version seen."""

import os
import random
import re
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import timedelta

import httpx

from ._call import header_value

Key = str | Callable[[], str | None]

STAY_SECONDS = 60
"""How long hints are ignored after a change of nodes: the leader may be the only one that can be reached."""
SURVEY_INTERVAL_SECONDS = 300
NEAR_FACTOR, NEAR_SECONDS = 1.25, 0.01
"""Nodes are equally near if their times differ by no more than this factor and these seconds."""


@dataclass(repr=False)
class Session:
    """Thread-safe."""

    nodes: list[str]
    key: Key
    retries: int
    retry_window: float
    timeout: float
    read_your_writes: bool
    max_staleness: str | None = None
    version: int | None = None
    node: str = field(init=False)
    """The node that gets the next attempt."""
    _groups: list[list[str]] = field(init=False)
    """The nodes in groups of equally near ones, the nearest first."""
    _surveys_at: float = float("-inf")
    _stays_until: float = float("-inf")
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def __post_init__(self) -> None:
        self.node, self._groups = self.nodes[0], [list(dict.fromkeys(self.nodes))]

    def begins_survey(self) -> bool:
        """True for the one caller that is to time the nodes now."""
        with self._lock:
            if len(self.nodes) < 2 or time.monotonic() < self._surveys_at:
                return False
            self._surveys_at = time.monotonic() + SURVEY_INTERVAL_SECONDS
            return True

    def rank(self, seconds: dict[str, float]) -> None:
        """Takes the time of each node, and moves to one of the nearest unless it is at one."""
        groups = []
        while seconds:
            bound = min(seconds.values()) * NEAR_FACTOR + NEAR_SECONDS
            groups.append([node for node, took in seconds.items() if took <= bound])
            seconds = {node: took for node, took in seconds.items() if took > bound}
        with self._lock:
            self._groups = groups
            if self.node not in groups[0]:
                self.node = random.choice(groups[0])

    def avoid(self, node: str) -> None:
        """Switches to the next nearest node after a failure, unless a concurrent request has already done so."""
        with self._lock:
            if self.node == node:
                self._advance([each for group in self._groups for each in group], 1)

    def spare(self, node: str) -> None:
        """Follows a node's hint to use another one that is as near. A random choice spreads its clients."""
        with self._lock:
            group = next(group for group in self._groups if node in group)
            if self.node == node and len(group) > 1 and time.monotonic() >= self._stays_until:
                self._advance(group, random.randrange(1, len(group)))

    def _advance(self, nodes: list[str], steps: int) -> None:
        self.node = nodes[(nodes.index(self.node) + steps) % len(nodes)]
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
        preferences = {"prefer-version": version, "prefer-staleness": self.max_staleness}
        return self.authorization() | {name: str(value) for name, value in preferences.items() if value is not None}


def staleness(age: str | timedelta | None) -> str | None:
    """The value of `Prefer-Staleness`."""
    if isinstance(age, timedelta):
        if age < timedelta(0):
            raise ValueError("`max_staleness` cannot be negative")
        return f"PT{age.total_seconds():f}S"
    if age is not None and not isinstance(age, str):
        raise TypeError('`max_staleness` must be a timedelta, or a text such as "PT5S"')
    return age if age is None else header_value("`max_staleness`", age)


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
