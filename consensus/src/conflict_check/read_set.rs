//! The read set of a transaction: the keys and key ranges that it read.
//!
//! Invariant: it covers every read. Beyond its size bounds it over-approximates, which can only cause false conflicts.

use serde::{Deserialize, Serialize, Serializer};
use std::borrow::Cow;
use std::collections::BTreeSet;
use vivarium_storage::key::{DOCUMENT_KEY_BYTES, document_owner, successor};
use vivarium_storage::{CollectionId, DatabaseId, FieldMask, Key, KeyRange, Space};

/// Individual keys tracked per space. An import of 10,000 documents in one transaction stays exact.
const KEYS_MAX: usize = 1 << 16;
/// Disjoint ranges tracked per space.
const RANGES_MAX: usize = 1 << 12;
/// Reads of some fields of a document. Further ones count as reads of the whole document.
const FIELD_READS_MAX: usize = 256;
/// Adjacent keys that are merged into one range when there are too many.
const KEYS_WIDENED: usize = 32;
/// What a key or a range takes in a transaction, with an ordinary length.
const READ_BYTES: usize = 96;
/// Keys and ranges per space of a watch, which may stay in memory for days.
const WATCHED_KEYS_MAX: usize = 2_000;
const WATCHED_RANGES_MAX: usize = 500;
/// The watch table's overhead for a watch, and for each of its keys and ranges.
const WATCH_BYTES: usize = 512;
const WATCHED_KEY_BYTES: usize = 56;
const WATCHED_RANGE_BYTES: usize = 400;

/// The number of spaces.
pub(crate) const SPACES: usize = 4;

/// All spaces, in the order of [`space_index`].
const SPACES_IN_ORDER: [Space; SPACES] = [Space::Meta, Space::Document, Space::Index, Space::KeyValue];

/// The index of a space in a per-space array.
pub(crate) fn space_index(space: Space) -> usize {
    space as usize - 1
}

/// The reads of a transaction in all spaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct ReadSet {
    spaces: [SpaceReads; SPACES],
    /// The documents of which only some fields were read. Another node gets them as reads of whole documents.
    #[serde(skip)]
    field_reads: Vec<(Key, FieldMask)>,
    /// The collections of whose records a watch needs only some fields. Conflicts do not depend on it.
    #[serde(skip)]
    watched_fields: Vec<(DatabaseId, CollectionId, FieldMask)>,
}

/// The reads in one space.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SpaceReads {
    /// Sorted and deduplicated once [`ReadSet::normalize`] has run.
    keys: Vec<Key>,
    /// Sorted and disjoint once [`ReadSet::normalize`] has run.
    ranges: Vec<KeyRange>,
}

impl Serialize for ReadSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.with_whole_documents().spaces.serialize(serializer)
    }
}

impl ReadSet {
    /// Records a point read.
    pub fn key(&mut self, space: Space, key: &Key) {
        let reads = &mut self.spaces[space_index(space)];
        if reads.keys.last() == Some(key) {
            return;
        }

        // Before the push, which would double the list's memory.
        if reads.keys.len() >= KEYS_MAX {
            reads.normalize();
            // Keeping half of the capacity free amortizes the cost of normalizing.
            reads.widen_keys(KEYS_MAX / 2);
        }
        reads.keys.push(key.clone());
    }

    /// Records a read of the existence and some fields of a document.
    pub(crate) fn fields(&mut self, key: &Key, fields: FieldMask) {
        if self.field_reads.len() < FIELD_READS_MAX {
            self.field_reads.push((key.clone(), fields));
        } else {
            self.key(Space::Document, key);
        }
    }

    /// The documents of which only some fields were read.
    pub(crate) fn field_reads(&self) -> &[(Key, FieldMask)] {
        &self.field_reads
    }

    /// Turns the reads of some fields into reads of the whole document, for the keys that `is_widened` accepts.
    pub(crate) fn widen_fields(&mut self, is_widened: impl Fn(&Key) -> bool) {
        for (key, _) in Vec::from_iter(self.field_reads.extract_if(.., |(key, _)| is_widened(key))) {
            self.key(Space::Document, &key);
        }
    }

    /// The same reads without any of single fields. It is normalized if this is.
    pub(crate) fn with_whole_documents(&self) -> Cow<'_, ReadSet> {
        if self.field_reads.is_empty() {
            return Cow::Borrowed(self);
        }

        let mut whole = self.clone();
        whole.widen_fields(|_| true);
        whole.normalize();
        Cow::Owned(whole)
    }

    /// Records a range read.
    pub fn range(&mut self, space: Space, range: KeyRange) {
        if range.is_empty() {
            return;
        }
        let reads = &mut self.spaces[space_index(space)];
        if reads.ranges.len() >= RANGES_MAX {
            reads.normalize();
            reads.widen_ranges(RANGES_MAX / 2);
        }
        reads.ranges.push(range);
    }

    /// The keys that were looked up in a space, and the ranges that were scanned. Both may repeat. Call
    /// [`ReadSet::depend_on_whole_documents`] first.
    pub fn in_space(&self, space: Space) -> (&[Key], &[KeyRange]) {
        assert!(self.field_reads.is_empty(), "the keys cover every read");
        let reads = &self.spaces[space_index(space)];
        (&reads.keys, &reads.ranges)
    }

    /// Moves the reads of documents and index entries into a new set.
    pub(crate) fn take_records(&mut self) -> ReadSet {
        let mut taken = ReadSet { field_reads: std::mem::take(&mut self.field_reads), ..ReadSet::default() };
        for at in [Space::Document, Space::Index].map(space_index) {
            taken.spaces[at] = std::mem::take(&mut self.spaces[at]);
        }
        taken
    }

    /// Adds the reads of another set, at the cost of the smaller one.
    pub fn absorb(&mut self, other: ReadSet) {
        self.watched_fields.clear();
        other.field_reads.iter().for_each(|(key, fields)| self.fields(key, *fields));
        for (space, mut added) in SPACES_IN_ORDER.into_iter().zip(other.spaces) {
            let reads = &mut self.spaces[space_index(space)];
            if added.keys.len() + added.ranges.len() > reads.keys.len() + reads.ranges.len() {
                std::mem::swap(reads, &mut added);
            }
            added.keys.iter().for_each(|key| self.key(space, key));
            added.ranges.into_iter().for_each(|range| self.range(space, range));
        }
    }

    /// Lets a watch ignore the updates of a record that change none of the `fields` of its collection. It holds for all
    /// reads of the set, so it comes after the last of them. [`ReadSet::absorb`] undoes it.
    pub(crate) fn watch_only(&mut self, database: DatabaseId, fields: impl Fn(CollectionId) -> FieldMask) {
        self.widen_fields(|_| true);
        let (keys, ranges) = self.in_space(Space::Document);
        let owners = keys.iter().chain(ranges.iter().map(|range| &range.start)).filter_map(|key| document_owner(key));
        let collections = BTreeSet::from_iter(owners.filter(|it| it.database == database).map(|it| it.collection));
        self.watched_fields = collections.into_iter().map(|id| (database, id, fields(id))).collect();
    }

    /// Whether a watch needs one of these fields of the document that has this key.
    pub(crate) fn watches_any(&self, key: &[u8], fields: FieldMask) -> bool {
        let Some(owner) = document_owner(key) else { return true };
        let mut limits = self.watched_fields.iter();
        let limit =
            limits.find(|(database, collection, _)| *database == owner.database && *collection == owner.collection);
        limit.is_none_or(|(.., watched)| watched.meets(fields))
    }

    /// Removes the point reads of the documents in a range, and returns their keys.
    pub fn take_documents(&mut self, range: &KeyRange) -> Vec<Key> {
        self.widen_fields(|key| range.covers(key));
        let keys = &mut self.spaces[space_index(Space::Document)].keys;
        keys.extract_if(.., |key| key.len() == DOCUMENT_KEY_BYTES && range.covers(key)).collect()
    }

    /// Depends on whole documents in place of their deletion marks and fields, for a check that does not know those.
    pub fn depend_on_whole_documents(&mut self) {
        self.widen_fields(|_| true);
        let reads = &mut self.spaces[space_index(Space::Document)];
        for key in reads.keys.iter_mut().chain(reads.ranges.iter_mut().map(|range| &mut range.start)) {
            if key.len() > DOCUMENT_KEY_BYTES {
                *key = key[..DOCUMENT_KEY_BYTES].into();
            }
        }
    }

    /// Whether a key in a range was read.
    pub fn has_read(&self, space: Space, range: &KeyRange) -> bool {
        let reads = &self.spaces[space_index(space)];
        reads.keys.iter().any(|key| range.covers(key))
            || space == Space::Document && self.field_reads.iter().any(|(key, _)| range.covers(key))
            || reads.ranges.iter().any(|read| read.start < range.end && range.start < read.end)
    }

    /// Whether a key was looked up, and read whole.
    pub(crate) fn has_looked_up(&self, space: Space, key: &Key) -> bool {
        self.spaces[space_index(space)].keys.contains(key)
    }

    /// Drops point reads.
    pub(crate) fn forget(&mut self, keys: &[(Space, Key)]) {
        for (space, key) in keys {
            self.spaces[space_index(*space)].keys.retain(|looked_up| looked_up != key);
        }
    }

    /// Sorts and merges, for the check against the window.
    pub(crate) fn normalize(&mut self) {
        self.spaces.iter_mut().for_each(SpaceReads::normalize);
    }

    /// Normalizes, and widens the reads to the bounds of a watch.
    pub(crate) fn coarsen(&mut self) {
        self.widen_fields(|_| true);
        for reads in &mut self.spaces {
            reads.normalize();
            reads.widen_keys(WATCHED_KEYS_MAX);
            reads.widen_ranges(WATCHED_RANGES_MAX);
            reads.keys.shrink_to_fit();
            reads.ranges.shrink_to_fit();
        }
    }

    /// The number of its keys and ranges.
    pub fn count(&self) -> usize {
        self.spaces.iter().map(|reads| reads.keys.len() + reads.ranges.len()).sum::<usize>() + self.field_reads.len()
    }

    /// Its estimated memory usage in a transaction.
    pub fn memory_bytes(&self) -> usize {
        self.count() * READ_BYTES
    }

    /// Its estimated memory usage while it is watched.
    pub fn bytes(&self) -> usize {
        let keys = self.spaces.iter().flat_map(|reads| &reads.keys).map(|key| key.len() + WATCHED_KEY_BYTES);
        let ranges = self.spaces.iter().flat_map(|reads| &reads.ranges);
        let ranges = ranges.map(|range| range.start.len() + range.end.len() + WATCHED_RANGE_BYTES);
        WATCH_BYTES + keys.chain(ranges).sum::<usize>()
    }

    /// True if `key` was read. The read set must be normalized.
    pub(crate) fn covers(&self, space: Space, key: &[u8]) -> bool {
        let reads = &self.spaces[space_index(space)];
        reads.keys.binary_search_by(|read| (**read).cmp(key)).is_ok() || reads.range_covers(key)
    }

    /// Each space with its reads.
    pub(crate) fn by_space(&self) -> impl Iterator<Item = (Space, &SpaceReads)> {
        SPACES_IN_ORDER.into_iter().zip(&self.spaces)
    }
}

impl SpaceReads {
    /// The keys that were looked up.
    pub fn keys(&self) -> &[Key] {
        &self.keys
    }

    /// The scanned ranges.
    pub fn ranges(&self) -> &[KeyRange] {
        &self.ranges
    }

    /// True if `key` is in a scanned range.
    pub fn range_covers(&self, key: &[u8]) -> bool {
        self.range_over(key).is_some()
    }

    /// The scanned range that contains `key`.
    pub fn range_over(&self, key: &[u8]) -> Option<&KeyRange> {
        let after = self.ranges.partition_point(|range| *range.start <= *key);
        after.checked_sub(1).map(|nearest| &self.ranges[nearest]).filter(|range| range.covers(key))
    }

    fn normalize(&mut self) {
        self.ranges.sort_unstable_by(|a, b| a.start.cmp(&b.start));
        self.ranges.dedup_by(|next, kept| {
            let joined = next.start <= kept.end;
            if joined && next.end > kept.end {
                std::mem::swap(&mut kept.end, &mut next.end);
            }
            joined
        });
        self.keys.sort_unstable();
        self.keys.dedup();
        if !self.ranges.is_empty() {
            let mut keys = std::mem::take(&mut self.keys);
            keys.retain(|key| !self.range_covers(key));
            self.keys = keys;
        }
    }

    fn widen_keys(&mut self, keys_max: usize) {
        if self.keys.len() <= keys_max {
            return;
        }
        let keys = std::mem::take(&mut self.keys);
        for neighbours in keys.chunks(KEYS_WIDENED) {
            if let [first, .., last] | [first @ last] = neighbours {
                self.ranges.push(KeyRange { start: first.clone(), end: successor(last) });
            }
        }
        self.normalize();
        self.widen_ranges(RANGES_MAX / 2);
        debug_assert!(keys.iter().all(|key| self.range_covers(key)), "a widened read set covers every read");
    }

    fn widen_ranges(&mut self, ranges_max: usize) {
        while self.ranges.len() > ranges_max {
            let neighbours = std::mem::take(&mut self.ranges);
            self.ranges = neighbours
                .chunks(2)
                .map(|pair| KeyRange { start: pair[0].start.clone(), end: pair[pair.len() - 1].end.clone() })
                .collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn key(number: u32) -> Key {
        number.to_be_bytes().into()
    }

    #[test]
    fn an_overflowing_read_set_still_covers_every_read() {
        let mut read_set = ReadSet::default();
        let numbers: Vec<u32> = (0..200_000).map(|n: u32| n.wrapping_mul(2_654_435_761)).collect();
        for number in &numbers {
            read_set.key(Space::Document, &key(*number));
        }
        for number in &numbers[..20_000] {
            read_set.range(Space::Index, KeyRange { start: key(*number), end: key(number.saturating_add(2)) });
        }
        read_set.normalize();
        let [_, documents, index, _] = &read_set.spaces;
        assert!(documents.keys().len() <= KEYS_MAX && documents.ranges().len() <= RANGES_MAX);
        assert!(index.ranges().len() <= RANGES_MAX);
        assert!(numbers.iter().all(|number| read_set.covers(Space::Document, &key(*number))));
        assert!(numbers[..20_000].iter().all(|number| read_set.covers(Space::Index, &key(*number))));
    }

    proptest! {
        #[test]
        fn a_small_read_set_is_exact(
            keys in prop::collection::vec(0u32..60, 0..10),
            ranges in prop::collection::vec((0u32..60, 0u32..60), 0..10),
        ) {
            let mut read_set = ReadSet::default();
            for number in &keys {
                read_set.key(Space::Document, &key(*number));
            }
            for (start, end) in &ranges {
                read_set.range(Space::Document, KeyRange { start: key(*start), end: key(*end) });
            }
            read_set.normalize();
            for number in 0..61 {
                let expected = keys.contains(&number) || ranges.iter().any(|(start, end)| (*start..*end).contains(&number));
                prop_assert_eq!(read_set.covers(Space::Document, &key(number)), expected);
            }
            for pair in read_set.spaces[1].ranges().windows(2) {
                prop_assert!(pair[0].end < pair[1].start);
            }
        }
    }
}
