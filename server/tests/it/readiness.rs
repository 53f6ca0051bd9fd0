//! A node that says that it is ready answers, and one that cannot answer says so.

use crate::harness::cluster::{Cluster, Deployment, member, until};
use crate::harness::{Reply, request, succeed};
use serde_json::json;
use std::io::{Read, Write};

const CONFIG: &str = "[storage]\nsegment_bytes = 1048576\nlog_segments_kept = 0\n\
                      [cluster]\ncheckpoint_bytes_per_second_max = 1048576\n";
const COUNT: &str = "{ notes { totalCount } }";

/// Six bytes of an export for each stored one.
fn write_notes(cluster: &Cluster, node: usize, count: usize) {
    let create = "mutation ($text: String!) { createNote(data: { text: $text }) { note { id } } }";
    for _ in 0..count {
        cluster.with(node, |server| server.data(create, json!({ "text": "\u{1}".repeat(150_000) })));
    }
}

#[test]
fn a_node_that_fetches_a_checkpoint_is_not_ready_refuses_clients_and_ends_a_waiting_export() {
    let mut deployment = Deployment::new(3, "type Note @collection { id: ID! text: String }");
    let config = deployment.test_dir.write("config.toml", CONFIG);
    deployment.arguments.extend(["--config".to_owned(), config]);
    let cluster = Cluster::bootstrap(deployment);
    // The founder retains its log for the nodes that have just joined, so another one has to lead.
    let behind = 1;
    write_notes(&cluster, behind, 14);
    let mut export = cluster.with(behind, |server| server.connect());
    export.write_all(&request("GET", "/admin/export?collection=Note", &[], b"")).unwrap();
    export.read_exact(&mut [0; 100]).unwrap();

    cluster.pause(behind);
    let leader = cluster.leader(&[2, 3]);
    until("the leader misses the node", || {
        (member(&cluster.view(leader), behind)?["reachable"] == false).then_some(())
    });
    write_notes(&cluster, leader, 30);
    succeed(&["compact", "--url", &cluster.url(leader)]);
    cluster.resume(behind);

    let probe = || -> Reply { cluster.with(behind, |server| server.get("/health/ready", None)) };
    until("the node fetches a checkpoint", || probe().text().contains("fetches a checkpoint").then_some(()));
    let refused = cluster.with(behind, |server| server.ask(COUNT, json!({})));
    assert_eq!(refused["errors"][0]["extensions"]["code"], "UNAVAILABLE", "{refused}");
    cluster.ready(behind);
    assert_eq!(cluster.with(behind, |server| server.data(COUNT, json!({})))["notes"]["totalCount"], 44);

    let mut rest = Vec::new();
    let is_complete = export.read_to_end(&mut rest).is_ok() && rest.ends_with(b"\r\n0\r\n\r\n");
    assert!(!is_complete, "the client must see that the export was cut short");
}
