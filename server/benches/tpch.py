#!/usr/bin/env python3
"""Runs the 22 queries of TPC-H (tpch.sql) on Vivarium and on a PostgreSQL of its own. Linux only.

Compares their answers and CPU times at two scales, and exits with 1 if a target is missed. Needs PostgreSQL's programs
in POSTGRES_BIN. Installs the data generator from PyPI into a temporary environment.
"""

import argparse
import itertools
import math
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
# Parallel workers would spend CPU time in other processes.
POSTGRES_SETTINGS = "SET max_parallel_workers_per_gather = 0; SET jit = off; SET work_mem = '64MB';"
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
        """The lesser CPU time of two runs in a row, of which the second has warm caches, and the answer."""
        began, _ = self.cpu_ms(), self.run(query)
        between, rows = self.cpu_ms(), self.run(query)
        return min(between - began, self.cpu_ms() - between), rows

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
class Scale:
    """Both databases, with the tables at one scale."""

    factor: float
    vivarium: Session
    postgres: Session


@dataclass
class Result:
    vivarium_ms: float = math.inf
    postgres_ms: float = math.inf
    is_equal: bool = True
    rows: int = 0


def install_generator(folder: Path) -> Path:
    venv.create(folder, with_pip=True)
    subprocess.run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", GENERATOR], check=True)
    return folder / "bin/tpchgen-cli"


def read_script(factor: float) -> tuple[str, dict[str, str]]:
    """The definition of the tables, and the queries by their names."""
    script = Path(__file__).with_suffix(".sql").read_text().replace(":fraction", f"{0.0001 / factor:.10f}")
    queries = dict(re.findall(r"^-- (\w+)\n(.*?;)\n(?:\n|\Z)", script, re.MULTILINE | re.DOTALL))
    return queries.pop("tables"), queries


def load(binary: Path, generator: Path, factor: float, cleanup: ExitStack) -> Scale:
    folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
    subprocess.run([generator, "tbl", "--quiet", f"--scale-factor={factor}", f"--output-dir={folder}"], check=True)
    postgres = Session(start_postgres(folder / "postgres", cleanup), None, cleanup)
    postgres.run(POSTGRES_SETTINGS)
    pid, _, url = start_vivarium(binary, folder / "vivarium", cleanup)
    vivarium = Session(url, pid, cleanup)
    for session in (vivarium, postgres):
        session.load(read_script(factor)[0], folder)
    vivarium.wait_until_idle()
    return Scale(factor, vivarium, postgres)


def measure(scales: list[Scale], names: list[str], rounds: int) -> dict[str, list[Result]]:
    """Returns the least times of each query at each scale.

    Other work on the machine changes CPU times by a factor of two, for seconds or minutes. So the times that are
    compared are taken one right after the other, and the rounds of a query are spread over the whole run.
    """
    results = {name: [Result() for _ in scales] for name in names}
    for _, name in itertools.product(range(rounds), names):
        for scale, result in zip(scales, results[name], strict=True):
            query = read_script(scale.factor)[1][name]
            (ours, our_rows), (theirs, their_rows) = scale.vivarium.measure(query), scale.postgres.measure(query)
            result.vivarium_ms, result.postgres_ms = min(result.vivarium_ms, ours), min(result.postgres_ms, theirs)
            result.is_equal &= our_rows == their_rows
            result.rows = len(our_rows)
    return results


def report(scales: list[Scale], results: dict[str, list[Result]]) -> list[str]:
    """Prints the results, and returns the targets that they miss."""
    for at, scale in enumerate(scales):
        print(f"scale {scale.factor}\nquery  Vivarium, ms  PostgreSQL, ms  ratio  rows")
        for name, both in results.items():
            ours, theirs = both[at].vivarium_ms, both[at].postgres_ms
            answer = both[at].rows if both[at].is_equal else "different"
            print(f"{name:5} {ours:13.1f} {theirs:15.1f} {ours / theirs:6.1f}  {answer}")
    factor, missed = scales[1].factor / scales[0].factor, []
    print(f"growth with {factor:g} times the rows\nquery  Vivarium  PostgreSQL")
    for name, (small, large) in results.items():
        growth = large.vivarium_ms / small.vivarium_ms
        print(f"{name:5} {growth:9.1f} {large.postgres_ms / small.postgres_ms:11.1f}")
        targets = {
            "answer": large.is_equal and small.is_equal,
            "ratio": large.vivarium_ms <= RATIO_MAX * large.postgres_ms,
            "growth": growth <= GROWTH_MAX * factor,
        }
        missed += [f"{target} of {name}" for target, is_met in targets.items() if not is_met]
    return missed


def main() -> None:
    names = list(read_script(1)[1])
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--scales", type=float, nargs=2, default=[0.01, 0.1], metavar=("SMALL", "LARGE"))
    parser.add_argument("--queries", nargs="+", choices=names, default=names, metavar="NAME")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with ExitStack() as cleanup:
        generator = install_generator(Path(cleanup.enter_context(tempfile.TemporaryDirectory())))
        scales = [load(options.binary.resolve(), generator, factor, cleanup) for factor in options.scales]
        missed = report(scales, measure(scales, options.queries, options.rounds))
    if missed:
        sys.exit(f"missed: {', '.join(missed)}")


if __name__ == "__main__":
    main()
