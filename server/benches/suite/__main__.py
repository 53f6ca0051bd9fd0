"""Measures Vivarium beside its peers and writes the performance page. Exits with 1 if a part fails; a missed target does not."""

import argparse
import os
import platform
import re
import signal
import sys
import time
import traceback
from pathlib import Path

from . import clusters, large, page, peers, reads, scans, search, writes
from .process import CORES, idle_seconds, output
from .run import FULL, NEW, OLD, SMOKE, Run

DEFAULT_PARTS = {
    "reads": reads.measure,
    "writes": writes.measure,
    "scans": scans.measure,
    "cluster": clusters.beside_etcd,
    "scale": clusters.scale,
    "search": search.measure,
}
PARTS = {**DEFAULT_PARTS, "growth": large.growth, "cache": large.beyond_the_cache, "search_growth": search.growth}


def main() -> None:
    arguments = _parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    builds = {NEW: arguments.binary, **({OLD: arguments.old} if arguments.old else {})}
    version, peer_versions = output(arguments.binary, "--version"), peers.versions()
    failed = []
    for part in arguments.parts:
        print(f"==> {part}", flush=True)
        began, machine = time.monotonic(), _describe_machine()
        run = Run(builds, SMOKE if arguments.smoke else FULL, arguments.chinook, arguments.search_data)
        try:
            with run.cleanup:
                PARTS[part](run)
        except Exception:  # noqa: BLE001 - no failure of one part may cost the results of the others
            traceback.print_exc()
            failed.append(part)
            run.notes.insert(0, "**This part failed, and its later cases are missing.**")
        against = {row.against for row in run.rows}
        programs = [version, *(f"{name} {number}" for name, number in peer_versions.items() if name in against)]
        run.notes.append(f"Measured on {time.strftime('%Y-%m-%d')} with {' and '.join(programs)}. {machine}")
        text = page.table(run, arguments.old_label)
        print(f"\n{text}\n<== {part}: {time.monotonic() - began:.0f} s\n", flush=True)
        if run.rows and not arguments.smoke:
            page.write(page.DOCS, part, text)
    if failed:
        sys.exit(f"FAILED: {' '.join(failed)}")


def _parse_arguments() -> argparse.Namespace:
    def existing(text: str) -> Path:
        if not Path(text).exists():
            raise argparse.ArgumentTypeError(f"{text} does not exist")
        return Path(text).resolve()

    parser = argparse.ArgumentParser(prog="server/benches/run.sh", description=__doc__)
    parser.add_argument("binary", type=existing)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(DEFAULT_PARTS))
    parser.add_argument("--old", type=existing, help="an earlier build, for a further column")
    parser.add_argument("--old-label", default=OLD, help="its name on the page")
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
    return f"Machine: {len(CORES)} cores ({models[0]}), {gibibytes:.0f} GiB, {idle:.0%} idle beforehand."


if __name__ == "__main__":
    main()
