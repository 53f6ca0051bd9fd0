//! The cluster commands on a cluster with keys.

use crate::harness::cluster::{Cluster, until};
use crate::instance::{cli, column};

#[test]
fn members_of_a_closed_cluster_are_managed_with_a_key_and_audited() {
    let cluster = Cluster::start(1);
    let at = |node, line: &str| {
        cluster.with(node, |server| cli(&cluster.deployment.test_dir, line).env("VIVARIUM_URL", &server.url))
    };
    let key = at(1, "key create admin --role admin").succeed();
    let await_voters = |node, voters: &str| {
        until("the members are audited", || {
            let rows = at(node, "audit --cluster").key(&key).json();
            (rows[0]["detail"] == format!("voters {voters}, learners []")).then_some(rows)
        })
    };
    cluster.serve(cluster.join(1));
    await_voters(1, "[1, 2]");
    cluster.ready(2);
    at(1, "cluster add").succeed();

    // Without a leader, a node still reports to a valid key, and only to that.
    cluster.take(1).kill();
    at(2, "cluster status").fail(4, "No key was sent");
    assert_eq!(column(&at(2, "cluster status").key(&key).json()["members"], "node"), ["1", "2"]);

    // A member cannot commit alone: its replacement key is installed once it has rejoined.
    let spare = at(2, "key create spare --role admin --data node-1/data").succeed();
    cluster.serve(1);
    cluster.ready(1);
    at(2, "cluster transfer-leader 2").key(&spare).succeed();
    at(2, "cluster remove 9").key(&key).fail(4, "no node 9");
    at(2, "cluster remove 1").key(&key).succeed();
    let rows = await_voters(2, "[2]");
    let removals: Vec<_> = rows.as_array().unwrap().iter().filter(|row| row["action"] == "member.remove").collect();
    assert_eq!(removals.len(), 1, "{rows}");
    assert_eq!(removals[0]["actor"], "cluster-key:admin");
}
