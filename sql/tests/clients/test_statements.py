"""Statements of the kind that Grafana sends, and that people write to find their way round a database."""

import psycopg
import pytest

from servers import Server

SEARCH_PATH = """
    SELECT CASE WHEN trim(parts[at]) = '"$user"' THEN user ELSE trim(parts[at]) END
    FROM generate_series(
        array_lower(string_to_array(current_setting('search_path'), ','), 1),
        array_upper(string_to_array(current_setting('search_path'), ','), 1)
    ) AS at, string_to_array(current_setting('search_path'), ',') parts
"""

GRAFANA = {
    "version": "SELECT current_setting('server_version_num')::int / 10000 AS version",
    "timescale": "SELECT count(extversion) FROM pg_extension WHERE extname = 'timescaledb'",
    "tables": f"""
        SELECT CASE WHEN quote_ident(table_schema) IN ({SEARCH_PATH}) THEN quote_ident(table_name)
            ELSE quote_ident(table_schema) || '.' || quote_ident(table_name) END AS "table"
        FROM information_schema.tables WHERE quote_ident(table_schema) NOT IN ('information_schema', 'pg_catalog')
        ORDER BY CASE WHEN quote_ident(table_schema) IN ({SEARCH_PATH}) THEN 0 ELSE 1 END, 1""",
    "columns": f"""
        SELECT quote_ident(column_name) AS "column", data_type AS "type" FROM information_schema.columns
        WHERE CASE WHEN array_length(parse_ident('books'), 1) = 2
            THEN quote_ident(table_schema) = (parse_ident('books'))[1]
                AND quote_ident(table_name) = (parse_ident('books'))[2]
            ELSE quote_ident(table_name) = 'books' AND quote_ident(table_schema) IN ({SEARCH_PATH}) END
        ORDER BY 1""",
    "series": """
        SELECT floor(extract(epoch FROM added) / 3600) * 3600 AS "time", count(*), max(price) FROM books
        WHERE added BETWEEN '2026-01-01T00:00:00Z' AND '2026-01-02T00:00:00Z' GROUP BY 1 ORDER BY 1""",
}

CATALOGS = {
    "tables": "SELECT * FROM information_schema.tables WHERE table_schema = 'public' ORDER BY table_name",
    "columns": "SELECT * FROM information_schema.columns WHERE table_schema = 'public' ORDER BY 3, ordinal_position",
    "constraints": """
        SELECT * FROM information_schema.table_constraints
        WHERE table_schema = 'public' AND constraint_name NOT LIKE '%not_null' ORDER BY constraint_name""",
    "keys": "SELECT * FROM information_schema.key_column_usage WHERE table_schema = 'public' ORDER BY 3, 8",
    "usage": "SELECT * FROM information_schema.constraint_column_usage WHERE table_schema = 'public' ORDER BY 7, 4",
    "references": "SELECT * FROM information_schema.referential_constraints",
    "checks": "SELECT * FROM information_schema.check_constraints WHERE constraint_name LIKE 'books%'",
    "pg_tables": "SELECT * FROM pg_tables WHERE schemaname = 'public' AND tablename LIKE 'S%'",
    "pg_indexes": "SELECT * FROM pg_indexes WHERE schemaname = 'public' ORDER BY indexname",
    "definitions": """
        SELECT conname, conrelid::regclass::text, conkey, confkey, pg_get_constraintdef(oid) FROM pg_constraint
        WHERE connamespace = 'public'::regnamespace ORDER BY 1""",
    "attributes": """
        SELECT attname, format_type(atttypid, atttypmod), attnotnull, col_description(attrelid, attnum)
        FROM pg_attribute WHERE attrelid = 'public.authors'::regclass AND attnum > 0 ORDER BY attnum""",
    "functions": """
        SELECT to_regclass('nothing'), to_regclass('"Shelf Places"')::text, 'mood'::regtype::text,
            obj_description('authors'::regclass), pg_get_serial_sequence('books', 'id'),
            has_table_privilege('books', 'SELECT'), has_schema_privilege('public', 'USAGE')""",
}


@pytest.mark.parametrize(
    "statement",
    [*GRAFANA.values(), *CATALOGS.values()],
    ids=[*(f"grafana {name}" for name in GRAFANA), *CATALOGS],
)
def test_rows_are_those_of_postgres(vivarium: Server, postgres: Server, statement: str) -> None:
    def answer(server: Server) -> list[dict[str, object]]:
        with psycopg.connect(server.url(), row_factory=psycopg.rows.dict_row) as connection:
            return connection.execute(statement).fetchall()

    found = answer(vivarium)
    assert found
    assert found == answer(postgres)


def test_brackets_in_similar_to_and_the_case_of_template_patterns(server: Server) -> None:
    with psycopg.connect(server.url()) as connection:
        for pattern, matching, other in [
            ("[[:alnum:]_]+", "ann_lee", "ann.lee"),
            ("[]%]_", "%a", ".a"),
            ("[^]_]%", ".x", "_x"),
            ("[[:digit:]]_%", "1ab", "1"),
        ]:
            query = "SELECT %s SIMILAR TO %s, %s SIMILAR TO %s"
            assert connection.execute(query, [matching, pattern, other, pattern]).fetchone() == (True, False), pattern
        written = connection.execute("SELECT to_char(timestamp '2024-03-05', 'Mm mm Mon mon')").fetchone()
        assert written == ("Mm 03 Mar mar",)


def test_fetch_without_from_and_a_copy_of_padded_texts(server: Server) -> None:
    with psycopg.connect(server.url()) as connection:
        connection.execute("DECLARE numbers CURSOR FOR SELECT generate_series(1, 4)")
        assert connection.execute("FETCH numbers").fetchall() == [(1,)]
        assert connection.execute("FETCH 2 numbers").fetchall() == [(2,), (3,)]
        assert connection.execute("FETCH ALL numbers;").fetchall() == [(4,)]
        connection.execute("CREATE TABLE codes (code char(2)); INSERT INTO codes VALUES ('ab')")
        connection.execute("CREATE TABLE last_code AS SELECT max(code) FROM codes")
        assert connection.execute("SELECT * FROM last_code").fetchall() == [("ab",)]
        connection.execute("CREATE TABLE all_codes AS SELECT array_agg(code) FROM codes")
        assert connection.execute("SELECT * FROM all_codes").fetchall() == [(["ab"],)]
