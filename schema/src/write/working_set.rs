//! The working set of one writer call: a write-through cache of documents and index entries, loaded in batches.
//!
//! Invariant: it agrees with the view, so each record sees the writes of those before it.

use super::authorize::Permit;
use super::checks::Checks;
use super::coerce::{Coercer, Target};
use super::deferred::Deferred;
use super::{Origin, Sequences, Writer, violation};
use crate::catalog::{AccessOperation, Catalog, Collection, Field, FieldKind};
use crate::file::Content;
use crate::filter::Filter;
use crate::input_path::InputPath;
use crate::record_key::RecordKey;
use crate::view::relation_prefix;
use crate::view::{EntryKey, IndexRef, LinkIndexes, Policy, Record, View};
use crate::{ApiError, PathItem, TransactionError, compute};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::{Runtime, mutant, sometimes};
use vivarium_storage::{Cell, CollectionId, DatabaseId, DocumentId, Key, key};

/// Records that one call may write through relations of its input: they are all in memory, and in one log entry.
pub const NESTED_MAX: usize = 10_000;

/// The state of one writer call.
pub(super) struct WorkingSet<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) database: DatabaseId,
    pub(super) view: View<'a>,
    pub(super) runtime: &'a Runtime,
    pub(super) sequences: &'a Sequences,
    pub(super) now_micros: i64,
    pub(super) deferred: &'a mut Deferred,
    pub(super) origin: Origin,
    /// Its writes leave every key as SQL shows it, so no `onUpdate` applies.
    pub(super) keeps_keys: bool,
    /// Its deletes are part of an erasure.
    pub(super) is_erasing: bool,
    /// Ids that an import has drawn for the records that it creates, the last record's first.
    pub(super) drawn_ids: Vec<Option<DocumentId>>,
    /// Records that may still be written through relations.
    nested_left: usize,
    pub(super) checks: Checks,
    /// The permit under which each record was last written.
    pub(super) permits: BTreeMap<(CollectionId, DocumentId), Permit<'a>>,
    /// The targets that a restricted caller could read when they were last loaded.
    visible: BTreeSet<(CollectionId, DocumentId)>,
    /// The loaded targets that are stored, but expired.
    expired: BTreeSet<(CollectionId, DocumentId)>,
    /// The loaded unique keys that refer to a hidden record, and so identify none.
    hidden_keys: BTreeSet<Key>,
    /// The expired records whose unique keys were taken: see [`WorkingSet::evict_superseded`].
    pub(super) superseded: BTreeSet<(CollectionId, DocumentId)>,
    /// The bytes of the files that it may write, by their digests.
    pub(super) offered: BTreeMap<String, Content>,
    documents: BTreeMap<(CollectionId, DocumentId), CachedDocument>,
    /// The record that each loaded entry points to.
    entries: BTreeMap<Key, Option<DocumentId>>,
}

/// What the working set knows of a document.
enum CachedDocument {
    Absent,
    Loaded(Cell),
    /// It exists, and its bytes were moved into the transaction. Few calls read them again, so no copy is kept.
    Written,
    /// The transaction depends only on its existence, and on the keys that new references to it show.
    Referenced(Cell),
}

impl<'a> WorkingSet<'a> {
    pub(super) fn of(writer: &'a mut Writer<'_>) -> WorkingSet<'a> {
        let checks = Checks::new(writer.deferred);
        WorkingSet {
            catalog: writer.view.catalog(),
            database: writer.view.database(),
            view: writer.view.reborrow(),
            runtime: writer.runtime,
            sequences: writer.sequences,
            now_micros: writer.now_micros,
            deferred: writer.deferred,
            origin: writer.origin,
            keeps_keys: false,
            is_erasing: false,
            drawn_ids: Vec::new(),
            nested_left: NESTED_MAX,
            checks,
            permits: BTreeMap::new(),
            visible: BTreeSet::new(),
            expired: BTreeSet::new(),
            hidden_keys: BTreeSet::new(),
            superseded: BTreeSet::new(),
            offered: BTreeMap::new(),
            documents: BTreeMap::new(),
            entries: BTreeMap::new(),
        }
    }

    pub(super) fn coercer(&self) -> Coercer<'a> {
        let WorkingSet { catalog, database, now_micros, origin, .. } = *self;
        Coercer {
            is_for_function: self.deferred.is_for_function,
            catalog,
            database,
            now_micros,
            runtime: self.runtime,
            origin,
            caller: self.view.policy().map(Policy::arguments),
            supplied: &[],
            depth: 0,
            may_delete: true,
        }
    }

    /// Counts records that are written through a relation.
    pub(super) fn spend(&mut self, count: usize, path: &InputPath<'_>) -> Result<(), ApiError> {
        match self.nested_left.checked_sub(count) {
            Some(left) => {
                self.nested_left = left;
                Ok(())
            }
            None => Err(path.blame(violation::too_many_nested(NESTED_MAX))),
        }
    }

    /// Caches records that this transaction has already read, unless virtual or masked fields make them differ from what is
    /// stored.
    pub(super) fn preload(&mut self, collection: CollectionId, records: Vec<Record>) {
        if self.is_restricted() || self.collection(collection).fields.iter().any(compute::is_virtual) {
            return;
        }
        let cached = |record: Record| ((collection, record.id), CachedDocument::Loaded(record.into_cell()));
        self.documents.extend(records.into_iter().map(cached));
    }

    pub(super) fn collection(&self, id: CollectionId) -> &'a Collection {
        self.catalog.collection(id).expect("a relation leads to a collection")
    }

    /// Loads the documents that are not known yet, of any collections, in one batch.
    pub(super) async fn load(&mut self, mut ids: Vec<(CollectionId, DocumentId)>) -> Result<(), TransactionError> {
        ids.retain(|id| !self.documents.contains_key(id));
        if ids.is_empty() {
            return Ok(());
        }
        ids.sort_unstable();
        ids.dedup();
        let found = self.view.stored_documents(&ids).await?;
        let cached = found.into_iter().map(|cell| cell.map_or(CachedDocument::Absent, CachedDocument::Loaded));
        self.documents.extend(ids.into_iter().zip(cached));
        Ok(())
    }

    /// Loads the index entries that are not known yet, in one batch.
    pub(super) async fn load_entries(&mut self, mut keys: Vec<EntryKey>) -> Result<(), TransactionError> {
        keys.retain(|entry| !self.entries.contains_key(&entry.key));
        if keys.is_empty() {
            return Ok(());
        }
        keys.sort_unstable();
        keys.dedup();
        self.entries.extend(self.view.probe_entries(keys).await?);
        Ok(())
    }

    /// Loads the documents and unique entries that resolve the targets.
    pub(super) async fn load_targets<'t>(
        &mut self,
        targets: impl Iterator<Item = &'t Target>,
    ) -> Result<(), TransactionError> {
        let mut documents = Vec::new();
        let mut entries = Vec::new();
        let mut guarded = Vec::new();
        let mut hideable = Vec::new();
        for target in targets {
            guarded.extend(self.view.hides(target.collection).then_some(target));
            match &target.record {
                RecordKey::Id(id) => documents.push((target.collection, *id)),
                other => {
                    let entry = |key: &Key| EntryKey { key: key.clone(), target: target.collection };
                    entries.extend(other.entries().iter().map(entry));
                    let index = other.index().map(|id| IndexRef::new(id, target.collection));
                    hideable.extend(index.filter(|index| self.view.may_hide_keys(*index)).map(|index| (index, target)));
                }
            }
        }
        self.load(documents).await?;
        self.load_entries(entries).await?;
        for (index, target) in hideable {
            let ids = Vec::from_iter(target.record.entries().iter().find_map(|key| self.entry(key)));
            let is_hidden = !Box::pin(self.view.with_hidden_keys(index, &ids)).await?.is_empty();
            for key in target.record.entries() {
                if is_hidden {
                    self.hidden_keys.insert(key.clone());
                } else {
                    self.hidden_keys.remove(key);
                }
            }
        }
        for target in guarded {
            let found = self.resolve(target).filter(|id| !self.deferred.is_placeholder(target.collection, *id));
            let Some(id) = found else { continue };
            if self.is_expired(target.collection, id).await? {
                self.expired.insert((target.collection, id));
            } else if self.may(AccessOperation::Read, target.collection, id).await? {
                self.visible.insert((target.collection, id));
            } else {
                self.visible.remove(&(target.collection, id));
            }
        }
        Ok(())
    }

    /// Loads documents of one collection.
    pub(super) async fn load_documents(
        &mut self,
        collection: CollectionId,
        ids: impl IntoIterator<Item = DocumentId>,
    ) -> Result<(), TransactionError> {
        let ids = ids.into_iter().map(|id| (collection, id)).collect();
        self.load(ids).await
    }

    /// Loads as many of the documents as make a batch, and takes their ids out of `ids`. Returns their bytes.
    pub(super) async fn load_first(
        &mut self,
        collection: CollectionId,
        ids: &mut Vec<DocumentId>,
    ) -> Result<usize, TransactionError> {
        ids.retain(|id| !self.documents.contains_key(&(collection, *id)));
        if ids.is_empty() {
            return Ok(0);
        }

        let found = self.view.first_stored_documents(collection, ids).await?;
        let bytes = found.iter().flatten().map(|cell| cell.value.len()).sum();
        let loaded = ids.drain(..found.len()).map(|id| (collection, id));
        let cached = found.into_iter().map(|cell| cell.map_or(CachedDocument::Absent, CachedDocument::Loaded));
        self.documents.extend(loaded.zip(cached));
        Ok(bytes)
    }

    /// The visible record that a loaded target identifies.
    pub(super) fn find(&self, target: &Target) -> Option<DocumentId> {
        let is_exempt =
            target.is_default || !self.view.rules_hide(target.collection) || mutant("hidden-record-can-be-referenced");
        let alive = self.resolve(target).filter(|id| !self.expired.contains(&(target.collection, *id)));
        alive.filter(|id| is_exempt || self.visible.contains(&(target.collection, *id)))
    }

    /// The record that a loaded target identifies, whether or not it is visible.
    pub(super) fn resolve(&self, target: &Target) -> Option<DocumentId> {
        match &target.record {
            RecordKey::Id(id) => (self.exists(target.collection, *id)
                || self.deferred.is_placeholder(target.collection, *id))
            .then_some(*id),
            other => {
                other.entries().iter().filter(|key| !self.hidden_keys.contains(*key)).find_map(|key| self.entry(key))
            }
        }
    }

    /// As [`WorkingSet::find`], but a missing record is `NOT_FOUND`.
    pub(super) fn require(&self, target: &Target) -> Result<DocumentId, TransactionError> {
        let collection = self.collection(target.collection);
        match self.find(target) {
            Some(id) => Ok(id),
            None => {
                let failure = InputPath::Root(&target.path).blame(violation::not_found(collection, target.key_json()));
                let stored =
                    self.resolve(target).map(|document| crate::GlobalId { collection: collection.id, document });
                let failure = self.view.explain_reference(failure, stored);
                let verbs = ["connect", "disconnect", "set", "update", "delete", "by", super::upsert::MEMBER];
                let field = target.path.iter().rev().find_map(|item| match item {
                    PathItem::Name(name) if !verbs.contains(&name.as_str()) => Some(name.as_str()),
                    _ => None,
                });
                Err(if let Some(field) = field { failure.of_field(field) } else { failure }.into())
            }
        }
    }

    /// As [`WorkingSet::find`], and defers a `NOT_FOUND` for a missing record.
    pub(super) fn find_or_defer(&mut self, target: &Target) -> Result<Option<DocumentId>, TransactionError> {
        match self.require(target) {
            Err(TransactionError::Failed(failure)) => {
                self.deferred.refuse(*failure);
                Ok(None)
            }
            found => found.map(Some),
        }
    }

    /// Whether a loaded document exists.
    pub(super) fn exists(&self, collection: CollectionId, id: DocumentId) -> bool {
        let cached = self.documents.get(&(collection, id)).expect("documents are loaded before they are looked at");
        !matches!(cached, CachedDocument::Absent)
    }

    /// A document as it is stored, loaded if necessary.
    pub(super) async fn document(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
    ) -> Result<Option<Cell>, TransactionError> {
        match self.documents.get(&(collection, id)) {
            Some(CachedDocument::Absent) => Ok(None),
            Some(CachedDocument::Loaded(cell)) => Ok(Some(cell.clone())),
            Some(CachedDocument::Written | CachedDocument::Referenced(_)) | None => {
                let cell = self.view.stored_documents(&[(collection, id)]).await?.pop().flatten();
                self.documents
                    .insert((collection, id), cell.clone().map_or(CachedDocument::Absent, CachedDocument::Loaded));
                Ok(cell)
            }
        }
    }

    /// As [`WorkingSet::document`], for the target of a new reference. The caller may use only its key.
    pub(super) async fn referenced(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
    ) -> Result<Option<Cell>, TransactionError> {
        match self.documents.get(&(collection, id)) {
            Some(CachedDocument::Referenced(cell)) => Ok(Some(cell.clone())),
            _ => self.document(collection, id).await,
        }
    }

    /// Caches the target of a new reference, unless more is known of it.
    pub(super) fn cache_referenced(&mut self, id: (CollectionId, DocumentId), cell: Option<Cell>) {
        self.documents.entry(id).or_insert(cell.map_or(CachedDocument::Absent, CachedDocument::Referenced));
    }

    /// The loaded records that match a filter.
    pub(super) async fn matching(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
        filter: &Filter,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let mut stored = Vec::with_capacity(ids.len());
        for id in ids {
            stored.extend(self.document(collection, *id).await?.map(|cell| (*id, cell)));
        }
        let records = self.view.admit(self.collection(collection), stored).await?;
        let matches = self.view.matches(filter, &records).await?;
        let chosen = records.iter().zip(matches).filter(|(_, matches)| *matches);
        Ok(chosen.map(|(record, _)| record.id).collect())
    }

    /// The record that a loaded index entry points to.
    pub(super) fn entry(&self, key: &Key) -> Option<DocumentId> {
        *self.entries.get(key).expect("entries are loaded before they are looked at")
    }

    /// Removes all links of a record in one relation, however many there are.
    pub(super) fn put_tombstone(&mut self, indexes: LinkIndexes, id: DocumentId) -> Result<(), TransactionError> {
        sometimes("links are left to a sweep");
        self.view.put_tombstone(indexes, id)?;
        let forward = relation_prefix(self.database, indexes.forward.id, id);
        let inverse = key::index(self.database, indexes.inverse.id);
        let is_dead = |key: &Key| key.starts_with(&forward) || key.starts_with(&inverse) && key.ends_with(&id.0);
        self.entries.iter_mut().filter(|(key, _)| is_dead(key)).for_each(|(_, cached)| *cached = None);
        Ok(())
    }

    pub(super) fn put_document(&mut self, collection: CollectionId, id: DocumentId, document: Vec<u8>) {
        // Uncached documents are read from the view on demand, which includes this write.
        if let Some(cached) = self.documents.get_mut(&(collection, id)) {
            *cached = CachedDocument::Written;
        }
        self.view.put_document(collection, id, document);
    }

    pub(super) fn delete_document(&mut self, collection: CollectionId, id: DocumentId) {
        self.documents.insert((collection, id), CachedDocument::Absent);
        self.expired.remove(&(collection, id));
        self.superseded.remove(&(collection, id));
        self.view.delete_document(collection, id);
    }

    /// Writes an index entry that points to `id`.
    pub(super) fn put_entry(&mut self, key: Key, value: Vec<u8>, id: DocumentId) {
        if let Some(cached) = self.entries.get_mut(&key) {
            *cached = Some(id);
        }
        self.view.put_entry(key, value);
    }

    pub(super) fn delete_entry(&mut self, key: Key) {
        if let Some(cached) = self.entries.get_mut(&key) {
            *cached = None;
        }
        self.view.delete_entry(key);
    }
}

/// Refuses references inside embedded values that lead to no visible record.
pub(super) async fn check_references(
    working_set: &mut WorkingSet<'_>,
    references: &[super::coerce::Reference],
) -> Result<(), TransactionError> {
    for reference in references {
        if !working_set.exists(reference.target, reference.id)
            || !working_set.may(AccessOperation::Read, reference.target, reference.id).await?
        {
            let embedded = working_set.catalog.embedded(reference.embedded).expect("a field's type is in the catalog");
            let field = embedded.field(reference.field).expect("a reference is one of its fields");
            let target = working_set.collection(reference.target);
            let failure = violation::dangling(&embedded.name, field, target, reference.id);
            working_set.deferred.refuse(InputPath::Root(&reference.path).blame(failure));
        }
    }
    Ok(())
}

/// The `ToOne` field that a relation's far side is stored in.
pub(super) fn holder<'c>(working_set: &WorkingSet<'c>, kind: &FieldKind) -> Option<(CollectionId, &'c Field)> {
    match *kind {
        FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => {
            working_set.collection(target).field(field).map(|field| (target, field))
        }
        _ => None,
    }
}
