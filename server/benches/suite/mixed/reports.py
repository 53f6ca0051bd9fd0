"""The part `reports`: a group-by over 300,000 rows of which some have just changed, and reports with expressions."""

from random import Random

from harness.postgres import session

from ..answers import require_equal
from ..load import Slice, once
from ..run import POSTGRES, Run, Unit, in_turns
from ..sides import Execute, Sides, inserts
from . import SHARED_BUFFERS

ROWS, KEYS_PER_UPDATE = 300_000, 1_000
TABLE = "create table sales (n int primary key, region text, amount int, total numeric(10, 2), note text);\n"
COLUMNS = "i, 'region ' || i % 20, i % 1000, i % 9973 / 100.0, md5(i::text)"
GROUP_BY = "select region, count(*), sum(amount), sum(total) from sales group by region order by region"
# The percentage of the rows that change before each group-by, with the target.
CHANGES: dict[float, float] = {0: 20, 0.1: 15, 1: 8, 15: 1.5}
# Each with its target.
REPORTS: dict[str, tuple[str, float | None]] = {
    "sums of a product": ("select amount / 100, sum(amount * total) from sales group by 1 order by 1", 3),
    "sums with a FILTER": (
        "select region, sum(amount) filter (where amount > 500) from sales group by 1 order by 1",
        3,
    ),
    "a running sum": (
        "select max(s) from (select sum(amount) over (partition by region order by n) s from sales) t",
        None,
    ),
}


class Reports(Sides):
    """Each side, filled, with a session that stays open."""

    def __init__(self, run: Run) -> None:
        super().__init__(run, shared_buffers=SHARED_BUFFERS)
        self.rows = run.scaled(ROWS)
        self.fill(TABLE + inserts("sales", COLUMNS, self.rows))
        self.sessions = {side: run.cleanup.enter_context(session(server.url)) for side, server in self.servers.items()}

    def measure(self, query: str, changed_percent: float = 0) -> dict[str, list[Slice]]:
        """In each round, all sides change the same rows, which are spread over the table, and give the same answer."""
        rngs = {side: Random(changed_percent) for side in self.servers}
        answers: dict[str, list[str]] = {side: [] for side in self.servers}

        def change_and_ask(side: str) -> Slice:
            execute, server = self.sessions[side], self.servers[side]
            _change(execute, rngs[side].sample(range(1, self.rows + 1), round(self.rows * changed_percent / 100)))
            server.wait_until_idle()
            return once(server, lambda: answers[side].extend(execute(query)))

        for execute in self.sessions.values():
            execute(query)
        slices = in_turns(list(self.servers), change_and_ask, self.run.size.rounds)
        for side in self.nodes:
            require_equal(f"{side}: {query}", answers[side], answers[POSTGRES])
        return slices


def measure(run: Run) -> None:
    reports = Reports(run)
    for case, (query, target) in REPORTS.items():
        run.report(case, Unit.CPU_MS, reports.measure(query), {POSTGRES: target})
    for percent, ratio in CHANGES.items():
        run.report(f"group-by, {percent} % changed", Unit.CPU_MS, reports.measure(GROUP_BY, percent), {POSTGRES: ratio})


def _change(execute: Execute, keys: list[int]) -> None:
    for first in range(0, len(keys), KEYS_PER_UPDATE):
        listed = ",".join(map(str, keys[first : first + KEYS_PER_UPDATE]))
        execute(f"update sales set amount = amount + 1 where n in ({listed})")
