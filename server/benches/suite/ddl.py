"""The part `ddl`: statements on empty tables, each a transaction, in a small schema and in a large one."""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from itertools import count

from harness.postgres import session

from .load import Slice, once
from .run import NEW, POSTGRES, Run, Unit, in_turns
from .sides import Execute, Sides

TABLE_COUNTS, STATEMENTS = (20, 300), 20
TABLE = "create table t{0} (id serial primary key, name varchar(50) not null, n int, at timestamptz default now());"
CASES = {
    "CREATE INDEX": "create index on t{table} (name)",
    "ADD COLUMN": "alter table t{table} add c{number} int",
}
# The same cost with many tables as with few, within the noise of a run.
SAME_COST = 0.8
Sender = Callable[[str], Slice]


def measure(run: Run) -> None:
    few, many = (_filled(run, run.scaled(tables)) for tables in TABLE_COUNTS)
    small, large = (f"{tables} tables" for tables in TABLE_COUNTS)
    for case, statement in CASES.items():
        senders = {f"{side}, {small}": send for side, send in few.items()} | many
        slices = in_turns(list(senders), partial(_send_to, senders, statement), run.size.rounds)
        with_few = {side: slices[f"{side}, {small}"] for side in few}
        run.report(f"{case}, with {small}", Unit.CPU_MS, with_few, {POSTGRES: None})
        run.report(f"{case}, with {large}", Unit.CPU_MS, slices, {POSTGRES: None, f"{NEW}, {small}": SAME_COST})


def _filled(run: Run, tables: int) -> dict[str, Sender]:
    sides = Sides(run)
    sides.fill("".join(map(TABLE.format, range(tables))))
    return {side: partial(_send, sides, side, tables, count()) for side in sides.servers}


def _send_to(senders: Mapping[str, Sender], statement: str, side: str) -> Slice:
    return senders[side](statement)


def _send(sides: Sides, side: str, tables: int, numbers: Iterator[int], statement: str) -> Slice:
    server, statements = sides.servers[side], sides.run.scaled(STATEMENTS)

    def send(execute: Execute) -> None:
        for _ in range(statements):
            number = next(numbers)
            execute(statement.format(table=number % tables, number=number))

    with session(server.url) as execute:
        server.wait_until_idle()
        return once(server, partial(send, execute)).of_rows(statements)
