//! A cluster with shards whose volumes are all replaced in turn, going by readiness alone, as in an upgrade of a node pool.

use super::harness::cluster::{Cluster, Deployment};
use super::harness::{pause, request};
use super::recorder::Recorder;
use super::run::{Load, TASKS};
use super::{deployment, run_and_check};
use std::time::{Duration, Instant};

/// More nodes than replicas, so that no node has everything.
pub const NODES: usize = 5;
pub const REPLICAS: usize = 3;
/// How many times longer than a round of faults the clients work, to last through the replacements.
pub const STRETCH: u32 = 4;

/// A replacement fetches a snapshot and copies shards, which takes a busy machine far longer than a restart.
const REPLACEMENT_TIME_MAX: Duration = Duration::from_secs(180);
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// Kills each node, deletes its volume, starts it, and goes on as soon as it is ready.
pub fn replace_all(cluster: &Cluster, recorder: &Recorder) {
    cluster.members().into_iter().for_each(|node| cluster.ready(node));
    for node in cluster.members() {
        recorder.kill(node, cluster.take(node));
        cluster.replace_volume(node);
        await_ready(cluster, node);
        recorder.note(&format!("machine {node} is ready on a new volume"));
    }
}

fn await_ready(cluster: &Cluster, node: usize) {
    let (began, probe) = (Instant::now(), request("GET", "/health/ready", &[], b""));
    while !cluster.is_ready(node) {
        let reason = || cluster.with(node, |server| server.send(&probe)).map(|reply| reply.text().to_owned());
        assert!(began.elapsed() < REPLACEMENT_TIME_MAX, "machine {node}: {:?}", reason());
        pause(PROBE_INTERVAL);
    }
}

#[test]
#[ignore = "make long"]
fn long_replacing_all_volumes_in_turn_loses_nothing() {
    let load = Load { name: "replacement", ..TASKS.stretched(STRETCH) };
    run_and_check(Deployment { nodes: NODES, ..deployment(load) }, load, 11, |cluster, recorder| {
        cluster.spread(REPLICAS);
        replace_all(cluster, recorder);
    });
}
