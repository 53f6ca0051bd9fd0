//! Hints: what a reader will do with the rows, so that a replica can save it a round or bytes (docs/decisions/0065).
//!
//! Invariant: a hint never changes which rows are returned, so a replica of an earlier release can go without it.

use super::read::{ReadResult, Row};
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicU8, Ordering};
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::runtime::{buggify, mutant, sometimes};
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentBuilder, FieldId, Key, Result, Snapshot, Space, Version, key,
};

/// Beyond so many entries or bytes of documents, a second round costs little beside the rows.
const ENTRIES_MAX: usize = 128;
const DOCUMENT_BYTES_MAX: usize = 256 << 10;
/// A shorter document is sent as it is, which saves encoding it again.
const PROJECTED_BYTES_MIN: usize = 256;
/// Reads that ask for no documents after one that brought mostly cached ones.
const PAUSED_READS: u8 = 15;
/// Collections that share a slot pause each other, which costs only rounds.
const PAUSE_SLOTS: usize = 32;

type Collection = (DatabaseId, CollectionId);

/// What a reader needs of the rows of a read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ReadHint {
    /// They are index entries, and it will fetch their documents. It lacks those of these shards.
    Documents { of: Collection, shards: ShardSet },
    /// They are documents, and it reads only these fields.
    Fields(Vec<FieldId>),
}

/// Keeps a node from asking again and again for documents that it has: a write evicts a page, but not its records.
#[derive(Default)]
pub(crate) struct PrefetchPauses([AtomicU8; PAUSE_SLOTS]);

impl ReadHint {
    /// Adapts what a replica has found in `snapshot` as of `at`.
    pub(super) fn apply(&self, found: ReadResult, snapshot: &Snapshot, at: Version) -> Result<ReadResult> {
        let ReadResult::Rows(mut rows) = found else { return Ok(found) };
        match self {
            ReadHint::Documents { of, shards } => {
                let documents = documents(&rows, *of, *shards & snapshot.holdings().held, snapshot, at)?;
                Ok(ReadResult::Entries { rows, documents })
            }
            ReadHint::Fields(fields) => {
                let bytes_min = if buggify("buggify: short documents are projected") { 0 } else { PROJECTED_BYTES_MIN };
                for Row { cell, .. } in rows.iter_mut().filter(|row| row.cell.value.len() >= bytes_min) {
                    cell.value = project(Document::open(&cell.value)?, fields)?[..].into();
                }
                Ok(ReadResult::Rows(rows))
            }
        }
    }
}

impl PrefetchPauses {
    /// Counts a read. True if it should ask for documents.
    pub fn admit(&self, of: Collection) -> bool {
        self.slot(of).fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_err()
    }

    /// Records how many of the documents in an answer were not cached yet.
    pub fn record(&self, of: Collection, new: usize, received: usize) {
        // One or two may be cached by chance.
        if received > 2 && 4 * new < received {
            self.slot(of).store(PAUSED_READS, Ordering::Relaxed);
        }
    }

    fn slot(&self, (database, collection): Collection) -> &AtomicU8 {
        &self.0[(database.0 ^ collection.0) as usize % PAUSE_SLOTS]
    }
}

/// The documents in `shards` that the first entries point to.
fn documents(
    entries: &[Row],
    of: Collection,
    shards: ShardSet,
    snapshot: &Snapshot,
    at: Version,
) -> Result<Vec<(Key, Cell)>> {
    let (mut documents, mut bytes) = (Vec::new(), 0);
    for Row { key, cell, .. } in entries.iter().take(ENTRIES_MAX) {
        // Unique entries have the id in their value. The reader judges an entry that has none.
        let id = key::document_id(if cell.value.is_empty() { key } else { &cell.value }).ok();
        let Some(id) = id.filter(|id| shards.contains(Shard::of_record(*id))) else { continue };
        let key = key::document(of.0, of.1, id);
        let Some(cell) = snapshot.get_many(Space::Document, std::slice::from_ref(&key), at)?.pop().flatten() else {
            continue;
        };
        bytes += cell.value.len();
        if bytes > DOCUMENT_BYTES_MAX {
            break;
        }
        sometimes("an entry brings its document from a replica");
        documents.push((key, cell));
    }
    Ok(documents)
}

fn project(document: Document<'_>, fields: &[FieldId]) -> Result<Vec<u8>> {
    let mut builder = DocumentBuilder::new();
    // A planted bug: a field is lost, which may be one that a rule tests.
    for field in fields.iter().skip(usize::from(mutant("replica-omits-a-field"))) {
        builder.set(*field, document.field(*field).to_value());
    }
    builder.finish(document.schema(), None)
}
