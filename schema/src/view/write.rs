//! The view's operations for the writer: stored documents, the entries that constraints depend on, and the writes.

use super::index::{IndexRef, entry_id, relation_prefix};
use super::{View, document_keys};
use crate::TransactionError;
use crate::catalog::{Field, FieldKind};
use vivarium_consensus::{Subtransaction, TombstoneId};
use vivarium_storage::{Cell, CollectionId, DatabaseId, DocumentId, IndexId, Key, Space, key};

/// The key of one index entry, with the collection that the entry points to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryKey {
    pub key: Key,
    pub(crate) target: CollectionId,
}

/// The two indexes of a many-to-many relation, seen from one side.
#[derive(Clone, Copy, Debug)]
pub struct LinkIndexes {
    /// Keyed by this side.
    pub(crate) forward: IndexRef,
    /// Keyed by the other side.
    pub(crate) inverse: IndexRef,
}

impl LinkIndexes {
    /// The indexes of a many-to-many field of `collection`.
    pub fn of(collection: CollectionId, field: &Field) -> LinkIndexes {
        let FieldKind::ManyToMany { target, links, inverse_links, .. } = field.kind else {
            unreachable!("only many-to-many relations have links")
        };
        LinkIndexes { forward: IndexRef::new(links, target), inverse: IndexRef::new(inverse_links, collection) }
    }

    /// The forward and the inverse entry of one link.
    pub fn entries(self, database: DatabaseId, from: DocumentId, to: DocumentId) -> [EntryKey; 2] {
        [(self.forward, from, to), (self.inverse, to, from)]
            .map(|(index, from, to)| EntryKey { key: link_key(database, index.id, from, to), target: index.target })
    }
}

/// The key of a link in one direction.
pub(crate) fn link_key(database: DatabaseId, links: IndexId, from: DocumentId, to: DocumentId) -> Key {
    let mut bytes = relation_prefix(database, links, from);
    key::push_id(&mut bytes, to);
    bytes.into()
}

impl View<'_> {
    /// Documents without their virtual fields, to be rewritten or to check a constraint. Responses are built from
    /// [`View::records`].
    pub(crate) async fn stored_documents(
        &mut self,
        ids: &[(CollectionId, DocumentId)],
    ) -> Result<Vec<Option<Cell>>, TransactionError> {
        let keys: Vec<Key> =
            ids.iter().map(|(collection, id)| key::document(self.database, *collection, *id)).collect();
        self.documents(&keys).await
    }

    /// As [`View::stored_documents`], but long documents end the batch before `ids` end.
    pub(crate) async fn first_stored_documents(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Vec<Option<Cell>>, TransactionError> {
        Ok(self.transaction.get_first(&document_keys(self.database, collection, ids)).await?)
    }

    /// Each key with the record that its entry points to, if the entry exists.
    pub(crate) async fn probe_entries(
        &mut self,
        entries: Vec<EntryKey>,
    ) -> Result<Vec<(Key, Option<DocumentId>)>, TransactionError> {
        let is_declared = |entry: &EntryKey| {
            key::index_id(&entry.key).is_ok_and(|id| IndexRef::new(id, entry.target).is_declared(self.catalog))
        };
        debug_assert!(entries.iter().all(is_declared), "entries point to the collections that they name");
        let keys: Vec<Key> = entries.into_iter().map(|entry| entry.key).collect();
        let cells = self.transaction.get_many(Space::Index, &keys).await?;
        let with_id = |(key, cell): (Key, Option<Cell>)| {
            let id = cell.map(|cell| entry_id(&key, &cell)).transpose()?;
            Ok((key, id))
        };
        keys.into_iter().zip(cells).map(with_id).collect()
    }

    pub(crate) fn put_document(&mut self, collection: CollectionId, id: DocumentId, document: Vec<u8>) {
        self.transaction.put(Space::Document, key::document(self.database, collection, id), document);
    }

    pub(crate) fn delete_document(&mut self, collection: CollectionId, id: DocumentId) {
        self.transaction.delete(Space::Document, key::document(self.database, collection, id));
    }

    pub(crate) fn put_entry(&mut self, key: Key, value: Vec<u8>) {
        self.transaction.put(Space::Index, key, value);
    }

    pub(crate) fn delete_entry(&mut self, key: Key) {
        self.transaction.delete(Space::Index, key);
    }

    /// Begins writes that [`View::keep_if_they_fit`] may undo.
    pub(crate) fn begin_subtransaction(&mut self) -> Subtransaction {
        self.transaction.begin_subtransaction()
    }

    /// Undoes the writes of a subtransaction if the transaction has become too large to commit. Returns whether they stay.
    pub(crate) fn keep_if_they_fit(&mut self, subtransaction: Subtransaction) -> bool {
        let fits = self.transaction.check_size().is_ok();
        if fits {
            self.transaction.keep(subtransaction);
        } else {
            self.transaction.undo(subtransaction);
        }
        fits
    }

    /// Hides all links of a record in one relation with a single write. The sweep removes them later.
    pub(crate) fn put_tombstone(&mut self, indexes: LinkIndexes, record: DocumentId) -> Result<(), TransactionError> {
        let (links, inverse_links) = (indexes.forward.id, indexes.inverse.id);
        Ok(self.transaction.unlink(&TombstoneId { database: self.database, links, inverse_links, record })?)
    }
}
