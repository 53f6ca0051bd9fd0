//! Disks that hang, and disks that fall below their reserve. No other fault runs meanwhile, so each promise is checked.

use super::harness::cluster::{Cluster, Deployment, until};
use super::harness::pause;
use super::harness::slow::FsyncDelay;
use super::recorder::Recorder;
use super::run::Load;
use super::{CONFIG, NODES, constrained_deployment, mount_disks, replacement, run_and_check};
use serde_json::json;
use std::time::{Duration, Instant};
use vivarium_simtests::rng::Rng;

/// No sync of the log or the store returns.
const HANG: FsyncDelay = FsyncDelay { log_ms: 600_000, store_ms: 600_000 };
/// Half of a node's reserve.
const LEFT_BYTES: u64 = 32 << 20;
const PUT: &str = "mutation { putKv(bucket: \"disks\", key: \"key\", value: 1) { __typename } }";

/// One run, on nodes with small disks whose fsyncs can be delayed. A larger cluster has shards, and ends with a
/// replacement of all nodes.
pub fn round(deployment: Deployment, load: Load, seed: u64) {
    deployment.test_dir.write("vivarium.toml", &format!("{CONFIG}stall_ms_max = 12000\n"));
    let mut rng = Rng::stream(seed, "disks");
    let has_shards = deployment.nodes > NODES;
    let load = load.stretched(if has_shards { 3 + replacement::STRETCH } else { 3 });
    run_and_check(deployment, load, seed, |cluster, recorder| {
        if has_shards {
            cluster.spread(replacement::REPLICAS);
        }
        let all = cluster.members();
        fill(cluster, recorder, *rng.pick(&all), Duration::from_millis(rng.between(300, 3000)));
        let any = *rng.pick(&all);
        hang(cluster, recorder, any);
        cluster.delay_fsync(any, FsyncDelay::default());
        cluster.ready(any);
        let leader = cluster.leader(&all);
        hang(cluster, recorder, leader);
        until("the stalled node exits", || cluster.has_ended(leader).then_some(()));
        let (status, message) = cluster.take(leader).end();
        assert!(status.code() == Some(7) && message.contains("its disk is stalled"), "{status}: {message}");
        recorder.check_log(leader, &message);
        cluster.delay_fsync(leader, FsyncDelay::default());
        cluster.serve(leader);
        if has_shards {
            replacement::replace_all(cluster, recorder);
        }
    });
}

/// Waits until no node knows of a full disk: an alarm outlasts its cause for a moment.
pub fn await_room(cluster: &Cluster) {
    for node in cluster.members() {
        // Earlier releases lack the metric.
        until("no disk is full", || full_nodes(cluster, node).is_none_or(|count| count == 0).then_some(()));
    }
}

fn full_nodes(cluster: &Cluster, node: usize) -> Option<u64> {
    cluster.with(node, |server| server.get("/metrics", None)).metric("vivarium_disk_full_nodes")
}

/// Takes a disk below its reserve: all nodes refuse new data and stay up, and then take it again.
fn fill(cluster: &Cluster, recorder: &Recorder, node: usize, duration: Duration) {
    recorder.note(&format!("the disk of node {node} falls below its reserve"));
    cluster.deployment.disks[node - 1].fill_up_to(LEFT_BYTES);
    for other in cluster.members() {
        until("a node hears of the full disk", || (full_nodes(cluster, other) == Some(1)).then_some(()));
        let answer = cluster.with(other, |server| server.ask(PUT, json!({})));
        assert_eq!(answer["errors"][0]["extensions"]["code"], "DISK_FULL", "node {other}: {answer}");
    }
    pause(duration);
    assert!(cluster.is_ready(node));
    cluster.deployment.disks[node - 1].empty();
    await_room(cluster);
    recorder.note(&format!("there is room on {node} again"));
}

/// Makes a disk hang, and waits until another node takes a write and this one is not ready.
fn hang(cluster: &Cluster, recorder: &Recorder, node: usize) {
    recorder.note(&format!("the disk of node {node} hangs; node {} leads", cluster.leader(&cluster.members())));
    cluster.delay_fsync(node, HANG);
    let (since, other) = (Instant::now(), node % NODES + 1);
    until("another node takes a write", || {
        cluster.with(other, |server| server.ask(PUT, json!({}))).get("errors").is_none().then_some(())
    });
    recorder.note(&format!("node {other} took a write after {} ms", since.elapsed().as_millis()));
    until("the stalled node is not ready", || (!cluster.is_ready(node)).then_some(()));
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_hanging_and_filling_disks_lose_nothing_acknowledged() {
    let mut deployment = constrained_deployment(super::run::TASKS);
    mount_disks(&mut deployment);
    round(deployment, Load { name: "disks", ..super::run::TASKS }, 8);
}
