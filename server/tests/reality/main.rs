//! Real processes on real disks and, where the machine allows it, real networks, with faults injected while clients
//! work. Every call is recorded, and the simulation's checkers check the history. See CONTRIBUTING.md for the long run.

#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a test may panic, and says what it does")]

mod client;
mod disks;
#[path = "../harness/mod.rs"]
mod harness;
mod lost_data;
mod nemesis;
mod recorder;
mod replacement;
mod run;
mod shards;
mod sql;
mod upgrade;
#[path = "../it/sql/client.rs"]
#[allow(dead_code, reason = "these tests use a part of it")]
mod wire;

use harness::certificates::Authority;
use harness::cluster::{Cluster, Deployment, until};
use harness::disk::SmallDisk;
use harness::network::Network;
use harness::slow::SlowDisks;
use nemesis::Fault;
use recorder::{Caller, HistoryGuard, Recorder};
use run::{DONE_MIN, Load, MIXED, Run, SQL_APPEND, SQL_LEDGER, TASKS};
use serde_json::Value;
use std::time::{Duration, Instant};
use vivarium_simtests::answer::Disk;
use vivarium_simtests::history::{End, History};
use vivarium_simtests::rng::Rng;
use vivarium_simtests::workload::task::Task;
use vivarium_simtests::workload::{Action, Reply, Step, Workload};

const NODES: usize = 3;

/// Small files: logs are shortened and memtables flushed within a run, so that a node that was down needs a snapshot.
const CONFIG: &str = "[storage]\nsegment_bytes = 8192\nlog_segments_kept = 0\nmemtable_bytes = 131072\n";

/// A value that no client writes.
const NEVER_WRITTEN: u64 = 987_654;

/// A history this long has every kind of answer that is altered.
const ALTERED_HISTORY_CALLS: u64 = 500;

/// Room for much more than a run writes.
const DISK_SIZE: &str = "128m";

/// The open file limit of a constrained node, as low as some systems set for a service.
const FILES_MAX: usize = 256;

fn deployment(load: Load) -> Deployment {
    let mut deployment = Deployment::new(NODES, load.schema());
    let config = deployment.test_dir.write("vivarium.toml", CONFIG);
    deployment.has_sql = load.has_sql();
    deployment.arguments = vec!["--config".into(), config];
    deployment
}

/// Mounts a small disk for each node.
fn mount_disks(deployment: &mut Deployment) {
    let mount = |node| SmallDisk::mount(&deployment.test_dir.path(&format!("node-{node}")), DISK_SIZE);
    deployment.disks = (1..=deployment.nodes).map(mount).collect();
}

/// As [`mount_disks`], for nodes that keep no reserve, and so write until their disk is full.
fn mount_disks_without_reserve(deployment: &mut Deployment) {
    deployment.test_dir.write("vivarium.toml", &format!("{CONFIG}reserve_bytes = 0\n"));
    mount_disks(deployment);
}

/// Machines with few open files, whose fsyncs can be delayed.
fn constrained_deployment(load: Load) -> Deployment {
    Deployment { slow_disks: Some(SlowDisks::new()), files_max: Some(FILES_MAX), ..deployment(load) }
}

/// Injects each fault once; the lists run concurrently.
fn break_and_check(deployment: Deployment, load: Load, seed: u64, lists: &[&[Fault]]) {
    run_and_check(deployment, load, seed, |cluster, recorder| inject_all(cluster, recorder, seed, lists));
}

fn inject_all(cluster: &Cluster, recorder: &Recorder, seed: u64, lists: &[&[Fault]]) {
    std::thread::scope(|scope| {
        for (number, list) in lists.iter().enumerate() {
            let mut rng = Rng::stream(seed, &format!("nemesis/{number}"));
            scope.spawn(move || nemesis::inject(cluster, recorder, list, &mut rng));
        }
    });
}

/// A whole run: clients work during `scenario`; then an audit, SIGKILL of all nodes, another audit, and the checkers.
fn run_and_check(deployment: Deployment, load: Load, seed: u64, scenario: impl FnOnce(&Cluster, &Recorder)) {
    let recorder = Recorder::new(&format!("{}-{seed}", load.name));
    let disk = if deployment.disks.is_empty() { Disk::Sound } else { Disk::Small };
    let cluster = Cluster::bootstrap(deployment);
    let _history_guard = HistoryGuard(&recorder);
    recorder.note(&format!("{} clients of each of {:?}, seed {seed}", load.clients, load.workloads));
    let run = Run { cluster: &cluster, recorder: &recorder, load, seed, disk };
    run.during(|| {
        // Faults can only lose what was acknowledged before them.
        run.await_done(DONE_MIN);
        scenario(&cluster, &recorder);
        run.recover();
    });
    run.probe(0);
    run.audit();
    power_cycle(&cluster, &recorder);
    run.recover();
    run.audit();
    run.check();
    let members = cluster.members();
    cluster.stop_and_check(&members);
}

fn power_cycle(cluster: &Cluster, recorder: &Recorder) {
    let servers: Vec<_> = cluster.members().into_iter().map(|node| (node, cluster.take(node))).collect();
    for (node, server) in servers {
        recorder.kill(node, server);
    }
    for node in cluster.members() {
        cluster.serve(node);
    }
}

#[test]
fn killed_paused_and_restarted_nodes_do_what_the_model_says_with_one_of_everything() {
    break_and_check(deployment(MIXED), MIXED, 1, &[&nemesis::PROCESSES]);
}

#[test]
#[ignore = "make long"]
fn long_killed_paused_and_restarted_nodes_with_certificates_are_strictly_serializable() {
    let deployment = Deployment { authority: Some(Authority::new()), ..deployment(TASKS) };
    break_and_check(deployment, TASKS, 2, &[&nemesis::PROCESSES]);
}

#[test]
#[ignore = "make long"]
fn long_sql_sessions_that_append_to_lists_are_strictly_serializable() {
    break_and_check(deployment(SQL_APPEND), SQL_APPEND, 9, &[&nemesis::PROCESSES]);
}

#[test]
#[ignore = "make long"]
fn long_sql_sessions_keep_their_locks_references_and_sequences() {
    break_and_check(deployment(SQL_LEDGER), SQL_LEDGER, 10, &[&nemesis::PROCESSES]);
}

#[test]
#[ignore = "make long"]
fn long_slow_disks_and_idle_connections_stop_no_node() {
    break_and_check(constrained_deployment(TASKS), TASKS, 6, &[&nemesis::RESOURCES]);
}

#[test]
#[ignore = "make long"]
fn long_wiped_restored_and_unmounted_folders_lose_nothing_acknowledged() {
    break_and_check(deployment(TASKS), TASKS.stretched(2), 7, &[&nemesis::FOLDERS]);
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_partitioned_nodes_are_strictly_serializable() {
    let network = Network::create(NODES);
    let deployment = Deployment { network: Some(network), ..deployment(TASKS) };
    break_and_check(deployment, Load { name: "partition", ..TASKS }, 3, &[&nemesis::NETWORKS]);
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_a_full_disk_stops_only_its_node_until_there_is_space() {
    let mut deployment = deployment(MIXED);
    mount_disks_without_reserve(&mut deployment);
    let recorder = Recorder::new("full-disk");
    let cluster = Cluster::bootstrap(deployment);
    let _history_guard = HistoryGuard(&recorder);
    let run = Run { cluster: &cluster, recorder: &recorder, load: MIXED, seed: 4, disk: Disk::Faulty };
    run.during(|| {
        let leader = cluster.leader(&[1, 2, 3]);
        fill_and_empty(&cluster, &recorder, if leader == 1 { 2 } else { 1 });
        fill_and_empty(&cluster, &recorder, cluster.leader(&[1, 2, 3]));
        run.recover();
    });
    run.probe(0);
    run.audit();
    run.check();
    cluster.stop_and_check(&[1, 2, 3]);
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_a_disk_that_fills_before_catch_up_stops_the_node_with_the_same_message() {
    let mut deployment = deployment(TASKS);
    mount_disks(&mut deployment);
    let cluster = Cluster::bootstrap(deployment);
    for node in 1..=NODES {
        assert!(cluster.take(node).stop().0.success());
    }
    // It waits for its peers; as soon as one is up, it must write a vote.
    cluster.serve(1);
    cluster.deployment.disks[0].fill();
    cluster.serve(2);
    until("the node ends", || cluster.has_ended(1).then_some(()));
    let (status, message) = cluster.take(1).end();
    assert_eq!(status.code(), Some(7), "{message}");
    assert!(message.contains("The node stopped by itself") && message.contains("No space left"), "{message}");
    cluster.deployment.disks[0].empty();
    cluster.serve(1);
    cluster.serve(3);
    for node in 1..=NODES {
        cluster.ready(node);
    }
    cluster.stop_and_check(&[1, 2, 3]);
}

/// Fills a node's disk: the node exits with a reason and cannot restart, while the others continue. Then frees the
/// space.
fn fill_and_empty(cluster: &Cluster, recorder: &Recorder, node: usize) {
    let others: Vec<usize> = (1..=NODES).filter(|other| *other != node).collect();
    recorder.note(&format!("the disk of node {node} is filled; node {} leads", cluster.leader(&[1, 2, 3])));
    cluster.deployment.disks[node - 1].fill();
    until("the node ends", || cluster.has_ended(node).then_some(()));
    let (status, message) = cluster.take(node).end();
    recorder.note(&format!("node {node} ended: {status}"));
    assert_eq!(status.code(), Some(7), "{message}");
    assert!(message.contains("No space left") && !message.contains("panicked"), "{message}");
    let done = recorder.done();
    until("the others go on", || (recorder.done() > done + 30).then_some(()));
    recorder.note(&format!("the others went on, node {} leads", cluster.leader(&others)));
    let (status, message) = cluster.try_serve(node).expect_err("no node opens on a full disk");
    assert_eq!(status.code(), Some(5), "{message}");
    assert!(message.contains("No space left") && !message.contains("panicked"), "{message}");
    cluster.deployment.disks[node - 1].empty();
    cluster.serve(node);
    cluster.ready(node);
    recorder.note(&format!("node {node} is back"));
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_an_isolated_leader_answers_no_read_and_no_write_while_another_one_leads() {
    let network = Network::create(NODES);
    let cluster = Cluster::bootstrap(Deployment { network: Some(network), ..deployment(TASKS) });
    let network = cluster.deployment.network.as_ref().unwrap();
    let old = cluster.leader(&[1, 2, 3]);
    let others: Vec<usize> = (1..=NODES).filter(|node| *node != old).collect();
    for other in &others {
        network.cut(old, *other);
        network.cut(*other, old);
    }
    let recorder = Recorder::new("cut-off");
    let _history_guard = HistoryGuard(&recorder);
    let caller = Caller { client: 1, patience: Duration::from_secs(30), disk: Disk::Sound };
    let step = |number: u64| Step::at_once(Some(number.to_string()), Workload::Set.probe(number));
    let read = Step::at_once(None, Action::Task(Task::ReadMembers));
    // Before it steps down: no other node receives what it accepts now.
    let (endpoint, first) = (cluster.endpoint(old).unwrap(), step(1));
    let early = std::thread::scope(|scope| {
        let early = scope.spawn(|| recorder.call(&endpoint, caller, &first));
        let successor = cluster.leader(&others);
        recorder.note(&format!("node {successor} leads, node {old} did"));
        let end = recorder.call(&cluster.endpoint(successor).unwrap(), caller, &step(2));
        assert!(matches!(end, End::Done { .. }), "{end:?}");
        let end = recorder.call(&endpoint, caller, &read);
        assert!(matches!(&end, End::Lost(reason) if reason.contains("UNAVAILABLE")), "{end:?}");
        early.join().unwrap()
    });
    recorder.note(&format!("the write that the old leader took ended as {early:?}"));
    assert!(matches!(early, End::Lost(_)), "{early:?}");
    assert_eq!(cluster.agreed_leader(&[1, 2, 3]), None, "the old leader knows no leader");
    network.heal();
    // The old leader may take 3 s to reconnect, and a call waits only 2 s for a node to find its leader.
    cluster.converge();
    recorder.note("all have caught up with the new leader");
    // The idempotency key shows whether it took effect; after this it certainly has.
    for step in [&first, &read] {
        let end = recorder.call(&endpoint, caller, step);
        assert!(matches!(end, End::Done { .. }), "{end:?}");
    }
    recorder.note("the old leader answers again");
    recorder.with_history(|history| run::check(history)).unwrap();
    cluster.stop_and_check(&[1, 2, 3]);
}

/// Runs rounds until the time is up, each with its own seed: all faults, two at a time, and in every fifth round
/// disks that hang and fill. Half of the rounds have shards, and end with a replacement of all nodes. `VIVARIUM_BINARY`
/// names another build for the nodes, such as a release. With `VIVARIUM_REALITY_REGIONS=1` the nodes are in three
/// regions, which are 30, 120 and 150 ms apart.
#[test]
#[ignore = "needs root, and runs as long as VIVARIUM_REALITY_SECONDS says, from seed VIVARIUM_REALITY_SEED: make reality"]
fn rounds_for_as_long_as_is_asked() {
    let number = |name: &str, otherwise| std::env::var(name).map_or(otherwise, |text| text.parse().unwrap());
    let duration = Duration::from_secs(number("VIVARIUM_REALITY_SECONDS", 60));
    let since = Instant::now();
    for seed in number("VIVARIUM_REALITY_SEED", 1).. {
        if since.elapsed() >= duration {
            return;
        }
        let load = run::ALL[seed as usize % run::ALL.len()];
        let authority = (seed % 2 == 0).then(Authority::new);
        let has_shards = matches!(seed % 10, 2 | 4 | 5 | 7 | 9);
        let nodes = if has_shards { replacement::NODES } else { NODES };
        let mut deployment =
            Deployment { nodes, network: Some(Network::create(nodes)), authority, ..constrained_deployment(load) };
        mount_disks(&mut deployment);
        if let Ok(binary) = std::env::var("VIVARIUM_BINARY") {
            deployment.binary = binary;
        }
        if number("VIVARIUM_REALITY_REGIONS", 0) != 0 {
            deployment.regions = &["a", "b", "c"];
            deployment.links = Some(["30", "150", "120"]);
        }
        if seed % 5 == 0 {
            disks::round(deployment, load, seed);
            continue;
        }
        // Each turn through the loads gives them other faults.
        let turn = seed / run::ALL.len() as u64;
        let (lists, load): ([&[Fault]; 2], _) = match (seed + turn) % 3 {
            0 => ([&nemesis::DISKS_AND_PROCESSES, &nemesis::NETWORKS], load),
            1 => ([&nemesis::PROCESSES, &nemesis::RESOURCES], load),
            _ => ([&nemesis::FOLDERS, &nemesis::RESOURCES], load.stretched(2)),
        };
        let load = if has_shards { load.stretched(replacement::STRETCH) } else { load };
        run_and_check(deployment, load, seed, |cluster, recorder| {
            if has_shards {
                cluster.spread(replacement::REPLICAS);
            }
            inject_all(cluster, recorder, seed, &lists);
            if has_shards {
                replacement::replace_all(cluster, recorder);
            }
        });
    }
}

/// The checkers reject impossible responses: one response of a real history is altered at a time.
#[test]
fn one_altered_answer_is_found() {
    let cluster = Cluster::bootstrap(Deployment::new(1, TASKS.schema()));
    let recorder = Recorder::new("altered");
    let span = Duration::from_secs(1);
    let run = Run { cluster: &cluster, recorder: &recorder, load: Load { span, ..TASKS }, seed: 5, disk: Disk::Sound };
    run.during(|| run.await_done(ALTERED_HISTORY_CALLS));
    run.audit();
    run.check();
    let found = |what: &str, alter: &dyn Fn(&mut Reply, &mut Option<u64>) -> bool| {
        let mut history = recorder.with_history(|history| History::parse(&history.print())).unwrap();
        // The last of its kind, so no concurrent call could explain it.
        let changed = history.calls.iter_mut().rev().any(|call| match &mut call.end {
            End::Done { reply, version } if call.key.is_none() => alter(reply, version),
            _ => false,
        });
        assert!(changed, "nothing to alter: {what}");
        let violation = run::check(&history).expect_err(what).to_string();
        println!("{what}: {violation}");
        violation
    };
    let message = found("a register that holds what nobody wrote", &|reply, _| {
        let value = reply.data.pointer_mut("/register/value");
        value.map(|value| *value = NEVER_WRITTEN.into()).is_some()
    });
    assert!(message.starts_with("certificate (wrong-answer)") && message.contains("[also linear"), "{message}");
    let message = found("a set without its first member", &|reply, _| {
        let nodes = reply.data.pointer_mut("/members/nodes").and_then(Value::as_array_mut);
        let long = nodes.filter(|nodes| nodes.len() > 20);
        long.map(|nodes| nodes.remove(0)).is_some()
    });
    assert!(message.starts_with("certificate (wrong-answer)") && message.contains("[also set"), "{message}");
    let message = found("a bank with more money", &|reply, _| {
        let accounts = reply.data.pointer_mut("/accounts/nodes").and_then(Value::as_array_mut);
        let all = accounts.filter(|accounts| accounts.len() == 4);
        all.map(|accounts| accounts[0]["balance"] = NEVER_WRITTEN.into()).is_some()
    });
    assert!(message.starts_with("certificate (wrong-answer)") && message.contains("[also bank"), "{message}");
    let message = found("a list without its first entry", &|reply, _| {
        let list = reply.data.pointer_mut("/r0/nodes").and_then(Value::as_array_mut);
        let long = list.filter(|list| list.len() > 2);
        long.map(|list| list.remove(0)).is_some()
    });
    assert!(message.starts_with("certificate (wrong-answer)") && message.contains("[also elle"), "{message}");
    let message = found("a read of what was there before", &|reply, version| {
        let late = reply.data.pointer("/members/nodes/1").is_some();
        if late {
            let earlier = version.map(|version| version - 1_000_000);
            (*version, reply.version) = (earlier, earlier);
        }
        late
    });
    assert!(message.starts_with("certificate"), "{message}");
    cluster.stop_and_check(&[1]);
}
