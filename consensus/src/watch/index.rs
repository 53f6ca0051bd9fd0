//! Finds the watches that match a written key, in logarithmic time.
//!
//! Hashes of keys and truncated bounds of ranges yield a superset of them; each read set then decides exactly.

use super::WrittenKey;
use super::signal::Signal;
use crate::conflict_check::{ReadSet, SPACES, space_index};
use iset::IntervalMap;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{KeyRange, Space, Version};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The bytes of a key that a [`Point`] keeps: an index prefix, a UUID element and the start of another element.
const KEY_BYTES_KEPT: usize = 38;

/// `[space][key, truncated or padded with zeros][0]` as big-endian words. Points sort as their keys do, except for
/// ties.
type Point = [u64; 5];

/// Never reused within a table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WatchId(u64);

pub(super) struct Registration {
    reads: ReadSet,
    since: Version,
    signal: Arc<Signal>,
}

#[derive(Default)]
pub(super) struct WatchIndex {
    registrations: BTreeMap<WatchId, Registration>,
    keys: BTreeSet<(u64, WatchId)>,
    ranges: IntervalMap<Point, BTreeSet<WatchId>>,
    /// How many watches have read each space. A node without subscribers watches no records.
    readers: [usize; SPACES],
    next_id: u64,
}

impl WatchIndex {
    /// Adds a normalized read set.
    pub fn insert(&mut self, reads: ReadSet, since: Version, signal: Arc<Signal>) -> WatchId {
        let id = WatchId(self.next_id);
        self.next_id += 1;
        read_spaces(&reads).for_each(|space| self.readers[space] += 1);
        self.keys.extend(hashes(&reads).map(|hash| (hash, id)));
        for interval in intervals(&reads).filter(|_| !mutant("ranges-not-watched")) {
            self.ranges.entry(interval).or_default().insert(id);
        }
        self.registrations.insert(id, Registration { reads, since, signal });
        id
    }

    pub fn remove(&mut self, id: WatchId) -> Option<Registration> {
        let registration = self.registrations.remove(&id)?;
        read_spaces(&registration.reads).for_each(|space| self.readers[space] -= 1);
        for hash in hashes(&registration.reads) {
            self.keys.remove(&(hash, id));
        }
        for interval in intervals(&registration.reads) {
            if self.ranges.get_mut(interval.clone()).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
                self.ranges.remove(interval);
            }
        }
        debug_assert!(self.count() > 0 || self.keys.is_empty() && self.ranges.is_empty(), "entries have a watch");
        Some(registration)
    }

    /// Fires the watches that read a key before it was written, and adds them to `fired`, for the caller to wake.
    pub fn fire_matches(&self, written: &[WrittenKey], fired: &mut Vec<Arc<Signal>>) {
        for write in written.iter().filter(|write| self.readers[space_index(write.space)] > 0) {
            let hash = hash(write.space, &write.key);
            let by_key = self.keys.range((hash, WatchId(0))..).take_while(|(other, _)| *other == hash);
            let by_range = self.ranges.values_overlap(point(write.space, &write.key)).flatten();
            for id in by_key.map(|(_, id)| id).chain(by_range) {
                let Registration { reads, since, signal } = &self.registrations[id];
                if !signal.has_fired() && write.version > *since && write.concerns(reads) {
                    signal.fire();
                    fired.push(signal.clone());
                }
            }
        }
    }

    /// Fires all watches, and returns them for the caller to wake.
    pub fn fire_all(&self) -> Vec<Arc<Signal>> {
        let all = Vec::from_iter(self.registrations.values().map(|registration| registration.signal.clone()));
        all.iter().for_each(|signal| signal.fire());
        all
    }

    /// The number of watches, including those that have fired and are not dropped yet.
    pub fn count(&self) -> usize {
        self.registrations.len()
    }

    /// The number of watches that have not fired.
    pub fn count_waiting(&self) -> usize {
        self.registrations.values().filter(|registration| !registration.signal.has_fired()).count()
    }
}

fn read_spaces(reads: &ReadSet) -> impl Iterator<Item = usize> {
    let read = reads.by_space().filter(|(_, reads)| !reads.keys().is_empty() || !reads.ranges().is_empty());
    read.map(|(space, _)| space_index(space))
}

fn hashes(reads: &ReadSet) -> impl Iterator<Item = u64> {
    reads.by_space().flat_map(|(space, reads)| reads.keys().iter().map(move |key| hash(space, key)))
}

fn hash(space: Space, key: &[u8]) -> u64 {
    xxh3_64_with_seed(key, space as u64)
}

fn intervals(reads: &ReadSet) -> impl Iterator<Item = Range<Point>> {
    reads.by_space().flat_map(|(space, reads)| reads.ranges().iter().filter_map(move |range| interval(space, range)))
}

fn interval(space: Space, range: &KeyRange) -> Option<Range<Point>> {
    let (start, mut end) = (point(space, &range.start), point(space, &range.end));
    // A key inside the range may have the same point as the range's end.
    if !mutant("watched-range-end-truncated") {
        end[4] |= 1;
    }
    (start < end).then_some(start..end)
}

fn point(space: Space, key: &[u8]) -> Point {
    let (mut bytes, kept) = ([0; size_of::<Point>()], key.len().min(KEY_BYTES_KEPT));
    bytes[0] = space as u8;
    bytes[1..=kept].copy_from_slice(&key[..kept]);
    std::array::from_fn(|word| u64::from_be_bytes(bytes.as_chunks().0[word]))
}
