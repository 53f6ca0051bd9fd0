"""Drawn DDL and writes go to both servers, and must leave the same tables and rows.

What Vivarium accepts, PostgreSQL accepts. What Vivarium refuses changes nothing, and PostgreSQL refuses it too, unless
it is 0A000 or a documented difference. `SEEDS=500` runs more seeds, and `SEED=7 SEEDS=1` repeats one.
"""

import os
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import psycopg
import pytest
from psycopg import Connection

import servers
from drawing import ENUMS, TABLES, Drawing

FIRST_SEED = int(os.environ.get("SEED", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("SEEDS", "10")))
TRANSACTIONS = 30

# The differences that docs/reference/sql.md and docs/reference/sql-tables.md list, as patterns of the statements and
# of the error.
# Only Vivarium refuses these, besides what is 0A000.
STRICTER = [
    # A new type never rounds or cuts a value or a default.
    (r" TYPE ", r"22P02|22001|22003|23000 .*(holds a value in|does not fit in|breaks a @check)"),
    # A key that is referred to cannot become null.
    (r"UPDATE", r"23503 update on table"),
    # The foreign keys of a row are checked before its conflicts.
    (r"ON CONFLICT", r"23503 insert"),
    # A constraint without a given name gets its new one only when a rename is applied.
    (r"DROP CONSTRAINT \w+_fkey", r"42704"),
    # A foreign key has the type of its key.
    (r" TYPE .* REFERENCES ", r"42804 foreign key"),
]
# Only PostgreSQL may refuse these. They are not sent to Vivarium, which could not take them back.
LAXER = [
    # Unique keys are checked at the end of an UPDATE.
    (r"^UPDATE .*SET (\w+ = [^,]+, )?\w+ = [a-z]", r"23505"),
    # A new type needs no USING, converts the default and the checks, and takes 3.0 for a whole number.
    (r" TYPE ", r'42804|42883|42846|22P02 [^"]*"\d+\.0"'),
    # Checks do not apply to a row that a conflict keeps from being inserted.
    (r"ON CONFLICT", r"23514"),
    # A new value of an enum can be used at once.
    (r"", r"55P04"),
]

COLUMNS_QUERY = """
    SELECT table_name, column_name, data_type, is_nullable, character_maximum_length FROM information_schema.columns
    WHERE table_schema = 'public' AND column_name <> '_id' ORDER BY table_name, ordinal_position"""
# Vivarium shows an enum as text, and a foreign key in the type of its key.
SHOWN_TYPES = {"USER-DEFINED": "text", "bigint": "integer"}

Contents = dict[str, tuple[list[tuple[Any, ...]], list[str]]]
Connections = tuple[Connection[Any], Connection[Any]]


@dataclass(frozen=True)
class Answer:
    # The SQLSTATE and the message, or nothing.
    error: str = ""
    rows: int = -1


def send(connection: Connection[Any], statement: str) -> Answer:
    try:
        return Answer(rows=connection.execute(statement).rowcount)
    except psycopg.Error as error:
        # A lost connection and an internal error are no refusals.
        if not error.sqlstate or error.sqlstate.startswith("XX"):
            raise AssertionError(error) from error
        return Answer(f"{error.sqlstate} {error.diag.message_primary}: {error.diag.message_detail}")


def contents(connection: Connection[Any], drawing: Drawing) -> Contents:
    """The columns and the rows of each table."""
    tables: Contents = {}
    for table, name, type_name, is_nullable, length in connection.execute(COLUMNS_QUERY):
        # A foreign key is shown as nullable if its key is.
        shown = None if drawing.foreign_keys(table, name) else is_nullable
        tables.setdefault(table, ([], []))[0].append((name, SHOWN_TYPES.get(type_name, type_name), shown, length))
    for table, (_, rows) in tables.items():
        rows += sorted(map(repr, connection.execute(f"SELECT * FROM {table}")))
    return tables


def is_listed(differences: list[tuple[str, str]], statements: str, error: str) -> bool:
    return any(re.search(text, statements) and re.match(code, error) for text, code in differences)


class Comparison:
    """One seed. PostgreSQL goes first and commits last, because only it can undo everything."""

    def __init__(self, seed: int, connections: Connections, counts: Counter[str]) -> None:
        self.vivarium, self.postgres = connections
        self.drawing, self.counts = Drawing(seed, self.postgres), counts
        # What Vivarium was sent, as a script for psql.
        self.script: list[str] = []

    def run(self) -> None:
        drawing = self.drawing
        self.alone("; ".join(f"CREATE TYPE {name} AS ENUM ('x', 'y')" for name in ENUMS))
        drawing.refresh()
        while len(drawing.tables) < 2:
            self.alone(drawing.create_table(drawing.free(TABLES, list(drawing.tables))))
            drawing.refresh()
        for table in [*drawing.tables] * 4:
            self.alone(drawing.insert(table, 1))
        kinds = [self.define, self.define_in_block, self.write, self.write_in_block]
        for _ in range(TRANSACTIONS):
            drawing.random.choices(kinds, [3, 4, 4, 2])[0]()

    def define(self) -> None:
        for statement in self.drawing.definition(self.drawing.column(self.drawing.table())):
            self.alone(statement)
            self.compare()

    def write(self) -> None:
        self.alone(self.drawing.write())
        self.compare()

    def define_in_block(self) -> None:
        focus = self.drawing.column(self.drawing.table())

        def statements() -> Iterator[str]:
            for _ in range(self.drawing.random.randint(2, 5)):
                self.drawing.refresh()
                if self.drawing.tables:
                    yield from self.drawing.definition(focus)

        self.block(statements())

    def write_in_block(self) -> None:
        self.block(self.drawing.write() for _ in range(self.drawing.random.randint(2, 6)))

    def alone(self, statement: str) -> None:
        self.postgres.execute("BEGIN")
        expected = self.expect(statement)
        is_accepted = expected is not None and self.judge(statement, self.send(statement), expected)
        self.postgres.execute("COMMIT" if is_accepted else "ROLLBACK")
        self.count([statement] if is_accepted else [])

    def block(self, statements: Iterator[str]) -> None:
        self.both("BEGIN")
        accepted: list[str] = []
        marked, at_commit = None, Answer()
        for statement in statements:
            if marked is None and self.drawing.chance(0.15):
                self.both("SAVEPOINT mark")
                marked = len(accepted)
            self.both("SAVEPOINT attempt")
            expected = self.expect(statement)
            answer = Answer() if expected is None else self.send(statement)
            if expected and expected.error and not answer.error and kind(statement) == "DDL":
                # Rows refuse DDL only when it is applied.
                accepted.append(statement)
                at_commit = expected
                break
            if expected and self.judge(statement, answer, expected):
                accepted.append(statement)
            else:
                self.both("ROLLBACK TO attempt")
            if marked is not None and self.drawing.chance(0.3):
                self.both("ROLLBACK TO mark")
                del accepted[marked:]
        if not at_commit.error and self.drawing.chance(0.1):
            self.both("ROLLBACK")
        else:
            is_accepted = self.judge("; ".join(accepted), self.send("COMMIT"), at_commit)
            self.postgres.execute("COMMIT" if is_accepted else "ROLLBACK")
            self.count(accepted if is_accepted else [])
        self.compare()

    def expect(self, statement: str) -> Answer | None:
        """PostgreSQL's answer, unless Vivarium is known to be laxer."""
        self.counts[f"drawn {kind(statement)}"] += 1
        expected = send(self.postgres, self.drawing.for_postgres(statement))
        # A row that the same DELETE removes by a cascade does not restrict it.
        restricting = re.match(r'23503 .* referenced from table "(\w+)"', expected.error)
        if restricting and statement.startswith("DELETE") and self.drawing.has_cascade(restricting[1]):
            return None
        return None if is_listed(LAXER, statement, expected.error) else expected

    def judge(self, statements: str, answer: Answer, expected: Answer) -> bool:
        """Whether Vivarium has accepted."""
        if not answer.error:
            assert not expected.error, "only PostgreSQL refuses"
            assert answer.rows == expected.rows, "the counts of rows differ"
        elif not expected.error and not answer.error.startswith("0A000"):
            assert is_listed(STRICTER, statements, answer.error), "only Vivarium refuses"
        return not answer.error

    def compare(self) -> None:
        self.drawing.refresh()
        found, expected = contents(self.vivarium, self.drawing), contents(self.postgres, self.drawing)
        assert found.keys() == expected.keys()
        for table, (columns, rows) in expected.items():
            assert found[table][0] == columns, f"the columns of {table} differ"
            assert found[table][1] == rows, f"the rows of {table} differ"
            self.counts["compared tables"] += 1
            self.counts["compared tables with rows"] += bool(rows)

    def count(self, accepted: list[str]) -> None:
        self.counts.update(f"accepted {kind(statement)}" for statement in accepted)

    def send(self, statement: str) -> Answer:
        self.script.append(f"{statement};")
        answer = send(self.vivarium, statement)
        self.script[-1] += answer.error and f" -- {answer.error!r}"
        return answer

    def both(self, statement: str) -> None:
        self.postgres.execute(statement)
        assert self.send(statement) == Answer()


def kind(statement: str) -> str:
    return "DDL" if statement.startswith(("CREATE", "ALTER", "DROP")) else "writes"


def clear(connection: Connection[Any]) -> None:
    connection.rollback()
    connection.execute(f"DROP TABLE IF EXISTS {', '.join(TABLES)}, spare; DROP TYPE IF EXISTS {', '.join(ENUMS)}")


@pytest.fixture
def connections() -> Iterator[Connections]:
    """To servers without the tables of the other tests, which would slow every schema change."""
    with (
        servers.vivarium() as vivarium,
        servers.postgres() as postgres,
        psycopg.connect(vivarium.url(), autocommit=True, prepare_threshold=None) as first,
        psycopg.connect(postgres.url(), autocommit=True, prepare_threshold=None) as second,
    ):
        yield first, second


def test_drawn_statements_leave_the_same_tables_and_rows(connections: Connections) -> None:
    counts: Counter[str] = Counter()
    failed = []
    for seed in SEEDS:
        comparison = Comparison(seed, connections, counts)
        try:
            comparison.run()
        except AssertionError as error:
            print(f"-- SEED={seed}", *comparison.script, f"-- {error}", sep="\n")
            failed.append(seed)
        for connection in connections:
            clear(connection)
    print(sorted(counts.items()))
    assert not failed
    assert counts["accepted DDL"] > counts["drawn DDL"] / 3
    assert counts["accepted writes"] > counts["drawn writes"] / 3
    assert counts["compared tables with rows"] > counts["compared tables"] / 2
