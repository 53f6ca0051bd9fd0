"""The part `soak`: an hour of updates, expiring records and subscriptions that come and go, on one node.

It plots memory, disk, p99 and CPU, which must be flat. History lasts 15 to 17 minutes, so a node reaches its steady
state only after that: the first 30 % of the run are not judged.
"""

import math
import random
import socket
import statistics
import time
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from itertools import count

from harness.process import cpu_seconds, disk_megabytes, resident_megabytes

from .live import fill
from .run import Run
from .wire import Client, Connection, graphql

SCHEMA = """
type Item @collection { id: ID! number: Int! @unique value: Int! @index text: String }
type Session @collection @ttl(field: "expiresAt") { id: ID! token: String! @unique expiresAt: DateTime! @index }
"""
# Small enough to be full after the warm-up. With the defaults, filling them would look like a leak for hours.
CONFIG = (
    "[storage]\ncache_bytes = 16777216\nmemtable_bytes = 4194304\nlog_cache_bytes = 4194304\nsegment_bytes = 4194304\n"
)
UPDATE = "mutation($n: Int!, $t: String!) { updateItem(by: { number: $n }, data: { text: $t }, increment: { value: 1 }) { __typename } }"
CREATE = "mutation($data: [SessionCreate!]!) { createSessions(data: $data) { __typename } }"
OLDEST = "sessions(first: 20, orderBy: { expiresAt: ASC }) { nodes { token } }"
SUBSCRIPTIONS = [
    "subscription { item(by: { number: NUMBER }) { value } }",
    "subscription { itemChanges(where: { number: { lt: NUMBER } }) { kind item { value } } }",
    f"subscription {{ {OLDEST} }}",
    "subscription { sessionChanges(kinds: [EXPIRED]) { id } }",
    "subscription { items(first: 5, where: { number: { gte: NUMBER } }, orderBy: { number: ASC }) { nodes { value } } }",
]
REQUESTS_PER_SECOND, ITEMS, SESSIONS_PER_CREATE, SESSION_SECONDS, SUBSCRIBERS = 100, 2000, 5, 10, 10
MINUTES, SAMPLES, WARM_UP_SAMPLES = 60, 120, 36
# Mid-tones, which can be read on white and on black.
INK, LINE = "#7d8590", "#2f81f7"


@dataclass(frozen=True)
class Measure:
    name: str
    growth_max: float
    # Flushes and merges make it a sawtooth, whose period can exceed a quarter. So peaks are compared, and that of the
    # last quarter with that of the first half.
    is_sawtooth: bool = False

    def figure(self, values: list[float]) -> float:
        return max(values) if self.is_sawtooth else statistics.median(values)


MEASURES = [
    Measure("resident memory, MB", 1.15, is_sawtooth=True),
    Measure("data folder, MB", 1.2, is_sawtooth=True),
    Measure("p99, ms", 1.5),
    Measure("server CPU per request, µs", 1.3),
]


def measure(run: Run) -> None:
    client, minutes = Client(run.cleanup, run.node(SCHEMA, config=CONFIG)), MINUTES / run.size.divisor
    fill(client, "Item", ITEMS)
    series, rate = soak(client, minutes)
    run.pictures["soak.svg"] = plot(series, minutes)
    for each, values in zip(MEASURES, series):
        judge(run, each, values)
    run.limit("share of the requests that were not sent in time", 1 - rate / REQUESTS_PER_SECOND, 0.05)


def requests() -> Iterator[bytes]:
    """Of ten, six update a record of 1 kB, one creates sessions, two list the oldest sessions and one reads by key."""
    while True:
        expires = (datetime.now(UTC) + timedelta(seconds=SESSION_SECONDS)).isoformat(timespec="milliseconds")
        sessions = [{"token": random.randbytes(16).hex(), "expiresAt": expires} for _ in range(SESSIONS_PER_CREATE)]
        yield graphql(CREATE, data=sessions)
        for _ in range(2):
            yield from (graphql(UPDATE, n=random.randrange(ITEMS), t=random.randbytes(500).hex()) for _ in range(3))
            yield graphql(f"{{ {OLDEST} }}")
        yield graphql("query($n: Int!) { item(by: { number: $n }) { value text } }", n=random.randrange(ITEMS))


class Subscribers:
    """A fixed number of WebSockets, of which the oldest is replaced again and again."""

    def __init__(self, client: Client) -> None:
        self.client, self.connections, self.numbers = client, deque[Connection](), count()
        self.bytes_received = 0

    def replace_oldest(self) -> None:
        for connection in self.connections:
            with suppress(BlockingIOError):
                messages = connection.socket.recv(1 << 20, socket.MSG_DONTWAIT)
                assert messages and b'"error' not in messages, messages
                self.bytes_received += len(messages)
        number = next(self.numbers)
        query = SUBSCRIPTIONS[number % len(SUBSCRIPTIONS)].replace("NUMBER", str(random.randrange(ITEMS)))
        self.connections.append(self.client.web_socket())
        self.connections[-1].subscribe(1, query)
        if len(self.connections) > SUBSCRIBERS:
            oldest = self.connections.popleft()
            # Every other one leaves without a word.
            if number % 2:
                oldest.send({"type": "complete", "id": "1"})
            oldest.reader.close()
            oldest.socket.close()


def soak(client: Client, minutes: float) -> tuple[list[list[float]], float]:
    """The samples of each of `MEASURES`, and the requests a second."""
    node = client.node
    load, subscribers, samples = requests(), Subscribers(client), list[list[float]]()
    began, sent, own_cpu, first_cpu = time.monotonic(), 0, time.process_time(), cpu_seconds([node])
    print("minute; " + "; ".join(measure.name for measure in MEASURES))
    for nth in range(1, SAMPLES + 1):
        times, cpu = list[float](), cpu_seconds([node])
        while not times or time.monotonic() < began + minutes * 60 * nth / SAMPLES:
            time.sleep(max(0, began + sent / REQUESTS_PER_SECOND - time.monotonic()))
            if sent % (REQUESTS_PER_SECOND // 2) == 0:
                subscribers.replace_oldest()
            request, start = next(load), time.perf_counter()
            client.call(request)
            times.append((time.perf_counter() - start) * 1000)
            sent += 1
        micros = (cpu_seconds([node]) - cpu) / len(times) * 1e6
        samples.append(
            [
                resident_megabytes(node),
                disk_megabytes(node.folder / "data"),
                sorted(times)[len(times) * 99 // 100],
                micros,
            ]
        )
        print(f"{minutes * nth / SAMPLES:6.2f}" + "".join(f"{value:9.1f}" for value in samples[-1]), flush=True)
    seconds = time.monotonic() - began
    cores = [(cpu_seconds([node]) - first_cpu) / seconds, (time.process_time() - own_cpu) / seconds]
    print(f"{sent:,} requests, {sent / seconds:.0f} a second; cores: server {cores[0]:.3f}, client {cores[1]:.3f}")
    left = node.query("{ sessions { totalCount } }")["sessions"]["totalCount"]
    assert left <= 2 * SESSION_SECONDS * SESSIONS_PER_CREATE * REQUESTS_PER_SECOND / 10, (
        f"{left} sessions have not expired"
    )
    assert subscribers.bytes_received, "no subscriber got a message"
    return [list(values) for values in zip(*samples)], sent / seconds


def panel(measure: Measure, values: list[float], minutes: float) -> str:
    """One chart of 400 by 190, with an axis from 0 and the warm-up shaded."""
    unit = 10 ** math.floor(math.log10(max(values) or 1))
    top = next(unit * factor for factor in (1, 2, 3, 4, 6, 8, 10) if unit * factor >= max(values))
    points = " ".join(
        f"{50 + 330 * nth / SAMPLES:.1f},{160 - 130 * value / top:.1f}" for nth, value in enumerate(values, 1)
    )
    parts = [
        f'<text x="50" y="18" font-weight="bold">{measure.name}</text>',
        f'<rect x="50" y="30" width="{330 * WARM_UP_SAMPLES / SAMPLES:g}" height="130" opacity=".15"/>',
    ]
    for share in (0, 0.5, 1):
        parts.append(f'<path d="M50 {160 - 130 * share:g}h330" stroke="{INK}" opacity=".4"/>')
        parts.append(f'<text x="44" y="{164 - 130 * share:g}" text-anchor="end">{top * share:g}</text>')
    for share in (0, 0.25, 0.5, 0.75, 1):
        parts.append(f'<text x="{50 + 330 * share:g}" y="177" text-anchor="middle">{minutes * share:g}</text>')
    return "\n".join([*parts, f'<polyline points="{points}" fill="none" stroke="{LINE}" stroke-width="1.5"/>'])


def plot(series: list[list[float]], minutes: float) -> str:
    panels = (
        f'<g transform="translate({nth % 2 * 400} {nth // 2 * 190})">\n{panel(measure, values, minutes)}\n</g>\n'
        for nth, (measure, values) in enumerate(zip(MEASURES, series))
    )
    style = f'font-family="sans-serif" font-size="13" fill="{INK}"'
    caption = '<text x="400" y="394" text-anchor="middle">minutes; the warm-up is shaded</text>'
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 800 402" {style}>\n{"".join(panels)}{caption}\n</svg>\n'
    )


def judge(run: Run, measure: Measure, values: list[float]) -> None:
    steady = values[WARM_UP_SAMPLES:]
    quarter = len(steady) // 4
    base = measure.figure(steady[: 2 * quarter] if measure.is_sawtooth else steady[:quarter])
    kind = "peak" if measure.is_sawtooth else "median"
    run.limit(
        f"{measure.name}, {kind} of the last quarter", measure.figure(steady[-quarter:]), base * measure.growth_max
    )
