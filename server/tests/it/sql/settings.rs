//! The settings that clients send as they connect. The expected values are those of PostgreSQL 15.

use super::client::{bind, execute, parse};
use super::fixture::SqlServer;

#[test]
fn styles_change_how_values_are_read_and_written() {
    let server = SqlServer::start();
    let mut session = server.session("");
    let intervals =
        "interval '0', interval '-1 year 2 mons -3 days 04:05:06.5', interval '-0.5 s', interval '1 day'::text";
    let floats = "0.1::float8 + 0.2, 1e15::float8, 1234567::float4, 0.00001::float8, to_json(100::float8)";
    for (setting, list, row) in [
        ("intervalstyle = iso_8601", intervals, "PT0S|P-10M-3DT4H5M6.5S|PT-0.5S|P1D"),
        ("extra_float_digits = 3", floats, "0.30000000000000004|1e+15|1.234567e+06|1e-05|100"),
        ("extra_float_digits = 0", floats, "0.3|1e+15|1.23457e+06|1e-05|100"),
        ("extra_float_digits = -15", "25::float8, 0.25::float4, 0::float8, 'NaN'::float8", "2e+01|0.2|0|NaN"),
        ("datestyle = 'ISO, DMY'", "'01/02/2024'::date, 'Jan 2 2024'::date", "2024-02-01|2024-01-02"),
        ("datestyle = iso", "current_setting('DateStyle')", "ISO, DMY"),
        ("statement_timeout = '1.5min'", "current_setting('statement_timeout')", "90s"),
        ("statement_timeout = 120000", "current_setting('statement_timeout')", "2min"),
        ("lock_timeout = '1.5s'", "current_setting('lock_timeout')", "1500ms"),
        ("synchronize_seqscans TO off", "current_setting('synchronize_seqscans')", "off"),
        ("restrict_nonsystem_relation_kind = 'view, foreign-table'", "1", "1"),
    ] {
        assert_eq!(session.rows(&format!("SET {setting}; SELECT {list}")), row, "{setting}");
    }
    assert_eq!(session.rows("RESET ALL; SELECT '01/02/2024'::date, interval 'P1D'"), "2024-01-02|1 day");
    session.fails("SET datestyle = ymd; SELECT '01/02/2024'::date", "22008");
    for setting in ["extra_float_digits = 4", "datestyle = 'dmy, mdy'", "lock_timeout = -1", "intervalstyle = x"] {
        session.fails(&format!("SET {setting}"), "22023");
    }
    for setting in ["datestyle = german", "intervalstyle = sql_standard", "quote_all_identifiers = true"] {
        session.fails(&format!("SET {setting}"), "0A000");
    }
}

#[test]
fn a_sessions_own_timeouts_end_it() {
    let server = SqlServer::start();
    assert_eq!(server.session("SET idle_session_timeout = 20").answer().code(), "57P05");
    assert_eq!(server.session("SET transaction_timeout = '1s'; BEGIN").answer().code(), "25P04");
    let answer = server.session("").query("SET transaction_timeout = 20; SELECT pg_sleep(100)");
    assert_eq!((answer.code(), answer.report(b'E', b'S')), ("25P04".to_owned(), "FATAL".to_owned()));
}

#[test]
fn texts_are_converted_from_and_to_the_clients_encoding() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE words (word text); SET client_encoding = 'windows-1252'");
    session.send(b'Q', &[b"INSERT INTO words VALUES ('\xe4\x80') RETURNING word AS \xe9\0"]);
    let answer = session.answer();
    assert!(answer.bodies(b'T').next().unwrap().starts_with(b"\0\x01\xe9\0"));
    assert!(answer.bodies(b'D').next().unwrap().ends_with(b"\x02\xe4\x80"));
    for format in [0, 1] {
        let insert = parse("", "INSERT INTO words VALUES ($1) RETURNING word");
        let answer = session.extended(&[insert, bind("", "", format, &[b"\x9f"]), execute("", 0)]);
        assert!(answer.bodies(b'D').next().unwrap().ends_with(b"\x01\x9f"));
    }
    session.start("COPY words FROM STDIN");
    session.answer();
    session.send(b'd', &[b"\xdf\n"]);
    session.send(b'c', &[]);
    assert_eq!(session.answer().code(), "");
    assert_eq!(server.session("").rows("SELECT word FROM words ORDER BY 1"), "ß ä€ Ÿ Ÿ");
    assert_eq!(session.query("COPY (SELECT min(word) FROM words) TO STDOUT").bodies(b'd').next().unwrap(), b"\xdf\n");

    session.send(b'Q', &[b"SELECT '\x81'\0"]);
    assert_eq!(session.answer().code(), "22P05");
    session.fails("SET client_encoding = latin1; SELECT chr(8364)", "22P05");
}
