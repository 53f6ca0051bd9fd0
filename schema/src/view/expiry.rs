//! Hides the records behind an expiry horizon, and those that their deletion will cascade to.
//!
//! Invariant: the same records are visible before and after the sweeper deletes a hidden one.

use super::index::IndexRef;
use super::{Fork, UNCOMMITTED, View};
use crate::TransactionError;
use crate::catalog::{Collection, FieldKind, OnDelete, foreign_keys};
use crate::field_path::referenced_ids;
use crate::horizon::{DeletedRecord, Expiring, Horizons, hold};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{Cell, CollectionId, Document, DocumentId, FieldId, Space, key};

type RecordId = (CollectionId, DocumentId);

impl<'a> View<'a> {
    /// The same view, in which an expired record is visible until its deletion commits. Rules still ignore expired
    /// records.
    pub(crate) fn including_expired(self) -> View<'a> {
        View { shows_expired: true, ..self }
    }

    /// The horizons of the snapshot.
    pub(crate) async fn horizons(&mut self) -> Result<Horizons, TransactionError> {
        let mut horizons = Horizons::read(self.transaction, self.database).await?;
        if mutant("expiry-uses-local-clock") {
            let collections = self.catalog.collections.iter().map(|each| Expiring::Collection(each.id));
            let now = i64::try_from(self.node.runtime().now_micros()).ok();
            collections.chain([Expiring::Buckets]).for_each(|data| horizons.set(data, now));
        }
        Ok(horizons)
    }

    /// Whether the database was restored and still keeps its expired data at `now`.
    pub(crate) fn is_on_hold(&mut self, now: i64) -> Result<bool, TransactionError> {
        Ok(hold::end(self.transaction, self.database, now)?.is_some())
    }

    /// Replaces the horizons that the transaction has read.
    pub(crate) async fn put_horizons(&mut self, horizons: &Horizons) -> Result<(), TransactionError> {
        let oldest = self.transaction.oldest_database_version(self.database);
        Ok(horizons.write(self.transaction, self.database, oldest).await?)
    }

    /// The records that were deleted with a large cascade after an earlier state.
    pub(crate) async fn deleted_since(&mut self, earlier: &mut Fork) -> Result<Vec<DeletedRecord>, TransactionError> {
        if !self.catalog.collections.iter().any(|each| each.has_large_cascade) {
            return Ok(Vec::new());
        }

        let (old, new) = (self.through(earlier).horizons().await?, self.horizons().await?);
        Ok(new.deleted().filter(|record| old.get(record.data()).is_none()).collect())
    }

    /// Whether records of the collection can be hidden by a horizon. Reads nothing.
    pub(crate) fn may_hide_expired(&self, collection: CollectionId) -> bool {
        !self.shows_expired && self.catalog.may_expire(collection)
    }

    /// The horizons, if one of them hides records of the collection from this view.
    pub(crate) async fn backlog(&mut self, collection: CollectionId) -> Result<Option<Horizons>, TransactionError> {
        if !self.may_hide_expired(collection) {
            return Ok(None);
        }
        let horizons = self.horizons().await?;
        Ok(self.is_affected(&horizons, collection).then_some(horizons))
    }

    /// Those of the records that are still stored, but hidden by a horizon.
    pub(crate) async fn expired(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<BTreeSet<DocumentId>, TransactionError> {
        match self.backlog(collection).await? {
            Some(horizons) => Box::pin(self.expired_under(&horizons, collection, ids)).await,
            None => Ok(BTreeSet::new()),
        }
    }

    /// As [`View::expired`], under other horizons.
    pub(crate) async fn expired_under(
        &mut self,
        horizons: &Horizons,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<BTreeSet<DocumentId>, TransactionError> {
        let stored = self.cells(collection, ids).await?;
        self.expired_among(horizons, collection, self.upgraded(collection, stored)?).await
    }

    /// Whether a horizon may hide a record that those of the collection refer to.
    pub(crate) async fn has_backlog_among_targets(
        &mut self,
        collection: CollectionId,
    ) -> Result<bool, TransactionError> {
        for field in &self.collection(collection).fields {
            if let FieldKind::ToOne { target, .. } = field.kind
                && self.may_hide_expired(target)
                && Box::pin(self.backlog(target)).await?.is_some()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the keys of an index have a reference that reads as null while its record is hidden. Reads nothing.
    pub(crate) fn may_hide_keys(&self, index: IndexRef) -> bool {
        self.hideable_references(index).next().is_some()
    }

    /// Those of the records whose key in a unique index refers to a hidden record, and therefore identifies nothing.
    pub(crate) async fn with_hidden_keys(
        &mut self,
        index: IndexRef,
        ids: &[DocumentId],
    ) -> Result<BTreeSet<DocumentId>, TransactionError> {
        let mut holders = BTreeSet::new();
        for (path, target) in Vec::from_iter(self.hideable_references(index)) {
            if ids.is_empty() || self.backlog(target).await?.is_none() {
                continue;
            }

            let stored = self.cells(index.target, ids).await?;
            let mut references = Vec::new();
            for (id, cell) in self.upgraded(index.target, stored)? {
                let referenced = referenced_ids(Document::trusted(&cell.value), path);
                references.extend(referenced.into_iter().map(|referenced| (id, referenced)));
            }
            let hidden = self.expired(target, &Vec::from_iter(references.iter().map(|(_, id)| *id))).await?;
            holders.extend(references.iter().filter(|(_, referenced)| hidden.contains(referenced)).map(|(id, _)| *id));
        }
        Ok(holders)
    }

    /// The path and the target of each `SET_NULL` reference in an index that a horizon can affect.
    fn hideable_references(&self, index: IndexRef) -> impl Iterator<Item = (&'a [FieldId], CollectionId)> {
        let catalog = self.catalog;
        let collection = catalog.collection(index.target);
        let elements = collection.and_then(|it| it.index(index.id)).into_iter().flat_map(|it| &it.elements);
        elements.filter_map(move |element| match collection?.field_at(catalog, &element.path)?.kind {
            FieldKind::ToOne { target, on_delete: OnDelete::SetNull, .. } if self.may_hide_expired(target) => {
                Some((&element.path[..], target))
            }
            _ => None,
        })
    }

    /// Drops the expired documents.
    pub(super) async fn drop_expired(
        &mut self,
        collection: CollectionId,
        stored: &mut Vec<(DocumentId, Cell)>,
    ) -> Result<(), TransactionError> {
        if let Some(horizons) = self.backlog(collection).await? {
            let expired = self.expired_among(&horizons, collection, stored.clone()).await?;
            if !expired.is_empty() {
                sometimes("a horizon hides an expired record");
            }
            stored.retain(|(id, _)| !expired.contains(id));
        }
        Ok(())
    }

    fn is_affected(&self, horizons: &Horizons, collection: CollectionId) -> bool {
        !horizons.is_empty() && self.catalog.cascades_from(collection, |each| horizons.concerns(each.id))
    }

    /// Follows cascading references upwards in batches, visiting each record once, then passes expiry back down.
    async fn expired_among(
        &mut self,
        horizons: &Horizons,
        collection: CollectionId,
        stored: Vec<(DocumentId, Cell)>,
    ) -> Result<BTreeSet<DocumentId>, TransactionError> {
        let mut references = foreign_keys(self.catalog);
        references.retain(|key| key.on_delete == OnDelete::Cascade && self.is_affected(horizons, key.target));
        let asked: BTreeSet<DocumentId> = stored.iter().map(|(id, _)| *id).collect();
        let mut dependents: BTreeMap<RecordId, Vec<RecordId>> =
            asked.iter().map(|id| ((collection, *id), Vec::new())).collect();
        let (mut batches, mut expired) = (vec![(collection, stored)], Vec::new());
        while let Some((holder, stored)) = batches.pop() {
            for (id, cell) in &stored {
                if self.is_behind(horizons, self.collection(holder), *id, cell).await? {
                    expired.push((holder, *id));
                }
            }
            for reference in references.iter().filter(|key| key.collection.id == holder) {
                let mut unread = Vec::new();
                for (id, cell) in &stored {
                    for target in referenced_ids(Document::trusted(&cell.value), &reference.path) {
                        unread.extend((!dependents.contains_key(&(reference.target, target))).then_some(target));
                        dependents.entry((reference.target, target)).or_default().push((holder, *id));
                    }
                }
                if !unread.is_empty() {
                    let targets = self.cells(reference.target, &unread).await?;
                    batches.push((reference.target, self.upgraded(reference.target, targets)?));
                }
            }
        }
        while let Some(record) = expired.pop() {
            expired.extend(dependents.remove(&record).unwrap_or_default());
        }
        Ok(asked.into_iter().filter(|id| !dependents.contains_key(&(collection, *id))).collect())
    }

    /// Whether a record has a horizon of its own, or its expiry is behind that of its collection. A transaction that sets
    /// such an expiry still sees the record, so that its payload can show it.
    async fn is_behind(
        &mut self,
        horizons: &Horizons,
        collection: &Collection,
        id: DocumentId,
        cell: &Cell,
    ) -> Result<bool, TransactionError> {
        if horizons.has_deleted(collection.id, id) {
            return Ok(true);
        }

        let is_behind = |cell: &Cell| {
            horizons.hides(Expiring::Collection(collection.id), collection.expiry(Document::trusted(&cell.value)))
        };
        if cell.version != UNCOMMITTED || !is_behind(cell) {
            return Ok(is_behind(cell));
        }
        let is_update = Document::trusted(&cell.value).created().is_some();
        let keys = [key::document(self.database, collection.id, id)];
        Ok(is_update && self.transaction.get_stored(Space::Document, &keys).await?.iter().flatten().any(is_behind))
    }
}
