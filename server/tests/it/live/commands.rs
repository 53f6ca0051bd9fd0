//! `vivarium watch` and `vivarium expiry`.

use crate::harness::cluster::{free_address, until};
use crate::harness::{NOTES, Server, TestDir, fail, run, succeed, vivarium};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Lines};
use std::process::{Child, ChildStdout, Stdio};

/// Kills the command when a test fails: it would reconnect forever.
struct Watcher(Child);

impl Drop for Watcher {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts the command and waits until it has subscribed.
fn watch(server: &Server, arguments: &[&str]) -> (Watcher, Lines<BufReader<ChildStdout>>) {
    let mut command = vivarium();
    command.args(["watch", "--url", &server.url]).args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut watcher = Watcher(command.spawn().unwrap());
    let messages = BufReader::new(watcher.0.stderr.take().unwrap()).lines();
    let first = messages.map(Result::unwrap).find(|line| !line.starts_with("Warning")).unwrap();
    assert!(first.starts_with("Watching"), "{first}");
    let lines = BufReader::new(watcher.0.stdout.take().unwrap()).lines();
    (watcher, lines)
}

fn next(lines: &mut Lines<impl BufRead>) -> Value {
    serde_json::from_str(&lines.next().unwrap().unwrap()).unwrap()
}

fn add(server: &Server, number: u32) {
    server.data(
        &format!(r#"mutation {{ createNote(data: {{ number: {number}, text: "a" }}) {{ note {{ id }} }} }}"#),
        json!({}),
    );
}

#[test]
fn watch_prints_every_change_once_across_a_crash_and_a_schema_change() {
    let (dir, fallback) = (TestDir::new(), free_address());
    let server = dir.serve();
    let (mut watcher, mut lines) = watch(&server, &["Note", "--fallback", &fallback]);
    add(&server, 1);
    let first = next(&mut lines);
    assert_eq!((&first["kind"], &first["record"]["number"]), (&json!("CREATED"), &json!(1)));
    assert!(first["record"].get("writer").is_some() && first["record"].get("tags").is_none(), "{first}");
    server.kill();
    // At an address that the command does not know.
    add(&dir.serve(), 2);
    let server = Server::start(&["--data", &dir.text("data"), "--listen", &fallback]);
    add(&server, 3);
    for number in [2, 3] {
        assert_eq!(next(&mut lines)["record"]["number"], number);
    }
    let narrower = dir.write("narrower.graphql", &NOTES.replace("price: Decimal", ""));
    succeed(&["schema", "apply", "--force", "--url", &server.url, &narrower]);
    add(&server, 4);
    assert_eq!(next(&mut lines)["record"]["number"], 4);
    drop(lines);
    add(&server, 5);
    assert!(until("a closed pipe ends the command", || watcher.0.try_wait().unwrap()).success());

    let after = first["commit"]["version"].as_str().unwrap();
    let options =
        ["Note", "--after", after, "--where={ number: { ne: 2 } }", "--kinds=created", "--fields=number", "--previous"];
    assert_eq!(next(&mut watch(&server, &options).1)["record"], json!({ "number": 3 }));
    assert_eq!(next(&mut watch(&server, &[super::fixture::LIVE]).1)["data"]["notes"]["totalCount"], 5);
}

#[test]
fn watch_waits_for_the_server_whose_key_it_found() {
    let (dir, other, address) = (TestDir::new(), TestDir::new(), free_address());
    let start = |dir: &TestDir| {
        let schema = dir.write("notes.graphql", NOTES);
        Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--listen", &address])
    };
    let server = start(&dir);
    crate::app::first_key(&server);
    let (mut watcher, mut lines) = watch(&server, &["Note", "--fields=number"]);
    // Like a server that is stopping, this one answers and has no key to offer.
    let keyless = other.serve();
    crate::app::first_key(&keyless);
    std::fs::remove_file(other.path("data/admin-key")).unwrap();
    let (mut second, mut fallback_lines) = watch(&server, &["Note", "--fields=number", "--fallback", &keyless.url]);
    assert!(server.stop().0.success());

    let server = start(&dir);
    let create = r#"mutation { createNote(data: { number: 1, text: "a" }) { __typename } }"#;
    succeed(&["query", "--url", &server.url, create]);
    for (watcher, lines) in [(&mut watcher, &mut lines), (&mut second, &mut fallback_lines)] {
        assert_eq!(next(lines)["record"]["number"], 1);
        assert!(watcher.0.try_wait().unwrap().is_none());
    }
}

#[test]
#[cfg(debug_assertions)]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_lost_key_is_detected() {
    let test = "live::commands::watch_waits_for_the_server_whose_key_it_found";
    vivarium_storage::runtime::mutation_testing::assert_killed("client-goes-on-without-its-key", test);
}

#[test]
fn watch_ends_when_retrying_cannot_help() {
    let dir = TestDir::new();
    let server = dir.serve();
    let url = format!("--url={}", server.url);
    assert!(fail(4, &["watch", &url, "Nots"]).contains("Note"));
    assert!(fail(4, &["watch", &url, "Note", "--fields=nothing"]).contains("nothing"));
    assert!(fail(2, &["watch", &url, "mutation { a }"]).contains("vivarium query"));
    assert!(fail(2, &["watch", &url, "Note", r#"--where={"number":{}}"#]).contains("no quotes"));
    assert!(fail(2, &["watch", &url, "Note", "--after=1970-01-01T00:00:07Z"]).contains("7000000"));
    server.kill();
    fail(3, &["watch", &url, "Note"]);
}

#[test]
fn expiry_needs_no_confirmation_under_a_steady_clock() {
    let dir = TestDir::new();
    let server = dir.serve();
    assert_eq!(server.request("PUT", "/kv/b/k?ttl=PT1S", &[], b"1").status, 201);
    let status = || succeed(&["expiry", "status", "--url", &server.url]);
    assert!(
        until("the entry is deleted", || Some(status()).filter(|text| text.ends_with(": 1\n"))).contains("up to date")
    );
    let confirmed = run(&["expiry", "confirm-clock", "--url", &server.url]);
    assert!(confirmed.status.success() && confirmed.stderr.starts_with(b"There is no clock jump"));
}
