#!/usr/bin/env python3
"""Measures what deleted and overwritten rows cost, and a start after a clean stop. Linux only.

Each scenario starts its own server. `space` waits, idle, for the end of history: about 17 minutes. Exits with 1 if a
figure misses its goal.
"""

import argparse
import json
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from growth import SCHEMA, Client, Node, milliseconds
from live import BATCH, Server, graphql

FIELDS = "{ id: ID! number: Int! @unique value: Int! text: String }"
TWINS = f"type Item @collection {FIELDS} type Other @collection {FIELDS}"
COST_RATIO_MAX, SPACE_RATIO_MAX, START_SECONDS_MAX = 1.5, 0.1, 0.5
ROUNDS, POLL_SECONDS = 9, 30
# History lasts at most 17 minutes.
SPACE_SECONDS_MAX = 20 * 60


def disk_mb(folder: Path) -> float:
    """The space of the files below a folder, without their holes."""
    blocks = 0
    for entry in folder.iterdir():
        # A compaction may delete it meanwhile.
        with suppress(FileNotFoundError):
            blocks += entry.stat().st_blocks
    return blocks * 512 / 1e6 + sum(disk_mb(entry) for entry in folder.iterdir() if entry.is_dir())


@contextmanager
def serve(binary: Path, rows: int = 0, schema: str = SCHEMA) -> Iterator[tuple[Node, ExitStack]]:
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        node = Node(str(binary.resolve()), folder, rows, schema=schema)
        cleanup.callback(node.stop, signal.SIGTERM)
        yield node, cleanup


def connect(node: Node, cleanup: ExitStack) -> Server:
    return Server(node.process.pid, int(node.address.rpartition(":")[2]), cleanup)


def delete_first(node: Node, collection: str, count: int) -> None:
    client = Client(node.address)
    delete = f"mutation($n: Int!) {{ delete{collection}s(where: {{ number: {{ lt: $n }} }}) {{ affectedCount }} }}"
    answers = [client.query(delete, n=min(first + BATCH, count)) for first in range(0, count, BATCH)]
    assert sum(answer["data"][f"delete{collection}s"]["affectedCount"] for answer in answers) == count


def compare(server: Server, title: str, selection: str, reads: int) -> bool:
    """Reads the worn `items` and the fresh `others` in turns."""
    requests = [graphql(f"{{ {plural}{selection} }}") for plural in ("items", "others")]
    rounds = [[server.cpu_micros_each([request] * reads) for request in requests] for _ in range(ROUNDS)]
    worn, fresh = (statistics.median(costs) for costs in zip(*rounds))
    first = f"{rounds[0][0] / rounds[0][1]:.2f} in the first {reads} reads"
    print(f"{title}: {worn:.0f} µs of CPU, fresh {fresh:.0f} µs: {worn / fresh:.2f} times; {first}", flush=True)
    return bool(worn <= COST_RATIO_MAX * fresh)


def queue(sizes: argparse.Namespace) -> bool:
    with serve(sizes.binary, schema=TWINS) as (node, cleanup):
        server = connect(node, cleanup)
        server.fill("Item", sizes.deletes + BATCH)
        server.fill("Other", BATCH)
        delete_first(node, "Item", sizes.deletes)
        head = "(first: 1, orderBy: { number: ASC }) { nodes { number } }"
        return compare(connect(node, cleanup), f"head of a queue after {sizes.deletes:,} deletes", head, sizes.reads)


def rewrites(sizes: argparse.Namespace) -> bool:
    with serve(sizes.binary, schema=TWINS) as (node, cleanup):
        server = connect(node, cleanup)
        server.fill("Item", 100)
        server.fill("Other", 100)
        for _ in range(100):
            server.call(
                graphql(
                    "mutation { updateItems(where: { number: { gte: 0 } }, increment: { value: 1 }) { __typename } }"
                )
            )
        total = " { aggregate { value { sum } } }"
        assert (
            int(json.loads(server.call(graphql(f"{{ items{total} }}")))["data"]["items"]["aggregate"]["value"]["sum"])
            == 10_000
        )
        return compare(server, "sum of 100 records, each rewritten 100 times", total, sizes.reads)


def start(sizes: argparse.Namespace) -> bool:
    with serve(sizes.binary, sizes.records) as (node, _):
        node.fill()
        seconds = []
        for _round in range(5):
            node.stop(signal.SIGTERM)
            seconds.append((milliseconds(node.start) + milliseconds(node.read_by_key)) / 1000)
    figures = f"median {statistics.median(seconds):.2f} s, the first {seconds[0]:.2f} s"
    print(f"start to first read after a clean stop, with {sizes.records:,} records: {figures}", flush=True)
    return statistics.median(seconds) < START_SECONDS_MAX


def space(sizes: argparse.Namespace) -> bool:
    with serve(sizes.binary, sizes.deletes) as (node, _):
        node.fill()
        # So that the journal does not count as the store's size.
        node.stop(signal.SIGTERM)
        node.start()
        store = node.folder / "data" / "store"
        full = disk_mb(store)
        delete_first(node, "Row", sizes.deletes)
        began, before, now = time.monotonic(), float("inf"), disk_mb(store)
        while time.monotonic() < began + SPACE_SECONDS_MAX and (now >= SPACE_RATIO_MAX * full or now < before):
            time.sleep(POLL_SECONDS)
            before, now = now, disk_mb(store)
        after = f"{now:.2f} MB ({now / full:.1%}) {(time.monotonic() - began) / 60:.0f} minutes after their deletion"
        print(f"store of {sizes.deletes:,} records: {full:.2f} MB, and {after}", flush=True)
    return now < SPACE_RATIO_MAX * full


def main() -> None:
    scenarios = {scenario.__name__: scenario for scenario in [queue, rewrites, start, space]}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("binary", type=Path, help="a release build of vivarium")
    parser.add_argument("--only", nargs="+", choices=scenarios, default=list(scenarios), help="the scenarios to run")
    parser.add_argument("--deletes", type=int, default=100_000, help="records that queue and space delete")
    parser.add_argument("--records", type=int, default=1_000_000, help="records of start")
    parser.add_argument("--reads", type=int, default=2000, help="reads in each sample of their CPU time")
    sizes = parser.parse_args()
    missed = [name for name in sizes.only if not scenarios[name](sizes)]
    if missed:
        sys.exit(f"missed the goal: {', '.join(missed)}")


if __name__ == "__main__":
    main()
