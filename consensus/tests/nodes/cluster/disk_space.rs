//! The reserve of one node's disk holds at every node.

use super::fixture::{Cluster, key, read, soon, until, write};
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency, DiskSpace, Error, Node, Result};
use vivarium_storage::{Space, runtime};

/// Writes or deletes one cell, as a client's transaction does.
async fn change(node: &Node, space: Space, name: &str, value: Option<&str>) -> Result<()> {
    let mut transaction = node.begin(Consistency::Strong, soon()).await?;
    match value {
        Some(value) => transaction.put(space, key(name), value.into()),
        None => transaction.delete(space, key(name)),
    }
    transaction.check_reserve().await?;
    transaction.commit(CommitOptions::default(), soon()).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_refuses_writes_while_the_disk_of_another_is_full() {
    let cluster = Cluster::of(2).await;
    let node = &cluster.nodes[&1];
    let set = async |space: DiskSpace| {
        cluster.nodes[&2].set_disk_space(space);
        let heard = || async { node.disk_alarms().get(&2).copied().unwrap_or_default().space == space };
        runtime::timeout(Duration::from_secs(10), until("it is heard", heard)).await.expect("node 1 hears of it");
    };
    let is_refused = |result: Result<()>| matches!(result, Err(Error::DiskFull { node: 2, .. }));
    for name in ["a", "b"] {
        write(node, name, "12").await.unwrap();
    }

    set(DiskSpace::BelowReserve).await;
    assert!(is_refused(change(node, Space::Index, "c", Some("1")).await));
    assert!(is_refused(change(node, Space::Index, "a", Some("34")).await), "its history would grow");
    change(node, Space::Index, "a", Some("1")).await.unwrap();
    change(node, Space::Index, "a", None).await.unwrap();

    set(DiskSpace::Exhausted).await;
    assert!(is_refused(change(node, Space::Index, "b", None).await));
    change(node, Space::Meta, "metadata", Some("1")).await.unwrap();
    assert_eq!(read(node, "b").await.unwrap().as_deref(), Some(&b"12"[..]));
    assert_eq!(read(node, "c").await.unwrap(), None);

    set(DiskSpace::Enough).await;
    change(node, Space::Index, "c", Some("1")).await.unwrap();
}
