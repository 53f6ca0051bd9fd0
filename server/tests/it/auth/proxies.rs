//! Hosts, origins and paths as they arrive through a proxy.

use crate::harness::{Server, TestDir, succeed};
use serde_json::json;
use vivarium_storage::runtime::mutation_testing::assert_killed;

#[test]
fn hosts_and_origins_take_addresses_ports_and_wildcards() {
    let dir = TestDir::new();
    let (hosts, origins) = ("fd00::1, db.example:8443,*.example.org,", "https://pr-*.example.org,https://app.example");
    let server = Server::start(&["--data", &dir.text("data"), "--host", hosts, "--origin", origins]);
    let status = |host| server.call("/auth/session", None, &[("host", host)], None).status;
    assert_eq!(["[fd00::1]:4000", "db.example:8443", "a.example.org", "db.localhost"].map(status), [200; 4]);
    assert_eq!(["[fd00::2]:4000", "db.example:8444", "a.b.example.org"].map(status), [421; 3]);

    let session = |origin| {
        let reply = server.call("/auth/session", None, &[("origin", origin)], None);
        let is_admin = reply.json()["roles"].as_array().is_some_and(|roles| roles.contains(&json!("admin")));
        (reply.header("access-control-allow-origin") == Some(origin), is_admin)
    };
    assert_eq!(session("https://app.example"), (true, true));
    assert_eq!(session("https://pr-7.example.org"), (true, false));
    assert!(!session("https://pr-7.other.example.org").0);
}

#[test]
fn without_a_key_the_client_of_a_proxy_is_a_visitor() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data"), "--host", "db.example"]);
    let status = |headers: &[(&str, &str)]| server.call("/admin/backup", None, headers, None).status;
    assert_eq!(status(&[]), 200);

    for sign in [
        ("host", "db.example"),
        ("x-forwarded-for", "192.0.2.1"),
        ("x-real-ip", "192.0.2.1"),
        ("forwarded", "for=192.0.2.1"),
    ] {
        assert_eq!(status(&[sign]), 401, "{sign:?}");
        assert_eq!(server.call("/auth/session", None, &[sign], None).json()["admin"], false, "{sign:?}");
    }
}

#[test]
fn links_stay_under_the_path_prefix() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data"), "--path-prefix", "/apis/shop/"]);
    let location = |path: &str, body| {
        let reply = server.post(path, None, &body);
        reply.header("location").unwrap_or_else(|| panic!("{path}: {}", reply.text())).to_owned()
    };
    assert_eq!(location("/db", json!({ "name": "b" })), "/apis/shop/db/b");
    let sdl = dir.write("s.graphql", "type Note @collection { id: ID! text: String }");
    succeed(&["schema", "apply", "--url", &format!("{}/apis/shop", server.url), &sdl]);
    // A proxy may remove the prefix, or leave it.
    for root in ["", "/apis/shop"] {
        let note = location(&format!("{root}/rest/notes"), json!({ "text": "a" }));
        assert!(note.starts_with("/apis/shop/rest/notes/") && server.get(&note, None).status == 200, "{note}");
        let document = server.get(&format!("{root}/db/b/openapi.json"), None).json();
        assert_eq!(document["servers"][0]["url"], "/apis/shop/db/b");
        assert_eq!(server.get(&format!("{root}/health/ready"), None).status, 200);
    }
    let page = server.get("/rest/notes?first=1", None);
    assert!(page.header("link").is_some_and(|link| link.starts_with("</apis/shop/rest/notes?")), "{page:?}");

    let home = server.get("/apis/shop", None);
    let files = Vec::from_iter(home.text().split('"').filter(|part| part.contains("/playground/")));
    assert!(files.contains(&"/apis/shop/playground/assets/app.js"), "{files:?}");
    for path in files {
        let file = server.get(path, None);
        assert!(path.starts_with("/apis/shop/playground/") && file.status == 200, "{path}");
        let is_absolute = |start: &str| file.text().contains(&format!("{start}/playground/assets/"));
        assert!(!["\"", "'", "`", "("].into_iter().any(is_absolute), "{path}");
    }
}

#[test]
#[ignore = "make mutants"]
fn proxies_kill_their_planted_bugs() {
    assert_killed("hosts-are-compared-as-text", "auth::proxies::hosts_and_origins_take_addresses_ports_and_wildcards");
    assert_killed("proxy-client-is-admin", "auth::proxies::without_a_key_the_client_of_a_proxy_is_a_visitor");
    assert_killed("rules-need-no-key", "auth::startup::the_admin_who_applies_the_first_rule_gets_the_key");
    assert_killed("proxied-page-is-admin", "auth::browsers::in_development_tools_are_admins_and_apps_obey_the_rules");
}
