//! The newest cells of one space, in memory.
//!
//! A cached cell is the newest of its key, or belongs to a commit that is being published, so it is valid for every
//! snapshot at or after its version.

use super::keyed::{CachedKey, KeyedCache};
use crate::engine::{Bytes, Cell, Snapshot, Space};
use crate::{DocumentId, Version};
use std::sync::atomic::{AtomicU64, Ordering};

pub(in crate::engine) struct CellCache {
    cells: KeyedCache<Cell>,
    hits: AtomicU64,
    misses: AtomicU64,
}

impl Snapshot {
    /// The cell of a key of any shard as of version `at`, if it is cached.
    pub fn cached_cell(&self, space: Space, key: &[u8], at: Version) -> Option<Cell> {
        let cache = self.cell_cache(space).filter(|_| self.check(space, key, at).is_ok())?;
        let cell = cache.cells.get(key, |cell| (cell.version <= at).then(|| cell.clone()));
        let counter = if cell.is_some() { &cache.hits } else { &cache.misses };
        counter.fetch_add(1, Ordering::Relaxed);
        cell
    }

    /// As [`Snapshot::cached_cell`] for a document, without affecting recency or statistics.
    pub fn peek_cached_document(&self, key: &[u8], at: Version) -> Option<Cell> {
        self.engine.caches.documents.peek(key).filter(|cell| cell.version <= at)
    }

    /// Caches a validated document or a unique entry that was read as of `at`, here or by a replica. Returns a copy of
    /// such a cell: a slice would pin its whole block.
    pub fn cache_cell(&self, space: Space, key: &[u8], cell: Cell, at: Version) -> Cell {
        let is_kept = match space {
            Space::Document => !crate::key::is_chunk(key),
            _ => cell.value.len() == size_of::<DocumentId>(),
        };
        let Some(cache) = self.cell_cache(space).filter(|_| is_kept) else { return cell };
        let bytes = Bytes::concat(key, &cell.value);
        let owned = Cell { version: cell.version, value: bytes.skip(key.len()) };
        cache.cells.add(CachedKey { bytes, length: key.len() }, at, |_| owned.clone());
        owned
    }

    fn cell_cache(&self, space: Space) -> Option<&CellCache> {
        match space {
            Space::Document => Some(&self.engine.caches.documents),
            Space::Index => Some(&self.engine.caches.unique_entries),
            Space::Meta | Space::KeyValue => None,
        }
    }
}

impl CellCache {
    pub(super) fn new(bytes: u64, version: Version) -> CellCache {
        let cells = KeyedCache::new(bytes, version, |cell: &Cell| cell.value.len());
        CellCache { cells, hits: AtomicU64::new(0), misses: AtomicU64::new(0) }
    }
    /// The cell of a key, without affecting recency or statistics.
    pub fn peek(&self, key: &[u8]) -> Option<Cell> {
        self.cells.peek(key)
    }
    pub(super) fn replace(&self, key: &[u8], version: Version, cell: Option<Cell>) {
        self.cells.replace(key, version, cell);
    }
    pub(super) fn clear(&self, version: Version) {
        self.cells.clear(version);
    }
    pub fn bytes(&self) -> usize {
        self.cells.bytes()
    }
    pub fn hits(&self) -> u64 {
        self.hits.load(Ordering::Relaxed)
    }
    pub fn misses(&self) -> u64 {
        self.misses.load(Ordering::Relaxed)
    }
}
