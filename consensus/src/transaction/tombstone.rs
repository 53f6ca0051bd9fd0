//! Link tombstones: one row hides any number of a record's links until a background sweep deletes them.
//!
//! Invariant: a link of a record is dead when the record has a tombstone that was written after the link. No reader sees a dead link.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use vivarium_storage::engine::Bytes;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{Cell, DatabaseId, DocumentId, Error, IndexId, Key, KeyRange, ValueRef, Version};

/// A reserved database id, so that tombstones sort before all indexes in [`vivarium_storage::Space::Index`].
const NO_DATABASE: DatabaseId = DatabaseId(0);

/// Identifies a tombstone: one record's links in one relation, in both directions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TombstoneId {
    /// The database.
    pub database: DatabaseId,
    /// The entries keyed by the record.
    pub links: IndexId,
    /// The entries keyed by the other ends.
    pub inverse_links: IndexId,
    /// The record.
    pub record: DocumentId,
}

/// The tombstones of one database, as a transaction sees them.
#[derive(Debug, Default)]
pub(crate) struct Tombstones {
    /// By the key prefix of the record's forward entries.
    near: BTreeMap<Vec<u8>, Version>,
    /// By the index prefix and the record suffix of the inverse entries.
    far: BTreeMap<(Vec<u8>, [u8; 16]), Version>,
    indexes: BTreeSet<Vec<u8>>,
}

impl TombstoneId {
    /// `[0 u32][database u32][links u32][record 16 bytes]`
    pub fn key(&self) -> Key {
        let mut bytes = key::index(NO_DATABASE, IndexId(self.database.0));
        bytes.extend_from_slice(&self.links.0.to_be_bytes());
        bytes.extend_from_slice(&self.record.0);
        bytes.into()
    }

    /// `[inverse links u32][read version u64]`. The version makes each value distinct, since the store skips an index
    /// write that changes nothing.
    pub(crate) fn value(&self, read: Version) -> Vec<u8> {
        [&self.inverse_links.0.to_be_bytes()[..], &read.0.to_be_bytes()].concat()
    }

    /// Reads a tombstone's row.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn read(row: &[u8], value: &[u8]) -> vivarium_storage::Result<TombstoneId> {
        let number = |bytes: &[u8]| bytes.try_into().map(u32::from_be_bytes).ok();
        let parts = || {
            let (database, links) = (number(row.get(4..8)?)?, number(row.get(8..12)?)?);
            let record = DocumentId(row.get(12..)?.try_into().ok()?);
            let (database, links, inverse_links) =
                (DatabaseId(database), IndexId(links), IndexId(number(value.get(..4)?)?));
            Some(TombstoneId { database, links, inverse_links, record })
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

/// The pseudo database whose catalog cell is written with each tombstone. Snapshots cache catalog versions, so they
/// know without a read whether a database ever had tombstones.
pub fn tombstone_marker(database: DatabaseId) -> DatabaseId {
    DatabaseId(!database.0)
}

impl Tombstones {
    /// Decodes tombstone rows.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn of(rows: &[(Bytes, Cell)]) -> vivarium_storage::Result<Tombstones> {
        let mut found = Tombstones::default();
        for (row, cell) in rows {
            found.add(&TombstoneId::read(row, &cell.value)?, cell.version);
        }
        Ok(found)
    }

    pub fn add(&mut self, unlinked: &TombstoneId, version: Version) {
        let TombstoneId { database, links, inverse_links, record } = *unlinked;
        let (near, far) = (key::index(database, links), key::index(database, inverse_links));
        self.near.insert(unlinked.near(), version);
        self.far.insert((far.clone(), record.0), version);
        self.indexes.extend([near, far]);
    }

    /// True when entries in a range may be dead.
    pub fn may_cover(&self, range: &KeyRange) -> bool {
        if self.indexes.is_empty() {
            return false;
        }
        let index = |key: &[u8]| key.get(..8).map(<[u8]>::to_vec);
        // A range that ends at the start of an index excludes that index.
        let end = if range.end.len() > 8 { Bound::Included } else { Bound::Excluded };
        match (index(&range.start), index(&range.end)) {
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

    fn unlinked() -> TombstoneId {
        let (links, inverse_links) = (IndexId(7), IndexId(8));
        TombstoneId { database: DatabaseId(1), links, inverse_links, record: DocumentId([5; 16]) }
    }

    fn link(index: IndexId, from: DocumentId, to: DocumentId) -> Vec<u8> {
        let mut bytes = TombstoneId { links: index, record: from, ..unlinked() }.near();
        key::push_id(&mut bytes, to);
        bytes
    }

    #[test]
    fn the_tombstone_encoding_is_stable() {
        let row = [&[0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 7][..], &[5; 16]].concat();
        let value = [0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 1, 2];
        assert_eq!((&*unlinked().key(), &*unlinked().value(Version(258))), (&*row, &value[..]));
        assert_eq!(TombstoneId::read(&row, &value).unwrap(), unlinked());
        assert!(TombstoneId::read(&row[1..], &value).is_err() && TombstoneId::read(&row, &[8]).is_err());
        assert!(tombstones(DatabaseId(1)).covers(&row) && !tombstones(DatabaseId(2)).covers(&row));
    }

    #[test]
    fn a_tombstone_hides_older_links_in_both_directions() {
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
