//! The guards of `/graphql` apply to REST too: hosts, origins, rate limits and quotas. So do the metrics.

use super::client::*;
use crate::app::App;
use crate::harness::{Server, TestDir};
use serde_json::json;

const NOTICES: &str =
    r#"type Notice @collection @access(to: [READ, CREATE], role: "public") { id: ID! text: String! }"#;

#[test]
fn a_page_of_another_origin_needs_a_preflight_to_write() {
    let app = App::start_in(TestDir::new(), NOTICES, "[http]\norigins = [\"https://app.example\"]\n");
    let [allowed, foreign] =
        ["https://app.example", "https://other.example"].map(|origin| Client::anonymous(&app).with("origin", origin));
    let preflight =
        |page: &Client<'_>, path| page.with("access-control-request-method", "PATCH").send("OPTIONS", path, "");
    let granted = preflight(&allowed, "/rest/notices/x");
    assert!(granted.header("access-control-allow-methods").unwrap().contains("PATCH"));
    for reply in [preflight(&foreign, "/rest/notices"), preflight(&allowed, "/collections"), preflight(&allowed, "/db")]
    {
        assert_eq!((reply.status, reply.header("access-control-allow-origin")), (405, None));
    }
    for simple in ["text/plain", "application/x-www-form-urlencoded", "multipart/form-data"] {
        problem(
            &foreign.with("content-type", simple).post("/rest/notices", json!({ "text": "x" })),
            415,
            "BAD_USER_INPUT",
        );
        problem(
            &Client::admin(&app).with("content-type", simple).post("/db", json!({ "name": "x" })),
            415,
            "BAD_USER_INPUT",
        );
    }
    assert_eq!(foreign.get("/rest/notices").header("access-control-allow-origin"), None);
    let created = allowed.post("/rest/notices", json!({ "text": "one" }));
    let exposed = created.header("access-control-expose-headers").unwrap();
    assert!(["Location", "Link", "ETag"].iter().all(|name| exposed.contains(name)), "{exposed}");
    assert_eq!(allowed.get("/rest/none").header("access-control-allow-origin"), Some("https://app.example"));
    assert_eq!(allowed.column("/rest/notices", "text"), "one");
    for path in ["/rest/notices", "/openapi.json", "/collections", "/db"] {
        problem(&Client::admin(&app).with("host", "rebound.example").get(path), 421, "FORBIDDEN");
    }
}

#[test]
fn rules_hold_for_pages_and_for_local_programs_without_a_key() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &dir.write("schema.graphql", NOTICES)]);
    let admin = Client::of(&server, &server.admin_key().unwrap());
    admin.create("/collections", json!({ "name": "Thing" }));
    admin.create("/rest/things", json!({}));

    let local = Client::anonymous(&server);
    for visitor in [local.with("origin", "https://other.example"), local] {
        for path in ["/collections", "/db"] {
            problem(&visitor.get(path), 401, "UNAUTHENTICATED");
        }
        problem(&visitor.get("/rest/things"), 404, "NOT_FOUND");
        visitor.read("/rest/notices");
    }
}

#[test]
fn rate_limits_and_quotas_hold() {
    let app =
        App::start_in(TestDir::new(), NOTICES, "[rate_limits]\npublic_requests_per_second = 2\npublic_cost_max = 50\n");
    let (public, admin) = (Client::anonymous(&app), Client::admin(&app));
    let limited = |client: &Client<'_>| {
        let reply = (0..1_000).map(|_| client.get("/rest/notices")).find(|reply| reply.status != 200).unwrap();
        assert_eq!(problem(&reply, 429, "RATE_LIMITED")["retryable"], true);
        assert!(reply.header("retry-after").is_some());
    };
    admin.post("/rest/notices", vec![json!({ "text": "x" }); 100].into());
    problem(&public.get("/rest/notices?first=100"), 400, "QUERY_TOO_COMPLEX");
    admin.read("/rest/notices?first=100");
    limited(&public);
    app.administer(
        "",
        r#"mutation { setQuotas(name: "main", quotas: { requestsPerSecond: 2, cost: "30" }) { name } }"#,
    );
    problem(&admin.get("/rest/notices?first=40"), 400, "QUERY_TOO_COMPLEX");
    limited(&admin);
}

#[test]
fn requests_are_counted_compressed_and_not_cached_with_a_credential() {
    let app = start(NOTICES);
    let admin = Client::admin(&app);
    admin.post("/rest/notices", vec![json!({ "text": "x".repeat(100) }); 20].into());
    let reply = admin.with("accept-encoding", "gzip").get("/rest/notices");
    assert_eq!([reply.header("content-encoding"), reply.header("cache-control")], [Some("gzip"), Some("no-store")]);
    assert!(reply.header("server-timing").is_some() && reply.header("vivarium-version").is_some());
    let public = Client::anonymous(&app).get("/rest/notices");
    assert_eq!([public.header("cache-control"), public.header("server-timing")], [Some("no-cache"), None]);
    bad_input(&admin.get("/rest/notices?x=1"));
    bad_input(&admin.get("/rest/notices?first=x"));
    let metrics = admin.get("/metrics");
    for line in [
        r#"vivarium_request_duration_seconds_count{operation="mutation"} 1"#,
        r#"vivarium_request_duration_seconds_count{operation="query"} 3"#,
        r#"vivarium_request_errors_total{code="BAD_USER_INPUT"} 2"#,
    ] {
        assert!(metrics.text().lines().any(|each| each == line), "{line}: {}", metrics.text());
    }
}
