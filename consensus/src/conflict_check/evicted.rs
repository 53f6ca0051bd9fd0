//! A summary of the writes that the conflict window had no room for: the last version of each collection, index and bucket.
//!
//! Invariant: it over-approximates. A read of an evicted key always finds a version at least as new as that write.

use super::read_set::{SPACES, SpaceReads, space_index};
use std::collections::BTreeMap;
use std::ops::Bound;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Key, Space, Version};

/// Prefixes per space: about 300 kB, and more indexes than a load writes at once.
const PREFIXES_MAX: usize = 4096;
/// The bytes of the id of a database, a collection or an index.
const ID_BYTES: usize = 4;

/// The newest evicted write under each key prefix.
#[derive(Default)]
pub(super) struct EvictedWrites {
    spaces: [Prefixes; SPACES],
}

#[derive(Default)]
struct Prefixes {
    versions: BTreeMap<Key, Version>,
    /// The newest version that was dropped from `versions`. It stands for every key of the space.
    floor: Version,
}

impl EvictedWrites {
    /// Records a write. Versions must not descend.
    pub fn add(&mut self, version: Version, space: Space, key: &[u8]) {
        let Prefixes { versions, floor } = &mut self.spaces[space_index(space)];
        let prefix = prefix(space, key);
        match versions.get_mut(prefix) {
            // A planted bug: only the first evicted write of a collection counts.
            Some(_) if mutant("window-keeps-first-evicted-version") => {}
            Some(newest) => *newest = version,
            None => drop(versions.insert(prefix.into(), version)),
        }
        if versions.len() > PREFIXES_MAX {
            let mut all: Vec<Version> = versions.values().copied().collect();
            *floor = *all.select_nth_unstable(PREFIXES_MAX / 2).1;
            versions.retain(|_, version| *version > *floor);
        }
    }

    /// The version of a write after `snapshot` that may overlap `reads`.
    pub fn find(&self, space: Space, reads: &SpaceReads, snapshot: Version) -> Option<Version> {
        if reads.keys().is_empty() && reads.ranges().is_empty() {
            return None;
        }
        let Prefixes { versions, floor } = &self.spaces[space_index(space)];
        let of_keys = reads.keys().iter().filter_map(|key| versions.get(prefix(space, key)));
        let of_ranges = reads.ranges().iter().flat_map(|range| {
            let from = versions.range::<[u8], _>((Bound::Included(prefix(space, &range.start)), Bound::Unbounded));
            from.take_while(|(prefix, _)| **prefix < range.end).map(|(_, version)| version)
        });
        of_keys.chain(of_ranges).chain([floor]).copied().find(|version| *version > snapshot)
    }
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
    use vivarium_storage::KeyRange;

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
    fn beyond_its_bound_it_still_finds_every_write() {
        let (mut evicted, numbers) = (EvictedWrites::default(), 1..3 * PREFIXES_MAX as u64);
        numbers.clone().for_each(|number| evicted.add(Version(number), Space::Index, &number.to_be_bytes()));
        assert!(evicted.spaces.iter().all(|space| space.versions.len() <= PREFIXES_MAX));
        for number in numbers {
            let mut read_set = ReadSet::default();
            read_set.key(Space::Index, &number.to_be_bytes().into());
            assert!(find(&evicted, &read_set, number - 1).is_some(), "{number}");
        }
    }
}
