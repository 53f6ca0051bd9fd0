//! Open databases, the first key, and the conditions for serving other machines.

use crate::app::*;
use crate::harness::{Server, TestDir, fail};
use serde_json::json;
use std::os::unix::fs::PermissionsExt;

#[test]
fn an_open_database_says_so_until_its_first_key() {
    let dir = TestDir::new();
    let server = dir.serve();
    assert!(server.await_log("the database is open").contains("vivarium key create"));
    let through_proxy = || server.call("/metrics", None, &[("authorization", "Basic YTpi")], None);
    assert_eq!(through_proxy().status, 200);
    first_key(&server);
    unauthenticated(&through_proxy());
    server.kill();
    let server = dir.serve();
    unauthenticated(&server.get("/metrics", None));
    assert!(!server.stop().1.contains("the database is open"));
}

#[test]
fn a_folder_with_rules_gets_its_key_at_the_start_unless_it_is_in_development() {
    let dir = TestDir::new();
    let schema = dir.write("schema.graphql", SCHEMA);
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--dev"]);
    sign_up(&server, ADA);
    assert_eq!(server.admin_key(), None);
    server.stop();

    let server = Server::start(&["--data", &dir.text("data")]);
    let users = query("{ users { nodes { email } } }");
    assert!(!server.post("/graphql", None, &users).text().contains(ADA));
    assert!(server.post_as_admin("/graphql", &users).text().contains(ADA));
    let log = server.stop().1;
    assert!(log.contains("first-admin") && !log.contains("vivk_") && !log.contains("the database is open"), "{log}");
}

#[test]
fn the_admin_who_applies_the_first_rule_gets_the_key() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data")]);
    let apply = format!(
        "mutation {{ applySchema(sdl: {SCHEMA:?}) {{ ... on AppliedSchema {{ firstKey {{ token file }} }} }} }}"
    );
    let first_key = || data(&server.post_as_admin("/admin/graphql", &query(&apply)))["applySchema"]["firstKey"].take();

    let created = first_key();
    assert_eq!(created, json!({ "token": server.admin_key().unwrap(), "file": dir.text("data/admin-key") }));
    assert!(first_key().is_null());
}

#[test]
fn a_first_rule_through_rest_creates_the_key_too() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data")]);
    assert_eq!(server.post("/collections", None, &json!({ "name": "Plain" })).status, 201);
    assert_eq!(server.admin_key(), None);

    let guarded = json!({ "name": "Notice", "directives": r#"@access(to: [READ], role: "public")"# });
    assert_eq!(server.post("/collections", None, &guarded).status, 201);
    let other = json!({ "name": "Other" });
    assert_eq!(server.post("/collections", None, &other).status, 401);
    assert_eq!(server.post_as_admin("/collections", &other).status, 201);
}

#[test]
fn serving_other_machines_lists_what_is_missing() {
    let dir = TestDir::new();
    let (data, schema, key) = (dir.text("data"), dir.write("schema.graphql", SCHEMA), dir.text("key"));
    let exposed = ["--data", &data, "--schema", &schema, "--listen", "0.0.0.0:0"];
    let start = |more: &[&str]| Server::try_start("serve", &[&exposed, more].concat());
    let (status, words) = start(&["--dev"]).err().unwrap();
    for advice in ["--tls-certificate", "--behind-proxy", "--host", "--dev", "vivarium key create"] {
        assert!(status.code() == Some(2) && words.contains(advice), "{words}");
    }
    assert!(!dir.path("data").exists());
    let (status, words) = start(&["--behind-proxy", "--host", "db.example"]).err().unwrap();
    assert!(status.code() == Some(2) && words.contains("an admin key") && !words.contains("--host"), "{words}");
    let server = start(&["--behind-proxy", "--host", "db.example", "--admin-key-file", &key]).unwrap();
    unauthenticated(&server.call("/metrics", None, &[("host", "db.example")], None));
}

#[test]
fn the_demo_serves_other_machines_only_with_the_key_that_it_prints() {
    let dir = TestDir::new();
    let arguments = ["--data", &dir.text("data"), "--listen", "0.0.0.0:0", "--with-key"];
    assert_eq!(Server::try_start("demo", &arguments[..4]).err().unwrap().0.code(), Some(2));
    let server = Server::try_start("demo", &arguments).unwrap_or_else(|(status, words)| panic!("{status}: {words}"));
    let link = server.await_log("#key=");
    let key = link.trim().split_once("#key=").unwrap().1;
    let orders = data(&server.post("/graphql", Some(key), &query("{ orders { totalCount } }")));
    assert!(orders["orders"]["totalCount"].as_u64() > Some(0), "{orders}");
    unauthenticated(&server.get("/admin/export?collection=Order", None));
    assert_eq!(server.call("/metrics", Some(key), &[("host", "db.example")], None).status, 421);
}

#[test]
fn the_admin_key_file_is_private_and_replaces_a_lost_key() {
    let App { server, admin: lost, dir } = App::start("");
    assert_eq!(dir.path("key").metadata().unwrap().permissions().mode() & 0o777, 0o600);
    server.stop();
    std::fs::remove_file(dir.path("key")).unwrap();
    let App { server, admin, dir } = App::start_in(dir, SCHEMA, "");
    server.stop();
    dir.write("key", &lost);
    let app = App::start_in(dir, SCHEMA, "");
    app.await_log("is not restored");
    assert_eq!([lost, admin].map(|key| app.get("/metrics", Some(&key)).status), [401, 200]);
}

#[test]
fn a_host_that_matches_nothing_is_a_warning() {
    let app = App::start("[http]\nhosts = [\"db.example\", \"https://db.example\"]");
    app.await_log("https://db.example\" in http.hosts");
}

#[test]
fn unsafe_or_incomplete_settings_are_refused() {
    let dir = TestDir::new();
    let junk = dir.write("junk", "junk");
    for (config, advice) in [
        ("http.origins = [\"https://app.example/\"]".to_owned(), "without a path"),
        ("http.origins = [\"https://.app.example\"]".to_owned(), "in http.origins is not an origin"),
        (format!("http.tls.key = {junk:?}"), "two files"),
        (format!("http.tls = {{ key = {junk:?}, certificate = {junk:?} }}"), "no PEM certificate"),
        (format!("auth.admin_key_file = {junk:?}"), "holds no API key"),
        ("auth.databases.shop.mail_hook = \"https://app.example\"".to_owned(), "mail_hook_secret_file"),
        (format!("auth = {{ mail_hook = \"http://app.example\", mail_hook_secret_file = {junk:?} }}"), "https URL"),
        (format!("auth = {{ mail_hook = \"https://app.example\", mail_hook_secret_file = {junk:?} }}"), "32 bytes"),
    ] {
        let config = dir.write("vivarium.toml", &config);
        let words = fail(2, &["serve", "--listen", "127.0.0.1:0", "--data", &dir.text("data"), "--config", &config]);
        assert!(words.contains(advice), "{words}");
    }
}
