"""psycopg 3 and psycopg2, as programs use them."""

import uuid
from contextlib import closing
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal

import psycopg
import psycopg2
import psycopg2.errors
import psycopg2.extras
import pytest
from psycopg.types import TypeInfo
from psycopg.types.json import Jsonb

from servers import Server

BLOG = """
    CREATE TABLE IF NOT EXISTS users (id SERIAL PRIMARY KEY, username VARCHAR(50) NOT NULL UNIQUE);
    CREATE TABLE IF NOT EXISTS posts (
        id SERIAL PRIMARY KEY, title TEXT NOT NULL CHECK (title <> ''), author_id INT NOT NULL REFERENCES users(id)
    );
"""


def test_psycopg2_creates_fills_and_reads_tables(server: Server) -> None:
    with closing(psycopg2.connect(server.url())) as connection, connection.cursor() as cursor:
        for _ in range(2):
            cursor.execute(BLOG)
            connection.commit()
        cursor.execute("INSERT INTO users (username) VALUES (%s) RETURNING id", ("o'hara",))
        assert cursor.fetchall() == [(1,)]
        psycopg2.extras.execute_values(cursor, "INSERT INTO posts (title, author_id) VALUES %s", [("a", 1), ("b", 1)])
        connection.commit()
        cursor.execute("SELECT p.*, u.username FROM posts p JOIN users u ON u.id = p.author_id ORDER BY p.id")
        assert cursor.fetchall() == [(1, "a", 1, "o'hara"), (2, "b", 1, "o'hara")]
        with pytest.raises(psycopg2.errors.NotNullViolation, match="author_id"):
            cursor.execute("INSERT INTO posts (title) VALUES (%s)", ("c",))


@pytest.mark.parametrize(
    ("statement", "code"),
    [
        ("INSERT INTO users (username) VALUES ('ann')", "23505"),
        ("INSERT INTO users (username) VALUES (repeat('x', 51))", "22001"),
        ("INSERT INTO posts (title, author_id) VALUES ('a', 7)", "23503"),
        ("INSERT INTO posts (title, author_id) VALUES ('', 1)", "23514"),
        ("DELETE FROM users", "23503"),
        ("DROP TABLE users", "2BP01"),
        ("ALTER TABLE posts ADD title text", "42701"),
        ("CREATE TABLE users (a int)", "42P07"),
    ],
)
def test_constraints_have_their_codes(server: Server, statement: str, code: str) -> None:
    with psycopg.connect(server.url(), autocommit=True) as connection:
        connection.execute(BLOG)
        connection.execute("INSERT INTO users (username) VALUES ('ann'); INSERT INTO posts VALUES (DEFAULT, 'a', 1)")
        with pytest.raises(psycopg.Error) as raised:
            connection.execute(statement)
        assert raised.value.sqlstate == code


@pytest.mark.parametrize("binary", [False, True])
def test_values_of_every_type_come_back(server: Server, binary: bool) -> None:
    values = {
        "smallint": -7,
        "bigint": 2**62,
        "real": 0.5,
        "double precision": 0.1,
        "numeric(6,2)": Decimal("12.50"),
        "boolean": True,
        "varchar(3)": "äöü",
        "bytea": b"\x00\xff",
        "uuid": uuid.UUID(int=7),
        "date": date(2026, 1, 31),
        "time": time(8, 30),
        "timestamp": datetime(2026, 1, 31, 8, 30, 0, 5),
        "timestamptz": datetime(2026, 1, 31, 8, 30, tzinfo=UTC),
        "interval": timedelta(days=1, seconds=5),
        "integer[]": [1, None],
        "mood": "so-so",
    }
    columns = ", ".join(f"c{at} {name}" for at, name in enumerate(values))
    with psycopg.connect(server.url()) as connection:
        connection.execute(f"CREATE TABLE every ({columns}, doc jsonb, token uuid DEFAULT gen_random_uuid())")
        connection.execute(f"INSERT INTO every VALUES ({'%s, ' * len(values)} %s)", [*values.values(), Jsonb({"a": 1})])
        names = ", ".join(f"c{at}" for at in range(len(values)))
        [(*row, doc, token)] = connection.execute(f"SELECT {names}::text, doc, token FROM every", binary=binary)
        assert (row, doc, token.version) == (list(values.values()), {"a": 1}, 4)


def test_a_migration_keeps_the_rows(server: Server) -> None:
    with psycopg.connect(server.url(), autocommit=True) as connection:
        for statement in [
            "CREATE TABLE items (n integer, old text)",
            "INSERT INTO items VALUES (1, 'x'), (2, 'y')",
            "ALTER TABLE items ADD stock integer DEFAULT 5, DROP old, ADD old text, ALTER n TYPE bigint",
            "ALTER TABLE items ADD PRIMARY KEY (n)",
            "ALTER TABLE items RENAME n TO number",
            "ALTER TABLE items RENAME TO goods",
            "CREATE INDEX by_stock ON goods (stock)",
            "DROP INDEX by_stock",
        ]:
            connection.execute(statement)
        assert connection.execute("SELECT * FROM goods ORDER BY number").fetchall() == [(1, 5, None), (2, 5, None)]
        with pytest.raises(psycopg.IntegrityError):
            connection.execute("ALTER TABLE goods ADD UNIQUE (stock)")


def test_types_are_looked_up(server: Server) -> None:
    with psycopg.connect(server.url()) as connection:
        found = TypeInfo.fetch(connection, "numeric")
        assert found is not None
        assert (found.oid, found.array_oid) == (1700, 1231)
        assert TypeInfo.fetch(connection, "hstore") is None


def test_tables_in_the_dialect_of_mysql_are_numbered(vivarium: Server) -> None:
    with psycopg.connect(vivarium.url()) as connection:
        connection.execute("""
            CREATE TABLE IF NOT EXISTS teams (id INT(11) NOT NULL AUTO_INCREMENT, name VARCHAR(255), PRIMARY KEY (id));
            CREATE TABLE players (id INT AUTO_INCREMENT PRIMARY KEY, team_id INT(11) REFERENCES teams(id));
        """)
        connection.execute("CREATE TABLE coaches (id INT PRIMARY KEY AUTO_INCREMENT, name TEXT)")
        connection.commit()
        for table, column, value in [("teams", "name", "'a'"), ("players", "team_id", "1"), ("coaches", "name", "'b'")]:
            assert connection.execute(f"INSERT INTO {table} ({column}) VALUES ({value}) RETURNING id").fetchall() == [
                (1,)
            ]
        connection.commit()
        connection.execute("DROP TABLE players, teams, coaches")
