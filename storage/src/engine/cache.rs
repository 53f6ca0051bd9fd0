//! The newest cells of one space, in memory.
//!
//! A cached cell is the newest of its key, or belongs to a commit that is being published, so it is valid for every
//! snapshot at or after its version. A reader may add one only if no later apply has begun.

use super::Cell;
use super::fjall::Bytes;
use quick_cache::unsync;
use std::borrow::Borrow;
use std::hash::{BuildHasher, BuildHasherDefault, Hash, Hasher};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Separate locks, so that readers on different cores rarely contend.
const SHARDS: usize = 16;
/// The overhead of an entry beyond its key and value.
const ENTRY_BYTES: usize = 120;
/// The estimated size of a cell, used to size the cache's hash tables.
const CELL_BYTES: u64 = 512;

type Shard = unsync::Cache<CachedKey, Cell, CellWeighter, KeyHash>;

/// A key at the front of `bytes`. Its value may follow it there, so that a hit touches one allocation instead of two.
struct CachedKey {
    bytes: Bytes,
    length: usize,
}

impl CachedKey {
    #[inline]
    fn key(&self) -> &[u8] {
        &self.bytes[..self.length]
    }
}

impl Borrow<[u8]> for CachedKey {
    #[inline]
    fn borrow(&self) -> &[u8] {
        self.key()
    }
}

impl Hash for CachedKey {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.key().hash(hasher);
    }
}

impl PartialEq for CachedKey {
    fn eq(&self, other: &CachedKey) -> bool {
        self.key() == other.key()
    }
}

impl Eq for CachedKey {}

pub(super) struct CellCache {
    shards: Vec<Mutex<Shard>>,
    /// The number of the newest apply that has begun.
    applying: AtomicU64,
    hits: AtomicU64,
    misses: AtomicU64,
}

/// Deterministic across processes, unlike the standard hasher. Single-pass and without setup, since keys are short.
type KeyHash = BuildHasherDefault<KeyHasher>;

#[derive(Default)]
struct KeyHasher(u64);

impl Hasher for KeyHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }
    #[inline]
    fn write_usize(&mut self, number: usize) {
        self.0 ^= number as u64;
    }
    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }
}

#[derive(Clone)]
struct CellWeighter;

impl quick_cache::Weighter<CachedKey, Cell> for CellWeighter {
    fn weight(&self, key: &CachedKey, cell: &Cell) -> u64 {
        (key.length + cell.value.len() + ENTRY_BYTES) as u64
    }
}

impl CellCache {
    pub fn new(bytes: u64) -> CellCache {
        let bytes = bytes / SHARDS as u64;
        let shard = || {
            let items = (bytes / CELL_BYTES) as usize;
            Mutex::new(unsync::Cache::with(items, bytes, CellWeighter, KeyHash::default(), Default::default()))
        };
        CellCache {
            shards: (0..SHARDS).map(|_| shard()).collect(),
            applying: AtomicU64::new(0),
            hits: AtomicU64::new(0),
            misses: AtomicU64::new(0),
        }
    }
    #[inline]
    fn shard(&self, key: &[u8]) -> MutexGuard<'_, Shard> {
        let nth = (KeyHash::default().hash_one(key) >> 32) as usize % SHARDS;
        self.shards[nth].lock().expect("nothing panics while it holds a cache lock")
    }
    pub fn get(&self, key: &[u8]) -> Option<Cell> {
        let cell = self.shard(key).get(key).cloned();
        let counter = if cell.is_some() { &self.hits } else { &self.misses };
        counter.fetch_add(1, Ordering::Relaxed);
        cell
    }
    /// As [`CellCache::get`], without affecting recency or statistics.
    pub fn peek(&self, key: &[u8]) -> Option<Cell> {
        self.shard(key).peek(key).cloned()
    }
    /// Caches a cell that is current as of apply number `apply`. Returns a copy: a slice would pin its whole block.
    pub fn add(&self, key: &[u8], cell: &Cell, apply: u64) -> Cell {
        let bytes = Bytes::concat(key, &cell.value);
        let owned = Cell { version: cell.version, value: bytes.skip(key.len()) };
        let mut shard = self.shard(key);
        if self.applying.load(Ordering::SeqCst) == apply {
            shard.insert(CachedKey { bytes, length: key.len() }, owned.clone());
        }
        owned
    }
    /// Begins apply number `apply`. Readers of earlier snapshots can no longer add cells.
    pub fn begin(&self, apply: u64) {
        self.applying.store(apply, Ordering::SeqCst);
    }
    /// Updates or evicts a cached cell before the apply is published. Uncached keys are not added.
    pub fn replace(&self, key: &[u8], cell: Option<Cell>) {
        let mut shard = self.shard(key);
        match cell {
            Some(cell) if shard.contains_key(key) => {
                shard.insert(CachedKey { bytes: key.into(), length: key.len() }, cell)
            }
            _ => {
                shard.remove(key);
            }
        }
    }
    pub fn hits(&self) -> u64 {
        self.hits.load(Ordering::Relaxed)
    }
    pub fn misses(&self) -> u64 {
        self.misses.load(Ordering::Relaxed)
    }
}
