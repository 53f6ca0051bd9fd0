"""pg_dump: a dump of PostgreSQL loads into the port, and a dump of the port loads into PostgreSQL."""

import difflib
import os
import re
from pathlib import Path

import servers
from servers import POSTGRES_BIN, Server
from steps import DATABASE_URL, GRAPHQL_URL, graphql, rows, same, succeed

TRADERS = Path("traders.sql").read_text()
SHOP = Path("../../../../examples/shop")
PG_DUMP = str(POSTGRES_BIN / "pg_dump")
COPY_ROWS = re.compile(r"(?<=FROM stdin;\n).*?^(?=\\\.$)", re.DOTALL | re.MULTILINE)
# In an order that does not depend on OIDs.
CONSTRAINTS = """
    SELECT conrelid::regclass::text, conname, contype, conkey FROM pg_constraint
    WHERE connamespace = 'public'::regnamespace ORDER BY 1, 2"""


def load(url: str, script: str) -> None:
    succeed(str(POSTGRES_BIN / "psql"), "--no-psqlrc", "--set=ON_ERROR_STOP=1", url, stdin=script)


def new_database(url: str, name: str) -> str:
    load(url, f"CREATE DATABASE {name}")
    return url.removesuffix("main") + name


def content(url: str) -> list[str]:
    """The lines of a dump, without those that differ from run to run, and with the rows of each table sorted."""
    text = COPY_ROWS.sub(lambda found: "".join(sorted(found[0].splitlines(keepends=True))), succeed(PG_DUMP, url))
    return [line for line in text.splitlines() if not line.startswith(("-- Dumped", "\\restrict", "\\unrestrict"))]


def same_content(url: str, expected: list[str]) -> None:
    differences = "\n".join(difflib.unified_diff(expected, content(url), lineterm=""))
    assert not differences, f"the dump of {url} differs\n{differences}"


def copies(url: str, postgres: Server, name: str) -> list[str]:
    """Dumps a database in the plain and in the custom format, and returns the two databases that PostgreSQL loads."""
    plain, custom = (new_database(postgres.url(), f"{name}_{kind}") for kind in ["plain", "custom"])
    load(plain, succeed(PG_DUMP, url))
    succeed(PG_DUMP, "--format=custom", f"--file=work/{name}", url)
    succeed(str(POSTGRES_BIN / "pg_restore"), "--exit-on-error", "--jobs=2", f"--dbname={custom}", f"work/{name}")
    return [plain, custom]


def tables_of_sql(postgres: Server) -> None:
    load(postgres.url(), TRADERS)
    expected = content(postgres.url())
    assert "SELECT pg_catalog.setval('public.products_id_seq', 3, true);" in expected

    load(DATABASE_URL, TRADERS)
    same_content(DATABASE_URL, expected)
    for copy in copies(DATABASE_URL, postgres, "traders"):
        same_content(copy, expected)
    if GRAPHQL_URL:
        data = graphql('{ products(where: { name: { eq: "Tea" } }) { nodes { stock } } }')
        same(data["products"]["nodes"], [{"stock": 0}])

    restored = new_database(DATABASE_URL, "restored")
    load(restored, succeed(PG_DUMP, postgres.url()))
    same_content(restored, expected)
    same(rows("INSERT INTO products (name, price) VALUES ('Cocoa', 1) RETURNING id", restored), [(4,)])


def default_of_an_extension(postgres: Server) -> None:
    source = new_database(DATABASE_URL, "tokens")
    load(source, 'CREATE EXTENSION "uuid-ossp"; CREATE TABLE tokens (token uuid DEFAULT uuid_generate_v4())')
    for copy in copies(source, postgres, "tokens"):
        same(rows("INSERT INTO tokens DEFAULT VALUES RETURNING length(token::text)", copy), [(36,)])


def collections_of_sdl(postgres: Server, vivarium: Server) -> None:
    binary, url = os.environ["SERVER_BINARY"], f"--url=http://127.0.0.1:{vivarium.http_port}"
    succeed(binary, "schema", "apply", url, str(SHOP / "schema.graphql"))
    succeed(binary, "import", url, *map(str, sorted(SHOP.glob("*.jsonl"))))
    tables = [name for (name,) in rows("SELECT tablename FROM pg_tables WHERE schemaname = 'public'", vivarium.url())]
    assert {"orders", "categories_products"} <= set(tables)
    [(last_number,)] = rows("SELECT max(number) FROM orders", vivarium.url())
    for copy in copies(vivarium.url(), postgres, "shop"):
        for table in tables:
            found, expected = (rows(f"SELECT * FROM {table} ORDER BY 1, 2", it) for it in [copy, vivarium.url()])
            assert expected
            same(found, expected)
        same(rows(CONSTRAINTS, copy), rows(CONSTRAINTS, vivarium.url()))
        assert rows("SELECT nextval(pg_get_serial_sequence('orders', 'number'))", copy)[0][0] > last_number


def main() -> None:
    with servers.postgres() as postgres:
        tables_of_sql(postgres)
        default_of_an_extension(postgres)
        if GRAPHQL_URL:
            with servers.vivarium() as vivarium:
                collections_of_sdl(postgres, vivarium)


main()
