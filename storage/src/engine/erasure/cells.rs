//! The cells that an erasure writes in the meta space: docs/internals/format.md, "Erasures".

use crate::{CollectionId, DatabaseId, DocumentId, Error, IndexId, Key, MetaKind, Result, key};
use std::collections::BTreeSet;

/// The first byte of the cell that counts a database's markers. It outlives the database, so that all nodes agree on
/// the version of the last erasure.
pub const ERASURE_COUNT_PREFIX: u8 = MetaKind::ErasureCount as u8;
/// The first byte of markers and of [`ErasedIndexes`]; the database follows.
pub const ERASURE_PREFIX: u8 = MetaKind::Erasure as u8;

/// The record that a marker names. The marker's version is that of the erasure. It is empty, or [`Self::INCIDENTAL`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ErasedRecord {
    /// Its database.
    pub database: DatabaseId,
    /// Its collection.
    pub collection: CollectionId,
    /// Its id.
    pub id: DocumentId,
}

/// Where an index entry has the id of a record that it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntryEnd {
    /// In its value, or else at the end of its key.
    Target = 1,
    /// In the element of a link.
    Origin = 2,
}

/// The indexes in which the records of a collection have, or had, entries and links.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErasedIndexes(pub BTreeSet<(IndexId, EntryEnd)>);

impl ErasedRecord {
    /// The value of a marker if nobody has erased its record: a copy has repeated an erasure, whose cascade reached
    /// further in the copy's earlier state. No other database repeats such a marker.
    pub const INCIDENTAL: &[u8] = &[1];

    /// The key of its marker.
    pub fn marker(self) -> Key {
        [&[ERASURE_PREFIX][..], &key::document(self.database, self.collection, self.id)].concat().into()
    }

    /// The inverse of [`ErasedRecord::marker`]; `None` for any other key.
    pub fn of_marker(key: &[u8]) -> Option<ErasedRecord> {
        ErasedRecord::of_document(key.strip_prefix(&[ERASURE_PREFIX])?)
    }

    /// The record that a document is, or is a chunk of.
    pub(super) fn of_document(key: &[u8]) -> Option<ErasedRecord> {
        let owner = key::document_owner(key).filter(|_| key.len() == key::DOCUMENT_KEY_BYTES)?;
        Some(ErasedRecord {
            database: owner.database,
            collection: owner.collection,
            id: DocumentId(*key.last_chunk()?),
        })
    }
}

impl EntryEnd {
    pub(in crate::engine) fn id(self, key: &[u8], value: &[u8]) -> Option<DocumentId> {
        let (before, last) = key.split_last_chunk().unzip();
        match self {
            EntryEnd::Target => value.last_chunk().or(last),
            EntryEnd::Origin => before?.last_chunk(),
        }
        .map(|id| DocumentId(*id))
    }
}

impl ErasedIndexes {
    /// The key of a collection's cell. Every erasure in the collection writes it.
    pub fn key(database: DatabaseId, collection: CollectionId) -> Key {
        [&[ERASURE_PREFIX][..], &key::pair(database.0, collection.0)].concat().into()
    }

    /// `([index u32][end u8])*`
    pub fn encode(&self) -> Vec<u8> {
        self.0.iter().flat_map(|(index, end)| index.0.to_be_bytes().into_iter().chain([*end as u8])).collect()
    }

    /// The inverse of [`ErasedIndexes::encode`].
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn decode(value: &[u8]) -> Result<ErasedIndexes> {
        let decode = |&[index @ .., tag]: &[u8; 5]| {
            let end = [EntryEnd::Target, EntryEnd::Origin].into_iter().find(|end| *end as u8 == tag)?;
            Some((IndexId(u32::from_be_bytes(index)), end))
        };
        let (indexes, rest) = value.as_chunks();
        match indexes.iter().map(decode).collect() {
            Some(indexes) if rest.is_empty() => Ok(ErasedIndexes(indexes)),
            _ => Err(Error::corrupt("erasure cell", format!("its {} bytes are malformed", value.len()))),
        }
    }
}

/// The database and the rest of the key of any of these cells.
pub(super) fn split(key: &[u8]) -> Option<(DatabaseId, &[u8])> {
    let [ERASURE_COUNT_PREFIX | ERASURE_PREFIX, rest @ ..] = key else { return None };
    rest.split_first_chunk().map(|(database, rest)| (DatabaseId(u32::from_be_bytes(*database)), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encodings_are_stable() {
        let record = ErasedRecord { database: DatabaseId(1), collection: CollectionId(2), id: DocumentId([7; 16]) };
        let collection = ErasedIndexes::key(record.database, record.collection);
        assert_eq!(*collection, [0x1b, 0, 0, 0, 1, 0, 0, 0, 2]);
        assert_eq!(*record.marker(), [&collection[..], &[7; 16]].concat());
        assert_eq!([&record.marker(), &collection].map(|key| ErasedRecord::of_marker(key)), [Some(record), None]);
        let indexes = ErasedIndexes([(IndexId(3), EntryEnd::Target), (IndexId(258), EntryEnd::Origin)].into());
        assert_eq!(indexes.encode(), [0, 0, 0, 3, 1, 0, 0, 1, 2, 2]);
        assert_eq!(ErasedIndexes::decode(&indexes.encode()).unwrap(), indexes);
        assert!(ErasedIndexes::decode(&[0, 0, 0, 3]).is_err() && ErasedIndexes::decode(&[0, 0, 0, 3, 9]).is_err());
    }
}
