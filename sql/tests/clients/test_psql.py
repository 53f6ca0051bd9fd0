"""psql's commands print what they print for PostgreSQL."""

import os
from pathlib import Path

import pytest

from servers import Server, run


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        (r"\d", "Shelf Places"),
        (r"\dt", "authors"),
        (r"\dt b*", "books"),
        (r"\di", "books_by_title"),
        (r"\d authors", 'TABLE "books" CONSTRAINT "books_author_id_fkey"'),
        (r"\d books", "CHECK (stars >= 1 AND stars <= 5)"),
        (r"\d+ authors", "As on the cover."),
        (r'\d "Shelf Places"', 'PRIMARY KEY, btree ("Shelf", "order")'),
        (r"\d books_by_title", 'btree, for table "public.books"'),
        (r"\dT+", "so-so"),
        (r"\df", "(0 rows)"),
        (r"\dp authors", "authors"),
        (r"\l main", "UTF8"),
        ("SELECT * FROM books ORDER BY id", '{green,"two words"}'),
    ],
)
def test_output_is_that_of_postgres(vivarium: Server, postgres: Server, command: str, expected: str) -> None:
    printed = vivarium.psql(command)
    assert printed == postgres.psql(command)
    assert expected in printed


@pytest.mark.parametrize(
    ("command", "expected"),
    [(r"\l", "main"), (r"\l+", "main"), (r"\dn", "public"), (r"\du", "admin"), (r"\dt+", "People who write.")],
)
def test_lists_of_the_server_have_their_row(server: Server, command: str, expected: str) -> None:
    assert expected in server.psql(command)


def test_lists_of_what_there_is_none_of_do_not_fail(server: Server) -> None:
    commands = ["dv", "dm", "dE", "df+", "da", "dD", "dc", "do", "dO", "dP", "dX", "dy", "dRp", "dRs", "des", "dl"]
    assert "books" not in server.psql(*(f"\\{command}" for command in commands))


def test_copy_goes_both_ways(server: Server) -> None:
    rows = 'n,word\n1,"a, ""b"""\n2,\n'
    server.psql("CREATE TABLE words (n integer PRIMARY KEY, word text)")
    assert server.psql(r"\copy words FROM pstdin CSV HEADER", stdin=rows) == "COPY 2\n"
    assert server.psql(r"\copy (SELECT * FROM words ORDER BY n) TO stdout CSV HEADER") == rows


def test_postgres_imports_the_tables_as_foreign_ones(vivarium: Server, postgres: Server) -> None:
    options = f"host '127.0.0.1', port '{vivarium.port}', dbname 'main'"
    query = "SELECT name, count(*) FROM far.books JOIN far.authors a ON a.id = author_id GROUP BY 1 ORDER BY 1"
    printed = postgres.psql(
        "BEGIN",
        "CREATE EXTENSION postgres_fdw",
        f"CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS ({options})",
        "CREATE USER MAPPING FOR admin SERVER far OPTIONS (user 'admin')",
        "CREATE SCHEMA far",
        "IMPORT FOREIGN SCHEMA public FROM SERVER far INTO far",
        rf"\copy ({query}) TO stdout",
        "ROLLBACK",
    )
    assert "Ann\t2\nBo\t1\n" in printed


def test_postgres_makes_the_same_tables_of_the_printed_schema(vivarium: Server, postgres: Server) -> None:
    url = f"--url=http://127.0.0.1:{vivarium.http_port}"
    printed = run([os.environ["SERVER_BINARY"], "schema", "print", "--sql", url])
    shop = (Path(__file__).parent.parent / "tables" / "shop.sql").read_text()
    describe = [r"\set QUIET", r"\d+ authors", r"\d+ books", r'\d+ "Shelf Places"']
    anew = [r"\set QUIET", "BEGIN", "DROP SCHEMA public CASCADE", "CREATE SCHEMA public", printed, shop]
    assert postgres.psql(*anew, *describe, "ROLLBACK") == postgres.psql(*describe)
