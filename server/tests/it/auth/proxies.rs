//! Hosts, origins and paths as they arrive through a proxy.

use crate::harness::{Server, TestDir};
use serde_json::json;
use vivarium_storage::runtime::mutation_testing::assert_killed;

#[test]
fn hosts_and_origins_take_addresses_ports_and_wildcards() {
    let dir = TestDir::new();
    let (hosts, origins) = ("fd00::1, db.example:8443,*.example.org,", "https://pr-*.example.org,https://app.example");
    let server = Server::start(&["--data", &dir.text("data"), "--host", hosts, "--origin", origins]);
    let status = |host| server.call("/metrics", None, &[("host", host)], None).status;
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
fn proxies_kill_their_planted_bugs() {
    assert_killed("hosts-are-compared-as-text", "auth::proxies::hosts_and_origins_take_addresses_ports_and_wildcards");
}
