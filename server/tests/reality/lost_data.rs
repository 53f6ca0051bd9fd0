//! Faults that destroy data in one node's folder. Each returns once the cluster has all its voters again, so that a
//! majority is always intact.

use super::harness::cluster::{Cluster, post, until};
use super::recorder::Recorder;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// A node that takes longer to describe its cluster is asked again.
const VIEW_TIME_MAX: Duration = Duration::from_secs(2);

/// The store is rebuilt from the log or from a peer. No promise is lost with it, so the node keeps its id.
pub fn wipe_store(cluster: &Cluster, recorder: &Recorder, node: usize) {
    let before = await_voter(cluster, node);
    recorder.kill(node, cluster.take(node));
    remove(cluster, node, &["store"]);
    cluster.serve(node);
    assert_eq!(await_voter(cluster, node), before);
}

/// The node has forgotten its votes, and must return under a new id.
pub fn wipe_log(cluster: &Cluster, recorder: &Recorder, node: usize) {
    let before = await_voter(cluster, node);
    recorder.kill(node, cluster.take(node));
    remove(cluster, node, &["log", "store", "started"]);
    cluster.serve(node);
    let after = await_voter(cluster, node);
    assert_ne!(after, before, "a wiped node votes under its old id");
    recorder.note(&format!("machine {node} was node {before} and is node {after}"));
}

/// The node refuses the empty mount point and leaves it empty.
pub fn unmount(cluster: &Cluster, recorder: &Recorder, node: usize) {
    let (folder, before) = (cluster.data(node), await_voter(cluster, node));
    let disk = format!("{folder}.unmounted");
    recorder.kill(node, cluster.take(node));
    fs::rename(&folder, &disk).unwrap();
    fs::create_dir(&folder).unwrap();
    let (_, message) = cluster.try_serve(node).expect_err("an empty mount point becomes no database");
    assert!(message.contains("cluster init"), "{message}");
    fs::rename(&disk, &folder).expect("the mount point is still empty");
    cluster.serve(node);
    assert_eq!(await_voter(cluster, node), before);
}

/// A leader that holds newer acknowledgements of the node stops it, and it returns under a new id. With any other leader it catches up.
pub fn restore_older_copy(cluster: &Cluster, recorder: &Recorder, node: usize) {
    let folder = cluster.data(node);
    let copy = cluster.deployment.test_dir.text("older-copy");
    recorder.kill(node, cluster.take(node));
    assert!(Command::new("cp").args(["-a", &folder, &copy]).status().unwrap().success());
    cluster.serve(node);
    let before = await_voter(cluster, node);
    recorder.kill(node, cluster.take(node));
    // An entry that only the leader and this node hold could be lost for good: the documented limit of what can be detected.
    for other in (1..=cluster.deployment.nodes).filter(|other| *other != node) {
        until("the other nodes hold every commit", || strong_read(cluster, other));
    }
    fs::remove_dir_all(&folder).unwrap();
    assert!(Command::new("mv").args([&copy, &folder]).status().unwrap().success());
    let exit = cluster.try_serve(node).err().or_else(|| {
        until("the node stops or catches up", || {
            if cluster.has_ended(node) {
                return Some(Some(cluster.take(node).end()));
            }
            strong_read(cluster, node).map(|()| None)
        })
    });
    if let Some((status, message)) = &exit {
        assert!(status.code() == Some(7) && message.contains("older copy"), "{status}: {message}");
        recorder.check_log(node, message);
        cluster.serve(node);
    }
    let after = await_voter(cluster, node);
    assert_eq!(after != before, exit.is_some());
    recorder.note(&format!("machine {node} was node {before} and is node {after}"));
}

fn remove(cluster: &Cluster, node: usize, names: &[&str]) {
    let folder = cluster.data(node);
    let paths = names.iter().map(|name| Path::new(&folder).join(name));
    assert!(Command::new("rm").arg("-rf").args(paths).status().unwrap().success());
}

/// Waits until the machine's node is ready, and every machine has one member, which votes. Returns the node's id.
fn await_voter(cluster: &Cluster, node: usize) -> String {
    until("every machine has a voter", || {
        strong_read(cluster, node).filter(|()| cluster.is_ready(node))?;
        let view = query(cluster, node, "/admin/graphql", "{ cluster { node members { node part } } }")?;
        let (id, members) = (view["cluster"]["node"].as_str()?, view["cluster"]["members"].as_array()?);
        let all_vote =
            members.len() == cluster.deployment.nodes && members.iter().all(|member| member["part"] == "VOTER");
        (all_vote && members.iter().any(|member| member["node"] == id)).then(|| id.to_owned())
    })
}

/// Succeeds once the node has applied all that was committed before the call.
fn strong_read(cluster: &Cluster, node: usize) -> Option<()> {
    query(cluster, node, "/graphql", "{ nodes(ids: []) { id } }").map(drop)
}

fn query(cluster: &Cluster, node: usize, path: &str, document: &str) -> Option<Value> {
    let reply = post(&cluster.endpoint(node)?, path, &[], &json!({ "query": document }), VIEW_TIME_MAX).ok()?;
    let mut response: Value = serde_json::from_slice(&reply.body).ok()?;
    response.get("errors").is_none().then(|| response["data"].take())
}
