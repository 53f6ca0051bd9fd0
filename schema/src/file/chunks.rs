//! The bytes of a file as documents of [`CHUNK_BYTES`] each. A chunk names the digest of its file, so that no reader
//! joins those of two.

use super::{Content, File};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::key::{self, CHUNK_BYTES};
use vivarium_storage::{
    CollectionId, DatabaseId, Document, DocumentBuilder, DocumentId, FieldId, Key, Space, Value, ValueRef,
};

const DIGEST: FieldId = FieldId(1);
const BYTES: FieldId = FieldId(2);

/// The chunks of one field of one record.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Chunks {
    pub(crate) database: DatabaseId,
    pub(crate) collection: CollectionId,
    pub(crate) field: FieldId,
    pub(crate) id: DocumentId,
}

/// How many chunks a file of this size has.
pub(crate) fn count(size: usize) -> usize {
    size.div_ceil(CHUNK_BYTES)
}

impl Chunks {
    /// Replaces those of a file of `old_size`, or deletes them.
    pub(crate) fn replace(
        self,
        transaction: &mut Transaction,
        old_size: usize,
        new: Option<&Content>,
    ) -> Result<(), Error> {
        let (digest, bytes) = new.map_or(("", &[][..]), |content| (content.sha256(), content.bytes()));
        for (number, part) in bytes.chunks(CHUNK_BYTES).enumerate() {
            let mut chunk = DocumentBuilder::new();
            chunk.set(DIGEST, Value::String(digest.to_owned()));
            chunk.set(BYTES, Value::Bytes(part.to_vec()));
            transaction.put(Space::Document, self.key(number), chunk.finish(0, None)?);
        }
        for number in count(bytes.len())..count(old_size) {
            transaction.delete(Space::Document, self.key(number));
        }
        Ok(())
    }

    /// The bytes of one chunk of `file`; `None` if the transaction sees another file there, or none.
    pub(crate) async fn read_one(
        self,
        transaction: &mut Transaction,
        file: &File,
        number: usize,
    ) -> Result<Option<Vec<u8>>, Error> {
        let cell = transaction.get_many(Space::Document, &[self.key(number)]).await?.pop().flatten();
        let Some(chunk) = cell.as_ref().map(|cell| Document::trusted(&cell.value)) else { return Ok(None) };
        let length = file.size.saturating_sub(number * CHUNK_BYTES).min(CHUNK_BYTES);
        Ok(match (chunk.field(DIGEST), chunk.field(BYTES)) {
            (ValueRef::String(digest), ValueRef::Bytes(bytes)) if digest == file.sha256 && bytes.len() == length => {
                Some(bytes.to_vec())
            }
            _ => None,
        })
    }

    /// All bytes of `file`; `None` unless they have its digest.
    pub(crate) async fn read(self, transaction: &mut Transaction, file: &File) -> Result<Option<Content>, Error> {
        let mut bytes = Vec::with_capacity(file.size);
        for number in 0..count(file.size) {
            let Some(chunk) = self.read_one(transaction, file, number).await? else { return Ok(None) };
            bytes.extend(chunk);
        }
        Ok(Some(Content::new(bytes)).filter(|content| content.sha256() == file.sha256))
    }

    fn key(self, number: usize) -> Key {
        key::document(self.database, self.collection.of_chunks(self.field, number), self.id)
    }
}
