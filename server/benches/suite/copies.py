"""The part `copies`: the rate of a copy of a database beside an import, and the latency of other writes meanwhile."""

import itertools
import json
import random
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.graphql import body, connect, exchange
from harness.vivarium import Node

from .load import milliseconds
from .run import NEW, Row, Run, Unit, in_turns

SCHEMA = """type Order @collection { id: ID! number: Int! @unique customer: Int! @index note: String! }
type Visit @collection { id: ID! page: Int! @index }"""
WRITE = body("mutation { createVisit(data: { page: 1 }) { visit { id } } }")
RECORDS, NOTE_BYTES = 100_000, 60
IMPORT, ALONE = "an import", "without a copy"


def measure(run: Run) -> None:
    node, records = run.node(SCHEMA), run.scaled(RECORDS)
    file, names = _write_orders(run.folder(), records), (f"copy-{number}" for number in itertools.count())
    node.fill([file])

    def copy() -> float:
        return milliseconds(lambda: node.command("database", "create", next(names), "--from=main"))

    def load() -> float:
        name = next(names)
        node.command("database", "create", name, "--from=main", "--schema-only")
        return milliseconds(lambda: node.command("import", file, f"--database={name}"))

    def rate(side: str) -> float:
        node.wait_until_idle()
        return records / (copy() if side == NEW else load()) * 1e3

    run.add(Row("records of a copy", Unit.RATE, in_turns([NEW, IMPORT], rate, run.size.rounds), IMPORT, 1))
    shared_rates: list[float] = []
    beside = {
        NEW: lambda: shared_rates.append(records / copy() * 1e3),
        ALONE: lambda: time.sleep(2 * run.size.slice_seconds),
    }
    figures = in_turns(list(beside), lambda side: _p99_of_writes(node, beside[side]), run.size.rounds)
    run.add(Row("p99 of a write during a copy", Unit.LATENCY_MS, figures, ALONE, 1 / 2))
    run.notes.append(f"Beside that writer, a copy takes at least {min(shared_rates):,.0f} records a second.")


def _write_orders(folder: Path, records: int) -> Path:
    file, draw = folder / "Order.jsonl", random.Random(1)
    with file.open("w") as lines:
        for number in range(records):
            order = {"number": number, "customer": draw.randrange(records), "note": draw.randbytes(NOTE_BYTES).hex()}
            print(json.dumps(order), file=lines)
    return file


def _p99_of_writes(node: Node, work: Callable[[], None]) -> float:
    """One client writes to the source, without pauses, for as long as `work` takes."""
    node.wait_until_idle()
    millis: list[float] = []
    with ThreadPoolExecutor(1) as pool, connect(node) as connection:
        working = pool.submit(work)
        while not (millis and working.done()):
            millis.append(milliseconds(lambda: exchange(connection, WRITE)))
        working.result()
    return sorted(millis)[len(millis) * 99 // 100]
