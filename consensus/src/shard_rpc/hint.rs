//! Hints: what a reader will do with the rows, so that a replica can save it a round or bytes
//! (docs/decisions/clusters.md#remote-reads).
//!
//! Invariant: a hint never changes which rows are returned.

use super::read::{ReadResult, Row};
use serde::{Deserialize, Serialize};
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

type Collection = (DatabaseId, CollectionId);

/// What a reader needs of the rows of a read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ReadHint {
    /// They are unique entries, and it will fetch their documents. It lacks those of these shards.
    Documents { of: Collection, shards: ShardSet },
    /// They are documents, and it reads only these fields.
    Fields(Vec<FieldId>),
}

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

/// The documents in `shards` that the first entries point to.
fn documents(
    entries: &[Row],
    of: Collection,
    shards: ShardSet,
    snapshot: &Snapshot,
    at: Version,
) -> Result<Vec<(Key, Cell)>> {
    let (mut documents, mut bytes) = (Vec::new(), 0);
    for Row { cell, .. } in entries.iter().take(ENTRIES_MAX) {
        // The reader judges an entry that has no id.
        let id = key::document_id(&cell.value).ok();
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
