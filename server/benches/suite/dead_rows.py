"""The part `dead_rows`: what deleted and overwritten rows cost, and a start after a clean stop. Each has a limit.

The last scenario waits, idle, for the end of history: about 17 minutes.
"""

import signal
import statistics
import time
from contextlib import ExitStack

from harness.process import disk_megabytes
from harness.vivarium import Node

from . import large_node
from .live import BATCH, FIELDS, fill
from .run import NEW, Run, Unit
from .wire import Batch, Client, graphql

FRESH = "fresh"
TWINS = f"type Item @collection {FIELDS} type Other @collection {FIELDS}"
COST_RATIO_MAX, SPACE_RATIO_MAX, START_SECONDS_MAX = 1.5, 0.1, 0.5
DELETES, RECORDS, READS, ROUNDS = 100_000, 1_000_000, 2000, 9
# History lasts at most 17 minutes.
SPACE_SECONDS_MAX, POLL_SECONDS = 20 * 60, 30


def measure(run: Run) -> None:
    for scenario, schema in [
        (_queue, TWINS),
        (_rewrites, TWINS),
        (_start, large_node.SCHEMA),
        (_space, large_node.SCHEMA),
    ]:
        node = run.node(schema)
        scenario(run, node)
        node.stop()


def _queue(run: Run, node: Node) -> None:
    deletes = run.scaled(DELETES)
    _fill_twins(node, deletes + BATCH, BATCH)
    _delete_first(node, "Item", deletes)
    head = "(first: 1, orderBy: { number: ASC }) { nodes { number } }"
    _compare(run, node, f"head of a queue after {deletes:,} deletes", head)


def _rewrites(run: Run, node: Node) -> None:
    _fill_twins(node, 100, 100)
    for _ in range(100):
        node.query("mutation { updateItems(where: { number: { gte: 0 } }, increment: { value: 1 }) { __typename } }")
    total = " { aggregate { value { sum } } }"
    assert int(node.query(f"{{ items{total} }}")["items"]["aggregate"]["value"]["sum"]) == 10_000
    _compare(run, node, "sum of 100 records, each rewritten 100 times", total)


def _start(run: Run, node: Node) -> None:
    records = run.scaled(RECORDS)
    large_node.fill(node, records)
    seconds = statistics.median(large_node.restart_seconds(node, records, signal.SIGTERM) for _ in range(5))
    run.limit(f"seconds from a start to the first read, with {records:,} records", seconds, START_SECONDS_MAX)


def _space(run: Run, node: Node) -> None:
    deletes, store = run.scaled(DELETES), node.folder / "data/store"
    large_node.fill(node, deletes)
    # So that the journal does not count as the store's size.
    node.shut_down()
    node.start()
    full = disk_megabytes(store)
    _delete_first(node, "Row", deletes)
    end = time.monotonic() + SPACE_SECONDS_MAX / run.size.divisor
    before, now = float("inf"), disk_megabytes(store)
    while time.monotonic() < end and (now >= SPACE_RATIO_MAX * full or now < before):
        time.sleep(POLL_SECONDS / run.size.divisor)
        before, now = now, disk_megabytes(store)
    run.limit(f"share of {full:.1f} MB that stays after {deletes:,} deletes", now / full, SPACE_RATIO_MAX)


def _fill_twins(node: Node, items: int, others: int) -> None:
    with ExitStack() as cleanup:
        client = Client(cleanup, node)
        fill(client, "Item", items)
        fill(client, "Other", others)


def _delete_first(node: Node, collection: str, count: int) -> None:
    delete = f"mutation($n: Int!) {{ delete{collection}s(where: {{ number: {{ lt: $n }} }}) {{ affectedCount }} }}"
    answers = [node.query(delete, n=min(first + BATCH, count)) for first in range(0, count, BATCH)]
    assert sum(answer[f"delete{collection}s"]["affectedCount"] for answer in answers) == count


def _compare(run: Run, node: Node, case: str, selection: str) -> None:
    """Reads the worn `items` and the fresh `others` in turns."""

    def reads(plural: str) -> Batch:
        return Batch(node, lambda _: graphql(f"{{ {plural}{selection} }}"), run.scaled(READS))

    slices = run.measure({NEW: reads("items"), FRESH: reads("others")}, rounds=ROUNDS)
    run.report(case, Unit.CPU_US, slices, {FRESH: None})
    run.limit(f"{case}, times the CPU time of a fresh one", 1 / run.rows[-1].ratio(), COST_RATIO_MAX)
