//! `/kv`.

use super::fixture::*;
use crate::harness::cluster::until;
use crate::harness::{Reply, TestDir};
use serde_json::json;

/// Sends a request such as `PUT /kv/a/b` as the admin.
fn call(app: &App, request: &str, headers: &[(&str, &str)], body: &str) -> Reply {
    let ((method, path), bearer) = (request.split_once(' ').unwrap(), format!("Bearer {}", app.admin));
    app.request(method, path, &[headers, &[("authorization", &bearer)]].concat(), body.as_bytes())
}

#[test]
fn values_are_kept_as_sent_and_guarded_by_their_etag() {
    let app = start("");
    let cart = |method: &str, headers: &[(&str, &str)], body| {
        call(&app, &format!("{method} /kv/carts/a/%C3%A4+b"), headers, body)
    };
    refused(&cart("GET", &[], ""), 404, "NOT_FOUND");
    refused(&cart("PUT", &[("if-match", "*")], "1"), 412, "PRECONDITION_FAILED");
    let created = cart("PUT", &[("if-none-match", "*")], "[1.10,\n 2]");
    let (tag, read) = (created.header("etag").unwrap(), cart("GET", &[], ""));
    assert_eq!((created.status, read.text(), read.header("etag")), (201, "[1.10,\n 2]", Some(tag)));
    assert_eq!(cart("GET", &[("if-none-match", &format!("\"1\", W/{tag}"))], "").status, 304);
    assert_eq!(cart("PUT", &[("if-none-match", "*")], "2").status, 412);
    assert_eq!(cart("PUT", &[("if-match", tag)], "3").status, 204);
    for method in ["GET", "PUT", "DELETE"] {
        assert_eq!(cart(method, &[("if-match", tag)], "4").status, 412, "{method}");
    }
    let by_graphql =
        app.post("/graphql", Some(&app.admin), &query(r#"{ kv(bucket: "carts", key: "a/ä+b") { value } }"#));
    assert_eq!(data(&by_graphql)["kv"]["value"], 3);
    assert_eq!(["DELETE", "DELETE", "GET"].map(|method| cart(method, &[], "").status), [204, 204, 404]);
}

#[test]
fn entries_are_incremented_listed_and_expire() {
    let app = start("");
    let send = |request| call(&app, request, &[], "1");
    for _ in 0..2 {
        assert_eq!(call(&app, "POST /kv/hits/a1?by=5", &[("idempotency-key", "once")], "").text(), "5");
    }
    assert_eq!(send("POST /kv/hits/a1?by=-2").text(), "3");
    let put = send("PUT /kv/hits/a2?ttl=PT1H");
    assert_eq!(send("GET /kv/hits").json()["entries"][0]["value"], 3);
    assert_eq!(send("PUT /kv/hits/b?ttl=PT1S").status, 201);
    assert_eq!(send("GET /kv/hits?first=1").json()["hasMore"], true);
    let [version, expires] = ["vivarium-version", "vivarium-expires"].map(|name| put.header(name).unwrap());
    let entry = json!({ "key": "a2", "value": 1, "version": version, "expiresAt": expires });
    assert_eq!(send("GET /kv/hits/?prefix=a&after=a1").json(), json!({ "entries": [entry], "hasMore": false }));
    app.add_database();
    assert_eq!(send("POST /db/other/kv/hits/a1?by=1").text(), "1");
    until("the entry expires", || (send("GET /kv/hits/b").status == 404).then_some(()));
}

#[test]
fn malformed_requests_write_nothing() {
    let app = start("");
    let long = "x".repeat(10_000);
    for request in [
        &*format!("PUT /kv/{long}/k"),
        &format!("GET /kv/{long}"),
        &format!("PUT /kv/b/{long}"),
        "GET /kv",
        "PUT /kv/b%00/k",
        "PUT /kv/b/%ff",
        "PUT /kv/b/k?ttl=soon",
        "PUT /kv/b/k?tll=PT1S",
        "POST /kv/b/k",
        "POST /kv/b/k?by=1.5",
    ] {
        assert!(refused(&call(&app, request, &[], "1"), 400, "BAD_USER_INPUT").len() < 300);
    }
    refused(&call(&app, "PUT /kv/b/k", &[], "{"), 400, "BAD_USER_INPUT");
    refused(&call(&app, "PUT /kv/b/k", &[("if-match", "")], "1"), 400, "BAD_USER_INPUT");
    refused(&call(&app, "PUT /kv/b/k", &[], &"1".repeat(2 << 20)), 413, "BAD_USER_INPUT");
    refused(&call(&app, "GET /kv/b?first=5000", &[], ""), 400, "PAGE_TOO_LARGE");
    refused(&call(&app, "DELETE /kv/b/", &[], ""), 405, "BAD_USER_INPUT");
    assert_eq!(call(&app, "GET /kv/b", &[], "").json()["entries"], json!([]));
}

#[test]
fn buckets_are_closed_to_strangers_and_foreign_pages() {
    let app = start(r#"http.origins = ["https://app.example"]"#);
    refused(&app.get("/kv/b/k", None), 403, "FORBIDDEN");
    refused(&call(&app, "GET /kv/b", &[("vivarium-as", "role=public")], ""), 403, "FORBIDDEN");
    let preflight = [("origin", "https://app.example"), ("access-control-request-method", "PUT")];
    assert!(
        app.request("OPTIONS", "/kv/b/k", &preflight, b"")
            .header("access-control-allow-methods")
            .unwrap()
            .contains("PUT")
    );

    let dir = TestDir::new();
    let open = dir.serve();
    refused(&open.request("POST", "/kv/b/k?by=1", &[("origin", "https://other.example")], b""), 403, "FORBIDDEN");
    assert_eq!(open.request("POST", "/kv/b/k?by=1", &[], b"").text(), "1");
}
