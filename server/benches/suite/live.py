"""The part `live`: subscriptions, history and key-value reads. Each scenario has a node of its own, and no peer."""

import json
import resource
import select
import statistics
import time
from contextlib import ExitStack

from harness.process import cpu_seconds, resident_megabytes

from .load import summary
from .run import Run
from .wire import TIMEOUT_S, Client, Connection, graphql, http

FIELDS = "{ id: ID! number: Int! @unique value: Int! text: String }"
SCHEMA = f'type Item @collection {FIELDS} type Other @collection {FIELDS} type Archive @collection @history(retain: "P90D") {FIELDS}'
WATCH = "subscription($n: Int!) { item(by: { number: $n }) { number value } }"
SUBSCRIBERS, LATENCY_SUBSCRIBERS, BATCH = 10_000, 1000, 1000
# Commits in each sample of their CPU time, changes that a resumed stream has missed, and key-value reads.
COMMITS, CHANGES, GETS = 3000, 20_000, 100_000
# It covers one round of pings.
IDLE_SECONDS = 25


def measure(run: Run) -> None:
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    for scenario in [_idle, _latency, _fanout, _resume, _history, _pages, _kv]:
        node = run.node(SCHEMA)
        with ExitStack() as cleanup:
            scenario(run, Client(cleanup, node))
        node.stop()


def fill(client: Client, collection: str, count: int, per_commit: int = BATCH) -> None:
    create = f"mutation($data: [{collection}Create!]!) {{ create{collection}s(data: $data) {{ __typename }} }}"
    records = [{"number": n, "value": 0, "text": "x" * 250} for n in range(count)]
    client.send_all([graphql(create, data=records[n : n + per_commit]) for n in range(0, count, per_commit)])


def _commit_cost(run: Run, client: Client, collection: str) -> float:
    return client.cpu_micros_each([_update(collection, n % BATCH) for n in range(run.scaled(COMMITS))])


def _update(collection: str, number: int) -> bytes:
    field = f"update{collection}(by: {{ number: $n }}, increment: {{ value: 1 }})"
    return graphql(f"mutation($n: Int!) {{ {field} {{ __typename }} }}", n=number)


def _evaluations(client: Client) -> float:
    return client.node.metric("vivarium_live_evaluations_total")


def _idle(run: Run, client: Client) -> None:
    """Distinct live queries, each on its own socket. Small commits leave no freed memory that would hide their growth."""
    node, count, seconds = client.node, run.scaled(SUBSCRIBERS), IDLE_SECONDS / run.size.divisor
    fill(client, "Item", count, per_commit=10)
    fill(client, "Other", BATCH, per_commit=10)
    alone = statistics.median(_commit_cost(run, client, "Other") for _ in range(3))
    empty = resident_megabytes(node)
    sockets = [client.web_socket() for _ in range(count)]
    connected = resident_megabytes(node)
    for number, connection in enumerate(sockets):
        connection.subscribe(1, WATCH, n=number)
    queries = resident_megabytes(node) - connected
    print(f"  {count:,} distinct live queries: {queries:.0f} MB; their sockets: {connected - empty:.0f} MB")
    evaluations, before = _evaluations(client), cpu_seconds([node])
    time.sleep(seconds)
    print(f"  idle: {(cpu_seconds([node]) - before) / seconds:.1%} of a core")
    beside = statistics.median(_commit_cost(run, client, "Other") for _ in range(3))
    assert node.metric("vivarium_live_distinct_queries") == count
    evaluations = _evaluations(client) - evaluations
    print(f"  a commit elsewhere: {alone:.0f} µs without them, {beside:.0f} µs with them, {evaluations:g} evaluations")


def _deliver(client: Client, number: int, sockets: list[Connection]) -> list[float]:
    """The milliseconds from sending a mutation, so including its fsync, until each subscriber has its message."""
    waiting, times = {connection.socket.fileno(): connection for connection in sockets}, []
    with select.epoll() as poller:
        for descriptor in waiting:
            poller.register(descriptor, select.EPOLLIN | select.EPOLLONESHOT)
        began = time.perf_counter()
        client.pool[0].socket.sendall(_update("Item", number))
        while waiting:
            ready = poller.poll(TIMEOUT_S)
            assert ready, "a subscriber got no message"
            for descriptor, _ in ready:
                assert waiting.pop(descriptor).message().startswith(b'{"type":"next"')
                times.append((time.perf_counter() - began) * 1000)
    client.pool[0].response()
    # Longer than the rest of a live query between two evaluations.
    time.sleep(0.03)
    return times


def _latency(run: Run, client: Client) -> None:
    count = run.scaled(LATENCY_SUBSCRIBERS)
    fill(client, "Item", count + 1)
    sockets = [client.web_socket() for _ in range(count)]
    for number, connection in enumerate(sockets):
        connection.subscribe(1, WATCH, n=number)
        connection.subscribe(2, WATCH, n=count)
    one = [ms for n in range(200) for ms in _deliver(client, n % count, [sockets[n % count]])]
    every = [ms for _ in range(50) for ms in _deliver(client, count, sockets)]
    for name, times in [("one", one), ("all", every)]:
        print(f"  mutation to client, concerning {name} of {count:,} subscribers: {summary(times)}")


def _fanout(run: Run, client: Client) -> None:
    fill(client, "Item", 1)
    sockets = [client.web_socket() for _ in range(run.scaled(SUBSCRIBERS))]
    for connection in sockets:
        connection.subscribe(1, WATCH, n=0)
    before = _evaluations(client)
    last = [_deliver(client, 0, sockets)[-1] for _ in range(5)]
    evaluations = (_evaluations(client) - before) / len(last)
    print(
        f"  {len(sockets):,} equal subscribers: {evaluations:g} evaluation a commit; the last client: {summary(last)}"
    )


def _resume(run: Run, client: Client) -> None:
    changes = run.scaled(CHANGES)
    for collection, per_commit in [("Item", 1), ("Other", 100)]:
        first = client.web_socket().subscribe(1, WATCH, n=-1)
        token, name = json.loads(first)["payload"]["extensions"]["version"], collection.lower()
        fill(client, collection, changes, per_commit)
        stream = f'subscription {{ {name}Changes(after: "{token}") {{ kind {name} {{ id number value text }} }} }}'
        connection, began = client.web_socket(), time.perf_counter()
        seen = connection.subscribe(1, stream).count(b"CREATED")
        while seen < changes:
            seen += connection.message().count(b"CREATED")
        assert seen == changes
        print(f"  resumed stream, {per_commit} a commit: {seen / (time.perf_counter() - began):,.0f} changes/s")


def _history(run: Run, client: Client) -> None:
    for collection in ["Other", "Archive"]:
        fill(client, collection, BATCH)
    rounds = [(_commit_cost(run, client, "Other"), _commit_cost(run, client, "Archive")) for _ in range(5)]
    plain, kept = map(statistics.median, zip(*rounds))
    print(f"  CPU of an update: {plain:.0f} µs, with @history {kept:.0f} µs ({kept / plain - 1:+.0%})")


def _pages(run: Run, client: Client) -> None:
    """A page at an earlier version, which is how a snapshot cursor reads. Only one collection also has retained history."""
    for collection in ["Other", "Archive"]:
        fill(client, collection, BATCH)
        for _ in range(3):
            _commit_cost(run, client, collection)
    answer = client.call(graphql('mutation { putKv(bucket: "b", key: "k", value: 1) { entry { version } } }'))
    version = json.loads(answer)["data"]["putKv"]["entry"]["version"]
    client.call(_update("Other", 0))

    def cost(plural: str) -> float:
        page = graphql(f'query @asOf(version: "{version}") {{ {plural}(first: 20) {{ nodes {{ id value }} }} }}')
        return client.cpu_micros_each([page] * run.scaled(BATCH))

    plain, kept = map(statistics.median, zip(*[(cost("others"), cost("archives")) for _ in range(5)]))
    print(
        f"  CPU of a page at an earlier version: {plain:.0f} µs, with @history {kept:.0f} µs ({kept / plain:.2f} times)"
    )


def _kv(run: Run, client: Client) -> None:
    client.cpu_micros_each([http("PUT", f"/kv/bench/{n}", json.dumps("x" * 100)) for n in range(BATCH)])
    micros = client.cpu_micros_each([http("GET", f"/kv/bench/{n % BATCH}") for n in range(run.scaled(GETS))])
    print(f"  key-value get: {micros:.1f} µs of CPU, {1e6 / micros:,.0f}/s a core")
