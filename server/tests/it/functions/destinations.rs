//! The settings of a destination, and the secrets that the sender puts into its requests.

use super::fixture::*;
use crate::app::UNLIMITED;
use crate::harness::TestDir;
use crate::harness::cluster::until;
use crate::harness::provider::Provider;
use serde_json::json;

const API_KEY: &str = "marked-api-key/0123456789";
const SCHEMA: &str = r#"type Entry @collection { id: ID! text: String! }
    type Mutation { ask: Boolean @function(role: "public") }"#;
const MODULE: &str = r#"
const record = (tx, text) => tx.admin(`mutation ($text: String!) { createEntry(data: { text: $text }) { __typename } }`, { text });
export const ask = (_, tx) => tx.send("model", { attempts: 1, then: "answered", onGiveUp: "givenUp",
  headers: { "Idempotency-Key": "order-1" }, form: { key: tx.secret("api"), back: tx.env.APP_URL } });
export const answered = ({ headers, body }, tx) => record(tx, `${headers.link} ${body.length}`);
export const givenUp = ({ error }, tx) => record(tx, error);
"#;

/// With these settings of the destination `model`, which is the application's provider.
fn start(settings: &str) -> Application {
    let dir = TestDir::new();
    let provider = Provider::new();
    let secret = dir.write("api", API_KEY);
    // In capitals it is a name like any other, which must resolve to a private address.
    let url = provider.url().replace("127.0.0.1", "LOCALHOST");
    let config = format!(
        "log.filter = \"trace\"\n{UNLIMITED}\n[functions]\nenv.APP_URL = \"app\"\nsecret_files.api = {secret:?}\n\
         [functions.destinations.model]\nurl = {url:?}\nprivate_network = true\nsecrets = [\"api\"]\n{settings}"
    );
    dir.write("vivarium.toml", &config);
    let files = ["--schema", &dir.write("app.graphql", SCHEMA), "--functions", &dir.write("app.js", MODULE)];
    let server = serve(&dir, "data", &files);
    let admin = std::fs::read_to_string(dir.path("key")).unwrap().trim().to_owned();
    Application { server, provider, other: Provider::new(), admin, dir }
}

#[test]
fn a_secret_reaches_its_destination_and_neither_the_queue_nor_the_log() {
    let app = start("");
    app.mutate("ask");
    let request = app.provider.receive();
    assert_eq!(request.body, "key=marked-api-key%2F0123456789&back=app");
    assert_eq!(request.headers["idempotency-key"], "order-1");
    assert_eq!(app.administer("{ jobs { detail } }")["jobs"], json!([{ "detail": "POST key=&back=app" }]));
    let quoted = format!("{API_KEY} is wrong in {}", request.body);
    request.answer("500 Oops", &quoted);
    let told = until("the application is told", || app.entries().pop());
    assert_eq!(told, "The response was HTTP 500: [secret] is wrong in key=[secret]&back=app");
    let (_, log) = app.server.stop();
    assert!(log.contains("TRACE") && !log.contains("marked-"), "a secret is in the log");
}

#[test]
fn an_answer_arrives_whole_or_is_refused_for_its_size() {
    let app = start("answer_bytes_max = 400000\nconcurrency = 1");
    (0..2).for_each(|_| app.mutate("ask"));
    let first = app.provider.receive();
    assert!(app.provider.is_idle());
    first.answer("200 OK\r\nlink: <a>\r\nlink: <b>", &"x".repeat(400_000));
    app.provider.receive().answer("200 OK", &"x".repeat(400_001));
    let flood = "The response was HTTP 200, with more than 400000 bytes. Request less data, or raise answer_bytes_max \
                 of the destination.";
    app.await_entries(&["<a>, <b> 400000", flood]);
}

#[test]
fn an_attempt_ends_at_the_timeout_of_its_destination() {
    let app = start("timeout_ms = 200");
    app.mutate("ask");
    app.await_entries(&["No response: no reply within 0.2 s"]);
}

#[test]
#[cfg(debug_assertions)]
#[ignore = "make mutants"]
fn planted_bug_that_keeps_a_quoted_secret_is_detected() {
    let test = "functions::destinations::a_secret_reaches_its_destination_and_neither_the_queue_nor_the_log";
    vivarium_storage::runtime::mutation_testing::assert_killed("answer-keeps-quoted-secret", test);
}
