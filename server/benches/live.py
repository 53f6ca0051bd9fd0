#!/usr/bin/env python3
"""Measures subscriptions and key-value reads of a real server from outside. Linux only.

Each scenario starts its own server. The client is one thread on the same machine, so latencies include its reads.
"""

import argparse
import io
import json
import resource
import select
import socket
import statistics
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from access import cpu_ns

FIELDS = "{ id: ID! number: Int! @unique value: Int! text: String }"
SCHEMA = f'type Item @collection {FIELDS} type Other @collection {FIELDS} type Archive @collection @history(retain: "P90D") {FIELDS}'
WATCH = "subscription($n: Int!) { item(by: { number: $n }) { number value } }"
UPGRADE = (
    b"GET /graphql HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n"
    b"sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\nsec-websocket-protocol: graphql-transport-ws\r\n\r\n"
)
CONNECTIONS, BATCH, TIMEOUT_S = 32, 1000, 30


class Connection:
    """An HTTP/1.1 connection that can be upgraded to a WebSocket."""

    def __init__(self, server: "Server") -> None:
        self.socket = server.cleanup.enter_context(socket.create_connection(("127.0.0.1", server.port)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Python's own timeout would add a system call to every read.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", TIMEOUT_S, 0))
        self.reader = server.cleanup.enter_context(io.BufferedReader(self.socket.makefile("rb", 0), 4096))

    def response(self) -> bytes:
        status = self.reader.readline()
        assert status[9:10] in (b"1", b"2"), status
        headers = dict(line.partition(b": ")[::2] for line in iter(self.reader.readline, b"\r\n"))
        body = self.reader.read(int(headers.get(b"content-length", 0)))
        assert b'"errors"' not in body, body
        return body

    def upgrade(self) -> "Connection":
        self.socket.sendall(UPGRADE)
        self.response()
        self.send({"type": "connection_init"})
        self.message()
        return self

    def send(self, message: dict[str, Any]) -> None:
        """Pads the text so that one length encoding suffices, and masks it with zeros."""
        text = json.dumps(message).ljust(126).encode()
        self.socket.sendall(struct.pack("!BBHI", 0x81, 0xFE, len(text), 0) + text)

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
                self.socket.sendall(b"\x8a\x80\0\0\0\0")
                continue
            fragments.append(payload)
            if kind & 0x80:
                return b"".join(fragments)


class Server:
    def __init__(self, pid: int, port: int, cleanup: ExitStack) -> None:
        self.pid, self.port, self.cleanup = pid, port, cleanup
        self.pool = [Connection(self) for _ in range(CONNECTIONS)]

    def call(self, request: bytes) -> bytes:
        self.pool[0].socket.sendall(request)
        return self.pool[0].response()

    def cpu_micros_each(self, requests: list[bytes]) -> float:
        """Sends the requests with one in flight on each connection."""
        before = cpu_ns(self.pid)
        for start in range(0, len(requests), CONNECTIONS):
            batch = list(zip(self.pool, requests[start : start + CONNECTIONS]))
            for connection, request in batch:
                connection.socket.sendall(request)
            for connection, _ in batch:
                connection.response()
        return (cpu_ns(self.pid) - before) / len(requests) / 1000

    def fill(self, collection: str, count: int, per_commit: int = BATCH) -> None:
        create = f"mutation($data: [{collection}Create!]!) {{ create{collection}s(data: $data) {{ __typename }} }}"
        records = [{"number": n, "value": 0, "text": "x" * 250} for n in range(count)]
        self.cpu_micros_each([graphql(create, data=records[n : n + per_commit]) for n in range(0, count, per_commit)])

    def commit_cost(self, collection: str, commits: int) -> float:
        return self.cpu_micros_each([update(collection, n % BATCH) for n in range(commits)])

    def resident_mb(self) -> float:
        return int(Path(f"/proc/{self.pid}/statm").read_text().split()[1]) * resource.getpagesize() / 1e6

    def metric(self, name: str) -> int:
        return int(self.call(http("GET", "/metrics")).decode().split(f"\nvivarium_live_{name} ")[1].split()[0])


def http(method: str, path: str, body: str = "") -> bytes:
    headers = f"content-type: application/json\r\ncontent-length: {len(body)}\r\n" if body else ""
    return f"{method} {path} HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n{body}".encode()


def graphql(query: str, **variables: Any) -> bytes:
    return http("POST", "/graphql", json.dumps({"query": query, "variables": variables}))


def update(collection: str, number: int) -> bytes:
    field = f"update{collection}(by: {{ number: $n }}, increment: {{ value: 1 }})"
    return graphql(f"mutation($n: Int!) {{ {field} {{ __typename }} }}", n=number)


@contextmanager
def serve(binary: str) -> Iterator[Server]:
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        (folder / "schema.graphql").write_text(SCHEMA)
        options = [
            "--listen=127.0.0.1:0",
            "--log-filter=error",
            f"--data={folder}/data",
            f"--schema={folder}/schema.graphql",
        ]
        process = cleanup.enter_context(subprocess.Popen([binary, "serve", *options], stdout=subprocess.PIPE))
        cleanup.callback(process.kill)
        assert process.stdout
        yield Server(process.pid, int(process.stdout.readline().rpartition(b":")[2]), cleanup)


def idle(server: Server, sizes: argparse.Namespace) -> None:
    """Distinct live queries, each on its own socket. Small commits leave no freed memory that would hide their growth."""
    server.fill("Item", sizes.subscribers, per_commit=10)
    server.fill("Other", BATCH, per_commit=10)
    alone = statistics.median(server.commit_cost("Other", sizes.commits) for _ in range(3))
    empty = server.resident_mb()
    sockets = [Connection(server).upgrade() for _ in range(sizes.subscribers)]
    connected = server.resident_mb()
    for number, connection in enumerate(sockets):
        connection.subscribe(1, WATCH, n=number)
    print(
        f"{len(sockets)} distinct live queries: {server.resident_mb() - connected:.0f} MB; their sockets: {connected - empty:.0f} MB"
    )
    evaluations, before = server.metric("evaluations_total"), cpu_ns(server.pid)
    time.sleep(sizes.idle_seconds)
    print(f"  idle: {(cpu_ns(server.pid) - before) / sizes.idle_seconds / 1e9:.1%} of a core")
    beside = statistics.median(server.commit_cost("Other", sizes.commits) for _ in range(3))
    assert server.metric("distinct_queries") == len(sockets)
    print(f"  a commit elsewhere: {alone:.0f} µs without them, {beside:.0f} µs with them", end="; ")
    print(
        f"{(beside - alone) * 5000 / 1e6:+.1%} of a core at 5,000 commits/s, {server.metric('evaluations_total') - evaluations} evaluations"
    )


def deliver(server: Server, number: int, sockets: list[Connection]) -> list[float]:
    """The milliseconds from sending a mutation, so including its fsync, until each subscriber has its message."""
    waiting, times = {connection.socket.fileno(): connection for connection in sockets}, []
    with select.epoll() as poller:
        for descriptor in waiting:
            poller.register(descriptor, select.EPOLLIN | select.EPOLLONESHOT)
        began = time.perf_counter()
        server.pool[0].socket.sendall(update("Item", number))
        while waiting:
            ready = poller.poll(TIMEOUT_S)
            assert ready, "a subscriber got no message"
            for descriptor, _ in ready:
                assert waiting.pop(descriptor).message().startswith(b'{"type":"next"')
                times.append((time.perf_counter() - began) * 1000)
    server.pool[0].response()
    # Longer than the rest of a live query between two evaluations.
    time.sleep(0.03)
    return times


def latency(server: Server, sizes: argparse.Namespace) -> None:
    count = sizes.latency_subscribers
    server.fill("Item", count + 1)
    sockets = [Connection(server).upgrade() for _ in range(count)]
    for number, connection in enumerate(sockets):
        connection.subscribe(1, WATCH, n=number)
        connection.subscribe(2, WATCH, n=count)
    one = [ms for n in range(200) for ms in deliver(server, n % count, [sockets[n % count]])]
    every = [ms for _ in range(50) for ms in deliver(server, count, sockets)]
    for name, times in [("one", one), ("all", every)]:
        p99 = statistics.quantiles(times, n=100)[98]
        print(
            f"mutation to client, concerning {name} of {count} subscribers: median {statistics.median(times):.1f} ms, p99 {p99:.1f} ms"
        )


def fanout(server: Server, sizes: argparse.Namespace) -> None:
    server.fill("Item", 1)
    sockets = [Connection(server).upgrade() for _ in range(sizes.subscribers)]
    for connection in sockets:
        connection.subscribe(1, WATCH, n=0)
    before = server.metric("evaluations_total")
    last = [deliver(server, 0, sockets)[-1] for _ in range(5)]
    evaluations = (server.metric("evaluations_total") - before) / len(last)
    print(
        f"{len(sockets)} equal subscribers: {evaluations:g} evaluation a commit, last client after {statistics.median(last):.0f} ms (worst {max(last):.0f})"
    )


def resume(server: Server, sizes: argparse.Namespace) -> None:
    for collection, per_commit in [("Item", 1), ("Other", 100)]:
        first = Connection(server).upgrade().subscribe(1, WATCH, n=-1)
        token, name = json.loads(first)["payload"]["extensions"]["version"], collection.lower()
        server.fill(collection, sizes.changes, per_commit)
        stream = f'subscription {{ {name}Changes(after: "{token}") {{ kind {name} {{ id number value text }} }} }}'
        connection, began = Connection(server).upgrade(), time.perf_counter()
        seen = connection.subscribe(1, stream).count(b"CREATED")
        while seen < sizes.changes:
            seen += connection.message().count(b"CREATED")
        assert seen == sizes.changes
        print(f"resumed stream, {per_commit} a commit: {seen / (time.perf_counter() - began):,.0f} changes/s")


def history(server: Server, sizes: argparse.Namespace) -> None:
    for collection in ["Other", "Archive"]:
        server.fill(collection, BATCH)
    rounds = [
        (server.commit_cost("Other", sizes.commits), server.commit_cost("Archive", sizes.commits)) for _ in range(5)
    ]
    plain, kept = map(statistics.median, zip(*rounds))
    print(f"CPU of an update: {plain:.0f} µs, with @history {kept:.0f} µs ({kept / plain - 1:+.0%})")


def pages(server: Server, sizes: argparse.Namespace) -> None:
    """A page at an earlier version, which is how a snapshot cursor reads. Only one collection also has retained history."""
    for collection in ["Other", "Archive"]:
        server.fill(collection, BATCH)
        server.commit_cost(collection, 3 * sizes.commits)
    answer = server.call(graphql('mutation { putKv(bucket: "b", key: "k", value: 1) { entry { version } } }'))
    version = json.loads(answer)["data"]["putKv"]["entry"]["version"]
    server.call(update("Other", 0))

    def cost(plural: str) -> float:
        page = graphql(f'query @asOf(version: "{version}") {{ {plural}(first: 20) {{ nodes {{ id value }} }} }}')
        return server.cpu_micros_each([page] * BATCH)

    plain, kept = map(statistics.median, zip(*[(cost("others"), cost("archives")) for _ in range(5)]))
    print(
        f"CPU of a page at an earlier version: {plain:.0f} µs, with @history {kept:.0f} µs ({kept / plain:.2f} times)"
    )


def kv(server: Server, sizes: argparse.Namespace) -> None:
    server.cpu_micros_each([http("PUT", f"/kv/bench/{n}", json.dumps("x" * 100)) for n in range(BATCH)])
    micros = server.cpu_micros_each([http("GET", f"/kv/bench/{n % BATCH}") for n in range(sizes.gets)])
    print(f"key-value get: {micros:.1f} µs of CPU, {1e6 / micros:,.0f}/s a core")


def main() -> None:
    scenarios = {scenario.__name__: scenario for scenario in [idle, latency, fanout, resume, history, pages, kv]}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("binary", help="a release build of vivarium")
    parser.add_argument("--only", nargs="+", choices=scenarios, default=list(scenarios), help="the scenarios to run")
    for option, default, meaning in [
        ("--subscribers", 10_000, "sockets of idle and fanout"),
        ("--latency-subscribers", 1000, "sockets of latency"),
        ("--idle-seconds", 25, "how long idle CPU is measured; 25 covers one round of pings"),
        ("--commits", 3000, "commits in each sample of their CPU time"),
        ("--changes", 20_000, "changes that a resumed stream has missed"),
        ("--gets", 100_000, "key-value reads"),
    ]:
        parser.add_argument(option, type=int, default=default, help=meaning)
    sizes = parser.parse_args()
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    for name in sizes.only:
        with serve(sizes.binary) as server:
            scenarios[name](server, sizes)


if __name__ == "__main__":
    main()
