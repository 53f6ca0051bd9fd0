//! What a store holds in memory.

use super::Store;

/// What the marker of an erased record takes, with its part of the tree.
const MARKER_BYTES: usize = 60;

/// The bytes of a store's caches and buffers, as each of them counts for its own limit.
#[derive(Clone, Copy, Debug, Default)]
pub struct StoreMemory {
    /// Cached blocks of files.
    pub blocks: usize,
    /// Cached documents.
    pub documents: usize,
    /// Cached entries of unique indexes.
    pub unique_entries: usize,
    /// Cached results of short index scans.
    pub index_scans: usize,
    /// Cached lists of words and trigrams.
    pub posting_lists: usize,
    /// Cached columns.
    pub columns: usize,
    /// All memtables, also the flushed ones that a snapshot still reads.
    pub memtables: usize,
    /// The filters and indexes of files that stay in memory, outside the cache.
    pub file_indexes: usize,
    /// Key-value pairs that recent commits replaced.
    pub pair_history: usize,
    /// The writes into shards that are being copied.
    pub skipped_writes: usize,
    /// The markers of erased records.
    pub erasure_markers: usize,
}

impl Store {
    /// The size of the caches that reads fill.
    pub fn cached_bytes(&self) -> usize {
        let engine = &self.inner.engine;
        engine.tables.cached_block_bytes() + engine.caches.bytes()
    }

    /// Keeps no replaced key-value pairs from now on. Only readers on other nodes need them.
    pub fn disable_pair_history(&self) {
        self.inner.engine.pair_history.disable();
    }

    /// Never blocks on the disk: what would is as of the last [`Store::tick`].
    pub fn memory(&self) -> StoreMemory {
        let (engine, snapshot) = (&self.inner.engine, self.snapshot());
        let size = *self.size();
        StoreMemory {
            blocks: engine.tables.cached_block_bytes(),
            documents: engine.caches.documents.bytes(),
            unique_entries: engine.caches.unique_entries.bytes(),
            index_scans: engine.caches.scan_bytes(),
            posting_lists: snapshot.postings().bytes(),
            columns: snapshot.segments().bytes(),
            memtables: size.held_memtable_bytes,
            file_indexes: size.pinned_bytes,
            pair_history: engine.pair_history.bytes(),
            skipped_writes: size.skipped_bytes,
            erasure_markers: snapshot.loaded_markers() * MARKER_BYTES,
        }
    }
}
