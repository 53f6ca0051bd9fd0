//! `/hooks/NAME`.

use super::fixture::*;
use crate::app::refused;
use crate::harness::Reply;
use serde_json::json;

fn post(app: &Application, path: &str, body: &str, headers: &[(&str, &str)]) -> Reply {
    let signature = sign(HOOK_SECRET, body);
    app.server.request("POST", path, &[&[("x-signature", signature.as_str())], headers].concat(), body.as_bytes())
}

#[test]
fn a_signed_request_commits_whatever_credential_it_has() {
    let app = Application::with("[http]\npath_prefix = \"/api\"", &[]);
    let admin = format!("Bearer {}", app.admin);
    for (path, body, credential) in [
        ("/hooks/events", " {\"a\": 1}\r\n", "Basic cHJvdmlkZXI="),
        ("/api/hooks/events?access_token=theirs", "a=é", "Bearer theirs"),
        ("/db/main/hooks/events", "b", &admin),
    ] {
        let reply = post(&app, path, body, &[("authorization", credential), ("cookie", "a=b")]);
        assert_eq!((reply.status, reply.json()), (200, json!({ "user": null, "hasCredential": false })), "{path}");
    }
    assert_eq!(app.entries(), [" {\"a\": 1}\r\n", "a=é", "b"]);
    let metrics = app.server.get("/metrics", Some(&app.admin));
    assert!(metrics.text().contains("vivarium_function_calls_total{database=\"main\"} 3"), "{}", metrics.text());
}

#[test]
fn a_bad_request_gets_its_status_and_writes_nothing() {
    let app = Application::start();
    let send =
        |method, headers: &[(&str, &str)], body: &[u8]| app.server.request(method, "/hooks/events", headers, body);
    refused(&send("POST", &[], b"a"), 401, "UNAUTHENTICATED");
    for signature in [sign("another secret", "a"), sign(HOOK_SECRET, "b"), String::new()] {
        refused(&send("POST", &[("x-signature", &signature)], b"a"), 401, "UNAUTHENTICATED");
    }
    app.server.await_log("hook.refused");
    refused(&send("GET", &[], b""), 405, "BAD_USER_INPUT");
    refused(&send("POST", &[], b"\xff"), 400, "BAD_USER_INPUT");
    refused(&post(&app, "/hooks/events", &"a".repeat((1 << 20) + 1), &[]), 413, "BAD_USER_INPUT");
    for path in ["/hooks", "/hooks/", "/hooks/other", "/hooks/events/more", "/db/other/hooks/events"] {
        refused(&post(&app, path, "a", &[]), 404, "NOT_FOUND");
    }
    assert_eq!(refused(&post(&app, "/hooks/events", "rude", &[]), 400, "REJECTED"), "Be polite.");
    let broken = post(&app, "/hooks/events", "broken", &[]);
    refused(&broken, 500, "FUNCTION_FAILED");
    assert!(!broken.text().contains("a detail"), "{}", broken.text());
    let foreign = app.server.send(b"POST /hooks/events HTTP/1.1\r\nhost: other.test\r\nconnection: close\r\n\r\n");
    assert_eq!(foreign.unwrap().status, 421);
    assert_eq!(app.entries(), [""; 0]);
}

#[test]
fn hooks_have_the_rate_limit_of_public_callers() {
    let app = Application::with("[rate_limits]\npublic_requests_per_second = 1", &[]);
    let admin = format!("Bearer {}", app.admin);
    let mut replies = (0..50).map(|_| post(&app, "/hooks/events", "a", &[("authorization", &admin)]));
    refused(&replies.find(|reply| reply.status != 200).unwrap(), 429, "RATE_LIMITED");
}
