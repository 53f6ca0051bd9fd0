//! DDL commits with the writes of its transaction, or not at all.

use super::fixture::{ACCOUNTS, SqlServer};
use crate::app::{create_key, data, first_key, query};
use serde_json::json;

const ROWS: &str = "SELECT * FROM accounts ORDER BY id";

/// Asserts that the records fit the schema, and the indexes the records.
#[track_caller]
pub(super) fn assert_consistent(server: &SqlServer) {
    let verified = data(&server.post("/admin/graphql", None, &query("{ verify { problems } }")));
    assert_eq!(verified["verify"]["problems"], json!([]));
}

#[test]
fn a_migration_is_seen_by_its_own_statements_and_by_others_after_the_commit() {
    const MIGRATION: &str = "BEGIN; INSERT INTO accounts VALUES (4, 4);
        ALTER TABLE accounts ADD name text; UPDATE accounts SET name = 'n' || id;
        ALTER TABLE accounts ALTER name SET NOT NULL, ADD UNIQUE (name), DROP balance, ADD balance text DEFAULT 'none';
        CREATE TABLE cards (id serial PRIMARY KEY, account int REFERENCES accounts);
        INSERT INTO cards (account) VALUES (4), (1); CREATE INDEX ON cards (account, id); INSERT INTO cards DEFAULT VALUES";
    let server = SqlServer::start();
    let (mut session, mut other) = (server.session(ACCOUNTS), server.session(""));
    for end in ["ROLLBACK", "COMMIT"] {
        session.run(MIGRATION);
        assert_eq!(session.rows("SELECT * FROM accounts WHERE name = 'n4'"), "4|n4|none");
        assert_eq!(session.rows("SELECT * FROM cards ORDER BY id"), "1|4 2|1 3|NULL");
        assert_eq!(other.rows(ROWS), "1|100 2|100 3|100");
        other.fails("SELECT * FROM cards", "42P01");
        session.run(end);
    }
    assert_eq!(other.rows(ROWS), "1|n1|none 2|n2|none 3|n3|none 4|n4|none");
    assert_eq!(other.rows("INSERT INTO cards DEFAULT VALUES RETURNING id"), "4");
    other.fails("INSERT INTO accounts VALUES (5, 'n1')", "23505");
    assert_eq!(server.data("{ cards { totalCount } }", json!({}))["cards"]["totalCount"], 4);
    assert_consistent(&server);
}

#[test]
fn savepoints_and_failures_undo_schema_changes() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    session.fails("ALTER TABLE accounts DROP balance; INSERT INTO accounts VALUES (1)", "23505");
    session.fails("DROP TABLE accounts; SELECT count(*) FROM accounts", "42P01");
    session.run("BEGIN; CREATE TABLE a (n int); INSERT INTO a VALUES (1), (1), (NULL); SAVEPOINT s");
    for (text, code) in [
        ("DROP TABLE accounts; ALTER TABLE a ADD UNIQUE (n)", "23505"),
        ("ALTER TABLE a ADD m int DEFAULT 1; ALTER TABLE a ALTER n SET NOT NULL", "23502"),
        ("ALTER TABLE accounts ADD CHECK (balance < 100)", "23514"),
        ("CREATE INDEX CONCURRENTLY ON a (n)", "25001"),
    ] {
        session.fails(text, code);
        session.run("ROLLBACK TO s");
    }
    // The column and the index get the IDs of those that were rolled back.
    session.run("ALTER TABLE a ADD m int; CREATE INDEX ON a (m); COMMIT");
    assert_eq!(session.rows("SELECT * FROM a WHERE m IS NULL ORDER BY n"), "1|NULL 1|NULL NULL|NULL");
    assert_eq!(session.rows(ROWS), "1|100 2|100 3|100");
    assert_consistent(&server);
}

#[test]
fn the_statements_of_a_script_build_on_each_other() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    session.run(
        "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (n int); ALTER TABLE b ADD FOREIGN KEY (n) REFERENCES a;
         ALTER TABLE accounts ADD m int DEFAULT 1; CREATE TABLE c (n int); CREATE TABLE IF NOT EXISTS c (m int)",
    );
    session.fails("CREATE TABLE d (n int); CREATE TABLE d (n int)", "42P07");
    session.run("BEGIN; CREATE TABLE e (n int); SAVEPOINT s");
    session.fails("CREATE TABLE d (n int); ALTER TABLE accounts ADD UNIQUE (m)", "23505");
    session.run("ROLLBACK TO s; COMMIT");
    let tables = "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1";
    assert_eq!(session.rows(tables), "a accounts b c e");
    session.fails("INSERT INTO b VALUES (1)", "23503");
}

#[test]
fn no_concurrent_write_escapes_a_migration() {
    let server = SqlServer::start();
    let (mut session, mut other) = (server.session(ACCOUNTS), server.session("CREATE TABLE log (n int)"));
    session.run("BEGIN; INSERT INTO log VALUES (1); ALTER TABLE accounts ADD level int NOT NULL DEFAULT 1");
    session.run("UPDATE accounts SET level = 2 WHERE id = 1");
    other.run("INSERT INTO accounts VALUES (4, 4)");
    session.fails("COMMIT", "40001");

    // A change that reads no row does not conflict with writes.
    session.run("BEGIN; INSERT INTO log VALUES (2); ALTER TABLE accounts ADD note varchar(9); CREATE TABLE a (n int)");
    other.run("INSERT INTO accounts VALUES (5, 5)");
    other.run("BEGIN; INSERT INTO accounts VALUES (6, 6)");
    session.run("COMMIT");
    other.fails("COMMIT", "40001");

    // A block that has only DDL goes online instead.
    session.run("BEGIN; ALTER TABLE accounts DROP note; ALTER TABLE accounts ADD level int NOT NULL DEFAULT 1");
    other.run("INSERT INTO accounts VALUES (7, 7)");
    session.run("COMMIT");
    assert_eq!(other.rows("SELECT * FROM accounts WHERE id > 3 ORDER BY id"), "4|4|1 5|5|1 7|7|1");
    assert_eq!(other.rows("SELECT * FROM log"), "2");

    session.run("BEGIN; CREATE TABLE b (n int)");
    other.run("CREATE TABLE c (n int)");
    session.fails("COMMIT", "40001");
    assert_consistent(&server);
}

#[test]
fn history_is_shown_in_the_schema_that_a_transaction_has_made() {
    let schema = r#"type Note @collection @history @access(to: [READ, HISTORY], role: "reader") { id: ID! n: Int }"#;
    let server = SqlServer::with(schema, "");
    let created = server.data("mutation { createNote(data: { n: 1 }) { commit { version } } }", json!({}));
    let version = created["createNote"]["commit"]["version"].as_str().unwrap();
    server.session(
        "UPDATE notes SET n = 2; ALTER TABLE notes ADD level int NOT NULL DEFAULT 7;
         ALTER TABLE notes ALTER n TYPE text, ALTER level TYPE text",
    );
    let admin = first_key(&server);
    let reader = create_key(&server, "", Some(&admin), r#"name: "reader", roles: ["reader"]"#);
    let then = |token: &str, fields: &str| {
        let text = format!(r#"query @asOf(version: "{version}") {{ notes {{ nodes {{ {fields} }} }} }}"#);
        data(&server.post("/graphql", Some(token), &query(&text)))["notes"]["nodes"].clone()
    };
    assert_eq!(then(&admin, "n"), json!([{ "n": 1 }]));
    assert_eq!(then(&reader, "n level"), json!([{ "n": "1", "level": "7" }]));
}

#[test]
fn a_column_that_a_transaction_has_replaced_can_be_undropped() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE notes (body text, n int); INSERT INTO notes VALUES ('keep me', 1)");
    session.run("ALTER TABLE notes DROP body; ALTER TABLE notes ADD body text, ALTER n TYPE text");
    let undrop = |name: &str| {
        let text = format!("mutation {{ undrop(names: [{name:?}]) {{ names }} }}");
        server.post("/admin/graphql", None, &query(&text))
    };
    assert_eq!(undrop("Note.n").code(), "NOT_FOUND");
    data(&undrop("Note.body"));
    assert_eq!(session.rows("SELECT body, n FROM notes"), "keep me|1");
}

#[test]
fn a_migration_that_a_busy_table_starves_is_told_the_way_out() {
    let server = SqlServer::start();
    let (mut session, mut other) = (server.session(ACCOUNTS), server.session("CREATE TABLE log (n int)"));
    for attempt in 1..=10 {
        session.run("BEGIN; CREATE INDEX ON accounts (balance); INSERT INTO log SELECT max(id) FROM accounts");
        other.run("UPDATE accounts SET balance = balance + 1");
        let answer = session.query("COMMIT");
        assert_eq!(answer.code(), if attempt < 10 { "40001" } else { "0A000" });
        assert!(answer.report(b'E', b'H').contains("outside a transaction block"));
    }
    session.run("CREATE INDEX ON accounts (balance)");
    assert_eq!(session.rows("SELECT count(*) FROM log"), "0");
}
