//! `TRUNCATE`, `DROP TABLE` and `ADD COLUMN` with a constant default write no row of a large table, and give the results
//! that writing each row would.

use super::client::Client;
use super::fixture::SqlServer;
use crate::app::{data, query};
use serde_json::{Value, json};

/// Just enough rows for a marker.
const EVENTS: &str = "CREATE TABLE events (n int PRIMARY KEY, kind int NOT NULL); CREATE INDEX ON events (kind);
    INSERT INTO events SELECT i, i % 10 FROM generate_series(1, 1010) i";

/// Runs a statement, and asserts that the store writes no document or index entry for it.
fn run_without_writing_rows(server: &SqlServer, session: &mut Client, statement: &str) {
    let written = || server.metric("vivarium_shards_written_rows_total");
    let before = written();
    assert!(before > 0.0);
    session.run(statement);
    // A schema change first waits for the deletes of the one before it.
    session.run("CREATE TABLE later (n int); DROP TABLE later");
    assert_eq!(written(), before, "{statement}");
}

fn graphql(server: &SqlServer, document: &str) -> Value {
    data(&server.post("/graphql", None, &query(document))).clone()
}

#[test]
fn truncate_empties_a_table_and_its_indexes_within_its_transaction() {
    let server = SqlServer::start();
    let mut session = server.session(EVENTS);
    let counts =
        "SELECT count(*), count(*) FILTER (WHERE n = 7), (SELECT count(*) FROM events WHERE kind = 7) FROM events";
    assert_eq!(session.rows(counts), "1010|1|101");

    session.run("BEGIN; INSERT INTO events VALUES (5000, 7); SAVEPOINT whole; TRUNCATE events");
    assert_eq!(session.rows(counts), "0|0|0");
    session.run("INSERT INTO events VALUES (7, 7)");
    assert_eq!(session.rows(counts), "1|1|1");
    session.run("ROLLBACK TO whole");
    assert_eq!(session.rows(counts), "1011|1|102");
    session.run("ROLLBACK");

    let mut locker =
        server.session("BEGIN; SELECT * FROM events WHERE n = 8 FOR UPDATE; UPDATE events SET kind = 7 WHERE n = 8");
    run_without_writing_rows(&server, &mut session, "TRUNCATE events");
    locker.fails("COMMIT", "40001");
    assert_eq!(session.rows(counts), "0|0|0");

    session.run("INSERT INTO events VALUES (7, 7)");
    assert_eq!(session.rows(counts), "1|1|1");
}

#[test]
fn a_table_is_reloaded_in_one_transaction_and_referenced_tables_go_together() {
    let server = SqlServer::start();
    let mut session = server.session(EVENTS);
    session.run("CREATE TABLE notes (event int NOT NULL REFERENCES events); INSERT INTO notes VALUES (7)");
    session.fails("TRUNCATE events", "0A000");

    session.run("BEGIN; TRUNCATE events CASCADE; INSERT INTO events VALUES (7, 1), (2000, 7); COMMIT");
    assert_eq!(session.rows("SELECT n FROM events WHERE kind = 7"), "2000");
    assert_eq!(session.rows("SELECT (SELECT count(*) FROM events), count(*) FROM notes WHERE event = 7"), "2|0");
    session.fails("INSERT INTO notes VALUES (8)", "23503");
}

#[test]
fn an_added_default_is_in_every_old_row_and_survives_a_drop() {
    let server = SqlServer::start();
    let mut session = server.session(EVENTS);
    assert_eq!(session.rows("SELECT sum(kind) FROM events"), "4545");
    run_without_writing_rows(&server, &mut session, "ALTER TABLE events ADD seen int NOT NULL DEFAULT 3");
    run_without_writing_rows(&server, &mut session, "ALTER TABLE events ADD note text DEFAULT 'old'");
    assert_eq!(session.rows("SELECT sum(seen), count(*) FILTER (WHERE note = 'old') FROM events"), "3030|1010");

    session.run("ALTER TABLE events ALTER seen SET DEFAULT 4; INSERT INTO events (n, kind, note) VALUES (0, 0, NULL)");
    session.run("UPDATE events SET note = NULL WHERE n = 1; UPDATE events SET kind = 0 WHERE n = 2");
    let firsts = "SELECT string_agg(concat(n, ':', seen, note), ' ' ORDER BY n) FROM events WHERE n <= 3";
    assert_eq!(session.rows(firsts), "0:4 1:3 2:3old 3:3old");
    let found = graphql(&server, "{ events(where: { n: { eq: 9 }, seen: { eq: 3 } }) { nodes { note } } }");
    assert_eq!(found["events"]["nodes"], json!([{ "note": "old" }]));

    run_without_writing_rows(&server, &mut session, "DROP TABLE events");
    data(&server.post("/admin/graphql", None, &query(r#"mutation { undrop(names: ["Event"]) { notes } }"#)));
    assert_eq!(session.rows(firsts), "0:4 1:3 2:3old 3:3old");
    assert_eq!(session.rows("SELECT count(*) FROM events WHERE kind = 7"), "101");
}
