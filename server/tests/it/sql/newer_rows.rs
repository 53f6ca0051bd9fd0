//! The writes and locks of a block find the rows that others have committed since its first statement.

use super::client::statement;
use super::fixture::SqlServer;

const TABLES: &str = "CREATE TABLE settings (x int); CREATE TABLE orders (id int PRIMARY KEY, state text);
    CREATE TABLE notes (id int REFERENCES orders); CREATE TABLE later (id int REFERENCES orders INITIALLY DEFERRED);
    CREATE TABLE tags (name text PRIMARY KEY); INSERT INTO settings VALUES (1)";
const BEGIN: &str = "BEGIN; SELECT * FROM settings";
const CLEAR: &str = "TRUNCATE orders, notes, later, tags; INSERT INTO tags VALUES ('old')";
const NEW_ORDER: &str = "INSERT INTO orders VALUES (1, 'new')";
const SEND: &str = "UPDATE orders SET state = 'sent' WHERE id = 1";

#[test]
fn a_statement_that_finds_nothing_runs_again_at_the_newest_snapshot() {
    let server = SqlServer::start();
    let mut other = server.session(TABLES);
    let mut block = server.session("");
    let stored = "SELECT state FROM orders; SELECT id FROM notes; SELECT -id FROM later; SELECT name FROM tags";
    for (text, tag, rows) in [
        (SEND, "UPDATE 1", "sent"),
        ("DELETE FROM orders WHERE state = 'new'", "DELETE 1", ""),
        ("TRUNCATE orders CASCADE", "TRUNCATE TABLE", ""),
        ("WITH gone AS (DELETE FROM orders RETURNING id) SELECT count(*) FROM gone", "SELECT 1", ""),
        ("INSERT INTO notes VALUES (NULL), (1)", "INSERT 0 2", "new NULL 1"),
        ("INSERT INTO later VALUES (1)", "INSERT 0 1", "new -1"),
        ("INSERT INTO notes SELECT id FROM orders", "INSERT 0 1", "new 1"),
        ("INSERT INTO tags VALUES ((SELECT state FROM orders))", "INSERT 0 1", "new new"),
        ("INSERT INTO tags VALUES ('old')", "INSERT 0 1", "new old"),
        ("INSERT INTO tags VALUES ('old') ON CONFLICT DO NOTHING", "INSERT 0 1", "new old"),
        ("SELECT * FROM orders WHERE id = 1 FOR SHARE", "SELECT 1", "new"),
        ("DECLARE c CURSOR FOR SELECT * FROM orders FOR UPDATE; FETCH ALL FROM c", "FETCH 1", "new"),
    ] {
        other.run(CLEAR);
        block.run(BEGIN);
        other.run(&format!("{NEW_ORDER}; DELETE FROM tags"));
        assert_eq!(block.query(text).texts(b'C').pop().as_deref(), Some(tag), "{text}");
        assert_eq!([block.run("COMMIT"), other.rows(stored)], ["COMMIT", rows], "{text}");
    }

    other.run(CLEAR);
    block.run(BEGIN);
    other.run(NEW_ORDER);
    assert_eq!(block.copy("COPY notes FROM STDIN", &["1\n"]).texts(b'C'), ["COPY 1"]);
    block.fails("INSERT INTO notes VALUES (2)", "23503");

    // A worker polls inside one block, and passes over the job of another.
    let take = || [statement("SELECT id FROM orders ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", &[])];
    let _rival = server.session("BEGIN; SELECT 1 FROM orders FOR UPDATE");
    block.run("ROLLBACK; BEGIN");
    assert_eq!([block.extended(&take()).rows(), block.extended(&take()).rows()], ["", ""]);
    other.run("INSERT INTO orders VALUES (2, 'new')");
    assert_eq!(block.extended(&take()).rows(), "2");
}

#[test]
fn a_block_that_cannot_move_fails_only_if_it_has_missed_a_change() {
    let server = SqlServer::start();
    let mut other = server.session(TABLES);
    let mut block = server.session(BEGIN);
    other.run(&format!("{NEW_ORDER}; UPDATE settings SET x = 2"));
    assert_eq!(block.run("DELETE FROM orders WHERE id = 2"), "DELETE 0");
    assert_eq!(block.rows("SELECT * FROM tags FOR UPDATE SKIP LOCKED; COMMIT"), "");
    block.run(BEGIN);
    other.run("INSERT INTO orders VALUES (2, 'new'); UPDATE settings SET x = 3");
    block.fails("DELETE FROM orders WHERE id = 2", "40001");

    for (begin, tag) in [
        ("BEGIN ISOLATION LEVEL REPEATABLE READ", "UPDATE 0"),
        ("BEGIN", "UPDATE 1"),
        ("BEGIN; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; COMMIT AND CHAIN", "UPDATE 0"),
        ("SET default_transaction_isolation = 'repeatable read'; COMMIT; BEGIN", "UPDATE 0"),
        ("BEGIN ISOLATION LEVEL READ COMMITTED", "UPDATE 1"),
        ("RESET default_transaction_isolation; COMMIT; BEGIN", "UPDATE 1"),
        ("SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE; BEGIN", "UPDATE 0"),
    ] {
        other.run(CLEAR);
        assert_eq!(block.rows(&format!("ROLLBACK; {begin}; SHOW transaction_isolation")), "serializable");
        block.run("SELECT * FROM settings");
        other.run(NEW_ORDER);
        assert_eq!([block.run(SEND), block.run("COMMIT")], [tag, "COMMIT"], "{begin}");
    }
}

#[test]
fn a_write_that_finds_nothing_at_either_snapshot_stands() {
    let server = SqlServer::start();
    let mut other = server.session(&format!("{TABLES}; {NEW_ORDER}"));
    let mut block = server.session("");
    for (text, code) in [
        ("DELETE FROM orders WHERE state = 'lost'", ""),
        ("DELETE FROM orders WHERE length(state) > 20", ""),
        ("UPDATE orders SET state = random() WHERE id = 1 AND state = 'lost'", ""),
        ("SELECT * FROM orders WHERE state = 'lost' FOR UPDATE", ""),
        ("DELETE FROM orders WHERE length(state) = 4", "40001"),
        ("UPDATE orders SET state = '' WHERE id = 1 AND state = 'sent'", "40001"),
    ] {
        other.run("UPDATE orders SET state = 'new'");
        block.run("ROLLBACK; BEGIN; SELECT * FROM orders");
        other.run(SEND);
        assert_eq!(block.query(&format!("{text}; COMMIT")).code(), code, "{text}");
    }
}

#[test]
fn a_lock_that_finds_older_rows_finds_the_newer_ones_too() {
    let server = SqlServer::start();
    let mut other = server.session(&format!("{TABLES}; {NEW_ORDER}"));
    let mut block = server.session("");
    for (text, rows) in [("ORDER BY id DESC LIMIT 1", "2"), ("WHERE id IN (1, 2) ORDER BY id", "1 2")] {
        other.run("DELETE FROM orders WHERE id = 2");
        block.run(BEGIN);
        other.run("INSERT INTO orders VALUES (2, 'new')");
        assert_eq!(block.rows(&format!("SELECT id FROM orders {text} FOR UPDATE; COMMIT")), rows);
    }

    // A block that cannot move keeps its answer.
    block.run(BEGIN);
    other.run("INSERT INTO orders VALUES (3, 'new'); UPDATE settings SET x = 2");
    let answer = block.query("SELECT id FROM orders ORDER BY id FOR UPDATE; COMMIT");
    assert_eq!([answer.rows(), answer.report(b'N', b'S'), answer.code()], ["1 2", "WARNING", ""]);
}

#[test]
fn a_block_is_warned_of_rows_that_it_does_not_see() {
    let server = SqlServer::start();
    let mut other = server.session(TABLES);
    let count = "SELECT count(*) FROM orders";
    let mut polling = server.session(&format!("BEGIN; {count}"));
    let mut unrelated = server.session(BEGIN);
    let mut repeatable = server.session(&format!("BEGIN ISOLATION LEVEL REPEATABLE READ; {count}"));
    assert_eq!(polling.query(count).kinds(), "TDCZ");
    other.run(NEW_ORDER);

    let answer = polling.query(count);
    assert_eq!(answer.rows(), "0");
    assert_eq!(answer.report(b'N', b'M'), "table \"orders\" has changed since the transaction's snapshot");
    assert_eq!(polling.query(count).kinds(), "TDCZ");
    assert_eq!(unrelated.query("SELECT * FROM settings").kinds(), "TDCZ");
    assert_eq!(repeatable.query(count).kinds(), "TDCZ");

    assert_eq!(repeatable.query("DELETE FROM orders WHERE state = 'lost'").kinds(), "CZ");
    let answer = repeatable.query(SEND);
    assert_eq!([answer.texts(b'C').concat(), answer.report(b'N', b'S')], ["UPDATE 0", "WARNING"]);
}
