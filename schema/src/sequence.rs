//! Numbers for `@autoIncrement`: unique and increasing, with gaps, taken from a reserved block so that creates do not
//! conflict.
//!
//! A number is never issued twice: the block is durable before its first number is used.

use crate::TransactionError;
use crate::database::transact::{InternalAttempt, OnUnknownOutcome, TransactOptions, transact_internal};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use vivarium_consensus::{Node, Result};
use vivarium_storage::runtime::{self, BoxFuture};
use vivarium_storage::{CollectionId, DatabaseId, FieldId, Key, Space};

/// Numbers per reservation: one small commit covers this many creates, and a restart loses at most this many per
/// sequence.
const BLOCK: i64 = 100;

/// How long reserving may take, retries included.
const RESERVE_TIMEOUT: Duration = Duration::from_secs(10);

/// The first byte of a key in [`Space::Meta`] is its kind; this one is never reused.
const SEQUENCE: u8 = 4;

/// The reserved block of each field.
type Blocks = BTreeMap<(CollectionId, FieldId), Block>;

#[derive(Default)]
struct Block {
    unused: Range<i64>,
    /// The newest schema version that the block was used under.
    schema_version: u32,
}

impl Block {
    /// The numbers that are safe to use under a schema version. In a version that this node skipped, the field may have had no
    /// `@autoIncrement`, so that clients took numbers of the block unnoticed.
    fn usable(&mut self, schema_version: u32) -> &mut Range<i64> {
        if schema_version > self.schema_version + 1 {
            self.unused = 0..0;
        }
        self.schema_version = self.schema_version.max(schema_version);
        &mut self.unused
    }
}

/// The sequences of one database on this node. Cheap to clone.
#[derive(Clone)]
pub struct Sequences {
    node: Node,
    database: DatabaseId,
    /// Held while a block is reserved, so that waiting creates share it.
    blocks: Arc<Mutex<Blocks>>,
}

impl Sequences {
    /// The sequences of a database, their blocks reserved through `node`.
    pub fn new(node: Node, database: DatabaseId) -> Sequences {
        Sequences { node, database, blocks: Arc::default() }
    }

    /// The next `count` numbers of a field, in increasing order. A new sequence begins at `start`.
    ///
    /// # Errors
    /// Node errors.
    pub(crate) async fn take(
        &self,
        schema_version: u32,
        collection: CollectionId,
        field: FieldId,
        start: i64,
        count: usize,
    ) -> std::result::Result<Vec<i64>, TransactionError> {
        let mut blocks = self.blocks.lock().await;
        let block = blocks.entry((collection, field)).or_default().usable(schema_version);
        let mut numbers: Vec<i64> = block.by_ref().filter(|number| *number >= start).take(count).collect();
        let missing = count - numbers.len();
        if missing > 0 {
            let size = i64::try_from(missing).unwrap_or(i64::MAX).max(BLOCK);
            *block = self.reserve(collection, field, start, size).await?;
            numbers.extend(block.by_ref().take(missing));
        }
        Ok(numbers)
    }

    /// As [`Sequences::take`], for numbers without a gap. Returns the first.
    ///
    /// # Errors
    /// Node errors.
    pub(crate) async fn take_consecutive(
        &self,
        schema_version: u32,
        collection: CollectionId,
        field: FieldId,
        start: i64,
        count: u64,
    ) -> std::result::Result<i64, TransactionError> {
        let mut blocks = self.blocks.lock().await;
        let block = blocks.entry((collection, field)).or_default().usable(schema_version);
        let count = i64::try_from(count).unwrap_or(i64::MAX);
        block.start = block.start.max(start).min(block.end);
        if block.end - block.start < count {
            let reserved = self.reserve(collection, field, start, count.max(BLOCK)).await?;
            *block = if block.end == reserved.start { block.start..reserved.end } else { reserved };
        }
        let first = block.start;
        block.start = first.saturating_add(count).min(block.end);
        Ok(first)
    }

    /// Advances the sequence past `number`, which a client chose.
    ///
    /// # Errors
    /// Node errors.
    pub(crate) async fn pass(
        &self,
        schema_version: u32,
        collection: CollectionId,
        field: FieldId,
        number: i64,
    ) -> std::result::Result<(), TransactionError> {
        let mut blocks = self.blocks.lock().await;
        let block = blocks.entry((collection, field)).or_default().usable(schema_version);
        if number < block.start {
            return Ok(());
        }
        let next = number.saturating_add(1);
        // Beyond the block, the stored next number is unknown here.
        *block = if next < block.end { next..block.end } else { self.reserve(collection, field, next, 0).await? };
        Ok(())
    }

    /// Moves the stored next number past a block, in a transaction of its own, and returns the block.
    fn reserve(
        &self,
        collection: CollectionId,
        field: FieldId,
        start: i64,
        size: i64,
    ) -> BoxFuture<'_, Result<Range<i64>>> {
        Box::pin(async move {
            let key = &key(self.database, collection, field);
            // After an unknown outcome, at worst a block was reserved and stays unused, which leaves a gap.
            let options = TransactOptions::until(runtime::now() + RESERVE_TIMEOUT)
                .on_unknown_outcome(OnUnknownOutcome::Retry)
                .nested()
                .unqueued();
            transact_internal(&self.node, options, |InternalAttempt { transaction, .. }| {
                Box::pin(async move {
                    let stored = transaction.get_many(Space::Meta, std::slice::from_ref(key)).await?.pop().flatten();
                    let first = stored.map_or(Ok(start), |cell| decode(&cell.value))?.max(start);
                    let end = first.saturating_add(size);
                    transaction.put(Space::Meta, key.clone(), end.to_be_bytes().to_vec());
                    Ok(first..end)
                })
            })
            .await
        })
    }
}

/// `[4][database][collection][field]`: the next number that no block holds, 8 bytes big-endian.
pub(crate) fn key(database: DatabaseId, collection: CollectionId, field: FieldId) -> Key {
    let mut key = vec![SEQUENCE];
    key.extend_from_slice(&database.0.to_be_bytes());
    key.extend_from_slice(&collection.0.to_be_bytes());
    key.extend_from_slice(&field.0.to_be_bytes());
    key.into_boxed_slice()
}

fn decode(bytes: &[u8]) -> Result<i64> {
    bytes.try_into().map(i64::from_be_bytes).map_err(|_| {
        let detail = format!("expected 8 bytes, found {}", bytes.len());
        vivarium_storage::Error::Corrupt { what: "sequence", path: std::path::PathBuf::new(), detail }.into()
    })
}
