//! The privilege of each route, and credentials that are not valid.

use crate::app::*;
use crate::harness::{NOTES, Reply, TestDir, request};
use serde_json::json;
use std::io::{Read, Write};
use vivarium_schema::auth::TokenKind;

const CLOSED: [(&str, &str); 17] = [
    ("POST", "/admin/graphql"),
    ("GET", "/metrics"),
    ("POST", "/admin/import"),
    ("POST", "/admin/import/changes"),
    ("POST", "/admin/import/file"),
    ("POST", "/admin/import/read"),
    ("POST", "/admin/import/infer"),
    ("POST", "/admin/import/run"),
    ("POST", "/admin/sql"),
    ("GET", "/admin/sql"),
    ("POST", "/admin/access"),
    ("GET", "/admin/simulation"),
    ("POST", "/admin/simulation/init"),
    ("POST", "/admin/restore"),
    ("POST", "/admin/restore/database"),
    ("GET", "/admin/export?collection=Note"),
    ("GET", "/admin/backup"),
];

#[test]
fn a_stranger_with_only_the_url_gets_nothing() {
    let app = App::start_in(TestDir::new(), NOTES, UNLIMITED);
    for (method, path) in CLOSED {
        // The body is never sent, so the answer cannot have waited for it.
        let reply = app.request(method, path, &[("content-length", "9"), ("expect", "100-continue")], b"");
        assert_eq!(reply.status, 401, "{path}");
        unauthenticated(&reply);
    }
    for path in ["/db/main/metrics", "//metrics", "/db/main/db/main/admin/backup", "/graphql/../metrics", "/%6detrics"]
    {
        assert_eq!(app.get(path, None).status, 404, "{path}");
    }
    refused(&app.post("/graphql", None, &query("{ notes { totalCount } }")), 200, "GRAPHQL_VALIDATION_FAILED");
    let introspection = app.post("/graphql", None, &query("{ __schema { types { name } } }"));
    for reply in [
        introspection,
        app.get("/schema.graphql", None),
        app.get("/auth/session", None),
        app.get("/", None),
        app.get("/health/ready", None),
    ] {
        assert!(reply.status == 200 && !reply.text().contains("Writer"), "{}", reply.text());
    }
    for route in ["sign-up", "sign-in", "refresh", "sign-out", "password", "verify"] {
        let reply = app.post(&format!("/auth/{route}"), None, &login(ADA, PASSWORD));
        assert!((400..500).contains(&reply.status), "{route}: {}", reply.text());
    }
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_an_open_export_is_detected() {
    vivarium_storage::runtime::mutation_testing::assert_killed(
        "export-needs-no-privilege",
        "auth::routes::a_stranger_with_only_the_url_gets_nothing",
    );
}

#[test]
fn each_role_reaches_its_routes_only() {
    let app = App::start(UNLIMITED);
    let key = |arguments| create_key(&app, "", Some(&app.admin), arguments);
    let forbidden = |token: &str| {
        CLOSED.map(|(method, path)| {
            let status = app.request(method, path, &[("authorization", &format!("bearer {token}"))], b"").status;
            assert_ne!(status, 401, "{path}");
            status == 403
        })
    };
    assert_eq!(forbidden(&app.admin), [false; 17]);
    assert_eq!(forbidden(&sign_up(&app, ADA)), [true; 17]);
    assert_eq!(forbidden(&key(r#"name: "ci", roles: ["importer"]"#)), [true; 17]);
    let of_cluster = CLOSED.map(|(_, path)| ["/metrics", "/admin/restore/database"].contains(&path));
    assert_eq!(forbidden(&key(r#"name: "owner", roles: ["admin"]"#)), of_cluster);
    let monitor = key(r#"name: "monitor", roles: ["monitor"], cluster: true"#);
    assert_eq!(forbidden(&monitor), CLOSED.map(|(_, path)| !["/admin/graphql", "/metrics"].contains(&path)));
    refused(&app.post("/admin/graphql", Some(&monitor), &query("{ schema { version } }")), 200, "FORBIDDEN");
}

#[test]
fn an_invalid_credential_is_an_error_and_never_public() {
    let app = App::start(UNLIMITED);
    let (admin, path) = (&app.admin, "/graphql?query=%7B__typename%7D");
    let unknown = [TokenKind::Key, TokenKind::Session, TokenKind::Mail].map(unknown_token);
    let malformed = [
        admin[..admin.len() - 1].to_owned(),
        format!("{admin} x"),
        "x".repeat(9 * 1024),
        "é".into(),
        "a.b.c".into(),
        String::new(),
    ];
    let bearers = unknown.iter().chain(&malformed).map(|token| format!("Bearer {token}"));
    for header in bearers.chain([admin.clone(), format!("Basic {admin}")]) {
        let reply = app.call(path, None, &[("authorization", &header)], None);
        assert_eq!(unauthenticated(&reply), vivarium_schema::auth::invalid_token().message);
    }
    refused(
        &app.call(path, Some(admin), &[("authorization", &format!("Bearer {admin}"))], None),
        400,
        "BAD_USER_INPUT",
    );
    for parameter in [format!("key={admin}"), "access_token=a.b.c".to_owned()] {
        assert!(refused(&app.get(&format!("{path}&{parameter}"), None), 400, "BAD_USER_INPUT").contains("in a URL"));
    }
    let message = refused(&app.call(path, Some(admin), &[("host", "rebound.example")], None), 421, "FORBIDDEN");
    assert!(message.contains("its configured hosts"), "{message}");
    assert_eq!(app.call("/auth/session", None, &[("authorization", "")], None).json()["roles"], json!(["public"]));
}

#[test]
fn a_body_that_arrives_after_a_revocation_is_refused() {
    let app = App::start(UNLIMITED);
    let bearer = format!("Bearer {}", create_key(&app, "", Some(&app.admin), r#"name: "late", roles: ["admin"]"#));
    let headers =
        [("authorization", bearer.as_str()), ("content-type", "application/json"), ("expect", "100-continue")];
    let body = query("{ __typename }").to_string();
    let admitted = ["/graphql", "/admin/graphql", "/admin/import", "/admin/sql", "/admin/access"].map(|path| {
        let (mut stream, whole) = (app.connect(), request("POST", path, &headers, body.as_bytes()));
        stream.write_all(&whole[..whole.len() - body.len()]).unwrap();
        let mut interim = [0; 25];
        stream.read_exact(&mut interim).unwrap();
        assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
        stream
    });
    app.administer("", r#"mutation { revokeKey(name: "late") }"#);
    for mut stream in admitted {
        stream.write_all(body.as_bytes()).unwrap();
        unauthenticated(&Reply::read(stream).unwrap());
    }
}
