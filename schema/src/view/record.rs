//! A record: a stored document with its virtual fields. Only the view can read one.

use crate::catalog::Collection;
use crate::compute;
use vivarium_storage::engine::Bytes;
use vivarium_storage::{Cell, Document, DocumentBuilder, DocumentId, FieldId, Value, Version};

/// The version of a record that a `check` judges before it is written.
const UNWRITTEN: Version = Version(Version::UNCOMMITTED.0 - 1);

/// One record of a collection.
#[derive(Clone, Debug)]
pub struct Record {
    /// Its id within the collection.
    pub id: DocumentId,
    pub(super) cell: Cell,
}

impl Record {
    /// Fills in the virtual fields of stored documents.
    pub(super) fn all(collection: &Collection, stored: Vec<(DocumentId, Cell)>) -> Vec<Record> {
        let computes = collection.fields.iter().any(compute::is_virtual);
        let record =
            |(id, cell)| Record { id, cell: if computes { compute::with_computed(collection, cell) } else { cell } };
        stored.into_iter().map(record).collect()
    }

    /// The record's fields. The bytes were validated when they were read.
    pub fn document(&self) -> Document<'_> {
        Document::trusted(&self.cell.value)
    }

    /// The commit that last wrote it.
    pub fn version(&self) -> Version {
        self.cell.version
    }

    /// The encoded document; empty after [`Record::discard_document`].
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.cell.value
    }

    /// A record that is not stored, with one field: the result of a function.
    #[doc(hidden)]
    pub fn detached(field: FieldId, value: Value) -> vivarium_storage::Result<Record> {
        let mut builder = DocumentBuilder::new();
        builder.set(field, value);
        let value = Bytes::from(builder.finish(0, None)?.as_slice());
        Ok(Record { id: DocumentId([0; 16]), cell: Cell { version: Version::default(), value } })
    }

    /// A record whose document has yet to be fetched.
    pub(crate) fn without_document(id: DocumentId) -> Record {
        Record { id, cell: Cell { version: Version::default(), value: Bytes::default() } }
    }

    /// Marks it as a version that the transaction does not have yet. Such a record is evaluated alone, and only by rules.
    pub(crate) fn into_unwritten(mut self) -> Record {
        self.cell.version = UNWRITTEN;
        self
    }

    /// Whether a read of its id would give another version, or none.
    pub(super) fn is_unwritten(&self) -> bool {
        self.cell.version == UNWRITTEN
    }

    /// Frees the document and keeps the id, by which it can be fetched again.
    pub(crate) fn discard_document(&mut self) {
        self.cell.value = Bytes::default();
    }

    /// Makes fields null.
    pub(super) fn clear_fields(&mut self, fields: impl Iterator<Item = FieldId>) -> vivarium_storage::Result<()> {
        let (document, mut fields) = (self.document(), fields.peekable());
        if fields.peek().is_some() {
            let mut builder = DocumentBuilder::from_document(document);
            fields.for_each(|field| builder.set(field, Value::Null));
            self.cell.value = Bytes::from(builder.finish(document.schema(), document.created())?.as_slice());
        }
        Ok(())
    }

    /// Gives a field a value that its document does not have.
    pub(super) fn set_field(&mut self, field: FieldId, value: Value) -> vivarium_storage::Result<()> {
        let document = self.document();
        let mut builder = DocumentBuilder::from_document(document);
        builder.set(field, value);
        self.cell.value = Bytes::from(builder.finish(document.schema(), document.created())?.as_slice());
        Ok(())
    }

    pub(crate) fn into_cell(self) -> Cell {
        self.cell
    }
}
