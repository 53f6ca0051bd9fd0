//! Links that go at once, however many there are: a tombstone hides them until a sweep has removed them.
//!
//! Invariant: a link of a record is dead when the record has a tombstone that was written after the link. No reader sees a dead link.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use vivarium_storage::engine::Bytes;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{Cell, DatabaseId, DocumentId, Error, IndexId, Key, KeyRange, ValueRef, Version};

/// No database has this number: in [`vivarium_storage::Space::Index`] tombstones stand in front of all indexes.
const NO_DATABASE: DatabaseId = DatabaseId(0);

/// A record all of whose links in one relation are dead: entries by its own side, and by the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unlinked {
    /// The database.
    pub database: DatabaseId,
    /// The entries keyed by the record.
    pub links: IndexId,
    /// The entries keyed by the other ends.
    pub inverse_links: IndexId,
    /// The record.
    pub record: DocumentId,
}

/// What hides the dead links of one database from a transaction.
#[derive(Debug, Default)]
pub(crate) struct Tombstones {
    /// By the first bytes of the entries that are keyed by the record.
    near: BTreeMap<Vec<u8>, Version>,
    /// By index and record, which the other entries begin and end with.
    far: BTreeMap<(Vec<u8>, [u8; 16]), Version>,
    indexes: BTreeSet<Vec<u8>>,
}

impl Unlinked {
    /// `[0 u32][database u32][links u32][record 16 bytes]`
    pub fn key(&self) -> Key {
        let mut bytes = key::index(NO_DATABASE, IndexId(self.database.0));
        bytes.extend_from_slice(&self.links.0.to_be_bytes());
        bytes.extend_from_slice(&self.record.0);
        bytes.into_boxed_slice()
    }

    /// `[inverse links u32][the version that was read u64]`: the store leaves an entry alone that is written as it is, and each tombstone
    /// has to be a new one.
    pub(crate) fn value(&self, read: Version) -> Vec<u8> {
        [&self.inverse_links.0.to_be_bytes()[..], &read.0.to_be_bytes()].concat()
    }

    /// Reads a tombstone's row.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn read(row: &[u8], value: &[u8]) -> vivarium_storage::Result<Unlinked> {
        let number = |bytes: &[u8]| bytes.try_into().map(u32::from_be_bytes).ok();
        let parts = || {
            let (database, links) = (number(row.get(4..8)?)?, number(row.get(8..12)?)?);
            let record = DocumentId(row.get(12..)?.try_into().ok()?);
            let (database, links, inverse_links) =
                (DatabaseId(database), IndexId(links), IndexId(number(value.get(..4)?)?));
            Some(Unlinked { database, links, inverse_links, record })
        };
        let detail = || format!("{} bytes and a value of {}", row.len(), value.len());
        parts().ok_or_else(|| Error::Corrupt { what: "tombstone", path: std::path::PathBuf::new(), detail: detail() })
    }

    /// The first bytes of the entries that are keyed by the record.
    pub fn near(&self) -> Vec<u8> {
        let mut bytes = key::index(self.database, self.links);
        key::encode(ValueRef::Uuid(self.record), Direction::Ascending, &mut bytes);
        bytes
    }
}

/// All tombstones of a database.
pub fn tombstones(database: DatabaseId) -> KeyRange {
    KeyRange::prefix(&key::index(NO_DATABASE, IndexId(database.0)))
}

/// True for the key of a tombstone in [`vivarium_storage::Space::Index`].
pub(crate) fn is_tombstone(key: &[u8]) -> bool {
    key.starts_with(&NO_DATABASE.0.to_be_bytes())
}

/// A cell in [`vivarium_storage::Space::Meta`] that is written with each tombstone. It looks like a catalog, so that every snapshot
/// knows without reading whether a database has ever had any.
pub(crate) fn tombstone_marker(database: DatabaseId) -> DatabaseId {
    DatabaseId(!database.0)
}

impl Tombstones {
    /// Those of rows that a transaction read.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn of(rows: &[(Bytes, Cell)]) -> vivarium_storage::Result<Tombstones> {
        let mut found = Tombstones::default();
        for (row, cell) in rows {
            found.add(&Unlinked::read(row, &cell.value)?, cell.version);
        }
        Ok(found)
    }

    pub fn add(&mut self, unlinked: &Unlinked, version: Version) {
        let Unlinked { database, links, inverse_links, record } = *unlinked;
        let (near, far) = (key::index(database, links), key::index(database, inverse_links));
        self.near.insert(unlinked.near(), version);
        self.far.insert((far.clone(), record.0), version);
        self.indexes.extend([near, far]);
    }

    /// True when entries in a range may be dead.
    pub fn may_cover(&self, range: &KeyRange) -> bool {
        let index = |key: &[u8]| key.get(..8).map(<[u8]>::to_vec);
        // A range that ends where an index begins has none of it.
        let end = if range.end.len() > 8 { Bound::Included } else { Bound::Excluded };
        match (index(&range.start), index(&range.end)) {
            _ if self.indexes.is_empty() => false,
            (Some(first), Some(last)) if first <= last => {
                first == last && self.indexes.contains(&first)
                    || first < last && self.indexes.range((Bound::Included(first), end(last))).next().is_some()
            }
            _ => true,
        }
    }

    /// True for a link that is older than a tombstone of one of its ends.
    pub fn hides(&self, key: &[u8], version: Version) -> bool {
        let Some((front, record)) = key.split_last_chunk::<16>().filter(|(front, _)| front.len() > 8) else {
            return false;
        };
        let dead = |tombstone: Option<&Version>| tombstone.is_some_and(|tombstone| version < *tombstone);
        self.indexes.contains(&front[..8])
            && (dead(self.near.get(front)) || dead(self.far.get(&(front[..8].to_vec(), *record))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unlinked() -> Unlinked {
        let (links, inverse_links) = (IndexId(7), IndexId(8));
        Unlinked { database: DatabaseId(1), links, inverse_links, record: DocumentId([5; 16]) }
    }

    fn link(index: IndexId, from: DocumentId, to: DocumentId) -> Vec<u8> {
        let mut bytes = Unlinked { links: index, record: from, ..unlinked() }.near();
        key::push_id(&mut bytes, to);
        bytes
    }

    #[test]
    fn its_bytes_are_on_record() {
        let row = [&[0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 7][..], &[5; 16]].concat();
        let value = [0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 1, 2];
        assert_eq!((&*unlinked().key(), &*unlinked().value(Version(258))), (&*row, &value[..]));
        assert_eq!(Unlinked::read(&row, &value).unwrap(), unlinked());
        assert!(Unlinked::read(&row[1..], &value).is_err() && Unlinked::read(&row, &[8]).is_err());
        assert!(tombstones(DatabaseId(1)).covers(&row) && !tombstones(DatabaseId(2)).covers(&row));
    }

    #[test]
    fn it_hides_the_links_of_its_record_that_are_older_in_both_directions() {
        let (it, other) = (unlinked().record, DocumentId([6; 16]));
        let mut tombstones = Tombstones::default();
        assert!(!tombstones.hides(&link(IndexId(7), it, other), Version(1)));
        tombstones.add(&unlinked(), Version(9));
        for (key, dead) in [
            (link(IndexId(7), it, other), true),
            (link(IndexId(8), other, it), true),
            (link(IndexId(7), other, it), false),
            (link(IndexId(8), it, other), false),
            (link(IndexId(9), it, other), false),
        ] {
            assert_eq!(tombstones.hides(&key, Version(8)), dead, "{key:?}");
            assert!(!tombstones.hides(&key, Version(9)) && !tombstones.hides(&key, Version(10)), "it was linked again");
        }
        let range = |index: u32| KeyRange::prefix(&key::index(DatabaseId(1), IndexId(index)));
        assert_eq!([6, 7, 8, 9].map(|index| tombstones.may_cover(&range(index))), [false, true, true, false]);
    }
}
