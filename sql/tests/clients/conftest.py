"""Both servers run once for all tests, with the tables of schema.sql. A test that takes `server` runs against each."""

from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

import servers
from servers import Server

SCHEMA = (Path(__file__).parent / "schema.sql").read_text()


@pytest.fixture(scope="session")
def vivarium() -> Iterator[Server]:
    with servers.vivarium() as server:
        server.psql("\\i -", stdin=SCHEMA)
        yield server


@pytest.fixture(scope="session")
def postgres() -> Iterator[Server]:
    with servers.postgres() as server:
        server.psql("\\i -", stdin=SCHEMA)
        yield server


@pytest.fixture(params=["vivarium", "postgres"])
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    """One of the servers. The tables that the test has created are dropped after it."""
    chosen: Server = request.getfixturevalue(request.param)
    before = tables(chosen)
    yield chosen
    if created := tables(chosen) - before:
        chosen.psql(f"DROP TABLE {', '.join(sorted(created))}")


def tables(server: Server) -> set[str]:
    with psycopg.connect(server.url()) as connection:
        query = "SELECT quote_ident(tablename) FROM pg_tables WHERE schemaname = 'public'"
        return {name for (name,) in connection.execute(query)}
