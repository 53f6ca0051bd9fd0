//! Bad input gets a code that says what to do, and harms no other session.

use super::client::*;
use super::fixture::{ACCOUNTS, SqlServer};

#[test]
fn broken_startup_packets_and_messages_end_only_their_connection() {
    let server = SqlServer::with("", "http.arrival_ms_max = 1500");
    let mut bystander = server.session(ACCOUNTS);
    let sized = |body: &[u8]| [&(body.len() as u32 + 4).to_be_bytes(), body].concat();
    let packets = [
        (b"GET ".to_vec(), "08P01"),
        (vec![0, 0, 0, 3], "08P01"),
        (sized(&[0, 3]), "08P01"),
        (sized(b"\0\x02\0\0user\0u\0\0"), "0A000"),
        (sized(b"\0\x03\0\0user\0u"), "08P01"),
        (sized(b"\0\x03\0\0user\0\xff\0\0"), "22021"),
        (sized(b"\0\x03\0\0\0"), "28000"),
        (vec![0, 0, 0, 99, 0, 3], "08P01"),
    ];
    for (packet, code) in packets {
        let mut client = Client::connect(&server.address);
        client.send_raw(&packet);
        let answer = client.answer();
        assert_eq!((answer.kinds().as_str(), answer.code().as_str()), ("E", code), "{packet:?}");
    }
    let mut newer = Client::connect(&server.address);
    newer.send_untagged(b"\0\x03\0\x02user\0u\0_pq_.later\0on\0\0");
    assert!(newer.answer().kinds().starts_with("vR"));

    let gibibyte = [&b"Q"[..], &(1_u32 << 30).to_be_bytes()].concat();
    for (bytes, words) in
        [(gibibyte, "sql.message_bytes_max"), (message(b'?', &[]), "message type"), (vec![b'Q', 0, 0, 0, 0], "length")]
    {
        let mut session = server.session("BEGIN; DELETE FROM accounts");
        session.send_raw(&bytes);
        let answer = session.answer();
        assert!(answer.kinds() == "E" && answer.report(b'E', b'M').contains(words), "{answer:?}");
    }
    assert_eq!(bystander.rows("SELECT count(*) FROM accounts"), "3");
}

#[test]
fn statements_that_are_too_large_are_refused_and_the_session_goes_on() {
    let server = SqlServer::with("", "[limits]\nmemory_bytes_max = 2000000\nanswer_bytes_max = 100000");
    let mut session = server.session(ACCOUNTS);
    let columns = |pattern: &str| Vec::from_iter((0..10_000).map(|at| pattern.replace('#', &at.to_string()))).join(",");
    session.fails(&format!("SELECT {}", columns("#")), "54011");
    session.fails(&format!("CREATE TABLE wide ({})", columns("c# int")), "54011");
    session.fails(&format!("SELECT {}1{}", "(".repeat(5_000), ")".repeat(5_000)), "54001");
    session.fails("SELECT * FROM generate_series(1, 9999) a, generate_series(1, 9999) b ORDER BY a + b", "53200");
    session.fails("DECLARE c CURSOR WITH HOLD FOR SELECT generate_series(1, 1000000)", "53200");
    session.fails("FETCH 1 FROM c", "34000");
    assert_eq!(session.copy("COPY accounts FROM STDIN", &[&"9\t9\n".repeat(30_000), "more"]).code(), "54000");
    session.fails(&format!("BEGIN; {}", "SAVEPOINT s;".repeat(1_001)), "54000");
    session.run("ROLLBACK");
    let many: Vec<_> = (0..=1_000).map(|at| parse(&format!("s{at}"), "")).collect();
    assert_eq!(session.extended(&many).code(), "54000");
    assert_eq!(session.rows("SELECT count(*) FROM accounts"), "3");
}

#[test]
fn a_transaction_is_refused_as_soon_as_it_is_too_large_to_commit() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE blobs (body text); BEGIN");
    let message = session.fails("INSERT INTO blobs SELECT repeat('x', 500000) FROM generate_series(1, 40)", "54000");
    assert!(message.contains("the transaction writes"), "{message}");
}

#[test]
fn connections_and_their_time_are_bounded() {
    let server = SqlServer::with("", "sql = { connections_max = 2, idle_in_transaction_ms_max = 300 }");
    let (mut idle, mut other) = (server.session(ACCOUNTS), server.session(""));
    assert_eq!(server.sign_in("someone", "main", "").err().unwrap(), "53300");
    idle.run("BEGIN; DELETE FROM accounts");
    assert_eq!(idle.answer().code(), "25P03");
    assert_eq!(other.rows("SELECT count(*) FROM accounts"), "3");
    server.session("SELECT 1");

    let server = SqlServer::with("", "sql = { idle_ms_max = 1000, transaction_ms_max = 200 }");
    let mut long = server.session("");
    long.fails("BEGIN; SELECT pg_sleep(20)", "57014");
    assert_eq!(long.answer().code(), "25P04");
    assert_eq!(server.sign_in("someone", "main", "").unwrap().answer().code(), "57P05");
}

#[test]
fn the_oldest_transactions_end_when_open_ones_keep_too_many_memtables() {
    let config =
        "storage.memtable_bytes = 1048576\nlimits = { memory_bytes_max = 16777216, node_memory_bytes_max = 33554432 }";
    let server = SqlServer::with("", config);
    let mut writer = server.session("CREATE TABLE blobs (id int PRIMARY KEY, body text)");
    let mut written = 0;
    let mut write = || {
        writer
            .run(&format!("INSERT INTO blobs SELECT {written} + g, repeat('x', 50000) FROM generate_series(1, 30) g"));
        written += 30;
        written
    };
    let begin = || server.session("BEGIN; SELECT count(*) FROM blobs");
    // One transaction keeps only its own, however much is written.
    let mut oldest = begin();
    for _ in 0..16 {
        write();
    }
    assert_eq!(oldest.rows("SELECT count(*) FROM blobs"), "0");

    let mut newer = Vec::new();
    let answer = loop {
        newer.push((write(), begin()));
        let answer = oldest.query("SELECT 1");
        if !answer.code().is_empty() || newer.len() == 90 {
            break answer;
        }
    };
    assert_eq!(answer.code(), "40001");
    let (rows, newest) = newer.last_mut().unwrap();
    assert_eq!(newest.rows("SELECT count(*) FROM blobs"), rows.to_string());
}

#[test]
fn connections_that_never_sign_in_are_bounded_too() {
    let server = SqlServer::with("", "sql.connections_max = 2");
    let mut session = server.session("");
    let _silent = [(); 15].map(|()| Client::connect(&server.address));
    assert_eq!(Client::connect(&server.address).answer().code(), "53300");
    assert_eq!(session.rows("SELECT 1"), "1");
    assert_eq!(server.metric("vivarium_sql_connections"), 16.0);
}

/// Such a limit would count the whole stack of each session's thread.
#[test]
#[cfg(target_os = "linux")]
fn idle_sessions_do_not_use_up_a_limit_on_the_data_segment() {
    use crate::harness::{Server, TestDir, vivarium, with_data_limit};
    let dir = TestDir::new();
    let mut program = with_data_limit(&vivarium(), 512 << 20);
    program.args(["serve", "--data", &dir.text("data"), "--sql-listen", "127.0.0.1:0", "--log", "json"]);
    let server = Server::launch(program, None).unwrap();
    let server = SqlServer { address: super::fixture::sql_address(&server), server, dir };

    let mut sessions = Vec::from_iter((0..60).map(|_| server.session("SELECT 1")));
    // Parsing this goes deep into the part of the stack that was mapped again.
    let nested = format!("SELECT {}1{}", "(".repeat(40), ")".repeat(40));
    for session in &mut sessions {
        assert_eq!(session.rows(&nested), "1");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_connection_waits_for_its_thread_and_is_told_if_none_starts() {
    use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
    use std::time::{Duration, Instant};
    let server = SqlServer::with("", "");
    let data_bytes = server.server.data_bytes();
    let pid = Pid::from_raw(server.server.id().cast_signed());
    let usual = getrlimit(Resource::Data);
    // Half a session's stack is free.
    let tight = Rlimit { current: Some(data_bytes + (8 << 20)), ..usual };
    prlimit(pid, Resource::Data, tight).unwrap();

    let began = Instant::now();
    assert_eq!(Client::connect(&server.address).answer().code(), "53200");
    assert!(began.elapsed() >= Duration::from_secs(1));
    assert_eq!(Client::connect(&server.address).answer().code(), "53200");

    prlimit(pid, Resource::Data, usual).unwrap();
    assert_eq!(server.session("").rows("SELECT 1"), "1");
}
