//! Greedy sessions and statements leave a node serving. Linux only.

use super::client::Client;
use super::fixture::SqlServer;
use crate::app::{data, query};
use std::collections::BTreeMap;

const MIB: f64 = (1 << 20) as f64;
/// The defaults of a machine with 2 GiB. The sessions stay idle for as long as a debug build needs to serve all.
const NODE: &str = "
    storage = { cache_bytes = 180355072, memtable_bytes = 22020096, log_cache_bytes = 10485760 }
    http = { answers_bytes_max = 360710144, long_queries_max = 2 }
    limits = { memory_bytes_max = 360710144, node_memory_bytes_max = 1082130432 }
    sql.idle_in_transaction_ms_max = 600000";
const DATABASES: [&str; 4] = ["main", "one", "two", "three"];

/// Statements that stay within the limits of a session, and leave it holding memory.
fn greedy(kind: usize) -> Vec<String> {
    let values = |rows: usize| format!("SELECT count(*) FROM (VALUES {}) v", vec!["(1)"; rows].join(","));
    let rows = |count: usize| format!("SELECT repeat('x', 8000) || g FROM generate_series(1, {count}) g");
    let sorted = |name: usize| format!("DECLARE c{name} CURSOR FOR {} ORDER BY -g", rows(25_000));
    match kind {
        0 => vec![format!("BEGIN; {}; FETCH 1 FROM c0; SAVEPOINT s", sorted(0)), sorted(1), sorted(2), sorted(3)],
        1 => Vec::from_iter((0..6).map(|name| format!("PREPARE p{name} AS {}", values(60_000)))),
        2 => vec![format!("BEGIN; INSERT INTO blobs {}", rows(1_900))],
        3 => vec![format!("DECLARE c CURSOR WITH HOLD FOR {}", rows(8_000))],
        _ => vec![
            values(100_000),
            "SELECT length(repeat('x', 60000000))".to_owned(),
            format!("SELECT length('{}')", "x".repeat(15 << 20)),
        ],
    }
}

/// Runs the statements up to the first refusal, and returns its code. Then stops reading in the middle of a result.
fn fill(session: &mut Client, kind: usize) -> String {
    let code = greedy(kind).iter().map(|text| session.query(text).code()).find(|code| !code.is_empty());
    if kind == 4 {
        session.start("SELECT repeat('x', 1000000) FROM generate_series(1, 1000000)");
    }
    code.unwrap_or_default()
}

#[test]
#[ignore = "make long"]
fn long_a_hundred_sessions_at_their_limits_leave_a_node_with_2_gib_serving() {
    let server = SqlServer::with("", NODE);
    let connect = |number: usize| server.sign_in("someone", DATABASES[number % DATABASES.len()], "").unwrap();
    for (number, name) in DATABASES.into_iter().enumerate() {
        if number > 0 {
            data(&server.post(
                "/admin/graphql",
                None,
                &query(&format!("mutation {{ createDatabase(name: {name:?}) {{ name }} }}")),
            ));
        }
        connect(number).run("CREATE TABLE blobs (body text)");
    }
    let mut sessions = Vec::from_iter((0..100).map(connect));
    let mut outcomes = BTreeMap::<String, usize>::new();
    // First all at once, and then one by one, so that those who were refused take what is left.
    let first: Vec<String> = std::thread::scope(|scope| {
        let spawned = sessions.iter_mut().enumerate().map(|(at, session)| scope.spawn(move || fill(session, at % 5)));
        Vec::from_iter(spawned).into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    for (at, (session, mut code)) in sessions.iter_mut().zip(first).enumerate() {
        if !code.is_empty() && at % 5 != 4 {
            session.run("ROLLBACK; DEALLOCATE ALL");
            code = fill(session, at % 5);
        }
        *outcomes.entry(code).or_default() += 1;
    }

    let [held, peak] = ["sql_memory_bytes", "process_resident_memory_peak_bytes"]
        .map(|name| server.metric(&format!("vivarium_{name}")) / MIB);
    println!("sessions hold {held:.0} MiB; the process took {peak:.0} MiB at its peak; SQLSTATEs: {outcomes:?}");
    assert!(outcomes.keys().all(|code| ["", "53200", "57014", "57P03"].contains(&code.as_str())), "{outcomes:?}");
    assert!(held > 600.0 && (held..2048.0).contains(&peak));
    assert_eq!(sessions[3].rows("INSERT INTO blobs VALUES ('x') RETURNING body"), "x");
    data(&server.post("/graphql", None, &query("mutation { createBlob(data: { body: \"x\" }) { __typename } }")));
}

#[test]
#[ignore = "make long"]
fn long_the_searches_of_many_patterns_cache_little() {
    let server = SqlServer::start();
    // Each new window of 21 letters is a new state of the pattern's automaton.
    let mut session = server.session(
        "CREATE TABLE texts AS
         SELECT translate(string_agg(md5(g::text), ''), '0123456789cdef', 'aaaaaaabbbbbbb') body FROM generate_series(1, 600) g",
    );
    let peak = || server.metric("vivarium_process_resident_memory_peak_bytes") / MIB;
    let before = peak();

    let search = "SELECT count(*) FROM texts, generate_series(1, 128) g WHERE body ~ ('a[ab]{20}[^ab]|[^ab]{3}' || g)";
    session.run("SET statement_timeout = 0");
    assert_eq!(session.rows(search), "0");

    assert!(peak() - before < 120.0, "{before} MiB became {}", peak());
}
