//! The previous release and this one in one cluster. `VIVARIUM_OLDER_RELEASE` names the older binary, which `make upgrade` builds.

use super::harness::cluster::{self, Cluster, Deployment, until};
use super::harness::{BINARY, NOTES, run, succeed};
use super::recorder::Recorder;
use super::run::{Load, TASKS};
use super::{NODES, deployment, run_and_check};
use serde_json::json;

/// Calls that clients complete under each leader, in each mix of releases.
const CALLS_PER_LEADER: u64 = 20;

fn older_release() -> String {
    std::env::var("VIVARIUM_OLDER_RELEASE").expect("VIVARIUM_OLDER_RELEASE names the binary of an earlier release")
}

fn restart_with(cluster: &Cluster, node: usize, binary: &str) {
    let (status, message) = cluster.take(node).stop();
    assert!(status.success() && !message.contains("panicked"), "node {node}: {status}: {message}");
    cluster.install(node, binary);
    cluster.serve(node);
    cluster.ready(node);
}

/// Lets each node lead for some calls, so that commits are forwarded from each release to the other.
fn rotate_leader(cluster: &Cluster, recorder: &Recorder) {
    for node in 1..=NODES {
        until("the node leads", || {
            run(&["cluster", "transfer-leader", &node.to_string(), "--url", &cluster.url(node)]);
            (cluster.leader(&[1, 2, 3]) == node).then_some(())
        });
        let done = recorder.done();
        until("clients complete calls", || (recorder.done() >= done + CALLS_PER_LEADER).then_some(()));
    }
}

#[test]
#[ignore = "needs an earlier release: make upgrade"]
fn a_cluster_under_load_goes_up_and_back_node_by_node() {
    let old = older_release();
    let load = Load { name: "upgrade", ..TASKS.stretched(4) };
    run_and_check(Deployment { binary: old.clone(), ..deployment(load) }, load, 8, |cluster, recorder| {
        for binary in [BINARY, &old] {
            for node in 1..=NODES {
                restart_with(cluster, node, binary);
                recorder.note(&format!("node {node} runs {binary}"));
                rotate_leader(cluster, recorder);
                if node == 1 {
                    // Its store then comes from a node of the other release.
                    super::lost_data::wipe_store(cluster, recorder, node);
                }
            }
        }
    });
}

#[test]
#[ignore = "needs an earlier release: make upgrade"]
fn an_index_that_a_newer_node_builds_has_the_concurrent_writes_of_older_ones() {
    let cluster = Cluster::bootstrap(Deployment { binary: older_release(), ..Deployment::new(NODES, NOTES) });
    restart_with(&cluster, 2, BINARY);
    let file =
        cluster.deployment.test_dir.write("next.graphql", &NOTES.replace("text: String!", "text: String! @index"));
    let writers = cluster::Load::new(&cluster);
    writers.during(6, || {
        writers.resumes(600);
        succeed(&["schema", "apply", &file, "--url", &cluster.url(2)]);
        writers.resumes(20);
    });
    let count = r#"{ notes(where: { text: { eq: "text" } }) { totalCount } }"#;
    for node in 1..=NODES {
        let data = cluster.with(node, |server| server.data(count, json!({})));
        assert_eq!(data["notes"]["totalCount"], writers.acknowledged().len());
    }
    cluster.stop_and_check(&[1, 2, 3]);
}

#[test]
#[ignore = "needs an earlier release: make upgrade"]
fn each_release_replays_the_mutations_of_the_other() {
    let cluster = Cluster::bootstrap(Deployment { binary: older_release(), ..Deployment::new(NODES, NOTES) });
    restart_with(&cluster, 2, BINARY);
    let create = "mutation ($text: String!, $number: Int!) @idempotent(key: $text) {
        createNote(data: { number: $number, text: $text }) { note { id } } }";
    for (first, second) in [(2, 3), (3, 2)] {
        // Not in canonical order.
        let variables = json!({ "text": format!("key-{first}"), "number": first });
        let send = |node| cluster.with(node, |server| server.data(create, variables.clone()));
        assert_eq!(send(first), send(second));
    }
    cluster.stop_and_check(&[1, 2, 3]);
}
