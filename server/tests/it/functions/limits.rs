//! Functions that fail, loop or allocate without end.

use super::fixture::*;
use crate::app::{UNLIMITED, data, query, refused};
use crate::harness::cluster::until;
use std::io::Write;
use std::net::TcpStream;

#[test]
fn an_endless_loop_and_a_memory_bomb_fail_alone() {
    // On a busy machine, a second of CPU time can take longer than a visitor may.
    let limits = "public_timeout_ms = 30000\n[limits]\nfunction_interrupts_max = 1000000000\nfunction_time_ms = 1000\n\
                  function_heap_bytes_max = 8388608";
    let app = Application::with(&format!("{UNLIMITED}{limits}"), &[]);
    for how in ["loop", "allocate"] {
        std::thread::scope(|scope| {
            let call = scope.spawn(|| app.ask(&format!("mutation {{ misbehave(how: {how:?}) }}")));
            let mut answered = 0;
            until("the function has ended", || {
                assert_eq!(app.entries(), [""; 0]);
                answered += 1;
                call.is_finished().then_some(())
            });
            refused(&call.join().unwrap(), 200, "QUERY_TOO_COMPLEX");
            assert!(how != "loop" || answered > 3, "only {answered} requests were answered beside the loop");
        });
    }
    assert_eq!((app.entries().len(), data(&app.ask("{ double(n: 2) }"))["double"].as_u64()), (0, Some(4)));
}

#[test]
fn an_exceeded_deadline_names_the_setting_that_the_caller_has() {
    let limits = "public_timeout_ms = 500\n[limits]\nfunction_interrupts_max = 4000000000\nfunction_time_ms = 600000";
    let app = Application::with(&format!("{UNLIMITED}{limits}"), &[]);
    let message = refused(&app.ask(r#"mutation { misbehave(how: "loop") }"#), 504, "DEADLINE_EXCEEDED");
    assert!(message.ends_with(". The setting rate_limits.public_timeout_ms limits its time."), "{message}");
}

#[test]
fn calls_that_wait_for_an_engine_hold_no_slot() {
    const CALLS: usize = 12;
    let limits = "[limits]\nengines_max = 1\nfunction_interrupts_max = 4000000000\nfunction_time_ms = 600000\n";
    let app = Application::with(&format!("{UNLIMITED}{limits}[http]\nrequests_max = 2"), &[]);
    let running = || app.administer("{ runningOperations { id } }")["runningOperations"].as_array().unwrap().len();
    let post = |path: &str, body: String| {
        let host = app.server.url.trim_start_matches("http://");
        let mut connection = TcpStream::connect(host).unwrap();
        let head = format!("host: {host}\r\nauthorization: Bearer {}\r\ncontent-type: application/json", app.admin);
        write!(connection, "POST {path} HTTP/1.1\r\n{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
        connection
    };
    let mut connections = vec![post("/graphql", query(r#"mutation { misbehave(how: "loop") }"#).to_string())];
    until("the engine is taken", || (running() == 1).then_some(()));
    for _ in 0..CALLS / 4 {
        connections.push(post("/graphql", query("{ double(n: 2) }").to_string()));
        connections.push(post("/graphql", query(r#"mutation { misbehave(how: "loop") }"#).to_string()));
        connections.push(post("/rest/notes", r#"{"text":"a"}"#.to_owned()));
        connections.push(post("/admin/sql", r#"{"sql":"INSERT INTO notes (text) VALUES ('a')"}"#.to_owned()));
    }
    until("all calls are admitted", || (running() == 1 + CALLS).then_some(()));
    assert_eq!(app.entries(), [""; 0]);
    assert_eq!(running(), 1 + CALLS);
}

#[test]
fn only_admins_and_the_log_learn_why_a_function_failed() {
    let (app, operation) = (Application::start(), r#"mutation { misbehave(how: "throw") }"#);
    let reply = app.ask(operation);
    let id = reply.header("x-request-id").unwrap();
    assert!(
        refused(&reply, 200, "FUNCTION_FAILED").contains(id) && !reply.text().contains("app.js"),
        "{}",
        reply.text()
    );
    assert!(app.server.await_log("a detail for the log").contains(id));
    let log = app.cli("jobs log").succeed();
    assert!(log.contains(&format!("ERROR misbehave [{id}]")) && log.contains("(app.js:"), "{log}");
    let reply = app.server.post("/graphql", Some(&app.admin), &query(operation));
    assert!(reply.text().contains("a detail for the log") && reply.text().contains("app.js:"), "{}", reply.text());
}
