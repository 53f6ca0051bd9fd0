//! Row locks and foreign keys of SQL sessions at an upgraded node, beside nodes of an earlier release.

use super::{older_release, restart_with};
use crate::NODES;
use crate::harness::cluster::{Cluster, Deployment, free_address, post, until};
use crate::harness::{BINARY, run};
use crate::wire::Client;
use serde_json::json;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::Duration;

const SCHEMA: &str = "type Topic @collection { id: ID! name: String! @unique views: Int }
    type Reply @collection { id: ID! topic: Topic! @relation }";
const NEW: usize = 2;
const OLD: usize = 3;

/// The releases before 0.3.0 have no row locks, and all report the version 0.1.0.
fn older_release_has_row_locks() -> bool {
    let version = Command::new(older_release()).arg("--version").output().unwrap().stdout;
    !version.starts_with(b"vivarium 0.1.0")
}

#[test]
#[ignore = "needs an earlier release: make upgrade"]
fn a_lock_beside_older_nodes_holds_or_fails() {
    let cluster = Cluster::bootstrap(Deployment { binary: older_release(), ..Deployment::new(NODES, SCHEMA) });
    // The first release has no SQL port.
    let address = free_address();
    let script = format!("#!/bin/sh\nexec '{BINARY}' \"$@\" --sql-listen {address}\n");
    let script = cluster.deployment.test_dir.write("with-sql", &script);
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o700)).unwrap();
    restart_with(&cluster, NEW, &script);
    let lead = |node: usize| {
        until("the node leads", || {
            run(&["cluster", "transfer-leader", &node.to_string(), "--url", &cluster.url(node)]);
            (cluster.leader(&[1, 2, 3]) == node).then_some(())
        })
    };
    let mut session = Client::without_key(&address);

    lead(OLD);
    let id = session.rows("INSERT INTO topics (name, views) VALUES ('gone', 0) RETURNING id");
    session.run(&format!(
        "INSERT INTO topics (name, views) VALUES ('kept', 0); BEGIN; INSERT INTO replies (topic_id) VALUES ('{id}')"
    ));
    let delete = r#"mutation { deleteTopic(by: { name: "gone" }) { __typename } }"#;
    session.run("COMMIT; DELETE FROM replies");
    session.run(&format!("BEGIN; INSERT INTO replies (topic_id) VALUES ('{id}')"));
    cluster.with(OLD, |server| server.data(delete, json!({})));
    session.fails("COMMIT", "40001");
    assert_eq!(session.rows("SELECT 1 FROM topics FOR UPDATE SKIP LOCKED"), "1");
    let view = r#"mutation { updateTopic(by: { name: "kept" }, data: { views: 7 }) { __typename } }"#;
    let assert_lock_holds = |session: &mut Client, locking: &str| {
        session.run(locking);
        let update =
            json!({ "query": r#"mutation { updateTopic(by: { name: "kept" }, data: { views: 2 }) { __typename } }"# });
        let answer = post(&cluster.endpoint(OLD).unwrap(), "/graphql", &[], &update, Duration::from_secs(1));
        assert!(answer.is_err(), "the mutation of an older node has not waited");
        session.run("COMMIT");
        cluster.with(OLD, |server| server.data(view, json!({})));
    };
    if older_release_has_row_locks() {
        assert_lock_holds(&mut session, "BEGIN; SELECT 1 FROM topics FOR UPDATE NOWAIT");
    } else {
        session.fails("BEGIN; SELECT 1 FROM topics FOR UPDATE NOWAIT", "0A000");
        session.run("ROLLBACK; BEGIN; SELECT 1 FROM topics FOR UPDATE; UPDATE topics SET views = 1; COMMIT");
        session.run("BEGIN; SELECT 1 FROM topics FOR UPDATE; COMMIT; BEGIN; SELECT views FROM topics FOR UPDATE");
        cluster.with(OLD, |server| server.data(view, json!({})));
        session.fails("COMMIT", "40001");
    }

    lead(NEW);
    assert_lock_holds(&mut session, "BEGIN; SELECT 1 FROM topics FOR UPDATE");

    session.run("BEGIN; SELECT 1 FROM topics FOR UPDATE");
    lead(OLD);
    session.fails("COMMIT", "40001");
}
