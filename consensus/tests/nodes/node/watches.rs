//! `Node::changed` on a running node.

use super::fixture::*;
use futures_util::FutureExt;
use futures_util::future::join;
use std::pin::pin;
use vivarium_consensus::{Node, ReadSet};
use vivarium_storage::Version;
use vivarium_storage::engine::Scan;

async fn scanned(node: &Node) -> (Version, ReadSet) {
    let mut transaction = begin(node).await;
    rows(&mut transaction, Scan { range: range("a", "c"), reverse: false, limit: 9 }).await;
    (transaction.version(), transaction.into_reads())
}

#[tokio::test]
async fn a_watch_fires_once_a_write_into_its_reads_is_readable() {
    let (_dir, node) = new_node().await;
    let held = node.store().unwrap().snapshots_held();
    let (since, reads) = scanned(&node).await;
    let mut woken = pin!(node.changed(reads.clone(), since).then(|()| read(&node, "b")));
    for outside in ["c", "d"] {
        write(&node, outside, "1").await;
        assert!(woken.as_mut().now_or_never().is_none());
    }
    assert_eq!((node.watches(), node.store().unwrap().snapshots_held()), (1, held));
    assert_eq!(join(woken, write(&node, "b", "1")).await.0.as_deref(), Some("1"));
    assert!(node.changed(reads, since).now_or_never().is_some(), "a late registration fires at once");
    assert_eq!(node.watches(), 0);
}

#[tokio::test]
async fn no_watch_waits_across_a_restart() {
    let (dir, node) = new_node().await;
    let (before, _) = scanned(&node).await;
    write(&node, "b", "1").await;
    let (since, reads) = scanned(&node).await;
    join(node.changed(reads.clone(), since), node.close()).await.1.unwrap();
    assert!(node.changed(reads.clone(), since).now_or_never().is_some());
    drop(node);
    let node = open(dir.path()).await;
    assert!(node.changed(reads.clone(), before).now_or_never().is_some());
    assert!(node.changed(reads, since).now_or_never().is_none());
    assert_eq!(node.watches(), 0, "a dropped watch is removed");
}
