"""The part `tpch`: the 22 queries of TPC-H at two scales, beside PostgreSQL, with equal answers and limits on CPU time.

It installs the data generator from PyPI into a temporary environment.
"""

import itertools
import re
import venv
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from harness.postgres import Postgres, session
from harness.process import Failure, cpu_clock, output

from .run import NEW, POSTGRES, Row, Run, Unit

GENERATOR = "tpchgen-cli==4.0.0"
TABLES = ["region", "nation", "part", "supplier", "partsupp", "customer", "orders", "lineitem"]
# Below 0.01 the generator repeats primary keys.
FACTORS, SMOKE_FACTORS = (0.01, 0.1), (0.01, 0.01)
# With their index entries, this many rows fit in one transaction.
ROWS_PER_COPY = 10_000
# CPU time as a multiple of PostgreSQL's, and its growth as a multiple of the growth of the rows.
RATIO_MAX, GROWTH_MAX = 10, 1.5
# Parallel workers would spend CPU time in other processes.
POSTGRES_SETTINGS = {"max_parallel_workers_per_gather": "0", "jit": "off", "work_mem": "64MB"}


@dataclass
class Side:
    """A session that stays connected, and the process that does its work."""

    execute: Callable[[str], list[str]]
    pid: int
    # The least CPU time of each query so far.
    millis: dict[str, float] = field(default_factory=dict)

    def load(self, tables: str, data: Path) -> None:
        self.execute(tables)
        for table in TABLES:
            with (data / f"{table}.tbl").open() as lines:
                while rows := [line.removesuffix("|\n") + "\n" for line in itertools.islice(lines, ROWS_PER_COPY)]:
                    self.execute(f"COPY {table} FROM STDIN (DELIMITER '|');\n{''.join(rows)}\\.")
        self.execute("VACUUM ANALYZE")

    def ask(self, name: str, query: str) -> list[str]:
        """Twice in a row, since the second run has warm caches."""
        for _ in range(2):
            before = cpu_clock(self.pid)
            rows = self.execute(query)
            millis = (cpu_clock(self.pid) - before) * 1000
            self.millis[name] = min(millis, self.millis.get(name, millis))
        return rows


class Scale:
    """Both databases, with the tables at one scale."""

    def __init__(self, run: Run, generator: Path, factor: float) -> None:
        self.factor, data = factor, run.folder()
        script = Path(__file__).with_suffix(".sql").read_text().replace(":fraction", f"{0.0001 / factor:.10f}")
        self.queries = dict(re.findall(r"^-- (\w+)\n(.*?);\n(?:\n|\Z)", script, re.MULTILINE | re.DOTALL))
        output(generator, "tbl", "--quiet", f"--scale-factor={factor}", f"--output-dir={data}")
        node, postgres = run.node(""), Postgres(run.cleanup, run.folder(), POSTGRES_SETTINGS)
        self.ours = Side(run.cleanup.enter_context(session(node.url)), node.pid)
        execute = run.cleanup.enter_context(session(postgres.url))
        self.theirs = Side(execute, int(execute("SELECT pg_backend_pid()")[0]))
        tables = self.queries.pop("tables")
        for side in (self.ours, self.theirs):
            side.load(tables, data)
        node.wait_until_idle()

    def compare(self, name: str) -> None:
        if self.ours.ask(name, self.queries[name]) != self.theirs.ask(name, self.queries[name]):
            raise Failure(f"the answers to {name} differ at scale {self.factor}")


def measure(run: Run) -> None:
    generator = _install_generator(run.folder())
    small, large = (Scale(run, generator, factor) for factor in (SMOKE_FACTORS if run.is_smoke() else FACTORS))
    # Other work on the machine changes CPU times by a factor of two, for seconds or minutes. So the times that are
    # compared are taken one right after the other, and the rounds of a query are spread over the whole run.
    for _, name, scale in itertools.product(range(run.size.rounds), large.queries, [small, large]):
        scale.compare(name)
    for name, ours in large.ours.millis.items():
        theirs = large.theirs.millis[name]
        run.add(Row(f"{name}, scale {large.factor}", Unit.CPU_MS, {NEW: [ours], POSTGRES: [theirs]}, POSTGRES, None))
        run.limit(f"{name}, times PostgreSQL's CPU time", ours / theirs, RATIO_MAX)
        growth = f"{name}, growth (PostgreSQL's is {theirs / small.theirs.millis[name]:.1f})"
        run.limit(growth, ours / small.ours.millis[name], GROWTH_MAX * large.factor / small.factor)


def _install_generator(folder: Path) -> Path:
    venv.create(folder, with_pip=True)
    output(folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", GENERATOR, seconds_max=600)
    return folder / "bin/tpchgen-cli"
