//! The store: the newest version of every cell, and the retained earlier versions.
//!
//! Invariant: the store is at one exact [`Position`] of the log; a snapshot sees all of it and nothing later.

mod ambiguous_times;
mod batch_reads;
mod cache;
mod catalog_versions;
mod cell;
mod changes;
mod checkpoint;
mod chunks;
mod corruption;
mod counts;
mod earlier;
mod erasure;
mod feature_level;
mod fjall;
mod foreign_files;
mod gaps;
mod header;
mod journal_repair;
mod keyspaces;
mod link_changes;
mod live_rows;
mod lost;
mod new_records;
mod newest_writes;
mod pending;
mod prefix_markers;
mod ranges;
mod retention;
mod shards;
mod shared_map;
mod snapshot;
mod store;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
mod verify;

use crate::{DatabaseId, Key, KeyRange, MetaKind, Version};
use fjall::Table;
use serde::{Deserialize, Serialize};

pub use ambiguous_times::AmbiguousTimes;
pub use cache::{
    CachedScans, ColumnFileUsage, PostingCache, PostingList, PostingListBuilder, PostingLookup, ReadAhead,
    SegmentCache, SegmentLookup,
};
pub use cell::Cell;
pub use changes::{Change, ChangeKind, ChangePage, CommitChanges};
pub use checkpoint::{Export, Restore};
pub use chunks::{Chunk, Chunks, TableRows};
pub use erasure::{
    ERASURE_COUNT_PREFIX, ERASURE_PREFIX, EntryEnd, ErasedIndexes, ErasedRecord, LOADED_MARKERS_MAX,
    OUTCOME_HEADER_BYTES, OUTCOME_PREFIX, Quoted,
};
pub use feature_level::FeatureLevel;
pub use fjall::Bytes;
pub use header::{FORMAT_MAX, REQUIRED_LEVEL_KEY};
pub use lost::LostVersions;
pub use pending::Update;
pub use prefix_markers::{KeyPrefix, added_defaults_key};
pub use retention::{HistoryHold, RETENTION_PREFIX, Retention};
pub use shards::{
    ChunkOutcome, ChunkRequest, ExportCursor, ExportPage, GatheringExport, Holdings, PinnedShards, ScanPage, Shard,
    ShardChunk, ShardReader, ShardRefusal, ShardSet,
};
pub use snapshot::{ScanRows, Snapshot};
pub use store::{CommitCounts, Compaction, Shrunk, Store, StoreMemory};
pub use verify::{TableVerification, Verification};

/// The first caller key of [`Space::Meta`]; lower keys are internal to the store.
const META_INTERNAL_END: &[u8] = &[MetaKind::Store as u8 + 1];
/// The first byte of a catalog key.
const CATALOG: u8 = MetaKind::Catalog as u8;

/// A key space. Its newest versions are in one fjall keyspace, and its history in another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Space {
    /// Catalog, sequences, idempotency outcomes: `meta`. No history.
    Meta = 1,
    /// Documents: `doc` and `hist`.
    Document = 2,
    /// Index entries and links of n-m relations: `idx` and `hidx`.
    Index = 3,
    /// Key-value pairs: `kv`. No history.
    KeyValue = 4,
}

impl Space {
    /// The space whose newest cells a table holds; `None` for history.
    fn of_newest(table: Table) -> Option<Space> {
        [Space::Meta, Space::Document, Space::Index, Space::KeyValue].into_iter().find(|space| space.newest() == table)
    }
    /// The space whose recent history a table holds.
    fn of_history(table: Table) -> Option<Space> {
        [Space::Document, Space::Index].into_iter().find(|space| space.history() == Some(table))
    }
    fn newest(self) -> Table {
        match self {
            Space::Meta => Table::Meta,
            Space::Document => Table::Document,
            Space::Index => Table::Index,
            Space::KeyValue => Table::KeyValue,
        }
    }
    fn history(self) -> Option<Table> {
        match self {
            Space::Document => Some(Table::DocumentHistory),
            Space::Index => Some(Table::IndexHistory),
            Space::Meta | Space::KeyValue => None,
        }
    }
}

/// A log position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// The index of the last entry that is applied.
    pub index: u64,
    /// Its term.
    pub term: u64,
    /// The version of the last commit at or before it.
    pub version: Version,
}

/// One unconditional write of a committed entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mutation {
    /// The key's space.
    pub space: Space,
    /// The key.
    pub key: Key,
    /// The new value; `None` removes the key.
    pub value: Option<Box<[u8]>>,
}

/// One log entry as the store applies it.
#[derive(Clone, Debug)]
pub struct Apply<'a> {
    /// The entry's position. `version` repeats the previous one if the entry wrote nothing.
    pub position: Position,
    /// Its writes; each key at most once.
    pub mutations: &'a [Mutation],
}

/// How a store is opened.
#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// Threads for flush and compaction; 0 leaves both to [`Store::maintain`], as simulation does.
    pub workers: usize,
    /// Bytes of documents, index entries, columns and blocks kept in memory.
    pub cache_bytes: u64,
    /// Bytes of files for the columns that do not fit in memory.
    pub column_file_bytes_max: u64,
    /// Bytes a memtable may hold before it is flushed.
    pub memtable_bytes: u64,
    /// The maximum number of table files kept open between reads.
    pub files_max: usize,
}

impl Default for StoreOptions {
    fn default() -> StoreOptions {
        StoreOptions {
            workers: 2,
            cache_bytes: 64 << 20,
            column_file_bytes_max: 16 << 30,
            memtable_bytes: 16 << 20,
            files_max: 256,
        }
    }
}

/// A store's size and cache statistics.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct StoreUsage {
    /// Bytes on disk.
    pub disk_bytes: u64,
    /// The part of `disk_bytes` in fjall's journals, which a start after a crash replays.
    pub journal_bytes: u64,
    /// The approximate number of stored documents.
    pub documents: u64,
    /// Documents, index entries and pairs that commits have written or deleted here since opening.
    pub written_rows: u64,
    /// Reads answered from the document cache since opening.
    pub cache_hits: u64,
    /// Reads that went to the tables since opening.
    pub cache_misses: u64,
}

/// The range, direction and limit of a scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan {
    /// The keys to scan.
    pub range: KeyRange,
    /// Scan in descending key order.
    pub reverse: bool,
    /// The maximum number of rows to return.
    pub limit: usize,
}

impl Scan {
    /// Narrows the range to the keys after `last`, in scan order.
    pub fn advance_past(&mut self, last: &[u8]) {
        if self.reverse {
            self.range.end = last.into();
        } else {
            self.range.start = crate::key::successor(last);
        }
    }

    /// Narrows the range to the keys after `rows`, the result of this scan. Fewer rows than the limit leave it empty.
    pub fn advance_over(&mut self, rows: &[(Bytes, Cell)]) {
        match rows.last() {
            Some((last, _)) if rows.len() >= self.limit => self.advance_past(last),
            _ => self.finish(),
        }
    }

    /// Empties the range.
    pub fn finish(&mut self) {
        self.range.end = Key::default();
    }
}

/// The key of a database's catalog in [`Space::Meta`]: `[1][database]`.
pub fn catalog_key(database: DatabaseId) -> Key {
    let [a, b, c, d] = database.0.to_be_bytes();
    [CATALOG, a, b, c, d].into()
}

/// The inverse of [`catalog_key`].
fn catalog_database(key: &[u8]) -> Option<DatabaseId> {
    Some(DatabaseId(u32::from_be_bytes(key.strip_prefix(&[CATALOG])?.try_into().ok()?)))
}
