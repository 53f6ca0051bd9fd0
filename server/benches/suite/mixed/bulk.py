"""The part `bulk`: loading 200,000 narrow rows with three indexes, statements on 20,000 of them, and the memory left."""

import time
from collections.abc import Iterator, Mapping
from functools import partial
from itertools import count

from ..load import Slice
from ..run import POSTGRES, Run, Unit, in_turns
from ..sides import Sides, inserts
from . import MEMORY_TARGET, SHARED_BUFFERS

ROWS, STATEMENT_ROWS = 200_000, 20_000
# A node gives memory back within this time.
IDLE_SECONDS = 30
TABLE = """
create table events (n int primary key, kind int, owner int, state int, note text);
create index on events (kind);
create index on events (owner, n);
"""
COLUMNS = "i, i % 50, i * 7919 % 10007, 0, md5(i::text)"
LOAD_TARGET = 0.6
# Each with its target.
STATEMENTS = {
    "update": ("update events set state = 1", 1),
    "update of an indexed field": ("update events set kind = kind + 1", 0.8),
    "delete": ("delete from events", 0.25),
}
# Through the table, and through each index.
STATE = """
select kind, count(*), sum(n), sum(state) from events group by 1 order by 1;
select n from events where kind = 7 order by 1;
select n from events where owner < 50 order by owner, n
"""


def measure(run: Run) -> None:
    sides, rows = Sides(run, shared_buffers=SHARED_BUFFERS), run.scaled(ROWS)
    loaded = sides.fill(TABLE + inserts("events", COLUMNS, rows))
    slices = {side: [spent.of_rows(rows)] for side, spent in loaded.items()}
    run.report("INSERT ... SELECT, for each row", Unit.CPU_US, slices, {POSTGRES: LOAD_TARGET})
    # Each statement and round has its own rows.
    firsts = {side: count(1, run.scaled(STATEMENT_ROWS)) for side in sides.servers}
    for case, (statement, target) in STATEMENTS.items():
        slices = in_turns(list(sides.servers), partial(_write, sides, statement, firsts), run.size.rounds)
        run.report(f"{case}, for each row", Unit.CPU_US, slices, {POSTGRES: target})
    sides.report_memory("memory after these", MEMORY_TARGET)
    time.sleep(IDLE_SECONDS / run.size.divisor)
    sides.report_memory(f"memory {IDLE_SECONDS} s later", MEMORY_TARGET)
    sides.compare_sql(STATE)


def _write(sides: Sides, statement: str, firsts: Mapping[str, Iterator[int]], side: str) -> Slice:
    first, rows = next(firsts[side]), sides.run.scaled(STATEMENT_ROWS)
    script = f"{statement} where n between {first} and {first + rows - 1}"
    return sides.write(side, script, "vacuum events").of_rows(rows)
