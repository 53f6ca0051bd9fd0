//! The posting lists of the words and trigrams that were read (docs/decisions/search.md#posting-lists).
//!
//! Invariant: from the version of its slot on, a list differs from its index only in the keys that the slot has noted.
//! The applier notes keys, and the next reader fetches them and caches the patched list.

mod list;

pub use list::{PostingList, PostingListBuilder};

use crate::engine::{ErasedRecord, Snapshot, catalog_database};
use crate::runtime::{mutant, sometimes};
use crate::{DatabaseId, Key, KeyRange, Version};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard};

/// A database and an index.
const INDEX_BYTES: usize = 8;
/// A slot with its share of two trees, apart from its prefix; and the same for a noted key.
const SLOT_BYTES: usize = 280;
const NOTE_BYTES: usize = 56;
/// An entry with its head's number and its share of a block.
const ENTRY_BYTES: usize = 21;
/// One list may take this part of the cache.
const LIST_SHARE: usize = 4;
/// A list is sorted in one go when it has been read.
const ENTRIES_MAX: usize = 1_000_000;
/// If more keys were written than this, and than this part of a list, reading it again is cheaper than fetching them.
const NOTES_MIN: usize = 256;
const NOTES_SHARE: usize = 4;

/// The posting lists of one store.
pub struct PostingCache {
    bytes_max: usize,
    state: Mutex<State>,
}

/// How a reader gets a list.
pub enum PostingLookup {
    /// From this one, which is current apart from these keys. They ascend.
    Cached(Arc<PostingList>, Vec<Key>),
    /// By reading its range, if that has at most so many entries.
    Missing(usize),
    /// Not at all: it reads the entries that it needs.
    Unavailable,
}

struct State {
    /// By the prefix of their keys. One prefix may begin with another.
    slots: BTreeMap<Arc<[u8]>, Slot>,
    /// The prefixes by their last lookup.
    recency: BTreeMap<u64, Arc<[u8]>>,
    lookups: u64,
    /// The last commit that wrote an index entry or ended lists.
    version: Version,
    bytes: usize,
}

/// A prefix whose writes are noted. It exists before its list is read, so that no write falls in between.
#[derive(Default)]
struct Slot {
    list: Option<Arc<PostingList>>,
    version: Version,
    /// The last write of each key that was written after `version`.
    notes: BTreeMap<Key, Version>,
    note_bytes: usize,
    last_lookup: u64,
    /// Without a list: the entries that readers would have spent on it, and a count that it is known to exceed.
    credit: usize,
    exceeds: usize,
}

impl Snapshot {
    /// The cached posting lists of its store.
    pub fn postings(&self) -> &PostingCache {
        &self.engine.caches.postings
    }
}

impl PostingCache {
    /// An empty cache of a store that is at `version`.
    pub(super) fn new(bytes_max: usize, version: Version) -> PostingCache {
        let state = State { slots: BTreeMap::new(), recency: BTreeMap::new(), lookups: 0, version, bytes: 0 };
        PostingCache { bytes_max, state: Mutex::new(state) }
    }

    /// The memory in use.
    pub fn bytes(&self) -> usize {
        self.state().bytes
    }

    /// Finds the list of a range for a snapshot at version `at`. It is worth reading `credit` entries to this reader.
    /// Credits add up, so a long list that is of little use to each reader is read once enough of them have asked.
    pub fn find(&self, range: &KeyRange, at: Version, credit: usize) -> PostingLookup {
        let entries_max = (self.bytes_max / LIST_SHARE / ENTRY_BYTES).min(ENTRIES_MAX);
        let Some(prefix) = prefix_of(range).filter(|_| entries_max > 0) else { return PostingLookup::Unavailable };
        let mut state = self.state();
        let slot = state.touch(prefix);
        slot.credit = slot.credit.saturating_add(credit).min(entries_max);
        let is_due = slot.credit > slot.exceeds && slot.credit >= entries_max.min(2 * slot.exceeds);
        let lookup = match &slot.list {
            _ if at < slot.version && !mutant("posting-list-serves-older-snapshot") => PostingLookup::Unavailable,
            Some(list) => PostingLookup::Cached(list.clone(), slot.notes.keys().cloned().collect()),
            None if is_due => PostingLookup::Missing(slot.credit),
            None => PostingLookup::Unavailable,
        };
        state.shrink_to(self.bytes_max);
        lookup
    }

    /// Caches the list of a range as of version `at`, unless the writes since then are not all known. An empty one
    /// is not kept: the variants of a typo are hundreds of those.
    pub fn add(&self, range: &KeyRange, list: &Arc<PostingList>, at: Version) {
        let mut state = self.state();
        let is_known = |slot: &Slot| slot.version <= at || mutant("late-posting-list-is-cached");
        if !state.slots.get(&*range.start).is_some_and(is_known) {
            return sometimes("a read is too old to be cached");
        }
        if list.count() == 0 {
            return state.remove(&range.start);
        }
        state.change(&range.start, |slot| {
            let fits = list.bytes() <= self.bytes_max / LIST_SHARE;
            (slot.list, slot.exceeds) = if fits { (Some(list.clone()), 0) } else { (None, usize::MAX / 2) };
            let fetched = slot.notes.values().copied().filter(|written| *written <= at);
            slot.version = fetched.fold(slot.version, Version::max);
            slot.notes.retain(|_, written| *written > at);
            slot.note_bytes = slot.notes.keys().map(|key| NOTE_BYTES + key.len()).sum();
        });
        state.shrink_to(self.bytes_max);
    }

    /// Tells it that a range has more than `entries`.
    pub fn note_too_long(&self, range: &KeyRange, entries: usize) {
        self.state().change(&range.start, |slot| slot.exceeds = slot.exceeds.max(entries));
    }

    /// What counting the entries of a range up to `limit` would give, if a list tells.
    pub fn count(&self, range: &KeyRange, limit: usize) -> Option<usize> {
        let (prefix, state) = (prefix_of(range)?, self.state());
        let slot = state.slots.get(prefix)?;
        let least = slot.list.as_ref()?.count().saturating_sub(slot.notes.len());
        (slot.notes.is_empty() || least >= limit).then_some(least.min(limit))
    }

    /// Takes the keys of the index entries that the commits up to `version` wrote.
    pub(super) fn written(&self, keys: &[&[u8]], version: Version) {
        if keys.is_empty() {
            return;
        }
        let mut state = self.state();
        state.version = version;
        if !state.slots.is_empty() && !mutant("posting-list-misses-writes") {
            keys.iter().for_each(|key| state.note(key, version));
            state.shrink_to(self.bytes_max);
        }
    }

    /// Takes a key of the metadata that the commits up to `version` wrote. An erasure ends the lists of its database,
    /// which may have its words. So does a change of the catalog, which may drop an index.
    pub(super) fn metadata_written(&self, key: &[u8], version: Version) {
        let erased = ErasedRecord::of_marker(key).filter(|_| !mutant("posting-list-outlives-erasure"));
        if let Some(database) = erased.map(|record| record.database).or_else(|| catalog_database(key)) {
            self.forget(database, version);
        }
    }

    /// Ends the lists of a database before the commit `version` is published.
    pub(super) fn forget(&self, database: DatabaseId, version: Version) {
        let (mut state, database) = (self.state(), database.0.to_be_bytes());
        state.version = version;
        let from = state.slots.range::<[u8], _>((Bound::Included(&database[..]), Bound::Unbounded));
        let own = from.map(|(prefix, _)| prefix).take_while(|prefix| prefix.starts_with(&database));
        for prefix in Vec::from_iter(own.cloned()) {
            state.remove(&prefix);
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nothing panics while it holds a cache lock")
    }
}

impl State {
    /// The slot of a prefix, which is now the most recently used. It is created if there is none.
    fn touch(&mut self, prefix: &[u8]) -> &mut Slot {
        let known = self.slots.get(prefix).and_then(|slot| self.recency.remove(&slot.last_lookup));
        let prefix = known.unwrap_or_else(|| {
            self.bytes += SLOT_BYTES + prefix.len();
            prefix.into()
        });
        self.lookups += 1;
        self.recency.insert(self.lookups, prefix.clone());
        let slot = self.slots.entry(prefix).or_insert_with(|| Slot { version: self.version, ..Slot::default() });
        slot.last_lookup = self.lookups;
        slot
    }

    /// Notes a write in each slot whose prefix the key begins with, the longest first.
    fn note(&mut self, key: &[u8], version: Version) {
        let mut length = key.len();
        while length >= INDEX_BYTES {
            let before = (Bound::Unbounded, Bound::Included(&key[..length]));
            let Some((prefix, slot)) = self.slots.range_mut::<[u8], _>(before).next_back() else { return };
            let common = prefix.iter().zip(key).take_while(|(one, other)| one == other).count();
            if common < prefix.len() {
                length = common;
                continue;
            }
            length = if mutant("posting-list-of-a-prefix-misses-writes") { 0 } else { common - 1 };
            if slot.notes.insert(key.into(), version).is_none() {
                slot.note_bytes += NOTE_BYTES + key.len();
                self.bytes += NOTE_BYTES + key.len();
            }
            if slot.notes.len() > NOTES_MIN.max(slot.list.as_ref().map_or(0, |list| list.count() / NOTES_SHARE)) {
                self.remove(&key[..common]);
            }
        }
    }

    fn change(&mut self, prefix: &[u8], change: impl FnOnce(&mut Slot)) {
        if let Some(slot) = self.slots.get_mut(prefix) {
            self.bytes -= slot.bytes();
            change(slot);
            self.bytes += slot.bytes();
        }
    }

    fn remove(&mut self, prefix: &[u8]) {
        if let Some(slot) = self.slots.remove(prefix) {
            self.recency.remove(&slot.last_lookup);
            self.bytes -= SLOT_BYTES + prefix.len() + slot.bytes();
        }
    }

    /// Evicts the least recently used slots.
    fn shrink_to(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max
            && let Some((_, prefix)) = self.recency.pop_first()
        {
            self.remove(&prefix);
        }
    }
}

impl Slot {
    fn bytes(&self) -> usize {
        self.list.as_ref().map_or(0, |list| list.bytes()) + self.note_bytes
    }
}

/// The prefix of a range that has just the keys with it, and lies within one index.
fn prefix_of(range: &KeyRange) -> Option<&[u8]> {
    let KeyRange { start, end } = range;
    (start.len() >= INDEX_BYTES && range.is_within_prefix(start.len()) && !end.starts_with(start)).then_some(&**start)
}
