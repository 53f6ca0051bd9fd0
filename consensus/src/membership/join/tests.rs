//! Joining through a member that is being removed, and with an older release.

use super::*;
use crate::membership::changes::{admit_member, mark_removed};
use crate::membership::fixture::{Cluster, free_address, soon};
use crate::{Node, NodeOptions};
use std::time::Duration;
use vivarium_storage::runtime::timeout;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leaving_last_voter_still_admits_its_successor() {
    let mut old = Cluster::unopened(1 << 20);
    let leaving = old.open(1).await;
    let first = old.address();
    let cluster = ClusterOptions::new(free_address());
    let new =
        NodeOptions { dir: old.path(2), runtime: Runtime::seeded(2), cluster: Some(cluster.clone()), ..old.options(1) };
    let request_id = || join(&new.dir, &cluster, &old.token, &first, &new.runtime, soon());
    assert_eq!(request_id().await.unwrap(), 2);
    // As if the response had been lost.
    std::fs::remove_file(new.dir.join("identity")).unwrap();
    std::fs::remove_file(new.dir.join("peers")).unwrap();
    // The leader's removal check counts only voters; two concurrent removals get past it.
    mark_removed(&leaving.running().unwrap(), 1, soon()).await.unwrap();
    assert_eq!(request_id().await.unwrap(), 2, "it has its number already");
    let successor = Node::open(new.clone()).await.unwrap();
    let reason = timeout(Duration::from_secs(30), leaving.stopped()).await.unwrap();
    assert!(reason.contains("removed"), "{reason}");
    assert_eq!(successor.status().voters, [2]);
    successor.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_release_below_the_required_level_cannot_join() {
    let cluster = Cluster::of(1).await;
    let node = &cluster.nodes[&1];
    let deadline = soon();
    node.require_floor(deadline).await.unwrap();
    let address = free_address();
    let admit = async |level| admit_member(&node.running().unwrap(), [7; 16], &address, level, deadline).await;
    assert!(admit(FeatureLevel(10)).await.unwrap_err().to_string().contains("would misread"));
    assert!(admit(FeatureLevel::FLOOR).await.is_ok());
    node.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_has_at_most_48_members() {
    let cluster = Cluster::of(1).await;
    let node = &cluster.nodes[&1];
    let deadline = now() + Duration::from_secs(60);
    let listeners = [(); 50].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let address = |nth: u8| listeners[usize::from(nth)].local_addr().unwrap().to_string();
    let running = || node.running().unwrap();
    let admit = async |nth| admit_member(&running(), [nth; 16], &address(nth), FeatureLevel::CURRENT, deadline).await;
    for nth in 2..=48 {
        admit(nth).await.unwrap();
    }
    assert_eq!(admit(48).await.unwrap(), 48, "a repeated request adds no member");
    assert!(admit(49).await.unwrap_err().to_string().contains("has 48 nodes, which is the most"));
    node.close().await.unwrap();
}
