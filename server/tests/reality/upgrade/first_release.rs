//! Features that the first release lacks are refused until its last node is upgraded.

use super::{older_release, restart_with};
use crate::NODES;
use crate::harness::cluster::{self, Cluster, Deployment, until};
use crate::harness::{BINARY, NOTES, Server, fail, run};
use serde_json::json;

#[test]
#[ignore = "needs an earlier release: make upgrade"]
fn a_conversion_waits_for_the_last_node_of_the_older_release() {
    let cluster = Cluster::bootstrap(Deployment { binary: older_release(), ..Deployment::new(NODES, NOTES) });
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
#[ignore = "needs an earlier release: make upgrade"]
fn a_new_folder_waits_for_older_members_and_replaces_its_node_through_an_upgraded_one() {
    let cluster = Cluster::bootstrap(Deployment { binary: older_release(), ..Deployment::new(NODES, NOTES) });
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
#[ignore = "needs an earlier release: make upgrade"]
fn shards_wait_for_the_last_node_of_the_older_release_which_then_cannot_return() {
    let old = older_release();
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
        assert!(report.contains("Node 4 is unreachable, or runs a release without shards"), "{report}");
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
