//! A background task that keeps failing shows in the log and in a metric.

use crate::harness::TestDir;
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency, Node, NodeOptions};
use vivarium_storage::runtime::{Runtime, now};
use vivarium_storage::{MetaKind, Space, StoreOptions, WalOptions};

/// Gives the database `main` a cell that no release can decode, where its queue of jobs has its state.
async fn damage_the_queue(dir: &TestDir) {
    let (store, wal) = (StoreOptions::default(), WalOptions::default());
    let options = NodeOptions { dir: dir.path("data"), store, wal, runtime: Runtime::system(), cluster: None };
    let node = Node::open(options).await.unwrap();
    let deadline = now() + Duration::from_secs(60);
    let mut transaction = node.begin(Consistency::Strong, deadline).await.unwrap();
    transaction.put(Space::Meta, [MetaKind::Job as u8, 0, 0, 0, 1, 0].into(), b"damaged".to_vec());
    transaction.commit(CommitOptions::default(), deadline).await.unwrap();
    node.close().await.unwrap();
}

#[test]
fn a_task_that_keeps_failing_is_logged_once_and_counted_each_time() {
    let dir = TestDir::new();
    assert!(dir.serve().stop().0.success());
    tokio::runtime::Runtime::new().unwrap().block_on(damage_the_queue(&dir));

    let server = dir.serve();
    let line = server.await_log("a background task keeps failing");
    for words in ["WARN", "jobs", "main", "metadata"] {
        assert!(line.contains(words), "{line}");
    }
    let failures = |task: &str| {
        let series = format!("vivarium_background_failures_total{{task=\"{task}\"}}");
        server.get("/metrics", None).metric::<u64>(&series).unwrap()
    };
    let at_the_warning = failures("jobs");
    assert!(at_the_warning > 1);
    crate::harness::cluster::until("it fails again", || (failures("jobs") > at_the_warning + 1).then_some(()));
    assert_eq!(failures("expiry"), 0);
    let (_, rest) = server.stop();
    assert!(!rest.contains("keeps failing"), "{rest}");
}
