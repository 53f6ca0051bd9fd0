//! Which state a restored cluster inherits from its source.

use super::*;
use crate::{CommitOptions, Consistency, Error, IdempotencyKey, Node, Role};
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{Instant, Runtime, now};
use vivarium_storage::{Error as StorageError, Key, KeyRange, Space, StoreOptions, WalOptions};

fn options(dir: &Path) -> NodeOptions {
    NodeOptions {
        dir: dir.into(),
        store: StoreOptions { workers: 0, ..StoreOptions::default() },
        wal: WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() },
        runtime: Runtime::seeded(7),
        cluster: None,
    }
}

fn soon() -> Instant {
    now() + Duration::from_secs(20)
}

fn text(text: &str) -> Key {
    text.as_bytes().into()
}

async fn put(node: &Node, key: &str, value: &str, idempotency: Option<&str>) -> Version {
    let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
    transaction.put(Space::KeyValue, text(key), value.as_bytes().to_vec());
    let idempotency = idempotency.map(|key| IdempotencyKey(key.as_bytes().to_vec()));
    let options = CommitOptions { idempotency, answer: value.as_bytes().to_vec() };
    transaction.commit(options, soon()).await.unwrap().version
}

async fn read(node: &Node, key: &str) -> Option<Vec<u8>> {
    let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
    let cells = transaction.get_many(Space::KeyValue, &[text(key)]).await.unwrap();
    cells.into_iter().flatten().next().map(|cell| cell.value.to_vec())
}

/// The chunks of a former cluster member, and their version.
async fn copied(dir: &Path) -> (Vec<Vec<u8>>, Version) {
    let node = Node::open(options(dir)).await.unwrap();
    put(&node, "a", "old", None).await;
    put(&node, "a", "1", Some("once")).await;
    let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
    let row = [&[1, 0][..], &[9; 16], b"elsewhere:1"].concat();
    transaction.put(
        Space::Meta,
        [&[crate::state_machine::MEMBER_PREFIX][..], &5u64.to_be_bytes()].concat().into(),
        row,
    );
    let version = transaction.commit(CommitOptions::default(), soon()).await.unwrap().version;
    let chunks = node.store().unwrap().snapshot().export_newest().collect::<StorageResult<_>>().unwrap();
    node.close().await.unwrap();
    (chunks, version)
}

#[tokio::test]
async fn a_new_cluster_has_the_data_and_not_the_nodes() {
    let dir = TempDir::new().unwrap();
    let (chunks, version) = copied(&dir.path().join("old")).await;
    let options = options(&dir.path().join("new"));
    let restored = restore(&options, &mut chunks.iter().cloned().map(Ok)).await.unwrap();
    assert!(restored.version > version);
    // Twice: the second start reads what the first one wrote.
    for start in 0..2 {
        let node = Node::open(options.clone()).await.unwrap();
        let status = node.status();
        assert_eq!((status.cluster, status.node, status.role), (restored.cluster.clone(), 1, Role::Leader));
        assert_eq!(status.voters, [1]);
        assert_eq!(node.members().unwrap().len(), 1, "the old members are gone");
        assert_eq!(read(&node, "a").await.unwrap(), b"1");
        // A retried mutation returns its original outcome and is not applied again.
        let again = node.outcome(&IdempotencyKey(b"once".to_vec()), soon()).await.unwrap().unwrap();
        assert!(again.answer == b"1" && again.version < version);
        let before = node.begin(Consistency::At(version), soon()).await;
        assert!(matches!(before, Err(Error::VersionGone { .. })));
        assert!(put(&node, "b", &start.to_string(), None).await > restored.version);
        node.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_log_that_is_lost_is_not_taken_for_a_new_one() {
    let dir = TempDir::new().unwrap();
    let (chunks, _) = copied(&dir.path().join("old")).await;
    let options = options(&dir.path().join("new"));
    restore(&options, &mut chunks.into_iter().map(Ok)).await.unwrap();
    std::fs::remove_dir_all(options.dir.join("store")).unwrap();
    let refused = Node::open(options).await.err().unwrap();
    assert!(refused.to_string().contains("restore a backup"), "{refused}");
}

#[tokio::test]
async fn a_failed_restore_leaves_nothing_behind() {
    let dir = TempDir::new().unwrap();
    let (chunks, _) = copied(&dir.path().join("old")).await;
    let new = dir.path().join("new");
    let options = options(&new);
    for whole in 0..chunks.len() {
        let broken = || StorageError::Corrupt { what: "backup", path: "here".into(), detail: "cut short".into() };
        let mut ends = chunks[..whole].iter().cloned().map(Ok);
        assert!(restore(&options, &mut ends).await.is_err());
        assert!(!new.exists(), "after {whole} chunks");
        let mut breaks = chunks[..whole].iter().cloned().map(Ok).chain([Err(broken())]);
        let error = restore(&options, &mut breaks).await.unwrap_err();
        assert!(error.to_string().contains("cut short"), "{error}");
        assert!(!new.exists(), "after {whole} chunks and an error");
    }
    restore(&options, &mut chunks.into_iter().map(Ok)).await.unwrap();
    let node = Node::open(options).await.unwrap();
    let range = KeyRange { start: text("a"), end: text("z") };
    let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
    let rows = transaction.scan_many(Space::KeyValue, &[Scan { range, reverse: false, limit: 9 }]).await.unwrap();
    assert_eq!(rows[0].len(), 1);
}

const HOLDER: crate::LogHolder = crate::LogHolder { database: None, id: 1 };

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_omits_filtered_writes_and_skipped_duplicates() {
    let dir = TempDir::new().unwrap();
    let node = Node::open(options(&dir.path().join("source"))).await.unwrap();
    let keep = |space, key: &[u8]| space == Space::KeyValue && key != b"other";
    put(&node, "a", "first", Some("once")).await;
    let snapshot = node.store().unwrap().snapshot();
    let start = snapshot.position();
    let chunks: Vec<_> = snapshot.export_newest().retain(keep).collect();
    put(&node, "a", "duplicate", Some("once")).await;
    put(&node, "other", "secret", Some("other")).await;
    let kept = put(&node, "b", "kept", None).await;
    let read_after = async |after| node.read_log(&node.store().unwrap().snapshot(), HOLDER, after, keep).await.unwrap();
    let page = read_after(start).await.unwrap();
    assert_eq!(Vec::from_iter(page.commits.iter().map(LoggedCommit::version)), [kept]);
    assert!(read_after(page.end).await.unwrap().commits.is_empty());
    for rewound in [Position { index: u64::MAX, ..start }, Position { term: 9, ..start }] {
        assert_eq!(read_after(rewound).await.unwrap_err(), crate::LogGap::Rewound);
        let foreign = Position { version: Version(start.version.0 + 1), ..rewound };
        assert_eq!(read_after(foreign).await.unwrap_err(), crate::LogGap::Diverged);
    }
    assert_eq!(read_after(Position { version: kept, ..start }).await.unwrap_err(), crate::LogGap::Diverged);
    node.close().await.unwrap();

    let options = options(&dir.path().join("restored"));
    let mut commits = page.commits.into_iter().map(Ok);
    restore_and_replay(&options, &mut chunks.into_iter(), &mut commits, &|_| Ok(Vec::new())).await.unwrap();
    let node = Node::open(options).await.unwrap();
    assert_eq!(read(&node, "a").await.unwrap(), b"first");
    assert_eq!(read(&node, "b").await.unwrap(), b"kept");
    node.close().await.unwrap();
}
