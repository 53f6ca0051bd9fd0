//! Whether a change of the schema leaves alone all that an open transaction has read and written.

use crate::catalog::{Catalog, Check, Collection, EnumType, Field, FieldKind, Index, foreign_keys};
use vivarium_consensus::Transaction;
use vivarium_storage::{CollectionId, DatabaseId, FieldId, IndexId, KeyRange, Space, key};

/// What a transaction has done in its database.
#[derive(Clone, Copy)]
struct Usage<'a> {
    transaction: &'a Transaction,
    database: DatabaseId,
}

/// Whether the transaction would have done the same under `new`, and under the catalog that is to follow that.
pub(super) fn is_unaffected(transaction: &Transaction, database: DatabaseId, (old, new): (&Catalog, &Catalog)) -> bool {
    let usage = Usage { transaction, database };
    let mut later = std::iter::once(new).chain(new.pending.as_ref().map(|pending| &pending.target));
    later.all(|new| {
        (old.account, old.key_generation) == (new.account, new.key_generation)
            && old.enums.iter().all(|each| new.enums.iter().all(|it| it.id != each.id || extends(it, each)))
            && old.embedded.iter().all(|each| new.embedded(each.id).is_none_or(|it| it == each))
            && old.collections.iter().all(|collection| usage.survives(collection, (old, new)))
    })
}

impl Usage<'_> {
    fn survives(self, collection: &Collection, (old, new): (&Catalog, &Catalog)) -> bool {
        let documents = key::documents(self.database, collection.id);
        let uses_documents = self.transaction.has_used(Space::Document, &documents);
        let indexes = Vec::from_iter(collection.indexes.iter().filter(|index| self.uses(index.id)));
        let has_links = collection.fields.iter().any(|field| self.uses_links(field));
        if !uses_documents && indexes.is_empty() && !has_links {
            return true;
        }
        let Some(later) = new.collection(collection.id) else { return false };
        let has_deleted = self.transaction.has_deleted(Space::Document, &documents)
            || indexes
                .iter()
                .any(|index| index.unique && self.transaction.has_deleted(Space::Index, &self.entries(index.id)));
        let is_same = if uses_documents || has_links {
            self.essence(collection) == self.essence(later)
        } else {
            // Only the targets of its references are in this collection.
            let is_kept = |index: &&Index| later.index(index.id) == Some(*index);
            collection.rules == later.rules && collection.ttl == later.ttl && indexes.iter().all(is_kept)
        };
        is_same
            && old.may_expire(collection.id) == new.may_expire(collection.id)
            && (!has_deleted
                || referrers(old, collection.id) == referrers(new, collection.id)
                    && key_readers(old, collection.id) == key_readers(new, collection.id))
    }

    /// A collection without the fields that a new relation of another one adds to it.
    fn essence(self, collection: &Collection) -> Collection {
        let mut essence = Collection { next_field: 0, ..collection.clone() };
        essence.fields.retain(|field| match field.kind {
            FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } => false,
            FieldKind::ManyToMany { .. } => self.uses_links(field),
            _ => true,
        });
        essence
    }

    fn uses_links(self, field: &Field) -> bool {
        matches!(field.kind, FieldKind::ManyToMany { links, inverse_links, .. } if self.uses(links) || self.uses(inverse_links))
    }

    fn uses(self, index: IndexId) -> bool {
        self.transaction.has_used(Space::Index, &self.entries(index))
    }

    fn entries(self, index: IndexId) -> KeyRange {
        KeyRange::prefix(&key::index(self.database, index))
    }
}

/// Whether an enum has all values of an earlier one, in their order.
fn extends(new: &EnumType, old: &EnumType) -> bool {
    new.values.iter().filter(|value| old.values.contains(value)).eq(&old.values)
}

/// All that the deletion of a record, or a change of its key, has to look at: the relations and the references in
/// embedded values that lead to its collection, and its own links.
fn referrers(catalog: &Catalog, target: CollectionId) -> (Vec<&Field>, Vec<(CollectionId, Vec<FieldId>)>) {
    let fields = catalog.collections.iter().flat_map(|holder| {
        holder.fields.iter().filter(move |field| match field.kind {
            FieldKind::ToOne { target: to, .. } => to == target,
            FieldKind::ManyToMany { target: to, .. } => to == target || holder.id == target,
            _ => false,
        })
    });
    let keys = foreign_keys(catalog).into_iter().filter(|key| key.target == target);
    (fields.collect(), keys.map(|key| (key.collection.id, key.path)).collect())
}

/// The references that show a key of a collection to a check or to a reference by value, with the checks beside them.
fn key_readers(catalog: &Catalog, target: CollectionId) -> Vec<(&Field, &[Check])> {
    let mut readers = Vec::new();
    for holder in &catalog.collections {
        let showing = holder.fields.iter().filter(|field| shows_key_of(catalog, field, target));
        let read = showing.filter(|field| holder.checks_key_of(field) || holder.looks_up_by(field));
        readers.extend(read.map(|field| (field, &holder.checks[..])));
    }
    readers
}

/// Whether a field is a reference to a collection, or to a key that has one. The SDL's checks bound the recursion.
fn shows_key_of(catalog: &Catalog, field: &Field, collection: CollectionId) -> bool {
    let FieldKind::ToOne { target, .. } = field.kind else { return false };
    let mut parts = field.referenced_key(catalog).iter().filter_map(|id| catalog.collection(target)?.field(*id));
    target == collection || parts.any(|part| shows_key_of(catalog, part, collection))
}
