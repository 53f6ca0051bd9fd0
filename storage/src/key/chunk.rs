//! The keys of the chunks of files: documents with the id of their record, in collections that no catalog lists.
//!
//! Such a collection's number is `[1][owner: 15 bits][field: 10 bits][chunk: 6 bits]`. So a chunk lies in its record's
//! shard, and history, erasure and encryption find its [`document_owner`] without a catalog.

use super::{CollectionId, DatabaseId, FieldId, KeyRange, documents};

/// The bytes of a file in one chunk: what a download reads at once.
pub const CHUNK_BYTES: usize = 256 << 10;
/// The highest number of a collection that can have files.
pub const FILE_COLLECTION_MAX: CollectionId = CollectionId((1 << 15) - 1);
/// The highest number of a field that can hold a file.
pub const FILE_FIELD_MAX: FieldId = FieldId((1 << 10) - 1);

const IS_CHUNK: u32 = 1 << 31;
const OWNER_SHIFT: u32 = 16;
const FIELD_SHIFT: u32 = 6;
const LAST_CHUNK: u32 = (1 << FIELD_SHIFT) - 1;

/// What a document holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentKind {
    /// The fields of a record.
    Record,
    /// Bytes of one of its files.
    Chunk,
}

/// The collection of the record that a document belongs to. The key ends with that record's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DocumentOwner {
    /// Whether the document is the record itself.
    pub kind: DocumentKind,
    /// The record's database.
    pub database: DatabaseId,
    /// Its collection, as the catalog lists it.
    pub collection: CollectionId,
}

impl CollectionId {
    /// The collection that has chunk `number` of each file in a field of this one.
    ///
    /// # Panics
    /// If one of the three numbers is too high.
    pub fn of_chunks(self, field: FieldId, number: usize) -> CollectionId {
        assert!(self <= FILE_COLLECTION_MAX && field <= FILE_FIELD_MAX, "the schema refuses a file in this field");
        assert!(number <= LAST_CHUNK as usize, "a file fits into one commit");
        CollectionId(IS_CHUNK | (self.0 << OWNER_SHIFT) | (u32::from(field.0) << FIELD_SHIFT) | number as u32)
    }

    /// For the first chunks of a field, the collections of all its chunks, in their order.
    pub fn with_later_chunks(self) -> impl Iterator<Item = CollectionId> {
        (self.0..=self.0 | LAST_CHUNK).map(CollectionId)
    }

    /// Whether its documents are chunks of files.
    pub fn has_chunks(self) -> bool {
        self.0 & IS_CHUNK != 0
    }

    /// The collection of the records that its documents belong to: itself, unless it has chunks.
    pub fn owner(self) -> CollectionId {
        if self.has_chunks() { CollectionId((self.0 & !IS_CHUNK) >> OWNER_SHIFT) } else { self }
    }
}

/// The chunks of all files in one field. `first` has their first chunks.
pub fn chunks(database: DatabaseId, first: CollectionId) -> KeyRange {
    let last = CollectionId(first.0 | LAST_CHUNK);
    KeyRange { start: documents(database, first).start, end: documents(database, last).end }
}

/// Whether a key of [`crate::Space::Document`] is that of a record or of a chunk, and whose it is. The start of a range
/// will do; `None` if it is too short to name a collection.
///
/// Whatever reads such keys outside the range of one collection must ask this.
#[inline]
pub fn document_owner(key: &[u8]) -> Option<DocumentOwner> {
    let &[a, b, c, d, e, f, g, h, ..] = key else { return None };
    let stored = CollectionId(u32::from_be_bytes([e, f, g, h]));
    let kind = if stored.has_chunks() { DocumentKind::Chunk } else { DocumentKind::Record };
    Some(DocumentOwner { kind, database: DatabaseId(u32::from_be_bytes([a, b, c, d])), collection: stored.owner() })
}

/// Whether [`document_owner`] finds a chunk.
#[inline]
pub fn is_chunk(key: &[u8]) -> bool {
    matches!(document_owner(key), Some(DocumentOwner { kind: DocumentKind::Chunk, .. }))
}
