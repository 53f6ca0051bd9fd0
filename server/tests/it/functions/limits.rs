//! Functions that fail, loop or allocate without end.

use super::fixture::*;
use crate::app::{UNLIMITED, data, query, refused};
use crate::harness::cluster::until;

#[test]
fn an_endless_loop_and_a_memory_bomb_fail_alone() {
    let limits =
        "[limits]\nfunction_interrupts_max = 1000000000\nfunction_time_ms = 1000\nfunction_heap_bytes_max = 8388608";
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
