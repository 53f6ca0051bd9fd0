"""Polars with ADBC, which chooses its decoders by `pg_type`, and reads and writes through the binary form of COPY."""

from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal

import adbc_driver_postgresql.dbapi as adbc
import polars as pl
from polars.testing import assert_frame_equal

import servers
from servers import POSTGRES_BIN
from steps import DATABASE_URL, GRAPHQL_URL, graphql, rows, same, succeed

KINDS = """
    CREATE TYPE mood AS ENUM ('sad', 'glad');
    CREATE TABLE kinds (
        id int PRIMARY KEY, flag boolean, small smallint, big bigint, single real, wide float8, price numeric(10,2),
        note text, code varchar(5), padded char(3), data bytea, token uuid, day date, clock time, local timestamp,
        instant timestamptz, doc json, tree jsonb, address inet, feeling mood, numbers int[], words text[],
        span interval
    );
    INSERT INTO kinds VALUES (
        1, true, -2, 9007199254740993, 0.5, 1e100, 19.90, 'ä', 'ab', 'x', '\\x00ff',
        'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '1999-12-31', '23:59:59.5', '2024-02-29 12:00:00.25',
        '2024-03-31 01:30+02', '{"b":  1}', '{"a": [1.0]}', '10.0.0.1/8', 'glad', '{1,NULL}', '{a,"b c"}',
        '1 mon 2 days 03:00'
    );
    INSERT INTO kinds (id) VALUES (2)"""
FRAME = pl.DataFrame(
    {
        "number": [1, None],
        "ratio": [0.25, None],
        "name": ["Émile", None],
        "paid": [True, None],
        "data": [b"\x00\xff", None],
        "price": [Decimal("19.90"), None],
        "day": [date(1999, 12, 31), None],
        "local": [datetime(2024, 2, 29, 12, 0, 0, 250_000), None],
        "instant": [datetime(2024, 3, 31, 1, 30, tzinfo=UTC), None],
        "span": [timedelta(days=2, hours=3), None],
    }
)


def read(url: str, query: str) -> pl.DataFrame:
    return pl.read_database_uri(query, url, engine="adbc")


def reading(postgres_url: str) -> None:
    tables = []
    for url in [DATABASE_URL, postgres_url]:
        succeed(str(POSTGRES_BIN / "psql"), "--no-psqlrc", url, f"--command={KINDS}")
        with adbc.connect(url) as connection, connection.cursor() as cursor:
            cursor.execute("SELECT * FROM kinds ORDER BY id")
            tables.append(cursor.fetch_arrow_table())
    same(tables[0].schema, tables[1].schema)
    same(tables[0].to_pylist(), tables[1].to_pylist())

    query = "SELECT price, day, clock, local, instant, doc, tree, numbers FROM kinds ORDER BY id"
    frame = read(DATABASE_URL, query)
    assert_frame_equal(frame, read(postgres_url, query))
    times = (date(1999, 12, 31), time(23, 59, 59, 500_000), datetime(2024, 2, 29, 12, 0, 0, 250_000))
    same(frame.select("day", "clock", "local").row(0), times)


def writing(postgres_url: str) -> None:
    columns = "SELECT column_name, data_type FROM information_schema.columns WHERE table_name = 'sales' ORDER BY 1"
    for url in [DATABASE_URL, postgres_url]:
        same(FRAME.write_database("sales", url, engine="adbc"), 2)
        FRAME.write_database("sales", url, engine="adbc", if_table_exists="replace")
        FRAME.write_database("sales", url, engine="adbc", if_table_exists="append")
    same(rows(columns), rows(columns, postgres_url))
    same(rows("SELECT * FROM sales ORDER BY number"), [FRAME.row(0)] * 2 + [FRAME.row(1)] * 2)
    if GRAPHQL_URL:
        data = graphql("{ sales(where: { number: { eq: 1 } }, first: 1) { nodes { name instant } } }")
        same(data["sales"]["nodes"], [{"name": "Émile", "instant": "2024-03-31T01:30:00Z"}])


def main() -> None:
    with servers.postgres() as postgres:
        reading(postgres.url())
        writing(postgres.url())


main()
