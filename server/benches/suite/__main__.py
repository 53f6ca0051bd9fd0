"""Measures Vivarium beside its peers. Exits with 1 if a part fails or exceeds a limit; a missed target does not.

The performance page shows the plain release build, so only a binary in a folder named `release` writes it.
"""

import argparse
import os
import platform
import re
import signal
import sys
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from harness.process import CORES, idle_seconds, output

from . import (
    access,
    backups,
    chat,
    clusters,
    copies,
    databases,
    ddl,
    dead_rows,
    encryption,
    files,
    functions,
    instructions,
    large,
    large_node,
    live,
    members,
    migration,
    page,
    peers,
    reads,
    relatives,
    rest,
    scale,
    scans,
    search,
    shards,
    small,
    soak,
    tpch,
    vectors,
    visitors,
    writes,
)
from .mixed import (
    bulk,
    commits,
    contention,
    feed,
    growth,
    orders,
    pgbench,
    reports,
    user_writes,
    whole_tables,
    wide,
    ycsb,
)
from .run import FULL, NEW, OLD, SMOKE, Run

FEATURES = {
    "access": access.measure,
    "encryption": encryption.measure,
    "functions": functions.measure,
    "rest": rest.measure,
    "code": instructions.measure_code,
}


def _in_sequence(*pieces: Callable[[Run], None]) -> Callable[[Run], None]:
    """A part whose pieces share a table, and have servers of their own."""

    def measure(run: Run) -> None:
        for piece in pieces:
            with run.cleanup:
                piece(run)

    return measure


# `small`, and those with a table on a page, except the slow `vectors` and `scale_limits`.
DEFAULT_PARTS = {
    "reads": reads.measure,
    "writes": writes.measure,
    "commits": _in_sequence(commits.measure_app, commits.measure_sql),
    "user_writes": user_writes.measure,
    "pgbench": _in_sequence(pgbench.measure, orders.measure, contention.measure),
    "ycsb": _in_sequence(ycsb.measure, wide.measure),
    "feed": feed.measure,
    "scans": scans.measure,
    "members": members.measure,
    "reports": reports.measure,
    "relatives": relatives.measure,
    "cache": large.beyond_the_cache,
    "bulk": bulk.measure,
    "bulk_growth": _in_sequence(growth.measure, whole_tables.measure),
    "small": small.measure,
    "cluster": clusters.beside_etcd,
    "scale_reads": clusters.scale_reads,
    "scale": scale.measure,
    "search": search.measure,
    "chat": chat.measure,
    "features": _in_sequence(*FEATURES.values()),
}
PARTS = {
    **DEFAULT_PARTS,
    **FEATURES,
    "orders": orders.measure,
    "wide": wide.measure,
    "bulk_records": growth.measure,
    "whole_tables": whole_tables.measure,
    "growth": large.growth,
    "search_growth": search.growth,
    "vectors": vectors.measure,
    "vectors_large": vectors.large,
    "large_node": large_node.measure,
    "elections": large_node.elections,
    "backups": backups.measure,
    "copies": copies.measure,
    "databases": databases.measure,
    "ddl": ddl.measure,
    "dead_rows": dead_rows.measure,
    "files": files.measure,
    "live": live.measure,
    "migration": migration.measure,
    "scale_limits": scale.limits,
    "scale_large": scale.large,
    "shards": shards.measure,
    "move": shards.move,
    "soak": soak.measure,
    "tpch": tpch.measure,
    "visitors": visitors.measure,
}


def main() -> None:
    arguments = _parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if failed := [part for part in arguments.parts if not _passes(part, arguments)]:
        sys.exit(f"FAILED: {' '.join(failed)}")


def _passes(part: str, arguments: argparse.Namespace) -> bool:
    print(f"==> {part}", flush=True)
    began, machine = time.monotonic(), _describe_machine()
    builds = {NEW: arguments.binary, **({OLD: arguments.old} if arguments.old else {})}
    run = Run(builds, SMOKE if arguments.smoke else FULL, arguments.chinook, arguments.search_data)
    try:
        with run.cleanup:
            PARTS[part](run)
    except Exception:  # noqa: BLE001 - no failure of one part may cost the results of the others
        traceback.print_exc()
        has_ended = False
    else:
        has_ended = True
    against = sorted({row.against for row in run.rows})
    versions = [f"{name} {number}" for name in against if (number := peers.version(name))]
    run.notes.append(f"Measured {' and '.join([output(arguments.binary, '--version'), *versions])} on {machine}")
    print(f"\n{page.terminal_table(run, arguments.old_label)}")
    for line in run.exceeded_limits:
        print(f"EXCEEDED: {line}")
    print(f"<== {part}: {time.monotonic() - began:.0f} s\n", flush=True)
    if has_ended and not arguments.smoke and arguments.binary.parent.name == "release":
        page.write(page.DOCS, part, run)
    return has_ended and not run.exceeded_limits


def _parse_arguments() -> argparse.Namespace:
    def existing(text: str) -> Path:
        if not Path(text).exists():
            raise argparse.ArgumentTypeError(f"{text} does not exist")
        return Path(text).resolve()

    parser = argparse.ArgumentParser(prog="server/benches/run.sh", description=__doc__)
    parser.add_argument("binary", type=existing)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(DEFAULT_PARTS))
    parser.add_argument("--old", type=existing, help="an earlier build, for a further column in the terminal")
    parser.add_argument("--old-label", default=OLD, help="its name there")
    parser.add_argument("--chinook", type=existing, help="a folder with import/*.jsonl, in place of generated data")
    parser.add_argument("--search-data", type=existing, help="a folder with texts, vectors and cities, likewise")
    parser.add_argument("--smoke", action="store_true", help="little data and one short round; does not write the page")
    return parser.parse_args()


def _describe_machine() -> str:
    models = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text()) or [platform.machine()]
    gibibytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    before, seconds = idle_seconds(), 0.5
    time.sleep(seconds)
    idle = min(1, (idle_seconds() - before) / seconds)
    return f"{len(CORES)} cores ({models[0]}), {gibibytes:.0f} GiB, {idle:.0%} idle beforehand."


if __name__ == "__main__":
    main()
