//! More nodes than replicas: shards move while clients work, and nodes join, leave and die.

use super::harness::cluster::{self, Cluster, Deployment, until};
use super::harness::disk::SmallDisk;
use super::harness::{NOTES, succeed, vivarium};
use super::nemesis::{self, Fault};
use super::recorder::Recorder;
use super::run::{Load, MIXED, TASKS};
use super::{DISK_SIZE, deployment, run_and_check};
use serde_json::json;
use vivarium_simtests::rng::Rng;

const REPLICAS: usize = 3;
/// Calls that clients complete in each layout of the shards.
const CALLS_PER_LAYOUT: u64 = 20;

fn six_nodes(load: Load) -> Deployment {
    Deployment { nodes: 6, spares: 1, ..deployment(load) }
}

fn settle(cluster: &Cluster, recorder: &Recorder) {
    cluster.settle(REPLICAS);
    recorder.note(&format!("the shards have settled on {:?}", cluster.members()));
    let done = recorder.done();
    until("clients complete calls", || (recorder.done() >= done + CALLS_PER_LAYOUT).then_some(()));
}

/// The faults follow a change at once, without waiting for the moves that it causes.
fn grow_and_shrink(cluster: &Cluster, recorder: &Recorder, seed: u64) {
    let mut rng = Rng::stream(seed, "nemesis/shards");
    succeed(&["cluster", "shards", "--replicas", &REPLICAS.to_string(), "--url", &cluster.url(1)]);
    nemesis::inject(cluster, recorder, &[Fault::KillLeader], &mut rng);
    settle(cluster, recorder);

    let new = cluster.join(1);
    cluster.serve(new);
    cluster.ready(new);
    recorder.kill(new, cluster.take(new));
    cluster.serve(new);
    nemesis::inject(cluster, recorder, &[Fault::KillTwo], &mut rng);
    settle(cluster, recorder);

    let leader = cluster.leader(&cluster.members());
    let others: Vec<usize> = cluster.members().into_iter().filter(|node| *node != leader).collect();
    recorder.note(&format!("node {leader}, which leads, is drained"));
    cluster.remove(leader, others[0]);
    settle(cluster, recorder);

    recorder.note(&format!("node {} dies, and is removed", others[1]));
    recorder.kill(others[1], cluster.take(others[1]));
    cluster.leader(&[&others[..1], &others[2..]].concat());
    cluster.remove(others[1], others[0]);
    nemesis::inject(cluster, recorder, &[Fault::PauseLeader], &mut rng);
    settle(cluster, recorder);
}

#[test]
#[ignore = "make long"]
fn long_six_nodes_that_join_leave_and_die_are_strictly_serializable() {
    let load = Load { name: "shards-tasks", ..TASKS.stretched(5) };
    run_and_check(six_nodes(load), load, 9, |cluster, recorder| grow_and_shrink(cluster, recorder, 9));
}

#[test]
#[ignore = "make long"]
fn long_six_nodes_in_three_zones_that_join_leave_and_die_do_what_the_model_says() {
    let load = Load { name: "shards-mixed", ..MIXED.stretched(5) };
    let deployment = Deployment { zones: &["a", "b", "c"], ..six_nodes(load) };
    run_and_check(deployment, load, 10, |cluster, recorder| grow_and_shrink(cluster, recorder, 10));
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_a_disk_that_fills_during_a_copy_stops_only_its_node_and_the_copy_resumes() {
    // The lowest rate, so that a copy lasts for seconds.
    let arguments = vec!["--checkpoint-bytes-per-second-max".into(), (1 << 20).to_string()];
    let mut deployment = Deployment { arguments, ..Deployment::new(2, NOTES) };
    deployment.disks = vec![SmallDisk::mount(&deployment.test_dir.path("node-2"), DISK_SIZE)];
    // One log segment takes half of that disk.
    let config = deployment.test_dir.write("vivarium.toml", "[storage]\nreserve_bytes = 0\n");
    deployment.arguments.extend(["--config".into(), config]);
    let cluster = Cluster::bootstrap(deployment);
    cluster.serve(cluster.join(1));
    until("all vote", || (cluster.voters(1).len() == 3).then_some(()));
    cluster.spread(1);
    let create =
        "mutation ($name: String!, $text: JSON!) { putKv(bucket: \"b\", key: $name, value: $text) { __typename } }";
    let text = "x".repeat(60_000);
    for key in 0..150 {
        cluster.with(1, |server| server.data(create, json!({ "name": key.to_string(), "text": text })));
    }

    succeed(&["cluster", "shards", "--replicas", "3", "--url", &cluster.url(1)]);
    until("node 2 has a part of a copy", || {
        let node = cluster.shards(1)["nodes"][1].take();
        (node["copying"] != json!([]) && node["copiedBytes"].as_str()? != "0").then_some(())
    });
    cluster.deployment.disks[0].fill();
    until("the node ends", || cluster.has_ended(2).then_some(()));
    let (status, message) = cluster.take(2).end();
    assert_eq!(status.code(), Some(7), "{message}");
    assert!(message.contains("No space left") && !message.contains("panicked"), "{message}");
    cluster.leader(&[1, 3]);
    assert_eq!(cluster.shards(1)["settled"], false);

    cluster.deployment.disks[0].empty();
    cluster.serve(2);
    let writers = cluster::Load::new(&cluster);
    let held = || -> Option<usize> {
        cluster.shards(1)["nodes"].as_array()?.iter().map(|node| node["holds"].as_array().map(Vec::len)).sum()
    };
    writers.during(1, || {
        // Six slow copies remain, and each has its own time limit.
        let mut before = 0;
        while before < 64 * REPLICAS {
            before = until("a copy ends", || held().filter(|now| *now > before));
        }
        cluster.settle(REPLICAS);
    });
    writers.assert_kept(&[1, 2, 3]);
    for key in 0..150 {
        assert_eq!(cluster.with(2, |server| server.get(&format!("/kv/b/{key}"), None)).json(), json!(text), "{key}");
    }
    cluster.stop_and_check(&[1, 2, 3]);
}

/// Starts a node that will not become ready, and calls `meanwhile` once it has logged `words`.
fn while_stuck<T>(cluster: &Cluster, number: usize, words: &str, meanwhile: impl FnOnce() -> T) -> T {
    struct Killed(std::process::Child);
    impl Drop for Killed {
        fn drop(&mut self) {
            let _ = self.0.kill().and_then(|()| self.0.wait());
        }
    }
    let (log, mut command) = (cluster.deployment.test_dir.path("stuck.log"), vivarium());
    command.args(["serve", "--data", &cluster.data(number), "--cluster-listen", &cluster.listen(number)]);
    command.args(["--listen", "127.0.0.1:0"]).stderr(std::fs::File::create(&log).unwrap());
    let _node = Killed(command.spawn().unwrap());
    until(words, || std::fs::read_to_string(&log).ok()?.contains(words).then_some(()));
    meanwhile()
}

#[test]
fn the_only_replica_of_a_shard_resumes_after_a_start_without_its_log() {
    let cluster = Cluster::bootstrap(Deployment::new(3, NOTES));
    let load = cluster::Load::new(&cluster);
    (0..30).for_each(|number| load.write(number, 1));
    cluster.spread(1);
    let folder = std::path::PathBuf::from(cluster.data(2));
    let unmounted = cluster.deployment.test_dir.path("unmounted");
    cluster.take(2).stop();
    std::fs::rename(folder.join("log"), &unmounted).unwrap();
    while_stuck(&cluster, 2, "delete the file `replacement`", || ());
    std::fs::rename(unmounted, folder.join("log")).unwrap();
    std::fs::remove_file(folder.join("replacement")).unwrap();
    cluster.serve(2);
    cluster.ready(2);
    cluster.settle(1);
    load.assert_kept(&[1, 2, 3]);
}

#[test]
fn shards_whose_only_replica_cannot_apply_the_log_are_reported_unavailable() {
    let cluster = Cluster::bootstrap(Deployment::new(3, NOTES));
    cluster.spread(1);
    let notes = Vec::from_iter((0..300).map(|number| json!({ "number": number, "text": "x".repeat(2_000) })));
    let create = "mutation ($notes: [NoteCreate!]!) { createNotes(data: $notes) { affectedCount } }";
    cluster.with(1, |server| server.data(create, json!({ "notes": notes })));
    cluster.remove(3, 1);
    cluster.settle(1);
    cluster.take(2).stop();
    std::fs::remove_dir_all(std::path::Path::new(&cluster.data(2)).join("store")).unwrap();
    let shards = while_stuck(&cluster, 2, "store back, or restore a backup", || cluster.shards(1));
    assert_eq!(shards["underReplicated"], shards["nodes"][1]["holds"], "{shards}");
}
