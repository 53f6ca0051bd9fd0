//! The keys of the chunks of files: documents with the id of their record, in collections that no catalog lists.
//!
//! Such a collection's number is `[1][owner: 15 bits][field: 10 bits][chunk: 6 bits]`. So a chunk lies in its record's
//! shard, and history, erasure and encryption find its [`CollectionId::owner`] without a catalog.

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

/// Whether a key of [`crate::Space::Document`] is that of a chunk.
pub fn is_chunk(key: &[u8]) -> bool {
    key.get(size_of::<DatabaseId>()).is_some_and(|first| u32::from_be_bytes([*first, 0, 0, 0]) & IS_CHUNK != 0)
}
