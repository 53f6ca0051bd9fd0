//! Historical reads: forks, retention, and change tokens across rebuilds, restores and forced recoveries.

use super::fixture::*;
use futures_util::FutureExt;
use tempfile::TempDir;
use vivarium_consensus::{Error, Node, ReadLimit, Result, Retention, TombstoneId, recover, restore};
use vivarium_storage::{CollectionId, DatabaseId, DocumentBuilder, DocumentId, IndexId, Key, Space, Version, key};

const DATABASE: DatabaseId = DatabaseId(1);
const RETAINED: CollectionId = CollectionId(1);
const PLAIN: CollectionId = CollectionId(2);
const ID: DocumentId = DocumentId([7; 16]);

fn retention(indexes: &[IndexId]) -> Option<Retention> {
    Some(Retention { retain_micros: 86_400_000_000, indexes: indexes.to_vec() })
}

pub async fn retain(node: &Node, indexes: &[IndexId]) {
    let mut transaction = begin(node).await;
    transaction.set_retention(DATABASE, RETAINED, retention(indexes)).unwrap();
    commit(transaction).await.unwrap();
}

fn record(collection: CollectionId) -> Key {
    key::document(DATABASE, collection, ID)
}

/// Writes one record of each collection.
async fn update(node: &Node) -> Version {
    let mut transaction = begin(node).await;
    for collection in [RETAINED, PLAIN] {
        transaction.put(Space::Document, record(collection), DocumentBuilder::new().finish(1, None).unwrap());
    }
    commit(transaction).await.unwrap()
}

async fn move_watermark(node: &Node) -> Version {
    let version = node.status().version;
    node.store().unwrap().set_watermark(version);
    write(node, "other", "").await;
    version
}

async fn commits_after(node: &Node, collection: CollectionId, token: Version) -> Result<Vec<Version>> {
    let page = begin(node).await.changes(DATABASE, collection, token, 99).await?;
    Ok(page.commits.iter().map(|commit| commit.version).collect())
}

#[tokio::test]
async fn only_retained_collections_are_read_below_the_watermark() {
    let (_dir, node) = new_node().await;
    retain(&node, &[]).await;
    let (first, second) = (update(&node).await, update(&node).await);
    let watermark = move_watermark(&node).await;
    let mut past = begin(&node).await.at(first).unwrap();
    assert_eq!(past.peek_in(Space::Document, &record(RETAINED)).await.unwrap().unwrap().version, first);
    let refused = past.get_many(Space::Document, &[record(PLAIN)]).await;
    assert!(matches!(refused, Err(Error::NotRetained { id: 2, oldest, .. }) if oldest == watermark));
    assert!(past.get_many(Space::Document, &[record(RETAINED), record(PLAIN)]).await.is_err());
    assert_eq!(past.versions(DATABASE, RETAINED, ID, second, 9).await.unwrap().len(), 1);
    assert_eq!(commits_after(&node, RETAINED, first).await.unwrap(), [second]);
    for token in [first, Version(u64::MAX)] {
        assert!(matches!(commits_after(&node, PLAIN, token).await, Err(Error::VersionGone { .. })));
    }
}

#[tokio::test]
async fn swept_tombstones_and_dropped_indexes_keep_their_past() {
    let (_dir, node) = new_node().await;
    let tombstone = TombstoneId { database: DATABASE, links: IndexId(4), inverse_links: IndexId(5), record: ID };
    let link = [Key::from([&tombstone.near()[..], &[8; 16]].concat())];
    retain(&node, &[IndexId(4), IndexId(5)]).await;
    let mut transaction = begin(&node).await;
    transaction.put(Space::Index, link[0].clone(), Vec::new());
    let linked = commit(transaction).await.unwrap();
    let mut transaction = begin(&node).await;
    transaction.unlink(&tombstone).unwrap();
    let unlinked = commit(transaction).await.unwrap();
    retain(&node, &[IndexId(6)]).await;
    let mut sweep = begin(&node).await;
    sweep.set_retention(DATABASE, RETAINED, retention(&[IndexId(6)])).unwrap();
    sweep.set_retention(DATABASE, PLAIN, None).unwrap();
    assert!(sweep.is_read_only(), "an unchanged retention is not written");
    sweep.delete(Space::Index, link[0].clone());
    sweep.delete(Space::Index, tombstone.key());
    commit(sweep).await.unwrap();
    move_watermark(&node).await;
    for (version, is_linked) in [(linked, true), (unlinked, false)] {
        let mut past = begin(&node).await.at(version).unwrap();
        assert_eq!(past.get_many(Space::Index, &link).await.unwrap()[0].is_some(), is_linked);
    }
}

#[tokio::test]
async fn forks_share_the_limit_on_speculative_reads() {
    let (_dir, node) = new_node().await;
    let version = write(&node, "a", "1").await;
    let mut parent = begin(&node).await;
    parent.limit_reads(ReadLimit { rows_max: 1, speculative_rows_max: 3, allows_attempts: true, deadline: soon() });
    get(&mut parent, "a").await;
    parent.count_as_speculative(0);
    for counted in [0, 0, 1] {
        let mut fork = parent.at(version).unwrap();
        get(&mut fork, "a").await;
        fork.count_as_speculative(0);
        assert_eq!(parent.rows_read(), counted);
    }
    assert!(matches!(parent.get_many(ROWS, &[key("a")]).await, Err(Error::ReadsTooMuch { .. })));
}

#[tokio::test]
async fn forks_share_the_read_limit_and_stay_within_the_snapshot() {
    let (_dir, node) = new_node().await;
    let version = write(&node, "a", "1").await;
    let (mut parent, later) = (begin(&node).await, Version(version.0 + 1));
    parent.limit_reads(ReadLimit { rows_max: 3, speculative_rows_max: 0, allows_attempts: true, deadline: soon() });
    get(&mut parent, "a").await;
    for _ in 0..2 {
        get(&mut parent.at(version).unwrap(), "a").await;
    }
    assert!(matches!(parent.get_many(ROWS, &[key("a")]).await, Err(Error::ReadsTooMuch { .. })));
    assert!(matches!(parent.at(later), Err(Error::VersionGone { .. })));
    node.close_version(later, soon()).await.unwrap();
    assert_eq!(get(&mut begin(&node).await.at(later).unwrap(), "a").await.as_deref(), Some("1"));
}

#[tokio::test]
async fn changes_versions_and_cached_counts_join_the_read_set() {
    let (_dir, node) = new_node().await;
    let since = update(&node).await;
    let mut readers = [begin(&node).await, begin(&node).await, begin(&node).await];
    readers[0].changes(DATABASE, PLAIN, since, 1).await.unwrap();
    readers[1].versions(DATABASE, PLAIN, ID, since, 1).await.unwrap();
    readers[2].cache_count(DATABASE, PLAIN, 1);
    assert_eq!(readers[2].read_count(DATABASE, PLAIN), Some(1));
    update(&node).await;
    assert!(readers.into_iter().all(|reader| node.changed(reader.into_reads(), since).now_or_never().is_some()));
}

#[tokio::test]
async fn a_store_that_is_rebuilt_from_the_log_has_the_same_past() {
    let (dir, node) = new_node().await;
    retain(&node, &[]).await;
    let (first, second) = (update(&node).await, update(&node).await);
    node.close().await.unwrap();
    drop(node);
    std::fs::remove_dir_all(dir.path().join("store")).unwrap();
    let node = open(dir.path()).await;
    assert_eq!(commits_after(&node, PLAIN, first).await.unwrap(), [second]);
    move_watermark(&node).await;
    assert_eq!(commits_after(&node, RETAINED, first).await.unwrap(), [second]);
}

#[tokio::test]
async fn a_restore_or_a_lost_log_refuses_exactly_the_lost_tokens() {
    let (dir, node) = new_node().await;
    retain(&node, &[]).await;
    let (first, last) = (update(&node).await, update(&node).await);
    let backup: Vec<_> = node.store().unwrap().snapshot().export_newest().collect();
    node.close().await.unwrap();
    drop(node);
    // The clock of this restore is behind the backup.
    let copy = TempDir::new().unwrap();
    let behind = options(copy.path());
    behind.runtime.skew(-3_600_000_000);
    restore(&behind, &mut backup.into_iter()).await.unwrap();
    std::fs::remove_dir_all(dir.path().join("log")).unwrap();
    recover(&options(dir.path()), true).await.unwrap();
    for folder in [copy, dir] {
        let node = open(folder.path()).await;
        let (resumed, next) = (node.status().version, update(&node).await);
        let refused = commits_after(&node, RETAINED, Version(last.0 + 1)).await;
        assert!(matches!(refused, Err(Error::VersionLost { kept, .. }) if kept == last), "{refused:?}");
        assert_eq!(commits_after(&node, RETAINED, first).await.unwrap(), [last, next]);
        assert_eq!(commits_after(&node, RETAINED, last).await.unwrap(), [next]);
        assert_eq!(commits_after(&node, PLAIN, resumed).await.unwrap(), [next]);
    }
}
