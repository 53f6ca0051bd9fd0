//! Copies across a restart, and on shards.

use super::*;
use crate::schema_change::cluster::Cluster;
use vivarium_consensus::shards::Replicas;
use vivarium_consensus::{Node, NodeOptions};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DataFolder, StoreOptions, WalOptions};

#[tokio::test]
async fn a_copy_resumes_an_hour_later_because_it_holds_its_history() {
    let dir = tempfile::tempdir().unwrap();
    let open = async |hours: u8| {
        let runtime = Runtime::seeded(hours.into());
        runtime.skew(i64::from(hours) * 3_600_000_000);
        let (store, wal) = (StoreOptions::default(), WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() });
        let node = Node::open(NodeOptions { dir: dir.path().into(), store, wal, runtime, cluster: None });
        Databases::new(node.await.unwrap(), Default::default())
    };
    let databases = open(0).await;
    apply(databases.main(), BLOG).await;
    fill(databases.main()).await;
    let (before, filled) = (everything(databases.main()).await, newest(databases.main()));
    let begun = halfway(&databases, "twin", "main").await;
    mutate(databases.main(), "deletePost(by: { number: 6 })").await;
    databases.main().node().close().await.unwrap();
    drop(databases);
    until("the folder is released", async || DataFolder::open(dir.path()).is_ok()).await;

    let databases = open(1).await;
    until("history ends", async || databases.main().node().store().unwrap().snapshot().watermark() >= filled).await;
    let twin = finish(&databases, "twin").await;
    assert_eq!((twin.id(), everything(&twin).await), (begun.id, before));
}

#[tokio::test]
async fn two_nodes_that_each_lack_shards_can_both_work_on_a_copy() {
    let cluster = Cluster::of(2).await;
    let [one, two] = [1, 2].map(|node| Databases::new(cluster.nodes[&node].node().clone(), Default::default()));
    apply(one.main(), BLOG).await;
    one.main().node().set_replicas(Replicas::One, soon()).await.unwrap();
    let lacks_shards = |it: &Databases| !it.main().node().store().unwrap().snapshot().holdings().is_complete();
    until("both give up shards", async || lacks_shards(&one) && lacks_shards(&two)).await;
    fill(one.main()).await;
    start(&two, "twin", of("main")).await.unwrap();
    assert_eq!(state(&one, "twin").await, CopyState::Unfinished);
    let (here, there) = tokio::join!(finish(&one, "twin"), finish(&two, "twin"));
    assert_eq!((here.id(), everything(&here).await), (there.id(), everything(one.main()).await));
}
