"""Schemas, the search path, and what the catalogs show of declarations. Each statement goes to both servers."""

from collections.abc import Iterator

import psycopg
import pytest

from servers import POSTGRES_BIN, Server, run

DECLARATIONS = """
    CREATE SCHEMA north;
    CREATE SCHEMA "South Side";
    CREATE TYPE north.tier AS ENUM ('free', 'paid', 'by hand');
    CREATE TYPE "South Side".tier AS ENUM ('low', 'high');
    CREATE TABLE north.teams (id serial PRIMARY KEY, code char(3) UNIQUE, budget numeric(38, 2) CHECK (budget > 0));
    CREATE TABLE north.people (
        id bigint GENERATED ALWAYS AS IDENTITY (START WITH 7) PRIMARY KEY,
        name varchar DEFAULT 'nobody',
        tier north.tier NOT NULL DEFAULT 'free',
        tiers north.tier[],
        seen timestamp(3),
        team int CONSTRAINT in_team REFERENCES north.teams ON UPDATE RESTRICT ON DELETE SET NULL DEFERRABLE
    );
    CREATE UNIQUE INDEX one_name ON north.people (name);
    CREATE INDEX by_seen ON north.people (seen DESC, name varchar_pattern_ops);
    CREATE TABLE "South Side".teams (id serial PRIMARY KEY, tier "South Side".tier, twin int REFERENCES north.teams);
    CREATE INDEX by_seen ON "South Side".teams (tier);
    INSERT INTO north.teams (code) VALUES ('a'), ('b');
    INSERT INTO "South Side".teams (tier, twin) VALUES ('high', 2);
"""
OURS = "IN ('north', 'South Side')"
RELATIONS = f"IN (SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname {OURS})"
CATALOGS = [
    f"""SELECT oid::regclass::text, relkind, reltype > 0, relhasindex, pg_table_is_visible(oid) FROM pg_class
        WHERE oid {RELATIONS} ORDER BY 1""",
    f"SELECT * FROM information_schema.columns WHERE table_schema {OURS} ORDER BY 2, 3, 5",
    f"SELECT * FROM information_schema.sequences WHERE sequence_schema {OURS} ORDER BY 2, 3",
    f"SELECT * FROM information_schema.referential_constraints WHERE constraint_schema {OURS} ORDER BY 2, 3",
    f"SELECT * FROM pg_sequences WHERE schemaname {OURS} ORDER BY 1, 2",
    f"SELECT * FROM pg_indexes WHERE schemaname {OURS} ORDER BY 1, 3",
    f"SELECT schemaname, relname, indexrelname FROM pg_stat_user_indexes WHERE schemaname {OURS} ORDER BY 1, 3",
    f"SELECT relid::regclass::text FROM pg_statio_all_tables WHERE schemaname {OURS} ORDER BY 1",
    f"""SELECT conrelid::regclass::text, conname, contype, condeferrable, confupdtype, confdeltype,
        pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid {RELATIONS} ORDER BY 1, 2""",
    f"""SELECT pg_get_indexdef(indexrelid, 0, true), indkey::text, indoption::text, opcname
        FROM pg_index JOIN pg_opclass c ON c.oid = ANY (indclass) WHERE indrelid {RELATIONS} ORDER BY 1, 4""",
    f"""SELECT attrelid::regclass::text, attname, format_type(atttypid, atttypmod), attidentity,
        pg_get_expr(adbin, adrelid) FROM pg_attribute JOIN pg_class c ON c.oid = attrelid AND relkind = 'r'
        LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
        WHERE attrelid {RELATIONS} AND attnum > 0 ORDER BY 1, 2""",
    f"""SELECT objid::regclass::text, refobjid::regclass::text, refobjsubid, deptype FROM pg_depend
        WHERE (classid, refclassid) = ('pg_class'::regclass, 'pg_class'::regclass) AND objid {RELATIONS}
        ORDER BY 1, 3""",
    "SELECT current_schema(), current_schemas(true), current_setting('search_path')",
]
STEPS = """
    SELECT * FROM teams
    SET search_path = north, "South Side"
    SELECT code FROM teams ORDER BY 1
    SELECT 'paid'::tier < 'by hand', 'low'::"South Side".tier < 'high'
    SELECT 'low'::tier
    CREATE TABLE notes (id serial PRIMARY KEY, tier tier, team int REFERENCES teams)
    CREATE INDEX by_seen ON notes (tier)
    CREATE INDEX by_tier ON notes (tier)
    INSERT INTO notes (tier) VALUES ('paid') RETURNING id, nextval('notes_id_seq')
    PREPARE counted AS SELECT count(*) FROM teams
    BEGIN
    EXECUTE counted
    SET LOCAL search_path = "South Side", north
    EXECUTE counted
    UPDATE north.teams SET code = 'c' WHERE id = 1 RETURNING code
    DELETE FROM teams RETURNING id
    DROP INDEX by_seen
    ALTER TABLE notes RENAME TO memos
    ALTER INDEX by_tier RENAME TO tiered
    SELECT schemaname, tablename, indexname FROM pg_indexes WHERE indexname IN ('by_seen', 'tiered') ORDER BY 3
    ROLLBACK
    SET search_path = ''
    SELECT * FROM authors
    CREATE TABLE nowhere (id int)
    DROP TABLE authors
    CREATE TABLE missing.notes (id int)
    CREATE TABLE pg_catalog.notes (id int)
    CREATE SCHEMA north
    CREATE SCHEMA IF NOT EXISTS north
    CREATE SCHEMA pg_mine
    DROP SCHEMA missing
    DROP SCHEMA IF EXISTS missing
    DROP SCHEMA north
    DROP SCHEMA north CASCADE
    SELECT * FROM "South Side".teams
    SELECT to_regnamespace('north'), to_regclass('north.teams'), to_regtype('north.tier')
    CREATE SCHEMA north
    DECLARE kept CURSOR WITH HOLD FOR SELECT 1
    SELECT name, statement, is_holdable, is_binary FROM pg_cursors WHERE name <> ''
    CLOSE kept
    SELECT count(*) FROM pg_cursors WHERE name <> ''
    SELECT typname[0], typname[3], typname[4], typname[64] FROM pg_type WHERE typname = 'int4'
"""


@pytest.fixture
def both(vivarium: Server, postgres: Server) -> Iterator[list[Server]]:
    for server in [vivarium, postgres]:
        server.psql(DECLARATIONS)
    yield [vivarium, postgres]
    for server in [vivarium, postgres]:
        server.psql('DROP SCHEMA north, "South Side" CASCADE')


def answers(server: Server, statements: list[str]) -> list[object]:
    """The rows or the SQLSTATE of each statement."""
    found: list[object] = []
    with psycopg.connect(server.url(), autocommit=True) as connection:
        for statement in statements:
            try:
                cursor = connection.execute(statement.encode())
                found.append(cursor.fetchall() if cursor.description else cursor.statusmessage)
            except psycopg.Error as error:
                found.append(error.sqlstate)
    return found


def compare(both: list[Server], statements: list[str]) -> list[object]:
    ours, theirs = (answers(server, statements) for server in both)
    assert [each for each in zip(statements, ours, theirs, strict=True) if each[1] != each[2]] == []
    return ours


def test_catalogs_show_the_declarations_through_any_search_path(both: list[Server]) -> None:
    for path in ["DEFAULT", "''", 'north, "South Side", missing']:
        found = compare(both, [f"SET search_path = {path}", *CATALOGS])
        assert all(isinstance(rows, list) and rows for rows in found[1:])


def test_names_are_found_and_created_through_the_search_path(both: list[Server]) -> None:
    compare(both, STEPS.strip().splitlines())


@pytest.mark.parametrize("options", [["--exclude-schema=public"], ["--table=north.teams", "--inserts"]])
def test_pg_dump_writes_what_it_writes_for_postgres(both: list[Server], options: list[str]) -> None:
    ours, theirs = (run([str(POSTGRES_BIN / "pg_dump"), *options, server.url()]).splitlines() for server in both)
    varying = ("-- Dumped", "\\restrict", "\\unrestrict")
    assert "SELECT pg_catalog.setval('north.teams_id_seq', 2, true);" in ours
    assert [it for it in ours if not it.startswith(varying)] == [it for it in theirs if not it.startswith(varying)]
