//! A migration tool's block, with DDL, reads of the catalogs and the tool's own row, commits whole at any size.

use super::client::Client;
use super::fixture::{ACCOUNTS, SqlServer, sql_address};
use super::schema_transactions::assert_consistent;
use crate::app::{data, query};
use crate::harness::Server;
use crate::harness::cluster::until;

const MIGRATIONS: &str = "CREATE TABLE migrations (id serial PRIMARY KEY, name text UNIQUE);
    INSERT INTO migrations (name) VALUES ('first')";
const REWRITE: &str = "ALTER TABLE blobs ADD n int NOT NULL DEFAULT 1";
const APPLIED: &str = "SELECT name FROM migrations ORDER BY id";

/// A session on a server with `blobs`, whose rows do not fit into one commit.
fn with_blobs(server: &SqlServer) -> Client {
    let mut session = server.session(&format!("CREATE TABLE blobs (body text); {MIGRATIONS}"));
    for _ in 0..2 {
        session.run("INSERT INTO blobs SELECT repeat('x', 500000) FROM generate_series(1, 18)");
    }
    session
}

#[test]
fn a_table_that_is_too_large_for_one_commit_is_changed_with_the_row_of_the_tool() {
    let server = SqlServer::start();
    let mut session = with_blobs(&server);
    let mut other = server.session("");
    session.run(&format!("BEGIN; {APPLIED}; {REWRITE}; CREATE INDEX ON blobs (n); SAVEPOINT s"));
    assert_eq!(session.rows("SELECT indexname FROM pg_indexes WHERE tablename = 'blobs'"), "blobs_n_idx");
    for text in ["SELECT sum(n) FROM blobs", "UPDATE blobs SET n = 2", "SELECT 1 FROM blobs WHERE n = 1"] {
        let refusal = session.query(text);
        assert_eq!(refusal.code(), "0A000", "{text}");
        assert!(refusal.report(b'E', b'H').contains("outside a transaction block"));
        session.run("ROLLBACK TO s");
    }
    session.run("INSERT INTO migrations (name) VALUES ('second')");
    other.run("INSERT INTO blobs VALUES ('meanwhile')");
    assert_eq!(other.rows(APPLIED), "first");
    session.run("COMMIT");
    assert_eq!(other.rows(APPLIED), "first second");
    assert_eq!(other.rows("SELECT count(*) FROM blobs WHERE n = 1"), "37");
    assert_consistent(&server);
}

#[test]
fn a_migration_beside_a_writer_commits_with_the_rows_of_its_other_tables() {
    let server = SqlServer::start();
    let mut session = server.session(&format!("{ACCOUNTS}; {MIGRATIONS}"));
    let mut other = server.session("");
    session.run(
        "BEGIN; CREATE TABLE kinds (id serial PRIMARY KEY, name text UNIQUE); INSERT INTO kinds (name) VALUES ('plain');
         ALTER TABLE accounts ADD level int NOT NULL DEFAULT 1; CREATE INDEX ON accounts (level);
         DELETE FROM migrations WHERE name = 'first'; INSERT INTO migrations (name) VALUES ('second')",
    );
    other.run("INSERT INTO accounts VALUES (4, 4)");
    session.run("COMMIT");
    assert_eq!(other.rows("SELECT count(*) FROM accounts WHERE level = 1"), "4");
    assert_eq!(other.rows(APPLIED), "second");
    assert_eq!(other.rows("SELECT id FROM kinds WHERE name = 'plain'"), "1");
    assert_eq!(other.rows("INSERT INTO kinds (name) VALUES ('rare') RETURNING id"), "2");
    assert_consistent(&server);
}

#[test]
fn a_migration_that_fails_online_leaves_no_row_of_the_tool() {
    let server = SqlServer::start();
    let mut session = server.session(&format!("{ACCOUNTS}; {MIGRATIONS}"));
    let mut other = server.session("");
    for (meanwhile, code) in [
        ("INSERT INTO accounts VALUES (4, 999)", "23000"),
        ("DELETE FROM accounts WHERE id = 4; INSERT INTO migrations (name) VALUES ('rival')", "40001"),
    ] {
        session.run(&format!("BEGIN; {APPLIED}; ALTER TABLE accounts ADD level int, ADD CHECK (balance < 500)"));
        session.run("INSERT INTO migrations (name) VALUES ('second')");
        other.run(meanwhile);
        session.fails("COMMIT", code);
        other.run("DELETE FROM accounts WHERE id = 4; INSERT INTO accounts VALUES (4, 4)");
        other.fails("SELECT level FROM accounts", "42703");
    }
    assert_eq!(other.rows(APPLIED), "first rival");
    assert_consistent(&server);
}

#[test]
fn a_crash_during_the_backfill_leaves_the_column_and_the_row_or_neither() {
    let server = SqlServer::start();
    let mut session = with_blobs(&server);
    session.run(&format!("BEGIN; {REWRITE}; INSERT INTO migrations (name) VALUES ('second')"));
    session.start("COMMIT");
    let mut other = server.session("");
    until("the backfill", || {
        let progress = data(&server.post("/admin/graphql", None, &query("{ schemaProgress { step } }")));
        (progress["schemaProgress"]["step"] == "FILL" || other.rows(APPLIED) != "first").then_some(())
    });
    let SqlServer { server, dir, .. } = server;
    server.kill();
    let server = Server::start(&["--data", &dir.text("data"), "--sql-listen", "127.0.0.1:0", "--log", "json"]);
    let server = SqlServer { address: sql_address(&server), server, dir };
    let mut session = server.session("");
    // DDL takes effect only after the interrupted change has ended.
    until("the end of the change", || session.query("CREATE TABLE later (n int)").code().is_empty().then_some(()));
    let has_column = session.query("SELECT n FROM blobs LIMIT 1").code().is_empty();
    assert_eq!(session.rows(APPLIED), if has_column { "first second" } else { "first" });
    assert_consistent(&server);
}
