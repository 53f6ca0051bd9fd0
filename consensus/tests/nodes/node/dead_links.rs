//! Links that a tombstone hides: from later readers, not from earlier snapshots, and not from a count that has to conflict.

use super::fixture::*;
use vivarium_consensus::{Consistency, Error, Node, TombstoneId, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::{DatabaseId, DocumentId, IndexId, Key, KeyRange, Space, Version};

const TAG: DocumentId = DocumentId([1; 16]);

/// All links of a record, as they are keyed by it.
fn of(record: DocumentId) -> TombstoneId {
    let (links, inverse_links) = (IndexId(7), IndexId(8));
    TombstoneId { database: DatabaseId(1), links, inverse_links, record }
}

/// Both entries of the link between the tag and a post.
fn link(post: u8) -> [Key; 2] {
    let post = DocumentId([post; 16]);
    let back = TombstoneId { links: IndexId(8), inverse_links: IndexId(7), ..of(post) };
    [[of(TAG).near(), post.0.to_vec()].concat().into(), [back.near(), TAG.0.to_vec()].concat().into()]
}

async fn posts(transaction: &mut Transaction) -> usize {
    let scan = Scan { range: KeyRange::prefix(&of(TAG).near()), reverse: false, limit: usize::MAX };
    let found = transaction.scan_many(Space::Index, &[scan]).await.unwrap().concat().len();
    let backs: Vec<Key> = (1..=3).map(|post| link(post)[1].clone()).collect();
    let cells = transaction.get_many(Space::Index, &backs).await.unwrap();
    assert_eq!(cells.iter().flatten().count(), found, "both sides agree");
    found
}

/// A node with three tagged posts, and the version of that commit.
async fn tagged() -> (tempfile::TempDir, Node, Version) {
    let (dir, node) = new_node().await;
    let mut transaction = begin(&node).await;
    (1..=3).flat_map(link).for_each(|key| transaction.put(Space::Index, key, Vec::new()));
    let version = commit(transaction).await.unwrap();
    (dir, node, version)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn later_readers_see_only_links_that_came_back() {
    let (_dir, node, linked) = tagged().await;
    let mut counts = begin(&node).await;
    assert_eq!(posts(&mut counts).await, 3);
    counts.put(Space::Document, [9].into(), b"3 posts".to_vec());
    let mut deletes = begin(&node).await;
    deletes.unlink(&of(TAG)).unwrap();
    assert_eq!(posts(&mut deletes).await, 0);
    link(2).into_iter().for_each(|key| deletes.put(Space::Index, key, Vec::new()));
    assert_eq!(posts(&mut deletes).await, 1);
    commit(deletes).await.unwrap();
    assert!(matches!(commit(counts).await, Err(Error::Conflict)), "what it counted has changed");
    assert_eq!(posts(&mut begin(&node).await).await, 1);
    let mut earlier = node.begin(Consistency::At(linked), soon()).await.unwrap();
    earlier.read_only();
    assert_eq!(posts(&mut earlier).await, 3);
    // Unlink again: the revived link is hidden although a tombstone already exists.
    let mut again = begin(&node).await;
    again.unlink(&of(TAG)).unwrap();
    commit(again).await.unwrap();
    assert_eq!(posts(&mut begin(&node).await).await, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rolling_back_a_tombstone_restores_its_links() {
    let (_dir, node, _) = tagged().await;
    let mut transaction = begin(&node).await;
    transaction.savepoint();
    transaction.unlink(&of(TAG)).unwrap();
    assert_eq!(posts(&mut transaction).await, 0);
    transaction.roll_back();
    assert_eq!(posts(&mut transaction).await, 3);
}
