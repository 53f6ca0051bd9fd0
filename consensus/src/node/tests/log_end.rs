//! The time up to which a strong snapshot has every commit.

use super::*;

async fn complete_through(node: &Node) -> Version {
    let end = node.log_end(soon()).await.unwrap();
    node.begin(Consistency::Strong, soon()).await.unwrap();
    end.complete_through(node.store().unwrap().position())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_is_not_complete_through_a_commit_in_flight() {
    let cluster = Cluster::new().await;
    let node = &cluster.nodes[&cluster.leader(None).await];
    let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
    transaction.put(Space::Index, key("a"), b"1".to_vec());
    cluster.network.drop_appends();
    let mut commit = transaction.commit(CommitOptions::default(), soon());
    // The first poll hands the commit to the driver, which takes requests in order.
    assert!(futures_util::FutureExt::now_or_never(&mut commit).is_none());
    let in_flight = [complete_through(node).await, complete_through(node).await];
    cluster.network.heal();
    let version = commit.await.unwrap().version;
    assert!(in_flight.iter().all(|claimed| *claimed < version), "{in_flight:?} were claimed without {version}");
    assert!(complete_through(node).await >= version);
}
