"""The statements of constraints.sql get PostgreSQL's answers, and leave its constraints and indexes."""

from pathlib import Path
from typing import Any

import psycopg

from servers import Server

LINES = (Path(__file__).parent / "constraints.sql").read_text().splitlines()
CONSTRAINTS = """
    SELECT relname, conname, contype, condeferrable, condeferred, confupdtype, confdeltype, confmatchtype,
        pg_get_constraintdef(c.oid), pg_get_constraintdef(c.oid, true)
    FROM pg_constraint c JOIN pg_class t ON t.oid = conrelid WHERE relname LIKE 'k\\_%'"""
INDEXES = """
    SELECT pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 0, true), indisunique, indisprimary
    FROM pg_index JOIN pg_class t ON t.oid = indrelid WHERE relname LIKE 'k\\_%'"""
COLUMNS = """
    SELECT relname, attname, format_type(atttypid, atttypmod), attnotnull
    FROM pg_attribute JOIN pg_class t ON t.oid = attrelid
    WHERE relname LIKE 'k\\_%' AND relkind = 'r' AND attnum > 0 AND NOT attisdropped"""


def answer(connection: psycopg.Connection[Any], statement: str) -> object:
    """The rows or the tag; of a violation, all that clients parse; of another error, its code."""
    try:
        cursor = connection.execute(statement.encode())
    except psycopg.Error as error:
        said = error.diag
        if not str(error.sqlstate).startswith("23"):
            return error.sqlstate
        return error.sqlstate, said.message_primary, said.message_detail, said.table_name, said.constraint_name
    return cursor.fetchall() if cursor.description else cursor.statusmessage


def declared(connection: psycopg.Connection[Any]) -> set[tuple[object, ...]]:
    return {row for query in [CONSTRAINTS, INDEXES, COLUMNS] for row in connection.execute(query.encode())}


def test_constraints_answer_as_in_postgresql(vivarium: Server, postgres: Server) -> None:
    with (
        psycopg.connect(vivarium.url(), autocommit=True, prepare_threshold=None) as ours,
        psycopg.connect(postgres.url(), autocommit=True, prepare_threshold=None) as theirs,
    ):
        try:
            for statement in (line for line in LINES if line and not line.startswith("--")):
                assert answer(ours, statement) == answer(theirs, statement), statement
                if statement.startswith(("CREATE", "ALTER", "DROP")):
                    assert declared(ours) == declared(theirs), statement
        finally:
            for connection in [ours, theirs]:
                connection.rollback()
                tables = connection.execute("SELECT tablename FROM pg_tables WHERE tablename LIKE 'k\\_%'").fetchall()
                connection.execute(f"DROP TABLE {', '.join(name for (name,) in tables)}".encode())
                connection.execute("DROP TYPE IF EXISTS k_size")
