//! The extended protocol, settings, cancel requests and shutdown.

use super::client::*;
use super::fixture::{ACCOUNTS, SqlServer};

#[test]
fn prepared_statements_are_described_and_take_text_and_binary() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    let described =
        session.extended(&[parse("s", "SELECT balance + id FROM accounts WHERE id = $1"), describe('S', "s")]);
    assert_eq!(described.kinds(), "1tTZ");
    assert_eq!(described.bodies(b't').next().unwrap(), [0, 1, 0, 0, 0, 23]);
    assert_eq!(session.extended(&[bind("", "s", 0, &[b"2"]), execute("", 0)]).rows(), "102");
    let binary = session.extended(&[bind("", "s", 1, &[&3_i32.to_be_bytes()]), describe('P', ""), execute("", 0)]);
    assert_eq!((binary.kinds().as_str(), binary.rows().as_bytes()), ("2TDCZ", &103_i32.to_be_bytes()[..]));
    assert_eq!(
        session.extended(&[parse("", ""), bind("", "", 0, &[]), describe('P', ""), execute("", 0)]).kinds(),
        "12nIZ"
    );

    for (first, code) in [
        (parse("s", "SELECT 1"), "42P05"),
        (parse("", "SELECT 1; SELECT 2"), "42601"),
        (bind("", "s", 0, &[]), "08P01"),
        (bind("", "s", 0, &[b"x"]), "22P02"),
        (bind("", "s", 0, &[b"\xff"]), "22021"),
        (bind("", "s", 1, &[b"x"]), "22P03"),
        (bind("", "none", 0, &[]), "26000"),
        (execute("none", 0), "34000"),
        (message(b'B', &[b"cut"]), "08P01"),
    ] {
        let answer = session.extended(&[first, statement("DELETE FROM accounts", &[])]);
        assert_eq!((answer.kinds().as_str(), answer.code().as_str()), ("EZ", code));
    }
    session.fails("SELECT $1", "42P02");
    let text = b"'); DROP TABLE accounts; --";
    assert_eq!(session.extended(&[statement("SELECT $1::text", &[text])]).rows().as_bytes(), text);

    session.run("PREPARE whole (int) AS SELECT * FROM accounts WHERE id = $1");
    assert_eq!(session.rows("EXECUTE whole (1 + 1)"), "2|100");
    session.run("ALTER TABLE accounts ADD COLUMN note text");
    assert_eq!(session.rows("EXECUTE s (1)"), "101");
    session.fails("EXECUTE whole (1)", "0A000");
    session.fails("DEALLOCATE ALL; EXECUTE s (1)", "26000");
}

#[test]
fn a_portal_is_suspended_at_its_row_limit_and_runs_its_statement_once() {
    let server = SqlServer::start();
    let mut session = server.session(&format!("{ACCOUNTS}; BEGIN"));
    let update = parse("", "UPDATE accounts SET balance = balance + 1 RETURNING balance");
    assert_eq!(session.extended(&[update, bind("p", "", 0, &[]), execute("p", 2)]).kinds(), "12DDsZ");
    assert_eq!(session.extended(&[execute("p", 2), execute("p", 0)]).kinds(), "DCCZ");
    assert_eq!(session.rows("COMMIT; SELECT sum(balance) FROM accounts"), "303");
    assert_eq!(session.extended(&[execute("p", 0)]).code(), "34000");
    let endless = parse("", "SELECT generate_series(1, 2000000000)");
    assert_eq!(session.extended(&[endless, bind("", "", 0, &[]), execute("", 1), execute("", 2)]).rows(), "1 2 3");
}

#[test]
fn settings_are_honoured_reported_and_reset() {
    let server = SqlServer::start();
    let start = |options| Client::connect(&server.address).sign_in(&[("user", "u"), ("options", options)], "");
    assert_eq!(start("-c nothing=1").err().unwrap(), "42704");
    let mut session = start("-c TimeZone=Asia/Tokyo --application-name=a\\ b").unwrap();
    let noon = "SELECT timestamptz '2024-01-01 12:00Z'";
    assert_eq!(session.rows(&format!("SHOW application_name; {noon}")), "a b 2024-01-01 21:00:00+09");
    assert_eq!(session.query("SET TIME ZONE 'UTC'").texts(b'S'), ["TimeZone\0UTC"]);
    assert_eq!(session.rows("BEGIN; SET LOCAL my.tenant = 7; SELECT current_setting('my.tenant'); COMMIT"), "7");
    assert_eq!(
        session.rows(&format!("SELECT current_setting('my.tenant', true); {noon}")),
        "NULL 2024-01-01 12:00:00+00"
    );
    assert_eq!(
        session.rows("DISCARD ALL; SHOW TIME ZONE; SHOW TRANSACTION ISOLATION LEVEL"),
        "Asia/Tokyo serializable"
    );
    session.fails("SET client_encoding = 'KOI8R'", "0A000");
    session.fails("SET is_superuser = on", "55P02");
    session.fails("SET statement_timeout = '20ms'; SELECT pg_sleep(100)", "57014");
    assert_eq!(session.rows("SHOW statement_timeout"), "0", "the failed text took its setting back");
}

#[test]
fn a_time_zone_that_is_a_number_or_an_interval_counts_eastwards() {
    let server = SqlServer::start();
    let mut session = server.session("");
    for (zone, noon) in [
        ("-5", "07:00:00-05"),
        ("'-5'", "07:00:00-05"),
        ("5.5", "17:30:00+05:30"),
        ("INTERVAL '+00:00' HOUR TO MINUTE", "12:00:00+00"),
        ("INTERVAL '-03:30' HOUR TO MINUTE", "08:30:00-03:30"),
        ("'+02:00'", "10:00:00-02"),
    ] {
        session.run(&format!("SET TIME ZONE {zone}"));
        assert_eq!(session.rows("SELECT timestamptz '2024-01-01 12:00+00'"), format!("2024-01-01 {noon}"), "{zone}");
    }
}

#[test]
fn a_cancel_request_ends_the_statement_and_needs_the_secret() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    let key = session.cancel_key.clone();
    session.cancel(&key);
    assert_eq!(session.rows("SELECT 1"), "1", "nothing ran when the request came");
    // The first rows fill the server's buffer, so their arrival shows that the statement runs.
    let mut run_and_cancel = |rest: &str, key: &[u8]| {
        session.start(&format!("SELECT repeat('x', 70000); {rest}"));
        session.receive().unwrap();
        session.cancel(key);
        session.answer().code()
    };
    assert_eq!(run_and_cancel("SELECT pg_sleep(0.3)", &[&key[..7], &[!key[7]]].concat()), "");
    let endless =
        "DELETE FROM accounts; SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 100000) b";
    assert_eq!(run_and_cancel(endless, &key), "57014");
    assert_eq!(session.rows("SELECT count(*) FROM accounts"), "3");
    assert_eq!(server.metric("vivarium_sql_errors_total{sqlstate=\"57014\"}"), 1.0);
}

#[test]
fn a_stop_ends_idle_sessions_and_lets_a_block_commit() {
    let server = SqlServer::start();
    let (mut idle, mut busy) = (server.session(ACCOUNTS), server.session("BEGIN; DELETE FROM accounts WHERE id = 1"));
    server.signal("TERM");
    assert_eq!(idle.answer().code(), "57P01");
    assert_eq!(busy.run("DELETE FROM accounts WHERE id = 2; COMMIT"), "COMMIT");
    assert_eq!(busy.answer().code(), "57P01");
    assert!(server.server.end().0.success());

    let server = SqlServer::start_in(server.dir, "", "http.drain_ms_max = 50", &[]);
    let mut stuck = server.session("BEGIN; INSERT INTO accounts VALUES (9, 9)");
    assert_eq!(stuck.rows("SELECT id FROM accounts ORDER BY id"), "3 9");
    assert!(server.server.stop().0.success());
    assert_eq!(stuck.answer().code(), "57P01");
}
