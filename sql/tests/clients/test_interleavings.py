"""Two sessions, in the cases where the manual's page on transactions compares with PostgreSQL or gives advice."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors

from servers import Server

Connect = Callable[[], psycopg.Connection]
TABLES = """
CREATE TABLE counters (id int PRIMARY KEY, n int CHECK (n >= 0));
CREATE TABLE ticks (id serial PRIMARY KEY, counter int REFERENCES counters);
INSERT INTO counters VALUES (1, 0)
"""


@pytest.fixture
def connect(server: Server) -> Connect:
    server.psql(TABLES)
    return lambda: psycopg.connect(server.url(), autocommit=True)


def test_a_block_misses_later_rows_as_at_repeatable_read(connect: Connect) -> None:
    with connect() as block, connect() as other:
        block.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        block.execute("SELECT * FROM counters WHERE id = 1 FOR UPDATE")
        other.execute("INSERT INTO counters VALUES (2, 0)")
        assert block.execute("SELECT * FROM counters WHERE id = 2 FOR UPDATE").fetchall() == []
        assert block.execute("UPDATE counters SET n = 1 WHERE id = 2").rowcount == 0
        with pytest.raises(errors.ForeignKeyViolation):
            block.execute("INSERT INTO ticks (counter) VALUES (2)")


def test_a_row_that_is_locked_before_a_savepoint_needs_no_retry(connect: Connect) -> None:
    def work(_: int) -> None:
        with connect() as session:
            for _ in range(10):
                with session.transaction():
                    session.execute("SELECT * FROM counters WHERE id = 1 FOR UPDATE")
                    with pytest.raises(errors.CheckViolation), session.transaction():
                        session.execute("UPDATE counters SET n = n - 1000 WHERE id = 1")
                    session.execute("UPDATE counters SET n = n + 1 WHERE id = 1")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4)))
    with connect() as session:
        assert session.execute("SELECT n FROM counters").fetchall() == [(40,)]


def test_a_shared_lock_keeps_the_parent_of_a_new_row(connect: Connect) -> None:
    with connect() as block, connect() as other:
        other.execute("SET lock_timeout = '100ms'")
        with block.transaction():
            block.execute("SELECT * FROM counters WHERE id = 1 FOR SHARE")
            block.execute("INSERT INTO ticks (counter) VALUES (1)")
            with pytest.raises(errors.LockNotAvailable):
                other.execute("DELETE FROM counters WHERE id = 1")
        assert other.execute("SELECT counter FROM ticks").fetchall() == [(1,)]
