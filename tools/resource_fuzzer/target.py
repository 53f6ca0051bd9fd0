"""A node with small limits, what a request costs it, and the bounds on that."""

import re
import shutil
import socket
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from http.client import HTTPException
from itertools import count
from pathlib import Path

from harness.process import Failure, cpu_clock, temporary_folder
from harness.vivarium import WITH_KEY, Node

from .clients import Request
from .entry_points import (
    BODY_BYTES_MAX,
    BOUND_BYTES,
    DOORS,
    LIMIT_BYTES,
    MIB,
    RECORDS,
    SCHEMA,
)
from .mutations import FieldTypes
from .template import expand

# Any look of the meter after the deadline ends a request, which is a second for visitors. A debug build is about twenty
# times slower than an optimised one, so a request that takes more CPU seconds would run for a second without a look.
CPU_SECONDS_MAX = 20
# A request that allocates without a bound ends the node, and not the machine.
DATA_LIMIT = ["prlimit", f"--data={2 << 30}"]
# An input that leaves more behind is sent again, until the node stops growing.
KEPT_BYTES_MIN = MIB
RESENDS_MAX = 100

SETTINGS = f"""
[limits]
memory_bytes_max = {LIMIT_BYTES}
answer_bytes_max = {LIMIT_BYTES}
node_memory_bytes_max = {8 * LIMIT_BYTES}
timeout_ms = 5000
upload_bytes_per_second = 0
[http]
body_bytes_max = {BODY_BYTES_MAX}
[storage]
cache_bytes = {4 * MIB}
log_cache_bytes = {MIB}
memtable_bytes = {MIB}
segment_bytes = {16 * MIB}
[rate_limits]
public_timeout_ms = 1000
public_requests_per_second = 0
sign_ins_per_minute = 0
account_sign_ins_per_minute = 0
failures_per_minute = 0
"""
FIELDS = "{__schema {types {name fields {name type {name ofType {name ofType {name ofType {name}}}}}}}}"


@dataclass(frozen=True)
class Input:
    door: str
    template: str


@dataclass(frozen=True)
class Cost:
    """What one request has cost. The bytes are the allocator's count for the whole process."""

    length: int
    # The status, and the code of the first error.
    outcome: str
    peak_bytes: int = 0
    kept_bytes: int = 0
    # The most that was allocated between two looks of the meter.
    unseen_bytes: int = 0
    cpu_seconds: float = 0
    # The bound that it has exceeded.
    violation: str = ""


@dataclass(frozen=True)
class Reading:
    bytes: int
    peak_bytes: int
    unseen_bytes: int


class Target:
    """The node. It starts again, with its first records, after each request that has exceeded a bound."""

    def __init__(self, cleanup: ExitStack, binary: Path) -> None:
        folder = temporary_folder(cleanup)
        (folder / "settings.toml").write_text(SETTINGS)
        self._listener = cleanup.enter_context(socket.create_server(str(folder / "probe"), family=socket.AF_UNIX))
        self._listener.settimeout(10)
        self._sender = cleanup.enter_context(ThreadPoolExecutor(1))
        self._numbers = count()
        self._node = Node(cleanup, binary, folder, SCHEMA, WITH_KEY, "--config=settings.toml")
        self._node.settings["ALLOCATION_PROBE"] = str(folder / "probe")
        self.field_types = self._field_types()
        self._restart()

    def measure(self, given: Input) -> Cost:
        """Raises `TooLong` for an input that its door would refuse unread."""
        cost = self._send(given)
        if cost.violation or not self._node.is_running():
            self._restart()
        return cost

    def measure_growth(self, given: Input) -> Cost:
        """Sends an input until the node stops growing, which a cache with a limit does."""
        cost = self._send(given)
        last = cost
        for _ in range(RESENDS_MAX):
            if last.violation or last.kept_bytes < KEPT_BYTES_MIN:
                break
            last = self._send(given)
            grown_bytes = 0 if last.violation else self._read().bytes - self._first_bytes
            if grown_bytes > BOUND_BYTES:
                last = replace(last, violation=f"sent repeatedly, it leaves {grown_bytes // MIB} MiB behind")
        if last.violation or not self._node.is_running():
            self._restart()
        return replace(cost, violation=last.violation)

    def _send(self, given: Input) -> Cost:
        door = DOORS[given.door]
        text = expand(given.template, next(self._numbers), door.length_max)
        before = self._read()
        began = cpu_clock(self._node.pid)
        answer = self._sender.submit(self._exchange, door.request(text), self._node.key if door.needs_key else "")
        try:
            if not self._wait(answer, began):
                self._node.stop()
                late = f"it runs for over {CPU_SECONDS_MAX} CPU seconds, past its deadline" if door.has_deadline else ""
                return Cost(len(text), "abandoned", violation=late)
            cpu_seconds = cpu_clock(self._node.pid) - began
            after = self._read()
        except (OSError, Failure):
            self._node.stop()
            return Cost(len(text), "ended", violation=f"it ends the node: {self._last_words()}")

        peak_bytes = after.peak_bytes - before.bytes
        violation = f"it takes {peak_bytes // MIB} MiB" if peak_bytes > door.bound_bytes else ""
        kept_bytes = after.bytes - before.bytes
        return Cost(len(text), answer.result(), peak_bytes, kept_bytes, after.unseen_bytes, cpu_seconds, violation)

    def _wait(self, answer: Future[str], began: float) -> bool:
        """Waits for the answer, and for work that goes on after the deadline. False if that takes too long."""
        is_slow = False
        used = began
        while used - began < CPU_SECONDS_MAX:
            is_answered = bool(wait([answer], timeout=0.5).done)
            if is_answered and not is_slow:
                return True
            is_slow = True
            if is_answered:
                with suppress(Failure):
                    self._node.wait_until_idle(0.3)
                    return True
            if not self._node.is_running():
                raise Failure("the node has ended")
            used = cpu_clock(self._node.pid)
        return False

    def _exchange(self, request: Request, key: str) -> str:
        try:
            return request.send(self._node, key)
        except (OSError, HTTPException):
            return "closed"

    def _read(self) -> Reading:
        self._probe.sendall(b"?")
        line = self._probe.recv(100)
        if not line:
            raise Failure("the node has ended")
        return Reading(*map(int, line.split()))

    def _last_words(self) -> str:
        lines = self._node.log.read_text(errors="replace").splitlines()
        return next((line[:200] for line in reversed(lines) if re.search("alloc|overflow|panic", line)), "no message")

    def _restart(self) -> None:
        self._node.stop()
        shutil.rmtree(self._node.folder / "data")
        self._node.log.unlink()
        self._node.start(DATA_LIMIT)
        try:
            self._probe, _ = self._listener.accept()
        except TimeoutError:
            raise Failure("the binary has no allocation probe: use a debug build") from None
        for template in RECORDS:
            self._node.query(expand(template, 0, MIB))
        # The API of visitors is compiled at their first request, and belongs to none.
        self._exchange(DOORS["query"].request("{__typename}"), "")
        self._first_bytes = self._read().bytes

    def _field_types(self) -> FieldTypes:
        types: dict[str, dict[str, str]] = {}
        for parent in self._node.query(FIELDS)["__schema"]["types"]:
            fields = types.setdefault(parent["name"], {})
            for field in parent["fields"] or []:
                named = field["type"]
                while not named["name"]:
                    named = named["ofType"]
                fields[field["name"]] = named["name"]
        types["Query"] |= {"__schema": "__Schema", "__type": "__Type"}
        return types
