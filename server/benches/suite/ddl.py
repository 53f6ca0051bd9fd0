"""The part `ddl`: statements on empty tables, each a transaction, in a small schema and in a large one."""

from collections.abc import Iterator, Mapping
from functools import partial
from itertools import count

from harness.postgres import session

from .load import Slice, once
from .run import POSTGRES, Run, Unit, in_turns
from .sides import Execute, Sides

TABLE_COUNTS, STATEMENTS = (20, 300), 20
TABLE = "create table t{0} (id serial primary key, name varchar(50) not null, n int, at timestamptz default now());"
CASES = {
    "CREATE INDEX": "create index on t{table} (name)",
    "ADD COLUMN": "alter table t{table} add c{number} int",
}


def measure(run: Run) -> None:
    sides, created = Sides(run), 0
    for tables in map(run.scaled, TABLE_COUNTS):
        sides.fill("".join(map(TABLE.format, range(created, tables))))
        created = tables
        _compare(sides, tables, tables * 1000, "")
    # Only a store of format 9 takes catalogs as deltas, and this type gives it that.
    sides.fill("create table hosts (address inet);")
    _compare(sides, created, created * 2000, ", in format 9")


def _compare(sides: Sides, tables: int, first_number: int, note: str) -> None:
    run = sides.run
    for case, statement in CASES.items():
        numbers = {side: count(first_number) for side in sides.servers}
        slices = in_turns(list(sides.servers), partial(_send, sides, statement, tables, numbers), run.size.rounds)
        run.report(f"{case}, with {tables} tables{note}", Unit.CPU_MS, slices, {POSTGRES: None})


def _send(sides: Sides, statement: str, tables: int, numbers: Mapping[str, Iterator[int]], side: str) -> Slice:
    server, statements = sides.servers[side], sides.run.scaled(STATEMENTS)

    def send(execute: Execute) -> None:
        for _ in range(statements):
            number = next(numbers[side])
            execute(statement.format(table=number % tables, number=number))

    with session(server.url) as execute:
        server.wait_until_idle()
        return once(server, partial(send, execute)).of_rows(statements)
