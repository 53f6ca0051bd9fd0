//! Reads of the records that references lead to, and of other records of which a transaction needs only some fields.
//!
//! Invariant: its commit conflicts with the deletion of such a record and with a change of the key or the fields that it
//! has used.

use super::{Record, View};
use crate::catalog::{Collection, Field, FieldKind, Index, IndexElement, Scalar};
use crate::{TransactionError, compute};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentId, FieldId, FieldMask, Key, Space, ValueRef, key,
};

/// The documents that are read between two looks at their memory.
const DOCUMENTS_AT_ONCE: usize = 256;

/// The key of a document's entry in a unique index.
pub(crate) type EntryOf<'a> = &'a (dyn Fn(&Collection, &Index, DocumentId, Document<'_>) -> Option<Key> + Sync);

impl View<'_> {
    /// Whether the existence and the stored fields of a record are all that decides what the caller sees of it.
    /// Only a horizon hides an expired record, and the transaction then depends on the horizons.
    pub(crate) async fn shows_as_stored(&mut self, collection: CollectionId) -> Result<bool, TransactionError> {
        let has_rules = self.rules_hide(collection)
            || self.policy.is_some_and(|policy| policy.read_conditions(collection).next().is_some());
        Ok(!has_rules && self.backlog(collection).await?.is_none())
    }

    /// Stored documents of a collection that [it shows as stored](View::shows_as_stored). The caller may use only
    /// their `fields`.
    pub(crate) fn referenced_documents<'f>(
        &'f mut self,
        (collection, fields): (CollectionId, &'f [FieldId]),
        ids: &'f [DocumentId],
        entry_of: EntryOf<'f>,
    ) -> BoxFuture<'f, Result<Vec<Option<Cell>>, TransactionError>> {
        Box::pin(async move {
            let collection = self.collection(collection);
            let index = covering_index(collection, fields);
            let mut found = Vec::with_capacity(ids.len());
            let mut bytes = 0;
            for ids in ids.chunks(DOCUMENTS_AT_ONCE) {
                if bytes > 0 {
                    self.hold_documents(bytes).await?;
                }
                let keys = document_keys(self.database, collection.id, ids);
                let cells = self.transaction.peek_documents(&keys).await?;
                for ((id, key), cell) in ids.iter().zip(&keys).zip(&cells) {
                    let entry = |(index, cell): (&Index, &Cell)| {
                        let document = Document::trusted(&cell.value);
                        entry_of(collection, index, *id, document)
                            .filter(|_| has_one_spelling(collection, index, document))
                    };
                    match index.zip(cell.as_ref()).and_then(entry) {
                        Some(entry) => self.transaction.depend_on(Space::Index, &entry),
                        None if fields.is_empty() && cell.is_some() => self.transaction.depend_on_existence(key),
                        None => self.transaction.depend_on(Space::Document, key),
                    }
                }
                bytes += cells.iter().flatten().map(|cell| cell.value.len()).sum::<usize>();
                found.extend(cells);
            }
            Ok(found)
        })
    }

    /// The record with an id, if it exists, for a caller without rules who uses only these stored fields of it.
    pub(crate) async fn record_with_fields(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
        fields: FieldMask,
    ) -> Result<Vec<Record>, TransactionError> {
        let key = key::document(self.database, collection, id);
        let cell = self.transaction.peek_documents(std::slice::from_ref(&key)).await?.pop().flatten();
        self.transaction.depend_on_fields(&key, fields);
        self.admit(self.collection(collection), Vec::from_iter(cell.map(|cell| (id, cell)))).await
    }
}

/// The keys of documents.
pub(crate) fn document_keys(database: DatabaseId, collection: CollectionId, ids: &[DocumentId]) -> Vec<Key> {
    ids.iter().map(|id| key::document(database, collection, *id)).collect()
}

/// Whether no write can spell a document's key otherwise and keep its entry, as 1.0 for 1.00, or -0 for 0.
fn has_one_spelling(collection: &Collection, index: &Index, document: Document<'_>) -> bool {
    let mut fields = index.elements.iter().filter_map(|element| collection.field(element.path[0]));
    fields.all(|field| match document.field(field.id) {
        ValueRef::Decimal(number) => field.precision.is_some_and(|precision| precision.scale == number.scale()),
        ValueRef::Float(number) => number != 0.0,
        _ => true,
    })
}

/// The narrowest unique index whose entry changes whenever the value of one of the fields does.
fn covering_index<'c>(collection: &'c Collection, fields: &[FieldId]) -> Option<&'c Index> {
    let is_exact =
        |field: &Field| !compute::is_virtual(field) && !matches!(field.kind, FieldKind::Scalar(Scalar::Json));
    let is_plain = |element: &IndexElement| {
        let field = if let [id] = element.path[..] { collection.field(id) } else { None };
        !element.each && element.json.is_empty() && field.is_some_and(is_exact)
    };
    let covers = |index: &&Index| {
        index.unique
            && index.ready
            && index.elements.iter().all(is_plain)
            && fields.iter().all(|field| index.elements.iter().any(|element| element.path == [*field]))
    };
    collection.indexes.iter().filter(|_| !fields.is_empty()).filter(covers).min_by_key(|index| index.elements.len())
}
