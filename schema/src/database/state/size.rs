//! Sizes of collections and indexes, counted up to a limit, for operators.

use crate::database::{Database, Error};
use vivarium_consensus::{Node, RangeCursor};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DatabaseId, IndexId, KeyRange, Space, key};

/// Maximum rows to count: tens of milliseconds.
const COUNTED_MAX: u32 = 100_000;
/// Rows that are counted between yields.
const AT_ONCE: usize = 5_000;

/// The counted size of a collection or an index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// The number of records or entries, capped at 100,000.
    pub rows: u32,
    /// The count is complete.
    pub whole: bool,
    /// Bytes of their keys, before compression. Most index entries are only a key; unique ones also store an id.
    pub key_bytes: u64,
}

impl Database {
    /// The size of an index.
    ///
    /// # Errors
    /// Node errors.
    pub fn index_size(&self, index: IndexId) -> BoxFuture<'_, Result<Size, Error>> {
        Box::pin(async move { Ok(entries(self.node(), self.id(), index).await?) })
    }

    /// How many records a collection has.
    ///
    /// # Errors
    /// Node errors.
    pub fn collection_size(&self, collection: CollectionId) -> BoxFuture<'_, Result<Size, Error>> {
        Box::pin(async move { Ok(records(self.node(), self.id(), collection).await?) })
    }
}

/// How many records a collection has.
pub(in crate::database) async fn records(
    node: &Node,
    database: DatabaseId,
    collection: CollectionId,
) -> vivarium_consensus::Result<Size> {
    count(node, Space::Document, key::documents(database, collection)).await
}

/// The number of entries in an index, or of links in a relation.
pub(in crate::database) async fn entries(
    node: &Node,
    database: DatabaseId,
    index: IndexId,
) -> vivarium_consensus::Result<Size> {
    count(node, Space::Index, KeyRange::prefix(&key::index(database, index))).await
}

async fn count(node: &Node, space: Space, range: KeyRange) -> vivarium_consensus::Result<Size> {
    let snapshot = node.cluster_snapshot()?;
    let mut size = Size { whole: true, ..Size::default() };
    let mut cursor = RangeCursor::new(space, range);
    while size.whole {
        let count = &mut |key: &[u8]| {
            size.whole = size.rows < COUNTED_MAX;
            if size.whole {
                size.rows += 1;
                size.key_bytes += key.len() as u64;
            }
        };
        cursor.visit_stored_keys(&snapshot, AT_ONCE, count).await?;
        if cursor.has_ended() {
            break;
        }
        tokio::task::yield_now().await;
    }
    Ok(size)
}
