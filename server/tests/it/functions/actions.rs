//! Actions through the server: its sender, its admission control, its transports and its shutdown.

use super::fixture::serve;
use crate::app::{UNLIMITED, data, query};
use crate::harness::cluster::until;
use crate::harness::provider::Provider;
use crate::harness::{Reply, Server, TestDir, request};
use crate::live::clients::Socket;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::io::Write;
use std::net::TcpStream;

const SCHEMA: &str = r#"
type Entry @collection @access(to: [READ], role: "public") { id: ID! text: String! }
type Query { look: String! @action(role: "public") ping: Int @action(role: "public") }
type Mutation { pay: Entry! @action(role: "public") }"#;
const MODULE: &str = r#"
export const look = async (_, ctx) => (await ctx.fetch("provider", { method: "GET" })).text();
export const ping = () => 1;
export const pay = async (_, ctx) => ctx.call("record", await (await ctx.fetch("provider", { json: 1 })).text());
export const record = async (text, tx) =>
  (await tx.admin(`mutation ($text: String!) { createEntry(data: { text: $text }) { entry { id } } }`, { text })).createEntry.entry;
"#;
const PAY: &str = "mutation { pay { text } }";
const ACCEPTING: [(&str, &str); 2] = [("idempotency-key", "a"), ("prefer", "respond-async")];

fn start(config: &str) -> (Server, Provider, TestDir) {
    start_with(config, "")
}

/// With settings of the destination too.
fn start_with(config: &str, settings: &str) -> (Server, Provider, TestDir) {
    let (dir, provider) = (TestDir::new(), Provider::new());
    let destination = format!("[functions.destinations.provider]\nurl = {:?}\n{settings}", provider.url());
    dir.write("vivarium.toml", &format!("{config}\n{UNLIMITED}\n{destination}"));
    let (schema, module) = (dir.write("app.graphql", SCHEMA), dir.write("app.js", MODULE));
    (serve(&dir, "data", &["--schema", &schema, "--functions", &module]), provider, dir)
}

/// A connection on which the response will come.
fn send(server: &Server, operation: &str, headers: &[(&str, &str)]) -> TcpStream {
    send_body(server, &query(operation), headers)
}

fn send_body(server: &Server, body: &Value, headers: &[(&str, &str)]) -> TcpStream {
    let headers = [&[("content-type", "application/json")], headers].concat();
    let mut stream = server.connect();
    stream.write_all(&request("POST", "/graphql", &headers, body.to_string().as_bytes())).unwrap();
    stream
}

fn entries(server: &Server) -> u64 {
    data(&server.post("/graphql", None, &query("{ entries { totalCount } }")))["entries"]["totalCount"]
        .as_u64()
        .unwrap()
}

#[test]
fn waiting_actions_hold_no_slot_and_no_thread() {
    const COUNT: usize = 40;
    let (server, provider, _dir) = start("http.requests_max = 1\nlimits.engines_max = 1\nlimits.timeout_ms = 600000");
    let threads = || std::fs::read_dir(format!("/proc/{}/task", server.id())).map_or(0, Iterator::count);
    let before = threads();
    let waiting = Vec::from_iter((0..COUNT).map(|_| (send(&server, "{ look }", &[]), provider.receive())));
    assert_eq!(entries(&server), 0);
    assert!(threads() < before + COUNT / 2, "{before} threads have become {}", threads());
    for (number, (client, received)) in waiting.into_iter().enumerate() {
        received.answer("200 OK", &number.to_string());
        assert_eq!(data(&Reply::read(client).unwrap())["look"], number.to_string());
    }
}

#[test]
fn waiting_actions_count_only_what_they_keep_of_their_bodies() {
    // While it is parsed, each body counts with almost half of the room for those of visitors.
    let (server, provider, _dir) = start("limits.node_memory_bytes_max = 33554432");
    let padded = format!("{{ look }} #{}", "x".repeat(120_000));
    let mut socket = Socket::open(&server, None);
    socket.subscribe("1", &padded);
    let first = provider.receive();
    let waiting = Vec::from_iter((0..3).map(|_| (send(&server, &padded, &[]), provider.receive())));
    for (client, received) in waiting {
        received.answer("200 OK", "seen");
        assert_eq!(data(&Reply::read(client).unwrap())["look"], "seen");
    }
    first.answer("200 OK", "seen");
    assert_eq!(socket.expect("next")["data"]["look"], "seen");
}

#[test]
fn a_client_that_prefers_it_is_told_that_its_action_runs_and_asks_again() {
    let (server, provider, _dir) = start("");
    let accepted = Reply::read(send(&server, PAY, &ACCEPTING)).unwrap();
    assert_eq!((accepted.status, accepted.header("preference-applied")), (202, Some("respond-async")));
    let repeat = send(&server, PAY, &ACCEPTING);
    provider.receive().answer("200 OK", "paid");
    assert_eq!(data(&Reply::read(repeat).unwrap())["pay"]["text"], "paid");
    assert!(provider.is_idle());
}

#[test]
fn a_long_command_keeps_a_proxy_from_timing_out() {
    let (server, provider, _dir) = start("limits.timeout_ms = 600000");
    let (sender, has_answer_begun) = std::sync::mpsc::channel();
    let upstream = server.connect().peer_addr().unwrap();
    let proxy = crate::harness::provider::serve(move |mut client| {
        let mut server = TcpStream::connect(upstream)?;
        let mut requests = client.try_clone()?;
        let mut to_server = server.try_clone()?;
        vivarium_storage::runtime::thread("proxy", move || drop(std::io::copy(&mut requests, &mut to_server)));
        server.peek(&mut [0])?;
        let _ = sender.send(());
        std::io::copy(&mut server, &mut client).map(drop)
    });
    let mut command = crate::harness::vivarium();
    let command = command.args(["query", "--url", &proxy, PAY]).stdout(std::process::Stdio::piped()).spawn().unwrap();

    let payment = provider.receive();
    has_answer_begun.recv().unwrap();
    payment.answer("200 OK", "paid");
    let output = command.wait_with_output().unwrap();
    assert!(output.status.success());
    assert_eq!(serde_json::from_slice::<Value>(&output.stdout).unwrap(), json!({ "pay": { "text": "paid" } }));
}

#[test]
fn an_action_outlives_its_socket() {
    let (server, provider, _dir) = start("");
    let mut socket = Socket::open(&server, None);
    socket.subscribe("1", PAY);
    let received = provider.receive();
    drop(socket);
    // By the time that another action is accepted, the first has looked several times whether its client is there.
    assert_eq!(Reply::read(send(&server, PAY, &ACCEPTING)).unwrap().status, 202);
    received.answer("200 OK", "paid");
    until("the action has recorded its answer", || (entries(&server) == 1).then_some(()));
}

#[test]
fn only_the_action_of_a_query_ends_when_its_caller_goes_away() {
    let (server, provider, _dir) = start("limits.actions_max = 1\nlimits.timeout_ms = 600000");
    let has_place = || (server.post("/graphql", None, &query("{ ping }")).json()["data"]["ping"] == 1).then_some(());
    let client = send(&server, "{ look }", &[]);
    let _unanswered = provider.receive();
    assert_eq!(has_place(), None);
    drop(client);
    until("the action has left its place", has_place);

    let client = send_body(&server, &json!([query(PAY)]), &[]);
    let received = provider.receive();
    drop(client);
    assert_eq!(has_place(), None);
    received.answer("200 OK", "paid");
    until("the action has recorded its answer", || (entries(&server) == 1).then_some(()));
}

#[test]
fn actions_of_a_batch_run_in_order_and_fail_alone() {
    let (server, provider, _dir) = start("");
    let keyed = query(r#"mutation @idempotent(key: "b") { pay { text } }"#);
    let batch = json!([query("{ look }"), keyed, keyed, query("{ entries { totalCount } }")]);
    let client = send_body(&server, &batch, &[("prefer", "respond-async")]);
    let look = provider.receive();
    assert!(look.line.starts_with("GET") && provider.is_idle());
    drop(look);
    provider.receive().answer("200 OK", "paid");
    let results = Reply::read(client).unwrap().json();
    assert_eq!(results[0]["errors"][0]["extensions"]["outcome"], "PARTIAL", "{results}");
    let paid = json!({ "pay": { "text": "paid" } });
    assert_eq!([1, 2, 3].map(|at| &results[at]["data"]), [&paid, &paid, &json!({ "entries": { "totalCount": 1 } })]);
    assert!(provider.is_idle());
}

#[test]
fn a_persisted_action_runs_once_under_its_key() {
    let (server, provider, _dir) = start("");
    let hash = vivarium_schema::hex(&Sha256::digest(PAY));
    let mut body = json!({ "extensions": { "persistedQuery": { "version": 1, "sha256Hash": hash } } });
    let only_hash = body.clone();
    let unknown = Reply::read(send_body(&server, &only_hash, &ACCEPTING)).unwrap().json();
    assert_eq!(unknown["errors"][0]["extensions"]["code"], "PERSISTED_QUERY_NOT_FOUND");
    body["query"] = PAY.into();
    assert_eq!(Reply::read(send_body(&server, &body, &ACCEPTING)).unwrap().status, 202);
    let repeat = send_body(&server, &only_hash, &ACCEPTING[..1]);
    provider.receive().answer("200 OK", "paid");
    assert_eq!(data(&Reply::read(repeat).unwrap())["pay"]["text"], "paid");

    let another = send_body(&server, &only_hash, &[]);
    provider.receive().answer("200 OK", "again");
    assert_eq!(data(&Reply::read(another).unwrap())["pay"]["text"], "again");
    assert!(provider.is_idle());
}

#[test]
fn a_configured_concurrency_bounds_actions() {
    let (server, provider, _dir) = start_with("", "concurrency = 1");
    let first = send(&server, "{ look }", &[]);
    let received = provider.receive();
    assert_eq!(Reply::read(send(&server, PAY, &ACCEPTING)).unwrap().status, 202);
    assert!(provider.is_idle());
    received.answer("200 OK", "seen");
    assert_eq!(data(&Reply::read(first).unwrap())["look"], "seen");
    assert_eq!(provider.receive().line, "POST /");
}

#[test]
fn a_server_that_stops_lets_an_accepted_action_end() {
    let (server, provider, dir) = start("http.drain_ms_max = 600000");
    assert_eq!(Reply::read(send(&server, PAY, &ACCEPTING)).unwrap().status, 202);
    let received = provider.receive();
    server.signal("TERM");
    until("the port is closed", || TcpStream::connect(server.url.replace("http://", "")).err());
    received.answer("200 OK", "paid");
    assert!(server.end().0.success());
    let server = serve(&dir, "data", &[]);
    assert_eq!(data(&Reply::read(send(&server, PAY, &ACCEPTING)).unwrap())["pay"]["text"], "paid");
    assert!(provider.is_idle());
}
