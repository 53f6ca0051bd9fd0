//! Accounts, rules, databases, buckets and subscriptions through nodes that each hold a third of the data.

use super::clients::*;
use super::fixture::*;
use crate::app;
use crate::harness::cluster::{Cluster, Deployment, until};
use serde_json::json;

const NODES: [usize; 3] = [1, 2, 3];

/// A cluster with one replica of each shard, and its admin key.
fn spread(schema: &str) -> (Cluster, String) {
    // The harness sends no key, so the rules come after the shards have settled.
    let mut deployment = Deployment::new(NODES.len(), "type Seed @collection { id: ID! }");
    deployment.arguments = vec!["--config".into(), deployment.test_dir.write("vivarium.toml", UNLIMITED)];
    let cluster = Cluster::bootstrap(deployment);
    cluster.spread(1);
    let admin = cluster.with(1, first_key);

    let apply = format!("mutation {{ applySchema(sdl: {schema:?}, force: true) {{ __typename }} }}");
    let applied = cluster.with(1, |server| data(&server.post("/admin/graphql", Some(&admin), &query(&apply))));
    assert_eq!(applied["applySchema"]["__typename"], "AppliedSchema");
    (cluster, admin)
}

#[test]
fn accounts_rules_buckets_and_quotas_work_through_every_node() {
    let (cluster, admin) = spread(app::SCHEMA);
    let post =
        |node, path: &str, token: Option<&str>, body| cluster.with(node, |server| server.post(path, token, &body));
    for email in [ADA, "grace@example.com"] {
        cluster.with(1, |server| sign_up(server, email));
        for (todos, node) in (1..).zip(NODES) {
            let session = token(&post(node, "/auth/sign-in", None, login(email, PASSWORD)));
            data(&post(node, "/graphql", Some(&session), query(ADD_TODO)));
            for reader in NODES {
                let own = data(&post(reader, "/graphql", Some(&session), query(TODOS)));
                assert_eq!(own["todos"]["nodes"].as_array().unwrap().len(), todos, "only the user's own");
            }
            assert_eq!(post(node, "/auth/sign-out", Some(&session), json!({})).status, 200);
            for reader in NODES {
                unauthenticated(&post(reader, "/graphql", Some(&session), query(TODOS)));
            }
        }
    }

    let administer = |path, operation: &str| data(&post(2, path, Some(&admin), query(operation)));
    administer("/admin/graphql", r#"mutation { createDatabase(name: "other") { name } }"#);
    let put = |node, key: usize, bytes: usize| {
        let put =
            format!(r#"mutation {{ putKv(bucket: "b", key: "{key}", value: "{:bytes$}") {{ __typename }} }}"#, "");
        post(node, "/db/other/graphql", Some(&admin), query(&put))
    };
    for key in 0..60 {
        data(&put(NODES[key % NODES.len()], key, 1000));
    }
    for node in NODES {
        let listed = cluster.with(node, |server| server.get("/db/other/kv/b?first=100", Some(&admin))).json();
        assert_eq!(listed["entries"].as_array().unwrap().len(), 60, "{listed}");
    }
    // Below the size of the database, and above the share of any node.
    administer("/admin/graphql", r#"mutation { setQuotas(name: "other", quotas: { bytes: "50000" }) { name } }"#);
    for node in NODES {
        let mut keys = 10_000 * node..;
        until("the quota refuses", || (put(node, keys.next()?, 1).code() == "FORBIDDEN").then_some(()));
    }
}

#[test]
fn live_queries_and_change_streams_see_every_shard_through_every_node() {
    let (cluster, admin) = spread(super::fixture::SCHEMA);
    let open = |query| NODES.map(|node| cluster.with(node, |server| Stream::open(server, query, &[NDJSON])));
    let (mut counts, mut changes) = (open(LIVE), open(CHANGES));
    for stream in counts.iter_mut().chain(&mut changes) {
        assert!(stream.result().get("errors").is_none());
    }
    // Every fourth is large enough for two phases.
    let texts: Vec<String> =
        (0..12).map(|number| number.to_string().repeat(if number % 4 == 0 { 40_000 } else { 1 })).collect();
    let create = "mutation ($text: String!) { createNote(data: { text: $text }) { note { id } } }";
    for (count, (text, node)) in (1..).zip(texts.iter().zip(NODES.iter().cycle())) {
        let body = json!({ "query": create, "variables": { "text": text } });
        data(&cluster.with(*node, |server| server.post("/graphql", Some(&admin), &body)));
        for stream in &mut counts {
            assert_eq!(stream.result()["data"]["notes"]["totalCount"], count);
        }
    }
    for stream in &mut changes {
        assert!(read_texts(texts.len(), || stream.result()) == texts, "each once, in the order of the commits");
    }
}
