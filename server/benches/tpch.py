#!/usr/bin/env python3
"""Runs the 22 queries of TPC-H (tpch.sql) on Vivarium and on a PostgreSQL of its own. Linux only.

Compares their answers and CPU times at two scales, and exits with 1 if a target is missed. Needs PostgreSQL's programs
in POSTGRES_BIN. Installs the data generator from PyPI into a temporary environment.
"""

import argparse
import itertools
import re
import subprocess
import sys
import tempfile
import time
import venv
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from sql import PROGRAMS, start_postgres, start_vivarium

GENERATOR = "tpchgen-cli==4.0.0"
TABLES = ["region", "nation", "part", "supplier", "partsupp", "customer", "orders", "lineitem"]
# With their index entries, this many rows fit in one transaction.
ROWS_PER_COPY = 10_000
# The targets: CPU time as a multiple of PostgreSQL's, and its growth as a multiple of the growth of the rows.
RATIO_MAX, GROWTH_MAX = 10, 1.5
IDLE_CPU_MS_MAX, IDLE_WAIT_SECONDS_MAX = 50, 120
END = "end of the answer"


class Session:
    """A psql that stays connected, and the process that does its work."""

    def __init__(self, url: str, pid: int | None, cleanup: ExitStack) -> None:
        command = [str(PROGRAMS / "psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", url]
        self.psql = cleanup.enter_context(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )
        self.pid = pid or int(self.run("SELECT pg_backend_pid();")[0])

    def run(self, text: str) -> list[str]:
        assert self.psql.stdin and self.psql.stdout
        print(f"{text}\n\\echo {END}", file=self.psql.stdin, flush=True)
        rows: list[str] = []
        for line in self.psql.stdout:
            if line == f"{END}\n":
                return rows
            rows.append(line.removesuffix("\n"))
        sys.exit(f"failed: {text[:200]}")

    def cpu_ms(self) -> float:
        # The id of a process's CPU clock, as clock_getcpuclockid(3) computes it.
        return time.clock_gettime(~self.pid << 3 | 2) * 1000

    def measure(self, query: str) -> tuple[float, list[str]]:
        before, rows = self.cpu_ms(), self.run(query)
        return self.cpu_ms() - before, rows

    def wait_until_idle(self) -> None:
        """Compactions follow a load, and their CPU time would count for the queries."""
        for _ in range(IDLE_WAIT_SECONDS_MAX):
            before = self.cpu_ms()
            time.sleep(1)
            if self.cpu_ms() - before < IDLE_CPU_MS_MAX:
                return

    def load(self, tables: str, data: Path) -> None:
        self.run(tables)
        for table in TABLES:
            with (data / f"{table}.tbl").open() as lines:
                while rows := [line.removesuffix("|\n") + "\n" for line in itertools.islice(lines, ROWS_PER_COPY)]:
                    self.run(f"COPY {table} FROM STDIN (DELIMITER '|');\n{''.join(rows)}\\.")
        self.run("VACUUM ANALYZE;")


@dataclass
class Result:
    vivarium_ms: float
    postgres_ms: float
    is_equal: bool


def install_generator(folder: Path) -> Path:
    venv.create(folder, with_pip=True)
    subprocess.run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", GENERATOR], check=True)
    return folder / "bin/tpchgen-cli"


def run_scale(binary: Path, generator: Path, scale: float, rounds: int) -> dict[str, Result]:
    """Each time is the least of several runs in a row, so the caches of both databases are warm."""
    script = Path(__file__).with_suffix(".sql").read_text().replace(":fraction", f"{0.0001 / scale:.10f}")
    queries = dict(re.findall(r"^-- (\w+)\n(.*?;)\n(?:\n|\Z)", script, re.MULTILINE | re.DOTALL))
    tables, results = queries.pop("tables"), {}
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        subprocess.run([generator, "tbl", "--quiet", f"--scale-factor={scale}", f"--output-dir={folder}"], check=True)
        postgres = Session(start_postgres(folder / "postgres", cleanup), None, cleanup)
        # Parallel workers would spend CPU time in other processes.
        postgres.run("SET max_parallel_workers_per_gather = 0; SET jit = off; SET work_mem = '64MB';")
        pid, _, url = start_vivarium(binary, folder / "vivarium", cleanup)
        vivarium = Session(url, pid, cleanup)
        for session in (vivarium, postgres):
            session.load(tables, folder)
        vivarium.wait_until_idle()
        print(f"scale {scale}\nquery  Vivarium, ms  PostgreSQL, ms  ratio  rows", flush=True)
        for name, query in queries.items():
            (ours, our_rows), (theirs, their_rows) = (
                min(session.measure(query) for _ in range(rounds)) for session in (vivarium, postgres)
            )
            results[name] = Result(ours, theirs, our_rows == their_rows)
            answer = len(our_rows) if our_rows == their_rows else "different"
            print(f"{name:5} {ours:13.1f} {theirs:15.1f} {ours / theirs:6.1f}  {answer}", flush=True)
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--scales", type=float, nargs=2, default=[0.01, 0.1], metavar=("SMALL", "LARGE"))
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        generator = install_generator(Path(folder))
        small, large = (run_scale(options.binary.resolve(), generator, each, options.rounds) for each in options.scales)
    factor, missed = options.scales[1] / options.scales[0], []
    print(f"growth with {factor:g} times the rows\nquery  Vivarium  PostgreSQL")
    for name, result in large.items():
        growth = result.vivarium_ms / small[name].vivarium_ms
        print(f"{name:5} {growth:9.1f} {result.postgres_ms / small[name].postgres_ms:11.1f}")
        targets = {
            "answer": result.is_equal and small[name].is_equal,
            "ratio": result.vivarium_ms <= RATIO_MAX * result.postgres_ms,
            "growth": growth <= GROWTH_MAX * factor,
        }
        missed += [f"{target} of {name}" for target, is_met in targets.items() if not is_met]
    if missed:
        sys.exit(f"missed: {', '.join(missed)}")


if __name__ == "__main__":
    main()
