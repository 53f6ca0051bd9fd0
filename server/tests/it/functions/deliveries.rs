//! The outbox and account mail, as a destination sees them.

use super::fixture::*;
use crate::app::{ADA, UNLIMITED, sign_up, token};
use crate::harness::cluster::until;
use serde_json::{Value, json};
use std::time::Instant;
use vivarium_schema::database::DestinationLimits;

#[test]
fn a_request_is_signed_and_repeated_under_one_key_until_its_reply_is_committed() {
    let app = Application::with(&format!("log.filter = \"trace\"\n{UNLIMITED}"), &[]);
    app.mutate(r#"send(request: { path: "/charges?a=b", then: "onReply" })"#);
    let first = app.provider.receive();
    assert_eq!((first.line.as_str(), first.body.as_str()), ("POST /v1/charges?a=b", r#"{"n":1}"#));
    assert_eq!(
        ["x-key", "x-own", "content-type"].map(|name| &first.headers[name]),
        [HEADER, "kept", "application/json"]
    );
    let (time, tag) = first.headers["vivarium-signature"].strip_prefix("t=").unwrap().split_once(",v1=").unwrap();
    assert_eq!(tag, sign(SIGNING_KEY, &format!("{time}.{}", first.body)));
    let id = first.headers["idempotency-key"].clone();
    first.answer("503 Busy", "come back");

    let failed =
        || Some(app.administer("{ jobs { id error } }")["jobs"][0].take()).filter(|job| !job["error"].is_null());
    let job = until("the attempt has failed", failed);
    assert!(job["id"] == id && job["error"].as_str().unwrap().contains("503: come back"), "{job}");
    app.cli(&format!("jobs retry {id}")).succeed();
    let second = app.provider.receive();
    assert_eq!(second.headers["idempotency-key"], id);
    second.answer("201 Created", "paid");
    app.await_entries(&["201 paid 7"]);

    app.mutate(r#"send(request: { to: "other", method: "GET" })"#);
    let bare = app.other.receive();
    assert!(bare.line == "GET /" && bare.body.is_empty() && !bare.headers.contains_key("vivarium-signature"));
    bare.answer("200 OK", "");
    app.await_queue(0, 0);
    let (_, log) = app.server.stop();
    assert!(log.contains("TRACE") && !log.contains("marked-"), "a secret is in the log");
}

#[test]
fn a_redirect_is_not_followed() {
    let app = Application::start();
    app.mutate("send(request: {})");
    app.provider.receive().answer(&format!("307 Moved\r\nlocation: {}", app.other.url()), "");
    app.await_queue(0, 1);
    assert!(app.other.is_idle());
    assert!(app.cli("jobs list --failed").succeed().contains("307"));
}

#[test]
fn a_hanging_destination_holds_up_no_request_no_other_destination_and_no_shutdown() {
    let app = Application::start();
    let limits = DestinationLimits::default();
    (0..limits.concurrency + 2).for_each(|_| app.mutate("send(request: {})"));
    let began = Instant::now();
    let _unanswered = Vec::from_iter((0..limits.concurrency).map(|_| app.provider.receive()));
    app.mutate(r#"send(request: { to: "other", then: "onReply" })"#);
    app.other.receive().answer("200 OK", "fine");
    app.await_entries(&["200 fine 7"]);
    assert!(app.provider.is_idle(), "no further request is in flight");
    assert!(app.server.stop().0.success());
    assert!(began.elapsed() < limits.timeout / 2, "{:?}", began.elapsed());
}

#[test]
fn a_mail_for_which_the_function_sends_nothing_is_logged() {
    let app = Application::start();
    sign_up(&app.server, "nobody@example.invalid");
    app.server.post("/auth/mail", None, &json!({ "email": "nobody@example.invalid", "kind": "RESET" }));
    let line = app.server.await_log("the mail function made no request");
    assert!(line.contains("WARN") && line.contains("RESET") && !line.contains("nobody"), "{line}");
}

#[test]
fn a_restored_copy_sends_nothing_until_it_is_resumed() {
    let mut app = Application::start();
    app.mutate(r#"send(request: { then: "onReply" })"#);
    let unanswered = app.provider.receive();
    let id = unanswered.headers["idempotency-key"].clone();
    // Its queue is paused on purpose.
    app.cli("database create trial --from main").succeed();
    app.cli("backup --out app.backup").succeed();
    let (_, advice) = app.cli("restore app.backup --data copy").exit(0);
    assert!(advice.contains("    vivarium jobs resume") && !advice.contains("trial"), "{advice}");

    std::mem::replace(&mut app.server, serve(&app.dir, "copy", &[])).stop();
    app.cli(&format!("jobs retry {id}")).succeed();
    app.mutate(r#"later(name: "write")"#);
    sign_up(&app.server, ADA);
    assert_eq!(app.server.post("/auth/mail", None, &json!({ "email": ADA, "kind": "RESET" })).status, 503);
    until("the jobs are overdue", || {
        (app.administer("{ jobStatus { lagSeconds } }")["jobStatus"]["lagSeconds"] != 0).then_some(())
    });
    assert!(app.cli("jobs").succeed().contains("restored from a backup"));
    assert!(app.provider.is_idle() && app.entries().is_empty());

    app.cli("jobs resume").succeed();
    let repeated = app.provider.receive();
    assert_eq!(repeated.headers["idempotency-key"], id);
    repeated.answer("200 OK", "late");
    app.await_entries(&["200 late 7", "a job ran"]);
}

#[test]
fn the_mail_function_takes_the_place_of_the_mail_hook_and_stores_no_token() {
    let hook = crate::harness::provider::Provider::new();
    let keys = crate::harness::TestDir::new();
    let secret = keys.write("secret", SIGNING_KEY);
    let app =
        Application::with(&format!("[auth]\nmail_hook = {:?}\nmail_hook_secret_file = {secret:?}", hook.url()), &[]);
    sign_up(&app.server, ADA);
    assert_eq!(app.server.post("/auth/mail", None, &json!({ "email": ADA, "kind": "RESET" })).status, 202);
    let request = app.provider.receive();
    let mail: Value = serde_json::from_str(&request.body).unwrap();
    assert_eq!((request.line.as_str(), request.headers["x-key"].as_str()), ("POST /v1/mail", HEADER));
    assert_eq!([&mail["to"], &mail["kind"]], [ADA, "RESET"]);
    assert_eq!(app.administer("{ jobs { detail } }")["jobs"], json!([{ "detail": format!("RESET to {ADA}") }]));
    request.answer("200 OK", "");
    token(&app.server.post("/auth/password", None, &json!({ "token": mail["token"], "new": "another password" })));
    assert!(hook.is_idle());
}
