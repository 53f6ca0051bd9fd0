//! The last release and this one in one cluster. `VIVARIUM_LAST_RELEASE` names the older binary, which `make upgrade` builds.

use super::harness::cluster::{self, Cluster, Deployment, until};
use super::harness::{BINARY, NOTES, Server, fail, run, succeed};
use super::recorder::Recorder;
use super::run::{Load, TASKS};
use super::{NODES, deployment, run_and_check};
use serde_json::json;

/// Calls that clients complete under each leader, in each mix of releases.
const CALLS_PER_LEADER: u64 = 20;

fn last_release() -> String {
    std::env::var("VIVARIUM_LAST_RELEASE").expect("VIVARIUM_LAST_RELEASE names the binary of the last release")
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
#[ignore = "needs the last release: make upgrade"]
fn a_cluster_under_load_goes_up_and_back_node_by_node() {
    let old = last_release();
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
#[ignore = "needs the last release: make upgrade"]
fn a_conversion_waits_for_the_last_node_of_the_older_release() {
    let cluster = Cluster::bootstrap(Deployment { binary: last_release(), ..Deployment::new(NODES, NOTES) });
    let create = r#"mutation { createNote(data: { number: 1, text: "", pair: 7 }) { note { id } } }"#;
    cluster.with(1, |server| server.data(create, json!({})));
    let apply = |sdl: &str| {
        let file = cluster.deployment.test_dir.write("next.graphql", sdl);
        run(&["schema", "apply", &file, "--force", "--url", &cluster.url(1)])
    };
    let read = r#"{ notes(where: { text: { eq: "" } }) { nodes { pair } } }"#;
    let pair = || cluster.with(3, |server| server.data(read, json!({}))["notes"]["nodes"][0]["pair"].take());
    restart_with(&cluster, 1, BINARY);
    restart_with(&cluster, 2, BINARY);

    let indexed = NOTES.replace("text: String!", "text: String! @index");
    assert!(apply(&indexed).status.success(), "the older release knows how to add an index");
    let converted = indexed.replace("pair: Int", "pair: String");
    let refused = apply(&converted);
    let message = String::from_utf8_lossy(&refused.stderr);
    assert!(
        !refused.status.success() && message.to_lowercase().contains("upgrade") && message.contains('3'),
        "{message}"
    );
    assert_eq!(pair(), 7);

    restart_with(&cluster, 3, BINARY);
    until("the conversion is accepted", || apply(&converted).status.success().then_some(()));
    assert_eq!(pair(), "7");
    cluster.stop_and_check(&[1, 2, 3]);
}

#[test]
#[ignore = "needs the last release: make upgrade"]
fn an_older_node_sees_none_of_many_links_that_a_newer_one_deleted() {
    // More than a delete removes one by one when it may write a tombstone.
    const LINKS: usize = 2_500;
    let cluster = Cluster::bootstrap(Deployment { binary: last_release(), ..Deployment::new(NODES, NOTES) });
    restart_with(&cluster, 2, BINARY);
    let data = |node, document: &str| cluster.with(node, |server| server.data(document, json!({})));
    data(2, r#"mutation { createTag(data: { slug: "all" }) { tag { id } } }"#);
    let lines: Vec<_> = (0..LINKS)
        .map(|number| json!({ "number": number, "text": "", "tags": [{ "slug": "all" }] }).to_string())
        .collect();
    succeed(&["import", &cluster.deployment.test_dir.write("Note.jsonl", &lines.join("\n")), "--url", &cluster.url(2)]);
    let tags =
        || data(3, "{ note(by: { number: 2000 }) { tags { totalCount } } }")["note"]["tags"]["totalCount"].take();
    assert_eq!(tags(), 1);
    data(2, r#"mutation { deleteTag(by: { slug: "all" }) { __typename } }"#);
    assert_eq!(tags(), 0);
    cluster.stop_and_check(&[1, 2, 3]);
}

#[test]
#[ignore = "needs the last release: make upgrade"]
fn an_index_that_a_newer_node_builds_has_the_concurrent_writes_of_older_ones() {
    let cluster = Cluster::bootstrap(Deployment { binary: last_release(), ..Deployment::new(NODES, NOTES) });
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
#[ignore = "needs the last release: make upgrade"]
fn each_release_replays_the_mutations_of_the_other() {
    let cluster = Cluster::bootstrap(Deployment { binary: last_release(), ..Deployment::new(NODES, NOTES) });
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

#[test]
#[ignore = "needs the last release: make upgrade"]
fn a_new_folder_waits_for_older_members_and_replaces_its_node_through_an_upgraded_one() {
    let cluster = Cluster::bootstrap(Deployment { binary: last_release(), ..Deployment::new(NODES, NOTES) });
    let query = json!({ "query": "{ cluster { members { address } } }" });
    let view = cluster.with(2, |server| server.post("/admin/graphql", None, &query)).json();
    let members = view["data"]["cluster"]["members"].as_array().unwrap();
    let list: Vec<&str> = members.iter().map(|member| member["address"].as_str().unwrap()).collect();
    cluster.take(1).kill();
    let data = cluster.deployment.test_dir.text("new");
    let new = Server::start(&[
        "--data",
        &data,
        "--cluster-listen",
        list[0],
        "--join",
        &list.join(","),
        "--token",
        &cluster.token,
    ]);
    new.await_log("is a member of an older release");
    restart_with(&cluster, 2, BINARY);
    until("it votes in place of node 1", || cluster.voters(3).iter().eq(["2", "3", "4"]).then_some(()));
}

#[test]
#[ignore = "needs the last release: make upgrade"]
fn shards_wait_for_the_last_node_of_the_older_release_which_then_cannot_return() {
    let old = last_release();
    let cluster = Cluster::bootstrap(Deployment { binary: old.clone(), ..Deployment::new(4, NOTES) });
    let writers = cluster::Load::new(&cluster);
    writers.during(2, || {
        for node in 1..=3 {
            restart_with(&cluster, node, BINARY);
        }
        let url = cluster.url(1);
        let spread = ["cluster", "shards", "--replicas", "3", "--url", &url];
        until("only the older node is named", || {
            fail(4, &spread).contains("upgrade or remove these first: node 4.").then_some(())
        });
        let report = String::from_utf8(run(&["cluster", "shards", "--url", &url]).stderr).unwrap();
        assert!(report.contains("Node 4 does not answer, or runs a release without shards"), "{report}");
        writers.resumes(20);
        restart_with(&cluster, 4, BINARY);
        until("the replicas are accepted", || run(&spread).status.success().then_some(()));
        cluster.settle(3);
    });
    assert!(cluster.take(4).stop().0.success());
    cluster.install(4, &old);
    let (status, message) = cluster.try_serve(4).expect_err("the older release would serve a part as the whole");
    assert_eq!(status.code(), Some(5), "{message}");
    cluster.install(4, BINARY);
    cluster.serve(4);
    cluster.ready(4);
    writers.assert_kept(&[1, 4]);
    cluster.stop_and_check(&[1, 2, 3, 4]);
}
