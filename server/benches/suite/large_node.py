"""The parts `large_node`, restarts and short requests beside the largest reads, and `elections`, which such reads at
the leader of three nodes must not cause."""

import json
import random
import signal
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection

from harness.graphql import body, connect, exchange
from harness.vivarium import Node, start_cluster

from .load import milliseconds, summary
from .run import NEW, Run

SCHEMA = "type Row @collection { id: ID! number: Int! @unique kind: Int! @index amount: Int! text: String! }"
KEYED_READ = "query ($n: Int!) { row(by: { number: $n }) { number kind amount text } }"
PAGE = "rows(first: 1000, offset: {}, orderBy: {{ amount: DESC }}) {{ nodes {{ text }} }}"
# As many root fields as are allowed, each a full page in an order that no index serves. It runs until a limit ends it.
LARGEST_READ = "{" + " ".join(f"p{field}: {PAGE.format(100_000 + field)}" for field in range(20)) + "}"
LIMIT_CODES = {"DEADLINE_EXCEEDED", "QUERY_TOO_COMPLEX"}
LARGE, SMALL, IN_CLUSTER, READERS = 10_000_000, 10_000, 200_000, 8


def measure(run: Run) -> None:
    # A smoke run's share of LARGE would still take minutes to import.
    for rows in (run.scaled(SMALL), run.scaled(run.scaled(LARGE))):
        node = run.node(SCHEMA)
        fill(node, rows)
        for how in (signal.SIGKILL, signal.SIGTERM):
            print(f"  {rows:,} records, first read after {how.name}: {restart_seconds(node, rows, how):.2f} s")
    _beside_largest_reads(node, rows, 20 / run.size.divisor)


def elections(run: Run) -> None:
    nodes, rows = start_cluster(run.cleanup, run.builds[NEW], run.folder(), SCHEMA, 3), run.scaled(IN_CLUSTER)
    fill(nodes[0], rows)

    def views() -> list[object]:
        return [node.admin("{cluster{node leader term}}") for node in nodes]

    before = views()
    [leader] = [node for node in nodes if node.leads()]
    _beside_largest_reads(leader, rows, 60 / run.size.divisor)
    assert views() == before, f"an election: {before} became {views()}"


def fill(node: Node, rows: int) -> None:
    file = node.folder / "Row.jsonl"
    with file.open("w") as lines:
        for n in range(rows):
            record = {"number": n, "kind": n % 1000, "amount": n * 7919 % 1_000_003, "text": random.randbytes(32).hex()}
            lines.write(json.dumps(record) + "\n")
    node.fill([file])
    file.unlink()


def restart_seconds(node: Node, rows: int, how: signal.Signals) -> float:
    """From the start to the answer of the first read."""
    node.stop(how)
    began = time.perf_counter()
    node.start()
    with connect(node) as connection:
        _read_by_key(connection, rows)
    return time.perf_counter() - began


def _read_by_key(connection: HTTPConnection, rows: int) -> None:
    number = random.randrange(rows)
    assert exchange(connection, body(KEYED_READ, n=number))["data"]["row"]["number"] == number


def _check_liveness(node: Node) -> None:
    with connect(node) as connection:
        connection.request("GET", "/health/live")
        assert connection.getresponse().status == 200


def _read_without_pause(node: Node, end: float) -> list[str]:
    outcomes = []
    with connect(node) as connection:
        while time.monotonic() < end:
            connection.request("POST", "/graphql", body(LARGEST_READ), {"content-type": "application/json"})
            errors = json.load(connection.getresponse()).get("errors", [])
            assert all(error["extensions"]["code"] in LIMIT_CODES for error in errors), errors
            outcomes.append(errors[0]["extensions"]["code"] if errors else "answered")
    return outcomes


def _beside_largest_reads(node: Node, rows: int, seconds: float) -> None:
    end = time.monotonic() + seconds
    keyed, live = [], []
    with ThreadPoolExecutor(READERS) as pool, connect(node) as connection:
        readers = [pool.submit(_read_without_pause, node, end) for _ in range(READERS)]
        while time.monotonic() < end:
            keyed.append(milliseconds(lambda: _read_by_key(connection, rows)))
            live.append(milliseconds(lambda: _check_liveness(node)))
            time.sleep(0.005)
    print("  the largest reads:", dict(Counter(outcome for reader in readers for outcome in reader.result())))
    print(f"  beside them, a read by key: {summary(keyed)}; /health/live: {summary(live)}", flush=True)
