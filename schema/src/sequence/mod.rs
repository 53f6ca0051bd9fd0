//! Numbers for `@autoIncrement`: unique and increasing, with gaps, taken from a reserved block so that creates do not
//! conflict.
//!
//! A number is never issued twice, unless the sequence cycles or is set back: the block is durable before its first number is used.

mod reset;
#[cfg(madsim)]
mod tape;

pub(crate) use reset::SequenceAt;
pub use reset::SequenceState;
#[cfg(madsim)]
pub(crate) use tape::Tape;

use crate::commit::{InternalAttempt, OnUnknownOutcome, TransactOptions, transact_internal};
use crate::{TransactionError, meta};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{MappedMutexGuard, Mutex, MutexGuard};
use vivarium_consensus::{Node, Result, Transaction};
use vivarium_storage::runtime::{self, BoxFuture};
use vivarium_storage::{CollectionId, DatabaseId, FieldId, Key, MetaKind, Space, Version};

/// Numbers per reservation: one small commit covers this many creates, and a restart loses at most this many per
/// sequence.
const BLOCK: i64 = 100;

/// How long reserving may take, retries included.
const RESERVE_TIMEOUT: Duration = Duration::from_secs(10);

/// The reserved block of each field.
type Blocks = BTreeMap<(CollectionId, FieldId), Block>;

#[derive(Default)]
struct Block {
    unused: Range<i64>,
    /// The newest schema version that the block was used under.
    schema_version: u32,
    /// The newest reset of the sequence that this node has noticed.
    reset: Version,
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
    uncommitted: Option<Arc<Uncommitted>>,
    #[cfg(madsim)]
    tape: Option<Arc<Tape>>,
}

/// The sequences that an open transaction's schema change has created. If it rolls back, other fields get their IDs, so
/// they reserve nothing: each has one endless block, whose start is stored with the commit.
struct Uncommitted {
    /// The version of the schema that the transaction began with.
    schema_version: u32,
    fields: BTreeSet<(CollectionId, FieldId)>,
    blocks: Mutex<Blocks>,
}

impl Sequences {
    /// The sequences of a database, their blocks reserved through `node`.
    pub fn new(node: Node, database: DatabaseId) -> Sequences {
        Sequences {
            node,
            database,
            blocks: Arc::default(),
            uncommitted: None,
            #[cfg(madsim)]
            tape: None,
        }
    }

    /// These sequences and those of `fields`, which `transaction` creates on top of the schema of `schema_version`.
    ///
    /// # Errors
    /// Node errors.
    pub(crate) async fn with_uncommitted(
        &self,
        transaction: &mut Transaction,
        schema_version: u32,
        fields: BTreeSet<(CollectionId, FieldId)>,
    ) -> Result<Sequences> {
        let keys = Vec::from_iter(fields.iter().map(|(collection, field)| key(self.database, *collection, *field)));
        let mut blocks = Blocks::new();
        for (place, cell) in fields.iter().zip(transaction.get_many(Space::Meta, &keys).await?) {
            let next = cell.map_or(Ok(i64::MIN), |cell| decode(&cell.value))?;
            blocks.insert(*place, Block { unused: next..i64::MAX, schema_version, ..Block::default() });
        }
        let uncommitted = Uncommitted { schema_version, fields, blocks: Mutex::new(blocks) };
        Ok(Sequences { uncommitted: Some(Arc::new(uncommitted)), ..self.clone() })
    }

    /// Whether the open transaction has created the sequence of a field.
    pub(crate) fn is_uncommitted(&self, collection: CollectionId, field: FieldId) -> bool {
        self.uncommitted.as_ref().is_some_and(|uncommitted| uncommitted.fields.contains(&(collection, field)))
    }

    /// The fields whose sequences the open transaction has created.
    pub(crate) fn uncommitted_fields(&self) -> impl Iterator<Item = (CollectionId, FieldId)> {
        self.uncommitted.iter().flat_map(|uncommitted| uncommitted.fields.iter().copied())
    }

    /// Writes the next numbers of the sequences that `transaction` has created.
    pub(crate) async fn store_uncommitted(&self, transaction: &mut Transaction) {
        let Some(uncommitted) = &self.uncommitted else { return };
        let blocks = uncommitted.blocks.lock().await;
        for ((collection, field), block) in blocks.iter().filter(|(_, block)| block.unused.start > i64::MIN) {
            let next = block.unused.start.to_be_bytes().to_vec();
            transaction.put(Space::Meta, key(self.database, *collection, *field), next);
        }
    }

    /// The next `count` numbers of a field, in increasing order. A new sequence begins at `start`.
    ///
    /// # Errors
    /// Node errors.
    async fn take(
        &self,
        schema_version: u32,
        collection: CollectionId,
        field: FieldId,
        start: i64,
        count: usize,
    ) -> std::result::Result<Vec<i64>, TransactionError> {
        let mut block = self.block(schema_version, collection, field).await;
        block.start = block.start.max(start).min(block.end);
        let mut numbers: Vec<i64> = block.by_ref().take(count).collect();
        let missing = count - numbers.len();
        if missing > 0 && !self.is_uncommitted(collection, field) {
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
    async fn take_consecutive(
        &self,
        schema_version: u32,
        collection: CollectionId,
        field: FieldId,
        start: i64,
        count: u64,
    ) -> std::result::Result<i64, TransactionError> {
        let mut block = self.block(schema_version, collection, field).await;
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
    async fn pass(
        &self,
        schema_version: u32,
        collection: CollectionId,
        field: FieldId,
        number: i64,
    ) -> std::result::Result<(), TransactionError> {
        let mut block = self.block(schema_version, collection, field).await;
        if number < block.start {
            return Ok(());
        }
        let next = number.saturating_add(1);
        // Beyond the block, the stored next number is unknown here.
        let is_inside = next < block.end || self.is_uncommitted(collection, field);
        *block = if is_inside { next..block.end } else { self.reserve(collection, field, next, 0).await? };
        Ok(())
    }

    /// Locks the unused numbers of a field.
    async fn block(
        &self,
        schema_version: u32,
        collection: CollectionId,
        field: FieldId,
    ) -> MappedMutexGuard<'_, Range<i64>> {
        let uncommitted = self.uncommitted.as_deref();
        let schema_version = uncommitted.map_or(schema_version, |uncommitted| uncommitted.schema_version);
        let own = uncommitted.filter(|_| self.is_uncommitted(collection, field));
        let blocks = own.map_or(&*self.blocks, |own| &own.blocks).lock().await;
        MutexGuard::map(blocks, |blocks| blocks.entry((collection, field)).or_default().usable(schema_version))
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
    meta::key(MetaKind::Sequence, database, &[&collection.0.to_be_bytes()[..], &field.0.to_be_bytes()].concat())
}

/// Moves the sequence under `key` past a number, unless it is there. For a sequence from which no node has a block.
pub(crate) fn move_past(transaction: &mut Transaction, key: Key, number: i64) -> Result<()> {
    transaction.depend_on(Space::Meta, &key);
    if transaction.peek(&key)?.map_or(Ok(i64::MIN), |cell| decode(&cell.value))? <= number {
        transaction.put(Space::Meta, key, number.saturating_add(1).to_be_bytes().to_vec());
    }
    Ok(())
}

fn decode(bytes: &[u8]) -> Result<i64> {
    bytes.try_into().map(i64::from_be_bytes).map_err(|_| {
        let detail = format!("expected 8 bytes, found {}", bytes.len());
        vivarium_storage::Error::Corrupt { what: "sequence", path: std::path::PathBuf::new(), detail }.into()
    })
}
