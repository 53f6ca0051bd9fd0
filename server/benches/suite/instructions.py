"""Counts the instructions of some requests to a debug build with callgrind, and compares them with the recorded counts.

Timers only add instructions: each case is counted in several batches, and the least count stands. For an optimised
build, the benchmark's part `code` reports how much distinct code a read by key runs.
"""

import argparse
import json
import signal
import sys
from contextlib import ExitStack
from itertools import count
from pathlib import Path

from harness.graphql import body, connect, exchange
from harness.process import temporary_folder
from harness.vivarium import Node

from . import callgrind, chinook
from .run import NEW, Run

RECORD = Path(__file__).with_suffix(".json")
TOLERANCE = 0.05
WARM_UP_BATCHES = 2
CODE_REQUESTS, CACHE_LINE_BYTES, PAGE_BYTES = 100, 64, 4096
SCAN = "{tracks(where:{bytes:{gt:5000000}}){aggregate{count milliseconds{sum}}}}"


def main() -> None:
    parser = argparse.ArgumentParser(prog="make instructions", description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--record", action="store_true", help="rewrite the recorded counts")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as cleanup:
        node = _start(cleanup, arguments.binary.resolve())
        counts = {name: _least_count(node, batches) for name, batches in _cases().items()}
    if arguments.record:
        RECORD.write_text(json.dumps(counts, indent=2) + "\n")
    recorded = json.loads(RECORD.read_text())
    changes = {name: counts[name] / recorded[name] - 1 for name in counts}
    for name, change in changes.items():
        print(f"{name:8}{counts[name]:14,} instructions, recorded {recorded[name]:14,} {change:+8.1%}")
    if fallen := [name for name, change in changes.items() if change < -TOLERANCE]:
        print(f"fewer instructions for {', '.join(fallen)}: keep the gain with `make instructions RECORD=1`")
    if risen := [name for name, change in changes.items() if change > TOLERANCE]:
        sys.exit(f"over {TOLERANCE:.0%} more for {', '.join(risen)}; if intended, run `make instructions RECORD=1`")


def measure_code(run: Run) -> None:
    """The cache lines and the pages of code that a read by key touches, with those of the C library."""
    node = _start(run.cleanup, run.builds[NEW], *callgrind.BY_ADDRESS)
    [request] = chinook.bodies(chinook.QUERIES["q1"].vivarium, [2])
    with connect(node) as connection:
        ran = callgrind.executed(
            node, lambda times: [exchange(connection, request) for _ in range(times)], CODE_REQUESTS
        )
    lines = len({(each.file, each.address // CACHE_LINE_BYTES) for each in ran})
    pages = len({(each.file, each.address // PAGE_BYTES) for each in ran})
    sentence = f"A read by key runs {lines * CACHE_LINE_BYTES >> 10} KiB of distinct code, on {pages} pages of 4 KiB."
    print(f"  {sentence}", flush=True)
    run.notes.append(sentence)


def _cases() -> dict[str, list[list[str]]]:
    """Batches of requests. Reading the counter wakes the server, which would weigh on a single short request."""

    def query(name: str, value: int) -> list[str]:
        return chinook.bodies(chinook.QUERIES[name].vivarium, [value])

    keys = count(chinook.TRACKS + 1)
    return {
        "q1": [query("q1", 2) * 20] * 5,
        "q2": [query("q2", 2) * 8] * 5,
        "q3": [query("q3", 1) * 8] * 5,
        "q4": [query("q4", 100)] * 4,
        "scan": [[body(SCAN)]] * 4,
        "insert": [[chinook.create_track(seed=0, key=next(keys)) for _ in range(8)] for _ in range(5)],
    }


def _start(cleanup: ExitStack, binary: Path, *options: str) -> Node:
    """Imports at full speed, and restarts under callgrind."""
    folder = temporary_folder(cleanup)
    node = Node(cleanup, binary, folder, chinook.SCHEMA)
    node.command("import", *chinook.generate(folder))
    callgrind.restart(node, *options)
    return node


def _least_count(node: Node, batches: list[list[str]]) -> int:
    counts, before = [], 0
    with connect(node) as connection:
        for batch in batches:
            for request in batch:
                exchange(connection, request)
            after = callgrind.total(node)
            counts.append((after - before) // len(batch))
            before = after
    return min(counts[WARM_UP_BATCHES:])


if __name__ == "__main__":
    main()
