"""Many clients that each send a mix of operations in a closed loop, and the rows that result."""

import re
import signal
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from harness.graphql import body
from harness.postgres import PROGRAMS, Postgres
from harness.process import WAIT_SECONDS_MAX, Failure, cpu_seconds
from harness.vivarium import Node

from ..load import Http, Load, Slice
from ..run import NEW, POSTGRES, Unit
from ..sides import Sides
from .operations import Mix

SQL, GRAPHQL = "SQL", "GraphQL"
PROGRESS = re.compile(r"progress: (\S+) s, (\S+) tps.* (\d+) retries")
WARM_UP_REQUESTS_PER_CLIENT = 50


@dataclass
class SqlClients:
    """pgbench with prepared statements, which retries a conflict at once. Only commits count as requests.

    A slice begins at pgbench's first report, after a second: by then the sessions have connected and planned.
    """

    server: Node | Postgres
    mix: Mix
    clients: int
    folder: Path
    # Of all slices.
    commits: float = 0
    retries: int = 0

    def warm_up(self) -> None:
        """Each slice has its own."""

    def send(self, seconds: float) -> Slice:
        with subprocess.Popen(self._command(), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as pgbench:
            assert pgbench.stderr
            try:
                spent = self._measure(_reports(pgbench.stderr), seconds)
            finally:
                # As when its time is up: it ends the open transactions.
                pgbench.send_signal(signal.SIGALRM)
                complaints = pgbench.stderr.read()
        if pgbench.returncode:
            raise Failure(f"pgbench: {complaints[-2000:]}")
        return spent

    def _command(self) -> list[str]:
        options = ["--no-vacuum", "--protocol=prepared", "--max-tries=0", "--progress=1", "--progress-timestamp"]
        options += [f"--client={self.clients}", f"--time={WAIT_SECONDS_MAX}"]
        for number, (operation, weight) in enumerate(self.mix):
            script = self.folder / f"{number}.sql"
            script.write_text(operation.pgbench_script())
            options.append(f"--file={script}@{weight}")
        return [str(PROGRAMS / "pgbench"), *options, self.server.url]

    def _measure(self, reports: Iterator[tuple[float, float, int]], seconds: float) -> Slice:
        began, _, _ = next(reports)
        before = cpu_seconds([self.server])
        ended, commits = began, 0.0
        while commits < 1 or round(ended - began) < seconds:
            time, rate, retries = next(reports)
            self.retries += retries
            commits += rate * (time - ended)
            ended = time
        self.commits += commits
        return Slice(round(commits), ended - began, cpu_seconds([self.server]) - before)


@dataclass
class GraphqlClients:
    """wrk, with new requests for each slice: as many as the rate of the last one suggests, and each is sent once."""

    node: Node
    mix: Mix
    clients: int
    rng: Random = field(default_factory=lambda: Random(1))
    rate: float = 0

    def warm_up(self) -> None:
        self._send(WARM_UP_REQUESTS_PER_CLIENT * self.clients)

    def send(self, seconds: float) -> Slice:
        return self._send(self.clients + round(self.rate * seconds))

    def _send(self, requests: int) -> Slice:
        operations, weights = zip(*self.mix)
        drawn = self.rng.choices(operations, weights, k=requests)
        bodies = [body(operation.graphql, **operation.draw(self.rng)) for operation in drawn]
        spent = Http([self.node], bodies, self.clients).send(0, requests)
        self.rate = spent.requests / spent.seconds
        return spent


def measure(sides: Sides, case: str, mix: Mix, clients: int, targets: Mapping[str, float]) -> float:
    """Adds a row for each language of `targets`. Both have PostgreSQL's SQL as their peer.

    Returns the retries of Vivarium's SQL clients for each commit.
    """
    run, folder = sides.run, sides.run.folder()
    sql = {side: SqlClients(server, mix, clients, folder) for side, server in sides.servers.items()}
    loads: dict[str, Load] = dict(sql)
    if GRAPHQL in targets:
        loads |= {f"{side}, {GRAPHQL}": GraphqlClients(node, mix, clients) for side, node in sides.nodes.items()}
    slices = run.measure(loads)
    run.report(f"{case}, {SQL}", Unit.CPU_US, slices, {POSTGRES: targets[SQL]})
    if GRAPHQL in targets:
        graphql = slices | {side: slices[f"{side}, {GRAPHQL}"] for side in sides.nodes}
        run.report(f"{case}, {GRAPHQL}", Unit.CPU_US, graphql, {POSTGRES: targets[GRAPHQL]})
    return sql[NEW].retries / sql[NEW].commits


def _reports(lines: Iterator[str]) -> Iterator[tuple[float, float, int]]:
    """The time of each report, with the rate and the retries since the last. It raises if pgbench says anything else."""
    for line in lines:
        if not (report := PROGRESS.match(line)):
            raise Failure(f"pgbench: {line}")
        yield float(report[1]), float(report[2]), int(report[3])
    raise Failure("pgbench has ended too early")
