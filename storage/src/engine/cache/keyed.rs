//! A cache by key, from which the applier evicts.
//!
//! Invariant: no applied commit has written the key of an entry since that entry was read.

use crate::Version;
use crate::engine::Bytes;
use crate::runtime::{mutant, sometimes};
use quick_cache::unsync;
use std::borrow::Borrow;
use std::hash::{BuildHasher, BuildHasherDefault, Hash, Hasher};
use std::sync::{Mutex, MutexGuard};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Separate locks, so that readers on different cores rarely contend.
const SHARDS: usize = 16;
/// The overhead of an entry beyond its key and value.
const ENTRY_BYTES: usize = 120;
/// The versions of last writes in a shard. Keys share them, so a write also keeps out a few reads of other keys.
const SLOTS: usize = 256;

pub(super) struct KeyedCache<V> {
    shards: Vec<Mutex<Shard<V>>>,
}

struct Shard<V> {
    entries: unsync::Cache<CachedKey, V, Weighter<V>, KeyHash>,
    written: [Version; SLOTS],
}

/// A key at the front of `bytes`. Its value may follow it there, so that a hit touches one allocation instead of two.
pub(super) struct CachedKey {
    pub bytes: Bytes,
    pub length: usize,
}

impl CachedKey {
    #[inline]
    fn key(&self) -> &[u8] {
        &self.bytes[..self.length]
    }
}

impl From<&[u8]> for CachedKey {
    fn from(key: &[u8]) -> CachedKey {
        CachedKey { bytes: key.into(), length: key.len() }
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
struct Weighter<V>(fn(&V) -> usize);

impl<V> quick_cache::Weighter<CachedKey, V> for Weighter<V> {
    fn weight(&self, key: &CachedKey, value: &V) -> u64 {
        (key.length + self.0(value) + ENTRY_BYTES) as u64
    }
}

impl<V: Clone> KeyedCache<V> {
    /// An empty cache of a store that is at `version`.
    pub fn new(bytes: u64, version: Version, size: fn(&V) -> usize) -> KeyedCache<V> {
        let bytes = bytes / SHARDS as u64;
        let shard = |_| {
            let entries = unsync::Cache::with(bytes, Weighter(size), KeyHash::default(), Default::default());
            Mutex::new(Shard { entries, written: [version; SLOTS] })
        };
        KeyedCache { shards: (0..SHARDS).map(shard).collect() }
    }
    pub fn get<T>(&self, key: &[u8], read: impl FnOnce(&V) -> Option<T>) -> Option<T> {
        self.locate(key).0.entries.get(key).and_then(read)
    }
    /// The value of a key, without affecting recency.
    pub fn peek(&self, key: &[u8]) -> Option<V> {
        self.locate(key).0.entries.peek(key).cloned()
    }
    /// Caches what was read as of `read_at`, unless the key may have been written since. `value` gets the present entry.
    pub fn add(&self, key: CachedKey, read_at: Version, value: impl FnOnce(Option<&V>) -> V) {
        let (mut shard, slot) = self.locate(key.key());
        if shard.written[slot] > read_at && !mutant("row-cached-after-its-eviction") {
            return sometimes("a read is too old to be cached");
        }
        let value = value(shard.entries.peek(key.key()));
        shard.entries.insert(key, value);
    }
    /// Updates or evicts an entry before the commit `version` is published. Uncached keys are not added.
    pub fn replace(&self, key: &[u8], version: Version, value: Option<V>) {
        let (mut shard, slot) = self.locate(key);
        debug_assert!(shard.written[slot].0 <= version.0, "a later write never lets an older read into the cache");
        shard.written[slot] = version;
        match value {
            Some(value) if shard.entries.contains_key(key) => shard.entries.insert(key.into(), value),
            _ => drop(shard.entries.remove(key)),
        }
    }
    /// Evicts all entries before the commit `version` is published.
    pub fn clear(&self, version: Version) {
        for shard in &self.shards {
            let mut shard = shard.lock().expect("nothing panics while it holds a cache lock");
            shard.entries.clear();
            shard.written.fill(version);
        }
    }
    pub fn bytes(&self) -> usize {
        let shards = self.shards.iter().map(|shard| shard.lock().expect("nothing panics while it holds a cache lock"));
        shards.map(|shard| shard.entries.weight() as usize).sum()
    }
    #[inline]
    fn locate(&self, key: &[u8]) -> (MutexGuard<'_, Shard<V>>, usize) {
        let hash = (KeyHash::default().hash_one(key) >> 32) as usize;
        (self.shards[hash % SHARDS].lock().expect("nothing panics while it holds a cache lock"), hash / SHARDS % SLOTS)
    }
}
