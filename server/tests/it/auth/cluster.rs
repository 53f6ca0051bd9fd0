//! Credentials in a cluster of real processes.

use crate::app::*;
use crate::harness::cluster::{Cluster, Deployment};
use serde_json::json;

#[test]
fn revocations_hold_at_every_node_and_monitoring_needs_no_leader() {
    let cluster = Cluster::bootstrap(Deployment::new(3, SCHEMA));
    let admin = cluster.with(1, first_key);
    let post = |node, path, token: &str, body| cluster.with(node, |server| server.post(path, Some(token), &body));
    let get = |node, path, token| cluster.with(node, |server| server.get(path, token));
    for node in [3, 2, 1] {
        unauthenticated(&get(node, "/admin/export?collection=User", None));
    }
    let key = cluster.with(2, |server| create_key(server, "", Some(&admin), r#"name: "ci", roles: ["admin"]"#));
    let session = cluster.with(2, |server| sign_up(server, ADA));
    for node in [3, 2, 1] {
        data(&post(node, "/graphql", &session, query(ADD_TODO)));
        data(&post(node, "/graphql", &key, query(TODOS)));
    }

    // Node 3 misses both commits, and is asked first.
    cluster.pause(3);
    data(&post(1, "/admin/graphql", &admin, query(r#"mutation { revokeKey(name: "ci") }"#)));
    assert_eq!(post(2, "/auth/sign-out", &session, json!({})).status, 200);
    cluster.resume(3);
    for node in [3, 2, 1] {
        unauthenticated(&post(node, "/admin/graphql", &key, query("{ schema { version } }")));
        unauthenticated(&post(node, "/graphql", &key, query(TODOS)));
        unauthenticated(&post(node, "/graphql", &session, query(ADD_TODO)));
    }

    let monitoring_works = || {
        data(&post(3, "/admin/graphql", &admin, query("{ status { node } }")));
        assert_eq!(get(3, "/metrics", Some(&admin)).status, 200);
        unauthenticated(&get(3, "/metrics", None));
    };
    cluster.take(1).kill();
    cluster.take(2).kill();
    monitoring_works();
    cluster.take(3).stop();
    cluster.serve(3);
    monitoring_works();
    refused(&get(3, "/admin/backup", Some(&admin)), 503, "UNAVAILABLE");
}
