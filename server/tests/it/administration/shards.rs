//! `cluster shards` and `cluster remove` on a cluster with more nodes than replicas.

use crate::harness::cluster::{Cluster, Deployment, Load, until};
use crate::harness::{NOTES, vivarium};
use crate::instance::{Instance, Invocation, cli, column};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::process::Stdio;

fn at(cluster: &Cluster, node: usize, line: &str) -> Invocation {
    cli(&cluster.deployment.test_dir, line).env("VIVARIUM_URL", &cluster.url(node))
}

/// How many shards each node has in a list such as `holds`.
fn counts(shards: &Value, list: &str) -> Vec<usize> {
    shards["nodes"].as_array().unwrap().iter().map(|node| node[list].as_array().unwrap().len()).collect()
}

#[test]
fn unusable_numbers_of_replicas_are_refused_with_the_reason() {
    let instance = Instance::open();
    assert_eq!(counts(&instance.cli("cluster shards --wait").json(), "holds"), [64]);
    instance.cli("cluster shards --replicas 4").fail(2, "no more failures than 3");
    instance.cli("cluster shards --replicas 1").fail(4, "--force");
    instance.cli("cluster shards --replicas 3").fail(4, "--cluster-listen");
    instance.cli("cluster shards --pause").fail(4, "no shards move");
    instance.cli("cluster shards --pause --resume").fail(2, "cannot be used with");
    let ask = |query: String| instance.server.post("/admin/graphql", None, &json!({ "query": query })).json();
    for replicas in [2, 4, 0, -1, 259] {
        let answer =
            ask(format!("mutation {{ setReplicas(replicas: {replicas}) {{ ... on RefusedChange {{ reason }} }} }}"));
        assert!(answer["data"]["setReplicas"]["reason"].as_str().unwrap().ends_with("1, 3, 5 or all."), "{answer}");
    }
    let surveys: String = (0..20).map(|alias| format!("s{alias}: shards {{ settled }} ")).collect();
    assert!(ask(format!("{{ {surveys} }}"))["errors"][0]["message"].as_str().unwrap().contains("complex"));
}

#[test]
fn shards_follow_zones_pause_and_return_to_all_nodes_with_an_audit_trail() {
    let cluster = Cluster::bootstrap(Deployment { zones: &["a", "b", "c"], ..Deployment::new(3, NOTES) });
    let key = at(&cluster, 1, "key create admin --role admin").succeed();
    let run = |node, line| at(&cluster, node, line).key(&key);
    assert_eq!(counts(&run(2, "cluster shards --replicas 3 --wait").json(), "holds"), [64; 3]);
    run(2, "cluster shards --pause").succeed();
    assert!(run(2, "cluster add --zone a").json()["serve"].as_str().unwrap().ends_with("--zone a"));
    cluster.serve(cluster.join(1));
    cluster.ready(4);
    run(4, "cluster shards --wait").fail(4, "--resume");
    run(2, "cluster remove 3").fail(4, "paused");

    let shards = run(4, "cluster shards --resume --wait").json();
    assert_eq!(column(&shards["nodes"], "zone"), ["a", "b", "c", "a"]);
    assert_eq!(counts(&shards, "holds"), [32, 64, 64, 32]);
    let metrics = cluster.with(1, |server| server.get("/metrics", Some(&key)));
    for line in ["held 32", "target 32", "copying 0", "deleting 0", "replicas 3", "paused 0"] {
        assert!(metrics.text().contains(&format!("vivarium_shards_{line}\n")), "{line}: {}", metrics.text());
    }
    assert_eq!(counts(&run(3, "cluster shards --replicas all --wait").json(), "holds"), [64; 4]);
    let rows = run(1, "audit --cluster").json();
    let actions: Vec<_> = column(&rows, "action").into_iter().filter(|action| action.starts_with("shards.")).collect();
    assert_eq!(actions, ["shards.replicas", "shards.resume", "shards.pause", "shards.replicas"]);
    let removals = rows.as_array().unwrap().iter().filter(|row| row["action"] == "member.remove");
    let details: Vec<_> = removals.map(|row| row["detail"].as_str().unwrap()).collect();
    assert!(
        matches!(details[..], [refusal, "requested for node 3"] if refusal.starts_with("refused: ")),
        "{details:?}"
    );
}

#[test]
fn the_last_copy_of_a_shard_cannot_leave_and_a_drain_outlives_its_command() {
    // The lowest rate, so that a drain lasts for seconds.
    let arguments = vec!["--checkpoint-bytes-per-second-max".into(), (1 << 20).to_string()];
    let cluster = Cluster::bootstrap(Deployment { arguments, ..Deployment::new(3, NOTES) });
    cluster.spread(1);
    let writers = Load::new(&cluster);
    (0..30).for_each(|number| writers.write(number, 0));
    let nodes = at(&cluster, 1, "cluster shards").json()["nodes"].take();
    let written: Vec<u64> = column(&nodes, "writtenRows").iter().map(|rows| rows.parse().unwrap()).collect();
    assert!(written.iter().all(|rows| *rows > 0) && written.iter().sum::<u64>() >= 30, "{written:?}");

    cluster.take(3).kill();
    cluster.leader(&[1, 2]);
    let (table, advice) = at(&cluster, 1, "cluster shards").exit(0);
    assert!(table.ends_with("unreachable") && advice.contains("No reachable node has shards"), "{table}\n{advice}");
    at(&cluster, 1, "cluster remove 3").fail(4, "No node but node 3");
    at(&cluster, 1, "query {notes{nodes{text}}}").fail(4, "replicas");
    at(&cluster, 1, "export --collection Note").fail(4, "replicas");
    at(&cluster, 1, "expiry status").fail(4, "replicas");
    // A start whose schema file needs the missing shards waits for them.
    assert!(cluster.take(2).stop().0.success());
    let (data, listen) = (cluster.data(2), cluster.listen(2));
    let schema =
        cluster.deployment.test_dir.write("next.graphql", &NOTES.replace("text: String!", "text: String! @index"));
    let waiting = crate::harness::Server::start(&["--data", &data, "--cluster-listen", &listen, "--schema", &schema]);
    while !waiting.await_log("waiting for the cluster").contains("too few replicas") {}
    cluster.serve(3);
    waiting.await_log("caught up with the cluster");
    assert!(waiting.stop().0.success());
    cluster.serve(2);
    cluster.ready(2);
    cluster.settle(1);

    let value = json!("x".repeat(60_000)).to_string();
    for key in 0..150 {
        let reply = cluster.with(1, |server| server.request("PUT", &format!("/kv/b/{key}"), &[], value.as_bytes()));
        assert_eq!(reply.status, 201, "{}", reply.text());
    }
    let mut command = vivarium();
    let mut command =
        command.args(["cluster", "remove", "3", "--url", &cluster.url(1)]).stderr(Stdio::piped()).spawn().unwrap();
    let first = BufReader::new(command.stderr.take().unwrap()).lines().next().unwrap().unwrap();
    command.kill().unwrap();
    command.wait().unwrap();
    assert!(first.starts_with("Node 3 is handing over its shards"), "{first}");
    until("the drained node ends", || cluster.has_ended(3).then_some(()));
    let metrics = cluster.with(1, |server| server.get("/metrics", None));
    let copied: u64 = metrics.metric("vivarium_shards_copied_bytes").unwrap();
    assert!(copied > 60_000, "{copied}");
    cluster.remove(2, 2);
    at(&cluster, 1, "cluster remove 1").exit(4);
    writers.assert_kept(&[1]);
    assert_eq!(counts(&at(&cluster, 1, "cluster shards --wait").json(), "holds"), [64]);
    cluster.stop_and_check(&[1]);
}

#[test]
fn a_missing_node_shows_in_metrics_and_the_check_and_its_replacement_is_ready_with_its_shards() {
    let cluster = Cluster::start(4);
    let writers = Load::new(&cluster);
    (0..10).for_each(|number| writers.write(number, 0));
    at(&cluster, 1, "cluster shards --replicas 3 --check --wait --timeout 1m").succeed();
    let await_gauges = |lacking: usize| {
        let lines = [format!("_shards_under_replicated {lacking}\n"), "_shards_unavailable 0\n".to_owned()];
        until("the gauges follow", || {
            let metrics = cluster.with(2, |server| server.get("/metrics", None));
            lines.iter().all(|line| metrics.text().contains(line.as_str())).then_some(())
        });
    };
    cluster.take(4).kill();
    cluster.leader(&[1, 2, 3]);
    await_gauges(48);
    at(&cluster, 1, "cluster shards --check --wait --timeout 1s").fail(1, "Node 4 is unreachable");

    // This drain cannot end, because node 4 has to copy.
    std::thread::scope(|scope| {
        scope.spawn(|| at(&cluster, 1, "cluster remove 3").fail(4, "was cancelled"));
        until("the drain begins", || (cluster.shards(2)["nodes"][2]["leaving"] == true).then_some(()));
        at(&cluster, 2, "cluster remove 3 --cancel").succeed();
    });
    at(&cluster, 2, "cluster remove 9 --cancel").fail(4, "no node 9");

    at(&cluster, 1, "cluster shards --pause").succeed();
    cluster.replace_volume(4);
    until("the new node serves, and says why it is not ready", || {
        let probe = cluster.with(4, |server| server.get("/health/ready", None));
        assert_eq!(probe.status, 503);
        probe.text().contains("moves are paused").then_some(())
    });
    (1..=3).for_each(|node| cluster.ready(node));
    at(&cluster, 4, "cluster shards --check").fail(1, "too few replicas");
    at(&cluster, 2, "cluster remove 4 --cancel").fail(4, "already removed");
    at(&cluster, 1, "cluster shards --resume").succeed();
    cluster.ready(4);
    assert!(counts(&cluster.shards(4), "holds")[3] >= 48);
    assert_eq!(counts(&at(&cluster, 3, "cluster shards --check --wait --timeout 1m").json(), "holds"), [48; 4]);
    await_gauges(0);
    writers.assert_kept(&[4]);
}
