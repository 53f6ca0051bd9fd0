//! A request's `traceparent` in the slow log, and in the requests that go back to it.

use super::fixture::serve;
use crate::app::{UNLIMITED, data, query};
use crate::harness::TestDir;
use crate::harness::provider::Provider;
use crate::observe::slow_log::slow_line;
use std::thread;

const PARENT: &str = "00-0123456789abcdef0123456789abcdef-00000000000000a1-01";
const SCHEMA: &str = r#"
type Note @collection @trigger(run: "noted") @access(to: [CREATE], role: "public") { id: ID! text: String }
type Mutation {
  begin: Int @function(role: "public")
  own: Int @function(role: "public")
  act: Int @action(role: "public")
}"#;
const MODULE: &str = r#"
export const begin = (_, tx) => { tx.later("job"); return 1 };
export const job = (_, tx) => { tx.send("to", { path: "/job", then: "answered" }) };
export const answered = (_, tx) => { tx.send("to", { path: "/then", attempts: 1, onGiveUp: "lost" }) };
export const lost = (_, tx) => { tx.send("to", { path: "/lost" }) };
export const noted = (_, tx) => { tx.send("to", { path: "/trigger" }) };
export const own = (_, tx) => { tx.send("to", { path: "/own", headers: { Traceparent: "mine" } }); return 1 };
export const act = async (_, ctx) => { await ctx.fetch("to", { path: "/fetch" }); return ctx.call("noted").then(() => 1) };
"#;

#[test]
fn a_trace_reaches_the_slow_log_and_all_that_its_functions_send() {
    let (dir, provider) = (TestDir::new(), Provider::new());
    let destination = format!("[functions.destinations.to]\nurl = {:?}", provider.url());
    dir.write("vivarium.toml", &format!("http.slow_ms = 0\n{UNLIMITED}\n{destination}"));
    let (schema, module) = (dir.write("app.graphql", SCHEMA), dir.write("app.js", MODULE));
    let server = serve(&dir, "data", &["--schema", &schema, "--functions", &module, "--log", "json"]);
    let mutate = |field: &str, headers: &[(&str, &str)]| {
        data(&server.call("/graphql", None, headers, Some(&query(&format!("mutation {{ {field} }}")))));
        slow_line(&server)["traceparent"].as_str().map(str::to_owned)
    };
    let answer = |status: &str| {
        let received = provider.receive();
        let header = |name: &str| received.headers.get(name).map_or("-", String::as_str);
        let seen = format!("{} {} {}", received.line, header("traceparent"), header("tracestate"));
        received.answer(status, "");
        seen
    };
    let traced = [("traceparent", PARENT), ("tracestate", "a=1"), ("tracestate", "b=2")];
    let expected = |path: &str| format!("POST {path} {PARENT} a=1,b=2");

    assert_eq!(mutate("begin", &traced).as_deref(), Some(PARENT));
    assert_eq!(["200 OK", "500 No", "200 OK"].map(answer), ["/job", "/then", "/lost"].map(expected));

    thread::scope(|scope| {
        let sent = scope.spawn(|| ["200 OK", "200 OK"].map(answer));
        assert_eq!(mutate("act", &traced).as_deref(), Some(PARENT));
        assert_eq!(sent.join().unwrap(), ["/fetch", "/trigger"].map(expected));
    });

    mutate("own", &traced);
    assert_eq!(answer("200 OK"), "POST /own mine -");

    let note = "createNote(data: {}) { __typename }";
    mutate(note, &traced);
    assert_eq!(answer("200 OK"), expected("/trigger"));
    for invalid in [[("traceparent", "00-bad"), ("tracestate", "a=1")], [("traceparent", PARENT); 2]] {
        assert_eq!(mutate(note, &invalid), None);
        assert_eq!(answer("200 OK"), "POST /trigger - -");
    }
}
