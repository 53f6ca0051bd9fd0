//! Buffered writes layered over a snapshot: those of a transaction, or of a batch of entries being applied.
//!
//! A read through it sees what it would see if the writes had been made.

use super::read_set::{SPACES, space_index};
use std::cmp::Ordering;
use std::collections::{BTreeMap, btree_map};
use std::iter::Peekable;
use std::ops::Bound;
use vivarium_storage::engine::{Bytes, KeyPrefix, Scan};
use vivarium_storage::{Cell, Key, KeyRange, Space, Version};

/// The version of a cell that is written but not yet committed.
pub(crate) const UNCOMMITTED: Version = Version::UNCOMMITTED;

/// Writes by space and key; `None` removes.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteSet {
    spaces: [BTreeMap<Key, Option<Vec<u8>>>; SPACES],
    /// The prefix of each retirement among the writes.
    retired: Vec<KeyPrefix>,
    bytes: usize,
    changes: u64,
}

type Rows<'a> = btree_map::Range<'a, Key, Option<Vec<u8>>>;

impl WriteSet {
    /// Buffers a write, and returns the earlier write of the same key.
    pub fn write(&mut self, space: Space, key: Key, value: Option<Vec<u8>>) -> Option<Option<Vec<u8>>> {
        self.changes += 1;
        self.bytes += key.len() + size(&value);
        let key_bytes = key.len();
        if space == Space::Meta {
            self.retired.extend(KeyPrefix::retired_by(&key));
        }
        let earlier = self.spaces[space_index(space)].insert(key, value);
        if let Some(earlier) = &earlier {
            self.bytes -= key_bytes + size(earlier);
        }
        earlier
    }

    /// Restores the earlier write that [`WriteSet::write`] returned for a key.
    pub fn restore(&mut self, space: Space, key: Key, earlier: Option<Option<Vec<u8>>>) {
        match earlier {
            Some(value) => {
                self.write(space, key, value);
            }
            None => {
                self.changes += 1;
                let key_bytes = key.len();
                if let Some(written) = self.spaces[space_index(space)].remove(&key) {
                    self.bytes -= key_bytes + size(&written);
                }
                // Writes are undone in reverse order.
                self.retired.pop_if(|last| space == Space::Meta && KeyPrefix::retired_by(&key) == Some(*last));
            }
        }
    }

    /// Bytes of keys and values.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// How often it has been changed.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// The number of written keys.
    pub fn count(&self) -> usize {
        self.spaces.iter().map(BTreeMap::len).sum()
    }

    /// True when there is no write.
    pub fn is_empty(&self) -> bool {
        self.spaces.iter().all(BTreeMap::is_empty)
    }

    /// True when a space has no write.
    pub fn is_untouched(&self, space: Space) -> bool {
        self.spaces[space_index(space)].is_empty() && self.retired.iter().all(|prefix| prefix.space != space)
    }

    /// The prefixes that it retires.
    pub fn retired(&self) -> &[KeyPrefix] {
        &self.retired
    }

    /// Whether it retires the prefix of a key.
    pub fn is_retired(&self, space: Space, key: &[u8]) -> bool {
        self.retired.iter().any(|prefix| prefix.space == space && key.starts_with(&prefix.bytes))
    }

    /// The buffered write of a key; `Some(None)` for a deletion.
    pub fn get(&self, space: Space, key: &Key) -> Option<Option<&[u8]>> {
        let written = self.spaces[space_index(space)].get(key).map(Option::as_deref);
        written.or_else(|| self.is_retired(space, key).then_some(None))
    }

    /// All writes, by space and key.
    pub fn iter(&self) -> impl Iterator<Item = (Space, &Key, Option<&[u8]>)> {
        let spaces = [Space::Meta, Space::Document, Space::Index, Space::KeyValue];
        let all = spaces.into_iter().zip(&self.spaces);
        all.flat_map(|(space, writes)| writes.iter().map(move |(key, value)| (space, key, value.as_deref())))
    }

    /// The values that are written in one space, by key.
    pub fn puts(&self, space: Space) -> impl Iterator<Item = (&Key, &[u8])> {
        self.spaces[space_index(space)].iter().filter_map(|(key, value)| Some((key, value.as_deref()?)))
    }

    /// The keys of all writes, by space and key, and then the [`deletion_mark`] of each deleted document.
    pub fn into_keys(self) -> Vec<(Space, Key)> {
        let deleted = self.spaces[space_index(Space::Document)].iter().filter(|(_, value)| value.is_none());
        let marks = Vec::from_iter(deleted.map(|(key, _)| (Space::Document, deletion_mark(key))));
        let spaces = [Space::Meta, Space::Document, Space::Index, Space::KeyValue];
        let all = spaces.into_iter().zip(self.spaces);
        let mut keys = Vec::from_iter(all.flat_map(|(space, writes)| writes.into_keys().map(move |key| (space, key))));
        keys.extend(marks);
        keys
    }

    /// Raises the limit of `scan` so that the store yields enough rows even if every buffered write hides one. A
    /// scan of a retired prefix needs no stored row.
    pub fn widened(&self, space: Space, scan: &Scan) -> Scan {
        let KeyRange { start, .. } = &scan.range;
        if self.is_retired(space, start) {
            debug_assert!(scan.range.is_empty() || scan.range.is_within_prefix(8), "a scan stays in one prefix");
            return Scan { range: KeyRange { start: start.clone(), end: start.clone() }, ..scan.clone() };
        }

        let hidden = self.within(space, &scan.range).count();
        Scan { limit: scan.limit.saturating_add(hidden), ..scan.clone() }
    }

    /// Overlays the writes on the store's rows. `rows` must be in scan order.
    pub fn merge<'a, E, I>(&'a self, space: Space, scan: &Scan, rows: I) -> Merge<'a, I>
    where
        I: Iterator<Item = Result<(Bytes, Cell), E>>,
    {
        Merge { written: self.within(space, &scan.range), rows: rows.peekable(), reverse: scan.reverse, next: None }
    }

    /// The writes in a range, ascending.
    pub fn within(&self, space: Space, range: &KeyRange) -> Rows<'_> {
        let writes = &self.spaces[space_index(space)];
        // An inverted range counts as empty, but `BTreeMap::range` would panic on it.
        let end = std::cmp::max(&range.end, &range.start);
        writes.range::<Key, _>((Bound::Included(&range.start), Bound::Excluded(end)))
    }
}

/// A key that the conflict window sees written when a document is deleted, and not when it is updated. It is never stored.
pub(crate) fn deletion_mark(document: &[u8]) -> Key {
    [document, &[1]].concat().into()
}

fn size(value: &Option<Vec<u8>>) -> usize {
    value.as_ref().map_or(0, Vec::len)
}

/// Merges two sorted sequences; a write overrides the row with the same key.
pub(crate) struct Merge<'a, I: Iterator> {
    written: Rows<'a>,
    rows: Peekable<I>,
    reverse: bool,
    next: Option<(&'a Key, &'a Option<Vec<u8>>)>,
}

impl<E, I: Iterator<Item = Result<(Bytes, Cell), E>>> Iterator for Merge<'_, I> {
    type Item = Result<(Bytes, Cell), E>;
    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if self.next.is_none() {
                self.next = if self.reverse { self.written.next_back() } else { self.written.next() };
            }
            let Some((key, value)) = self.next else { return self.rows.next() };
            let order = match self.rows.peek() {
                None => Ordering::Less,
                Some(Err(_)) => return self.rows.next(),
                Some(Ok((row, _))) if self.reverse => (**row).cmp(&**key),
                Some(Ok((row, _))) => (**key).cmp(&**row),
            };
            if order == Ordering::Greater {
                return self.rows.next();
            }
            if order == Ordering::Equal {
                self.rows.next();
            }
            self.next = None;
            if let Some(value) = value {
                return Some(Ok((Bytes::from(&**key), uncommitted_cell(value))));
            }
        }
    }
}

/// A cell that is written and not committed.
pub(crate) fn uncommitted_cell(value: &[u8]) -> Cell {
    Cell { version: UNCOMMITTED, value: Bytes::from(value) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undone_writes_leave_no_trace() {
        let key = |name: &str| Key::from(name.as_bytes());
        let mut write_set = WriteSet::default();
        write_set.write(Space::Document, key("a"), Some(vec![1, 2]));
        let before = write_set.clone();
        let mut undo = Vec::new();
        for (name, value) in [("a", None), ("b", Some(vec![3])), ("a", Some(vec![4; 9])), ("b", None)] {
            undo.push((key(name), write_set.write(Space::Document, key(name), value)));
        }
        undo.into_iter().rev().for_each(|(key, earlier)| write_set.restore(Space::Document, key, earlier));
        assert_eq!(write_set.bytes(), before.bytes());
        assert!(write_set.iter().eq(before.iter()));
    }
}
