"""Drawn DDL and writes go to both servers, and must leave the same catalogs and rows, also inside a transaction.

What Vivarium accepts, PostgreSQL accepts. What Vivarium refuses changes nothing, and PostgreSQL refuses it too, unless
it is 0A000 or a documented difference. An odd seed starts from a drawn SDL, whose dump PostgreSQL gets.
`SEEDS=500` runs more seeds, and `SEED=7 SEEDS=1` repeats one.
"""

import json
import os
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from urllib.request import Request, urlopen

import psycopg
import pytest
from psycopg import Connection

import servers
from drawing import ENUMS, TABLES, Drawing
from generated_sdl import draw_sdl

FIRST_SEED = int(os.environ.get("SEED", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("SEEDS", "6")))
TRANSACTIONS = 30

# The differences that docs/reference/sql.md and docs/reference/sql-tables.md list, as patterns of the statements and
# of the error.
# Only Vivarium refuses these, besides what is 0A000.
STRICTER = [
    # A new type never rounds or cuts a value or a default.
    (r" TYPE ", r"22P02|22001|22003|23514"),
    # A key that is referred to cannot become null.
    (r"UPDATE", r"23503 update on table"),
    # The foreign keys of a row are checked before its conflicts.
    (r"ON CONFLICT", r"23503 insert"),
    # A foreign key has the type of its key.
    (r" TYPE .* REFERENCES ", r"42804 foreign key"),
]
# Only PostgreSQL may refuse these. They are not sent to Vivarium.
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

# What tools compare with their declarations. Each row begins with the name of a table or a type.
CATALOG_QUERIES = {
    "columns": """
        SELECT relname, attname, format_type(atttypid, atttypmod), attnotnull, pg_get_expr(adbin, adrelid)
        FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
        LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
        WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' AND attnum > 0 AND NOT attisdropped
        ORDER BY relname, attnum""",
    "constraints": """
        SELECT relname, conname, pg_get_constraintdef(k.oid) FROM pg_constraint k JOIN pg_class c ON c.oid = conrelid
        WHERE relnamespace = 'public'::regnamespace ORDER BY 1, 2""",
    "indexes": "SELECT tablename, indexname, indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1, 2",
    "labels": "SELECT typname, enumlabel FROM pg_enum JOIN pg_type t ON t.oid = enumtypid ORDER BY 1, enumsortorder",
}

APPLY = """
    mutation ($sdl: String!) {
        applySchema(sdl: $sdl, force: true) { __typename ... on InvalidSchema { errors { message } } }
    }"""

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


def is_listed(differences: list[tuple[str, str]], statements: str, error: str) -> bool:
    return any(re.search(text, statements) and re.match(code, error) for text, code in differences)


class Comparison:
    """One seed. PostgreSQL goes first and commits last, so that it can undo what only Vivarium refuses."""

    def __init__(self, seed: int, connections: Connections, rival: Connection[Any], counts: Counter[str]) -> None:
        self.vivarium, self.postgres = connections
        # A second session of Vivarium.
        self.rival = rival
        self.drawing, self.counts = Drawing(seed, self.postgres), counts
        # What Vivarium was sent, as a script for psql.
        self.script: list[str] = []
        self.draws_ddl = True

    def declare(self, vivarium: servers.Server, postgres: servers.Server) -> None:
        """Applies an SDL. The constraints that Vivarium's catalog shows are then PostgreSQL's to enforce."""
        sdl = draw_sdl(self.drawing.random)
        self.script.append(f"/* The SDL:\n{sdl}\n*/")
        applied = graphql(vivarium, "/admin/graphql", APPLY, sdl=sdl)["applySchema"]
        assert applied == {"__typename": "AppliedSchema"}, applied
        dump = servers.run([str(servers.POSTGRES_BIN / "pg_dump"), "--schema-only", vivarium.url()])
        postgres.psql("\\i -", stdin=dump)
        # The keys and indexes that an SDL only implies keep no names of their own, so DDL would part the catalogs.
        self.draws_ddl = False

    def run(self) -> None:
        drawing = self.drawing
        self.alone("; ".join(f"CREATE TYPE {name} AS ENUM ('x', 'y')" for name in ENUMS))
        drawing.refresh()
        while len(drawing.tables) < 2:
            self.alone(drawing.create_table(drawing.free(TABLES, list(drawing.tables))))
            drawing.refresh()
        for table in [*drawing.tables] * 4:
            self.alone(drawing.insert(table, 1))
        kinds = [self.define, self.write, self.block, self.text, self.overtaken_block]
        for _ in range(TRANSACTIONS):
            drawing.random.choices(kinds, [2, 3, 6, 1, 2] if self.draws_ddl else [0, 3, 3, 1, 4])[0]()
            self.compare()

    def define(self) -> None:
        for statement in self.drawing.definition(self.drawing.column(self.drawing.table())):
            self.alone(statement)

    def write(self) -> None:
        self.alone(self.drawing.write())

    def migration(self) -> Iterator[str]:
        """DDL and writes, each drawn for the tables that the earlier ones have left."""
        drawing = self.drawing
        focus, share = drawing.column(drawing.table()), drawing.random.choice([0.2, 0.6, 0.6, 1])
        for _ in range(drawing.random.randint(2, 6)):
            drawing.refresh()
            if drawing.tables:
                yield from drawing.definition(focus) if self.draws_ddl and drawing.chance(share) else [drawing.write()]

    def text(self) -> None:
        """Several statements in one message, which ends with the first that PostgreSQL refuses."""
        self.postgres.execute("BEGIN")
        statements, expected = list[str](), Answer()
        for statement in self.migration():
            self.postgres.execute("SAVEPOINT attempt")
            if (answer := self.expect(statement)) is None:
                self.postgres.execute("ROLLBACK TO attempt")
                continue
            statements.append(statement)
            # A client reports the count of the first statement.
            expected = Answer(answer.error, answer.rows if len(statements) == 1 else expected.rows)
            if answer.error:
                break
        text = "; ".join(statements)
        is_accepted = self.judge(text, self.send(text), expected)
        self.postgres.execute("COMMIT" if is_accepted else "ROLLBACK")
        self.count(statements if is_accepted else [])

    def alone(self, statement: str) -> None:
        self.postgres.execute("BEGIN")
        expected = self.expect(statement)
        is_accepted = expected is not None and self.judge(statement, self.send(statement), expected)
        self.postgres.execute("COMMIT" if is_accepted else "ROLLBACK")
        self.count([statement] if is_accepted else [])

    def block(self) -> None:
        self.both("BEGIN")
        accepted: list[str] = []
        marked = None
        for statement in self.migration():
            if marked is None and self.drawing.chance(0.2):
                self.both("SAVEPOINT mark")
                marked = len(accepted)
            self.both("SAVEPOINT attempt")
            expected = self.expect(statement)
            if expected and self.judge(statement, self.send(statement), expected):
                accepted.append(statement)
            else:
                self.both("ROLLBACK TO attempt")
            if self.drawing.chance(0.5):
                self.both("RELEASE attempt")
            if marked is not None and self.drawing.chance(0.3):
                self.both("ROLLBACK TO mark")
                self.counts["DDL rolled back to a savepoint"] += "DDL" in map(kind, accepted[marked:])
                del accepted[marked:]
            if self.drawing.chance(0.1):
                self.compare()
        if self.drawing.chance(0.15):
            self.both("ROLLBACK")
            self.counts["DDL rolled back"] += "DDL" in map(kind, accepted)
        else:
            self.both("COMMIT")
            self.counts["DDL committed with writes"] += len(set(map(kind, accepted))) == 2
            self.count(accepted)

    def overtaken_block(self) -> None:
        """A block at the default level reads, another session commits, and the block writes. It may fail with 40001.

        In PostgreSQL that first read has no effect, so its two sessions need not overlap.
        """
        drawing = self.drawing
        table = drawing.table()
        self.send_as_rival(
            f"BEGIN; SELECT count(*) FROM {drawing.table()}" if drawing.chance(0.3) else "BEGIN; SELECT 1"
        )
        self.alone(drawing.write(table))
        self.alone(drawing.insert(table, 1))
        statement = drawing.later_write(table)
        self.postgres.execute("BEGIN")
        expected = self.expect(statement)
        is_accepted = False
        if expected is None:
            self.send_as_rival("ROLLBACK")
        else:
            answer = self.send_as_rival(statement)
            if error := self.send_as_rival("COMMIT").error:
                answer = Answer(error)
            is_accepted = not answer.error.startswith("40001") and self.judge(statement, answer, expected)
        self.postgres.execute("COMMIT" if is_accepted else "ROLLBACK")
        self.count([statement] if is_accepted else [])
        self.counts["overtaken blocks"] += 1
        self.counts["overtaken blocks committed"] += is_accepted

    def expect(self, statement: str) -> Answer | None:
        """PostgreSQL's answer, unless Vivarium is known to be laxer."""
        self.counts[f"drawn {kind(statement)}"] += 1
        expected = send(self.postgres, statement)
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
        for part, query in CATALOG_QUERIES.items():
            found, expected = self.vivarium.execute(query).fetchall(), self.postgres.execute(query).fetchall()
            assert found == expected, f"the {part} differ: {difference(found, expected)}"
        for table in self.drawing.tables:
            query = f"SELECT * FROM {table}"
            rows, wanted = (sorted(map(repr, each.execute(query))) for each in (self.vivarium, self.postgres))
            assert rows == wanted, f"the rows of {table} differ: {difference(rows, wanted)}"
            self.counts["compared tables"] += 1
            self.counts["compared tables with rows"] += bool(rows)

    def count(self, accepted: list[str]) -> None:
        self.counts.update(f"accepted {kind(statement)}" for statement in accepted)

    def send(self, statement: str) -> Answer:
        self.script.append(f"{statement};")
        answer = send(self.vivarium, statement)
        self.script[-1] += answer.error and f" -- {answer.error!r}"
        return answer

    def send_as_rival(self, statement: str) -> Answer:
        answer = send(self.rival, statement)
        self.script.append(f"-- In a second session: {statement}; {answer}")
        return answer

    def both(self, statement: str) -> None:
        self.postgres.execute(statement)
        assert self.send(statement) == Answer()


def difference(found: list[Any], expected: list[Any]) -> str:
    return f"{[row for row in found if row not in expected]}, not {[row for row in expected if row not in found]}"


def kind(statement: str) -> str:
    return "DDL" if statement.startswith(("CREATE", "ALTER", "DROP")) else "writes"


def clear(connection: Connection[Any]) -> None:
    connection.rollback()
    tables = [name for (name,) in connection.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")]
    connection.execute(f"DROP TABLE IF EXISTS {', '.join(tables or TABLES)}; DROP TYPE IF EXISTS {', '.join(ENUMS)}")


def graphql(server: servers.Server, path: str, query: str, **variables: str) -> Any:
    body = json.dumps({"query": query, "variables": variables}).encode()
    headers = {"Content-Type": "application/json"}
    with urlopen(Request(f"http://127.0.0.1:{server.http_port}{path}", body, headers)) as response:
        return json.load(response)["data"]


def connect(server: servers.Server) -> Connection[Any]:
    return psycopg.connect(server.url(), autocommit=True, prepare_threshold=None)


@pytest.fixture(scope="module")
def vivarium() -> Iterator[servers.Server]:
    """Without the tables of the other modules, which would slow every schema change."""
    with servers.vivarium() as server:
        yield server


@pytest.fixture(scope="module")
def postgres() -> Iterator[servers.Server]:
    with servers.postgres() as server:
        yield server


@pytest.fixture
def connections(vivarium: servers.Server, postgres: servers.Server) -> Iterator[Connections]:
    with connect(vivarium) as first, connect(postgres) as second:
        yield first, second
        clear(first)
        clear(second)


def test_drawn_statements_leave_the_same_catalogs_and_rows(
    vivarium: servers.Server, postgres: servers.Server, connections: Connections
) -> None:
    counts: Counter[str] = Counter()
    failed = []
    for seed in SEEDS:
        with connect(vivarium) as rival:
            comparison = Comparison(seed, connections, rival, counts)
            try:
                if seed % 2:
                    comparison.declare(vivarium, postgres)
                comparison.run()
                assert graphql(vivarium, "/graphql", "{ __typename }") == {"__typename": "Query"}
                assert graphql(vivarium, "/admin/graphql", "{ verify { problems } }") == {"verify": {"problems": []}}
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
    assert counts["DDL committed with writes"] > 0
    assert counts["DDL rolled back"] + counts["DDL rolled back to a savepoint"] > 0
    assert counts["overtaken blocks committed"] > counts["overtaken blocks"] / 3


def test_the_constants_of_a_check_keep_their_types_when_its_column_gets_another(connections: Connections) -> None:
    changes = [
        ("integer", "numeric", "'1'", "'-3'"),
        ("numeric", "bigint", "'1'", "2"),
        ("text", "varchar(3)", "'x'", "'y'"),
        ("varchar(3)", "varchar(5)", "'x'", "'y'"),
    ]
    cases = [
        (f"a {old}, b mood, CHECK (a IN ({one}, {other})), CHECK (a < {one} OR b IN ('x', 'y'))", f"a TYPE {new}")
        for old, new, one, other in changes
    ]
    cases.append(("a date CHECK (a IN ('2020-01-01', '2020-01-02'))", "a TYPE timestamp"))
    cases.append(("a timestamp, b timestamp, CHECK (a < b)", "a TYPE timestamptz, ALTER b TYPE timestamptz"))
    for connection in connections:
        connection.execute("CREATE TYPE mood AS ENUM ('x', 'y')")
    for columns, change in cases:
        shown = []
        for connection in connections:
            with connection.transaction(force_rollback=True):
                connection.execute(f"CREATE TABLE tags ({columns})")
                connection.execute(f"ALTER TABLE tags ALTER {change}")
                shown.append(connection.execute(CATALOG_QUERIES["constraints"]).fetchall())
        assert shown[0] == shown[1]


def test_a_foreign_key_keeps_its_type_when_the_one_that_it_refers_to_is_widened(connections: Connections) -> None:
    for connection in connections:
        connection.execute("""
            CREATE TABLE users (id integer PRIMARY KEY);
            CREATE TABLE posts (a integer UNIQUE REFERENCES users, b integer REFERENCES posts (a));
            CREATE TABLE tags (a integer REFERENCES posts (a))""")
        connection.execute("ALTER TABLE posts ALTER a TYPE bigint")
    found, expected = (connection.execute(CATALOG_QUERIES["columns"]).fetchall() for connection in connections)
    assert found == expected


def outcome(connection: Connection[Any], statements: list[str], values: list[str]) -> Any:
    """The code of the first refusal, or else the constraints and what they make of each value, inserted twice."""
    with connection.transaction(force_rollback=True):
        for statement in ["CREATE TYPE mood AS ENUM ('y', 'x')", *statements]:
            if error := send(connection, statement).error:
                return error[:5]
        codes = []
        for value in values:
            with connection.transaction(force_rollback=True):
                codes.append(send(connection, f"INSERT INTO tags VALUES ('{value}', 0), ('{value}', 0)").error[:5])
        return connection.execute(CATALOG_QUERIES["constraints"]).fetchall(), codes


def test_a_check_of_a_varchar_goes_on_comparing_texts_when_its_column_gets_another_type(
    connections: Connections,
) -> None:
    numbers, days, labels = ["1", "2", "6", "10"], ["2020-01-01", "2020-01-02", "2020-10-01"], ["x", "y"]
    for rule, new, values, is_refused in [
        ("CHECK (a > '5')", "integer", numbers, False),
        ("CHECK (a > '5' OR b > 1)", "bigint", numbers, False),
        ("CHECK (a IN ('1', '2'))", "numeric", [*numbers, "1.0"], False),
        ("CHECK (a <> '' AND length(a) < 2)", "integer", numbers, False),
        ("CHECK (a >= '2020-01-02')", "date", days, False),
        ("CHECK (a IN ('x'))", "mood", labels, False),
        ("CHECK ((a = 'x') = (b = 0))", "mood", labels, False),
        ("CHECK (a > '5')", "double precision", numbers, True),
        ("CHECK (a > '2020-1-1')", "date", days, True),
        ("CHECK (a > 'x')", "mood", labels, True),
        ("CHECK (length(a) < 3)", "mood", labels, True),
        ("UNIQUE WHERE a IS NOT NULL", "mood", labels, False),
        ("UNIQUE WHERE a > '5'", "integer", numbers, True),
    ]:
        declaration = rule.replace("CHECK", "ALTER TABLE tags ADD CHECK")
        statements = [
            "CREATE TABLE tags (a varchar(20), b integer)",
            declaration.replace("UNIQUE", "CREATE UNIQUE INDEX ON tags (b)"),
            f"ALTER TABLE tags ALTER a TYPE {new} USING a::{new}",
        ]
        found, expected = (outcome(connection, statements, values) for connection in connections)
        assert isinstance(expected, tuple), (rule, new)
        assert found == ("0A000" if is_refused else expected), (rule, new)


def test_a_check_compares_dates_and_times_as_before_when_its_column_changes_between_them(
    connections: Connections,
) -> None:
    days = ["2020-01-01", "2020-01-02", "2020-01-03"]
    for old, condition, new, is_refused in [
        ("date", "a = '2020-01-02' OR b = 1", "timestamp", False),
        ("date", "a IN ('2020-01-01', '2020-01-02') AND b IS NOT NULL", "timestamp", False),
        ("timestamp", "a >= '2020-01-02' OR b = 1", "date", False),
        ("timestamp", "a IN ('2020-01-01', '2020-01-02')", "date", False),
        ("timestamp", "a >= '2020-01-02 10:30'", "date", True),
        ("timestamp", "a NOT IN ('2020-01-01', '2020-01-02 10:30')", "date", True),
    ]:
        statements = [
            f"CREATE TABLE tags (a {old}, b integer, CHECK ({condition}))",
            f"ALTER TABLE tags ALTER a TYPE {new}",
        ]
        found, expected = (outcome(connection, statements, days) for connection in connections)
        assert isinstance(expected, tuple), condition
        assert found == ("0A000" if is_refused else expected), condition


def test_a_unique_index_does_not_take_the_names_of_an_enum_for_its_labels(connections: Connections) -> None:
    statements = [
        "CREATE TABLE tags (a text, b integer)",
        "CREATE UNIQUE INDEX ON tags (b) WHERE a = 'x'",
        "ALTER TABLE tags ALTER a TYPE mood USING a::mood",
    ]
    assert [outcome(connection, statements, ["x"]) for connection in connections] == ["0A000", "42883"]
