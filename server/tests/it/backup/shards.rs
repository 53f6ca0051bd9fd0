//! Backups of a cluster whose nodes each lack some shards.

use super::continuous::{Follower, await_coverage, put, restore};
use crate::harness::cluster::{Cluster, Load};
use crate::harness::{NOTES, Server, files, stored_bytes};
use crate::instance::cli;
use serde_json::{Value, json};

const NOTE: &str = "mutation ($data: NoteCreate!) { createNote(data: $data) { note { id } } }";
const STATE: &str =
    "{ notes(first: 1000, orderBy: { number: ASC }) { totalCount nodes { id number text tags { nodes { slug } } } }
  tags { nodes { id notes { totalCount } } } }";

/// All that a database has, or the errors.
pub fn state(server: &Server, database: &str) -> (Value, Value) {
    let records = server.post(&format!("/db/{database}/graphql"), None, &json!({ "query": STATE })).json();
    assert!(records.get("errors").is_none(), "{records}");
    (records["data"].clone(), server.get(&format!("/db/{database}/kv/b"), None).json())
}

/// Writes linked records and key-value pairs, enough to reach most shards.
pub fn fill(server: &Server, database: &str) {
    let run = |query: &str, variables: Value| {
        let body = json!({ "query": query, "variables": variables });
        let reply = server.post(&format!("/db/{database}/graphql"), None, &body).json();
        assert!(reply.get("errors").is_none(), "{reply}");
    };
    run(r#"mutation { createTag(data: { slug: "all" }) { tag { id } } }"#, json!({}));
    for number in 1..=20 {
        let tags = json!({ "connect": [{ "slug": "all" }] });
        run(NOTE, json!({ "data": { "number": -number, "text": database, "tags": tags } }));
        run(&format!(r#"mutation {{ putKv(bucket: "b", key: "{number}", value: 1) {{ __typename }} }}"#), json!({}));
    }
}

#[test]
fn a_backup_through_a_node_that_lacks_shards_is_whole_or_refused() {
    let cluster = Cluster::start(3);
    let dir = &cluster.deployment.test_dir;
    let at = |node, line: &str| cli(dir, line).env("VIVARIUM_URL", &cluster.url(node));
    cluster.spread(1);
    at(1, "database create blog").succeed();
    at(1, &format!("schema apply {} --database blog", dir.write("schema.graphql", NOTES))).succeed();
    let [main, blog] = ["main", "blog"].map(|database| {
        cluster.with(1, |server| fill(server, database));
        cluster.with(2, |server| state(server, database))
    });
    assert_eq!((&blog.0["notes"]["totalCount"], blog.1["entries"].as_array().unwrap().len()), (&json!(20), 20));

    at(2, "backup --out whole").succeed();
    let restored = restore(dir, "whole");
    assert_eq!((state(&restored.server, "main"), state(&restored.server, "blog")), (main, blog.clone()));
    assert_eq!(restored.cli("cluster shards").json()["replicas"], Value::Null);
    at(3, "backup --database blog --out single").succeed();
    assert_eq!(cli(dir, "backup verify single").json()["records"], 21);
    assert_eq!(state(&restore(dir, "single").server, "blog"), blog);

    assert!(cluster.take(3).stop().0.success());
    at(1, "backup --out partial").fail(4, "A backup needs all shards");
    cli(dir, "backup --data node-3/data --out partial").fail(4, "only part of its cluster's data");
    assert!(!dir.path("partial").exists());
    cli(dir, "cluster recover --data node-3/data --force").fail(4, "Only other nodes have shards");
    let report = cli(dir, "check --data node-3/data").json();
    assert!(report["shards"].as_u64().unwrap() <= 22 && report["rows"].as_u64().unwrap() > 0, "{report}");
    assert!(cli(dir, "check --data node-3/data").exit(0).1.contains("were not compared"));

    // `check` still reads the tables of such a folder.
    let tables = files(&dir.path("node-3/data/store"));
    let tables = tables.iter().filter(|file| file.parent().unwrap().ends_with("tables"));
    let table = tables.max_by_key(|file| file.metadata().unwrap().len()).unwrap();
    let mut bytes = std::fs::read(table).unwrap();
    bytes[40] ^= 1;
    std::fs::write(table, bytes).unwrap();
    cli(dir, "check --data node-3/data").fail(1, "is corrupt");
}

#[test]
fn a_continuous_backup_has_the_values_of_two_phase_commits_that_its_node_never_got() {
    let cluster = Cluster::start(4);
    let dir = &cluster.deployment.test_dir;
    cluster.spread(3);
    cluster.with(1, |server| fill(server, "main"));
    let writers = Load::new(&cluster);
    let mut follower = Follower::start(dir, &cluster.url(1), "");
    writers.during(1, || follower.await_message("Appending"));

    // Write through another node, until a value bypasses the log of node 1.
    let has_logged = |text: &str| String::from_utf8_lossy(&stored_bytes(&dir.path("node-1/data/log"))).contains(text);
    let passed_by = (100..200).find(|number| {
        let mark = format!("large-{number}-");
        let data = json!({ "number": -number, "text": mark.repeat(8_000) });
        cluster.with(2, |server| server.data(NOTE, json!({ "data": data })));
        cluster.with(1, |server| put(server, &format!("small-{number}-")));
        assert!(has_logged(&format!("small-{number}-")), "the log has values as they are");
        !has_logged(&mark)
    });
    assert!(passed_by.is_some(), "no commit had two phases");
    await_coverage(dir, cluster.with(3, |server| put(server, "last")), &[]);
    drop(follower);
    assert_eq!(cli(dir, "backup verify copy").json()["generations"].as_array().unwrap().len(), 1, "no gap");
    assert_eq!(state(&restore(dir, "copy").server, "main"), cluster.with(4, |server| state(server, "main")));
}
