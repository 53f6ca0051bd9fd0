//! A summary of the writes that the conflict window had no room for: one key range and one version for each
//! collection, index and bucket.
//!
//! Invariant: it over-approximates. A read of an evicted key always finds a version at least as new as that write.

use super::read_set::{SPACES, SpaceReads, space_index};
use std::collections::BTreeMap;
use std::ops::Bound;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Key, KeyRange, Space, Version};

/// Prefixes per space: about 1 MB, and more indexes than a load writes at once.
const PREFIXES_MAX: usize = 4096;
/// The bytes of the id of a database, a collection or an index.
const ID_BYTES: usize = 4;
/// The bytes that are kept of each end of a range: enough for a prefix, a tenant's id and the start of a value.
const END_BYTES_MAX: usize = 64;

/// The range and the newest version of the evicted writes under each key prefix.
#[derive(Default)]
pub(super) struct EvictedWrites {
    spaces: [Prefixes; SPACES],
    /// No snapshot below it is asked about.
    snapshot_min: Version,
}

#[derive(Default)]
struct Prefixes {
    ranges: BTreeMap<Key, WrittenRange>,
    /// The newest version that was dropped from `ranges`. It stands for every key of the space.
    floor: Version,
}

/// Both ends are inclusive and [`cut`], so the range holds every key that begins with `last`.
struct WrittenRange {
    first: Vec<u8>,
    last: Vec<u8>,
    version: Version,
}

impl EvictedWrites {
    /// Records a write. Versions must not descend.
    pub fn add(&mut self, version: Version, space: Space, key: &[u8]) {
        if version <= self.snapshot_min {
            return;
        }
        let Prefixes { ranges, floor } = &mut self.spaces[space_index(space)];
        let prefix = prefix(space, key);
        // A planted bug: a range is replaced while older snapshots still need it.
        let forgotten =
            if mutant("evicted-range-restarts-too-early") { Version(version.0 - 1) } else { self.snapshot_min };
        // A range that no snapshot needs starts anew. Otherwise it would grow for as long as the leader leads.
        match ranges.get_mut(prefix).filter(|range| range.version > forgotten) {
            Some(range) => range.extend(version, key),
            None => drop(ranges.insert(prefix.into(), WrittenRange::of(version, key))),
        }
        if ranges.len() > PREFIXES_MAX {
            let mut all: Vec<Version> = ranges.values().map(|range| range.version).collect();
            *floor = *all.select_nth_unstable(PREFIXES_MAX / 2).1;
            ranges.retain(|_, range| range.version > *floor);
        }
    }

    /// Allows it to forget the writes up to `version`. The caller must refuse older snapshots from now on.
    pub fn forget_through(&mut self, version: Version) {
        self.snapshot_min = version;
    }

    /// The version of a write after `snapshot` that may overlap `reads`.
    pub fn find(&self, space: Space, reads: &SpaceReads, snapshot: Version) -> Option<Version> {
        assert!(snapshot >= self.snapshot_min, "the writes after {snapshot} are forgotten");
        if reads.keys().is_empty() && reads.ranges().is_empty() {
            return None;
        }
        let Prefixes { ranges, floor } = &self.spaces[space_index(space)];
        let of_keys =
            reads.keys().iter().filter_map(|key| ranges.get(prefix(space, key)).filter(|range| range.covers(key)));
        let of_ranges = reads.ranges().iter().flat_map(|read| {
            let from = ranges.range::<[u8], _>((Bound::Included(prefix(space, &read.start)), Bound::Unbounded));
            from.take_while(|(prefix, _)| **prefix < read.end)
                .map(|(_, range)| range)
                .filter(|range| range.overlaps(read))
        });
        of_keys.chain(of_ranges).map(|range| range.version).chain([*floor]).find(|version| *version > snapshot)
    }
}

impl WrittenRange {
    fn of(version: Version, key: &[u8]) -> WrittenRange {
        WrittenRange { first: cut(key).to_vec(), last: cut(key).to_vec(), version }
    }

    fn extend(&mut self, version: Version, key: &[u8]) {
        debug_assert!(self.version <= version, "a summary is as new as each of its writes");
        let key = cut(key);
        if *key < *self.first {
            key.clone_into(&mut self.first);
        } else if *key > *self.last && !mutant("evicted-range-does-not-grow") {
            key.clone_into(&mut self.last);
        }
        // A planted bug: only the first evicted write of a collection counts.
        if !mutant("window-keeps-first-evicted-version") {
            self.version = version;
        }
    }

    fn covers(&self, key: &[u8]) -> bool {
        *self.first <= *key && *cut(key) <= *self.last
    }

    fn overlaps(&self, read: &KeyRange) -> bool {
        *self.first < *read.end && *cut(&read.start) <= *self.last
    }
}

/// The start of a key. Cutting never reverses the order of two keys.
fn cut(key: &[u8]) -> &[u8] {
    &key[..END_BYTES_MAX.min(key.len())]
}

/// The bytes of a key that name its collection, index or bucket. Prefixes sort like their keys, whatever those are.
fn prefix(space: Space, key: &[u8]) -> &[u8] {
    let bytes = match space {
        Space::Document | Space::Index => 2 * ID_BYTES,
        // The kind of the row comes first.
        Space::Meta => 1 + 2 * ID_BYTES,
        // A zero ends the name of the bucket.
        Space::KeyValue => ID_BYTES + key.iter().skip(ID_BYTES).take_while(|byte| **byte != 0).count() + 1,
    };
    &key[..bytes.min(key.len())]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conflict_check::ReadSet;
    use proptest::prelude::*;

    fn find(evicted: &EvictedWrites, read_set: &ReadSet, snapshot: u64) -> Option<Version> {
        read_set.by_space().find_map(|(space, reads)| evicted.find(space, reads, Version(snapshot)))
    }

    proptest! {
        #[test]
        fn a_range_finds_every_write_within_it(
            space in prop::sample::select(vec![Space::Meta, Space::Document, Space::Index, Space::KeyValue]),
            common in prop::collection::vec(0u8..3, 0..10),
            tails in prop::collection::btree_set(prop::collection::vec(0u8..3, 0..5), 3),
        ) {
            let keys: Vec<Key> = tails.iter().map(|tail| [&common[..], tail].concat().into()).collect();
            let (mut evicted, mut read_set) = (EvictedWrites::default(), ReadSet::default());
            evicted.add(Version(2), space, &keys[1]);
            read_set.range(space, KeyRange { start: keys[0].clone(), end: keys[2].clone() });
            prop_assert_eq!([1, 2].map(|snapshot| find(&evicted, &read_set, snapshot)), [Some(Version(2)), None]);
        }
    }

    #[test]
    fn the_ends_of_a_range_are_bounded() {
        let mut evicted = EvictedWrites::default();
        for byte in [2, 1, 3] {
            evicted.add(Version(1), Space::Index, &[[0; 8].as_slice(), &[byte; 1_000]].concat());
        }
        let ranges = evicted.spaces.iter().flat_map(|space| space.ranges.values());
        assert_eq!(Vec::from_iter(ranges.map(|range| [range.first.len(), range.last.len()])), [[END_BYTES_MAX; 2]]);
    }

    #[test]
    fn beyond_its_bound_it_still_finds_every_write() {
        let (mut evicted, numbers) = (EvictedWrites::default(), 1..3 * PREFIXES_MAX as u64);
        numbers.clone().for_each(|number| evicted.add(Version(number), Space::Index, &number.to_be_bytes()));
        assert!(evicted.spaces.iter().all(|space| space.ranges.len() <= PREFIXES_MAX));
        for number in numbers {
            let mut read_set = ReadSet::default();
            read_set.key(Space::Index, &number.to_be_bytes().into());
            assert!(find(&evicted, &read_set, number - 1).is_some(), "{number}");
        }
    }
}
