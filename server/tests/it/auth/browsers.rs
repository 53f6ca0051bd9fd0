//! CORS, and what pages may do in an open database.

use crate::app::*;
use crate::harness::{Reply, Server, TestDir};
use serde_json::json;

const ALLOW_ORIGIN: &str = "access-control-allow-origin";

fn preflight(server: &Server, path: &str, origin: &str) -> Reply {
    let headers = [
        ("origin", origin),
        ("access-control-request-method", "POST"),
        ("access-control-request-headers", "authorization,prefer-version"),
    ];
    server.request("OPTIONS", path, &headers, b"")
}

fn is_admin(server: &Server, headers: &[(&str, &str)]) -> bool {
    server.call("/auth/session", None, headers, None).json()["admin"].as_bool().unwrap()
}

#[test]
fn only_configured_origins_pass_cors() {
    let (app, origin) = (App::start("http.origins = [\"https://app.example\"]"), "https://app.example");
    for path in ["/graphql", "/db/main/auth/sign-in", "/schema.graphql"] {
        let granted = preflight(&app, path, origin);
        assert_eq!((granted.status, granted.header(ALLOW_ORIGIN)), (204, Some(origin)));
        assert_eq!(granted.header("access-control-allow-headers"), Some("authorization,prefer-version"));
    }
    for (token, status) in [(None, 200), (Some("invalid"), 401)] {
        let reply = app.call("/graphql", token, &[("origin", origin)], Some(&query("{ __typename }")));
        assert_eq!(
            (reply.status, reply.header(ALLOW_ORIGIN), reply.header("vary")),
            (status, Some(origin), Some("Origin"))
        );
        assert!(reply.header("access-control-expose-headers").unwrap().contains("Vivarium-Version"));
        assert!(reply.header("access-control-expose-headers").unwrap().contains("Accept-Ranges"));
    }
    for other in
        ["http://app.example", "https://app.example:8443", "https://app.example.test", "null", "http://localhost:5173"]
    {
        assert_eq!(preflight(&app, "/graphql", other).status, 405);
        assert_eq!(app.call("/schema.graphql", None, &[("origin", other)], None).header(ALLOW_ORIGIN), None);
    }
    assert_eq!(preflight(&app, "/admin/graphql", origin).header(ALLOW_ORIGIN), None);
}

#[test]
fn a_wildcard_origin_makes_no_website_an_admin() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data"), "--origin", "*"]);
    assert_eq!(preflight(&server, "/graphql", "https://any.example").status, 204);
    assert!(is_admin(&server, &[]) && !is_admin(&server, &[("origin", "https://any.example")]));
}

#[test]
fn in_development_tools_are_admins_and_apps_obey_the_rules() {
    let dir = TestDir::new();
    let schema = dir.write("schema.graphql", SCHEMA);
    let server =
        Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--dev", "--host", "tunnel.example"]);
    assert_eq!(preflight(&server, "/graphql", "http://localhost:5173").status, 204);
    assert_eq!(preflight(&server, "/graphql", "http://localhost.example").status, 405);
    let (own, same_origin) = (("origin", "http://localhost"), ("sec-fetch-site", "same-origin"));
    let browser = ("user-agent", "Mozilla/5.0");
    let playground = [own, same_origin, browser, ("vivarium-playground", "1")];
    // The address bar, Node's `fetch`, and a WebSocket library.
    for tool in [&playground[..], &[("sec-fetch-site", "none"), browser], &[("sec-fetch-mode", "cors")], &[own]] {
        assert!(is_admin(&server, tool), "{tool:?}");
    }
    // An app behind its own proxy: a request, a WebSocket, and a GET from another machine.
    for app in [&[same_origin][..], &[own, browser], &[("referer", "http://192.0.2.1:5173/"), browser]] {
        assert!(!is_admin(&server, app), "{app:?}");
    }
    assert!(!is_admin(&server, &[("origin", "http://localhost:5173"), ("vivarium-playground", "1")]));
    for foreign in [("origin", "http://localhost:5173"), ("origin", "null"), ("sec-fetch-site", "same-site")] {
        assert!(!is_admin(&server, &[foreign]), "{foreign:?}");
        unauthenticated(&server.call("/admin/export?collection=User", None, &[foreign], None));
    }
    // More than the limit of failures, which does not apply.
    for _ in 0..30 {
        unauthenticated(&server.get("/auth/session", Some("undefined")));
    }

    sign_up(&server, ADA);
    server.post("/auth/mail", None, &json!({ "email": ADA, "kind": "RESET" }));
    let printed = server.await_log("RESET mail");
    token(&server.post(
        "/auth/password",
        None,
        &json!({ "new": PASSWORD, "token": printed.split_whitespace().last() }),
    ));

    first_key(&server);
    assert!(is_admin(&server, &[]));
    for proxied in [("host", "tunnel.example"), ("x-forwarded-for", "192.0.2.1")] {
        assert!(!is_admin(&server, &[proxied]), "{proxied:?}");
    }
}

#[test]
fn a_refused_origin_is_logged() {
    let app = App::start("http.origins = [\"https://app.example\"]");
    preflight(&app, "/graphql", "https://app.example");
    preflight(&app, "/graphql", "https://other.example");
    assert!(app.await_log("origin.refused").contains("https://other.example at /graphql"));
    app.call("/rest/notices", None, &[("origin", "https://third.example")], None);
    assert!(app.await_log("https://third.example at /rest").contains("origin.refused"));
}
