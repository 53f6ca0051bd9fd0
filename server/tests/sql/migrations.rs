//! `ALTER TABLE` on tables with rows: a statement gives PostgreSQL's values, or changes nothing.

use crate::fixture::SqlServer;

#[test]
fn a_refused_statement_drops_nothing() {
    let server = SqlServer::start();
    let mut session =
        server.session("CREATE TABLE t (id int PRIMARY KEY, a text, c int); INSERT INTO t VALUES (1, 'x', NULL)");
    for (change, code) in [
        ("DROP a, ADD n int DEFAULT 1, ALTER c SET NOT NULL", "23000"),
        ("DROP a, ALTER c SET NOT NULL, ALTER c SET DEFAULT 1", "23000"),
        ("ALTER c SET DEFAULT 1, ALTER c SET NOT NULL, ALTER c TYPE bigint", "23000"),
        ("ADD n int NOT NULL, ALTER n SET DEFAULT 1, ALTER n TYPE text", "23000"),
        ("DROP a, ADD n int NOT NULL, ALTER n SET DEFAULT 1", "23000"),
        ("DROP a, ADD a int NOT NULL", "0A000"),
        ("ADD n int DEFAULT 1, ALTER n TYPE text, ALTER c SET NOT NULL", "0A000"),
        ("DROP a, ADD a int, ALTER c SET NOT NULL, DROP a, ADD a int; DROP TABLE t", "0A000"),
        ("DROP a, ADD a int, ALTER c SET NOT NULL", "0A000"),
        ("DROP a, ADD a int DEFAULT 1, ADD CHECK (a > 1)", "0A000"),
    ] {
        session.fails(&format!("ALTER TABLE t {change}"), code);
        assert_eq!(
            session.rows("SELECT to_jsonb(t) = '{\"id\": 1, \"a\": \"x\", \"c\": null}' FROM t"),
            "t",
            "{change}"
        );
    }
}

#[test]
fn rows_get_the_default_that_a_column_is_added_with() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (id int PRIMARY KEY, a text); INSERT INTO t VALUES (1, 'x')");
    session.run(
        "ALTER TABLE t ADD b int NOT NULL DEFAULT 2, ALTER b DROP DEFAULT, ADD c int DEFAULT 3, ALTER c SET DEFAULT 4;
         ALTER TABLE t ADD d int, ALTER d SET DEFAULT 5, ADD e int DEFAULT 6, ALTER e TYPE text, DROP a, ADD a int DEFAULT 7",
    );
    session.run("INSERT INTO t (id, b) VALUES (2, 0)");
    let rows = "SELECT string_agg(concat_ws(' ', id, b, c, coalesce(d, -1), e, a), '; ' ORDER BY id) FROM t";
    assert_eq!(session.rows(rows), "1 2 3 -1 6 7; 2 0 4 5 6 7");
}

#[test]
fn a_new_type_gives_the_value_of_the_cast_or_is_refused() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TYPE plain AS ENUM ('done'); CREATE TYPE spaced AS ENUM ('in progress')");
    session.run("SET TIME ZONE 'Europe/Berlin'");
    for (table, (from, value, to, is_taken)) in [
        ("int", "7", "bigint", true),
        ("int", "7", "numeric(5, 2)", true),
        ("numeric(5, 2)", "2.5", "text", true),
        ("numeric", "0.1", "float8", true),
        ("float8", "2", "numeric(5, 2)", true),
        ("float8", "2", "numeric", false),
        ("float8", "1e300", "real", false),
        ("real", "0.1", "float8", false),
        ("text", "12", "int", true),
        ("text", "true", "boolean", true),
        ("boolean", "true", "text", true),
        ("date", "2024-06-01", "text", true),
        ("date", "2024-06-01", "timestamp", true),
        ("int[]", "{1,2}", "text[]", true),
        ("plain", "done", "text", true),
        ("spaced", "in progress", "text", false),
        ("text", "{}", "jsonb", false),
        ("text", "abcd", "bytea", false),
        ("bytea", "abc", "text", false),
        ("text", "{a,b}", "text[]", false),
        ("text[]", "{x}", "text", false),
        ("timestamp", "2024-06-01 12:00", "timestamptz", false),
        ("interval", "1 day", "text", false),
    ]
    .into_iter()
    .enumerate()
    {
        session.run(&format!("CREATE TABLE t{table} (v {from}); INSERT INTO t{table} VALUES ('{value}')"));
        let change = format!("ALTER TABLE t{table} ALTER v TYPE {to} USING v::{to}");
        if is_taken {
            let cast = session.rows(&format!("SELECT v::{to} FROM t{table}"));
            session.run(&change);
            assert_eq!(session.rows(&format!("SELECT v FROM t{table}")), cast, "{change}");
        } else {
            session.fails(&change, "0A000");
            session.run(&format!("DELETE FROM t{table}"));
            session.run(&change);
        }
    }
    session.fails("ALTER TABLE t3 ALTER v TYPE numeric USING v::int", "0A000");
}

#[test]
fn a_key_that_is_referred_to_cannot_become_null() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE parents (id int PRIMARY KEY, code text UNIQUE);
         CREATE TABLE children (id int PRIMARY KEY, code text NOT NULL REFERENCES parents (code));
         INSERT INTO parents VALUES (1, 'a'), (2, 'b'); INSERT INTO children VALUES (1, 'a')",
    );
    session.fails("UPDATE parents SET code = NULL", "23503");
    session.run("UPDATE parents SET code = NULL WHERE id = 2");
}

#[test]
fn a_generated_number_is_rounded_to_its_column() {
    let server = SqlServer::start();
    let mut session =
        server.session("CREATE TABLE t (a numeric(10, 2), b numeric(10, 2) GENERATED ALWAYS AS (a * 1.075) STORED)");
    assert_eq!(session.rows("INSERT INTO t (a) VALUES (1.99) RETURNING b"), "2.14");
}

#[test]
fn a_column_that_is_dropped_and_added_alike_loses_its_values() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (id int PRIMARY KEY, a text); INSERT INTO t VALUES (1, 'x')");
    session.run("ALTER TABLE t DROP a, ADD a text");
    assert_eq!(session.rows("SELECT a IS NULL FROM t"), "t");
}

#[test]
fn a_second_new_type_does_not_skip_the_first() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (a numeric); INSERT INTO t VALUES (1.5)");
    session.fails("ALTER TABLE t ALTER a TYPE int; ALTER TABLE t ALTER a TYPE text", "0A000");
    session.run("ALTER TABLE t ALTER a TYPE numeric(4, 2); ALTER TABLE t ALTER a TYPE numeric(4, 2)");
    assert_eq!(session.rows("SELECT a FROM t"), "1.50");
}
