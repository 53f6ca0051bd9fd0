//! The view's part in erasures.

use super::{IndexRef, Record, View, relation_prefix};
use crate::TransactionError;
use crate::catalog::FieldKind;
use crate::erasure::{self, Cascade, Erasure};
use std::collections::BTreeMap;
use vivarium_storage::engine::{ChangeKind, ErasedRecord};
use vivarium_storage::{CollectionId, DocumentId, FieldId, IndexId, KeyRange, ValueRef, Version};

/// Whether the forks of a view have the records that were erased after their version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErasedRecords {
    Omitted,
    /// Only to evaluate the filter and the rules of a stream.
    Included,
}

impl<'a> View<'a> {
    pub(crate) fn with_erased(self, erased: ErasedRecords) -> View<'a> {
        View { erased, ..self }
    }

    pub(crate) fn includes_erased(&self) -> bool {
        self.erased == ErasedRecords::Included
    }

    /// Whether the commit `version` or a later one has erased a record.
    pub(crate) fn is_erased_since(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
        version: Version,
    ) -> Result<bool, TransactionError> {
        Ok(self.transaction.erased_at(ErasedRecord { database: self.database, collection, id })? >= Some(version))
    }

    /// Whether a record of this version was erased later. A reference to it reads as one to a hidden record.
    fn is_erased_later(&mut self, collection: CollectionId, id: DocumentId) -> Result<bool, TransactionError> {
        self.is_erased_since(collection, id, Version(self.version().0 + 1))
    }

    /// Those of the ids whose records were not erased after this version, in the same order.
    pub(super) fn without_erased_later(
        &mut self,
        collection: CollectionId,
        ids: Vec<DocumentId>,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        if self.transaction.last_erasure() <= self.version() {
            return Ok(ids);
        }
        let mut kept = Vec::with_capacity(ids.len());
        for id in ids {
            if !self.is_erased_later(collection, id)? {
                kept.push(id);
            }
        }
        Ok(kept)
    }

    /// Makes those of `fields` null that refer to records which were erased later.
    pub(crate) fn mask_erased_references(
        &mut self,
        collection: CollectionId,
        fields: &[FieldId],
        records: &mut [Record],
    ) -> Result<(), TransactionError> {
        if self.transaction.last_erasure() <= self.version() {
            return Ok(());
        }
        for field in self.collection(collection).fields.iter().filter(|field| fields.contains(&field.id)) {
            let FieldKind::ToOne { target, .. } = field.kind else { continue };
            for record in records.iter_mut() {
                if matches!(record.document().field(field.id), ValueRef::Uuid(id) if self.is_erased_later(target, id)?)
                {
                    record.clear_fields(std::iter::once(field.id))?;
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn cascades(&mut self) -> Result<BTreeMap<IndexId, Cascade>, TransactionError> {
        Ok(erasure::cascades(self.transaction, self.database, self.catalog).await?)
    }

    /// The deleted records whose last version referred to `target`, as far as history is retained, and unless they are
    /// erased. Stops after `limit` of those that earlier commits have deleted. Their absence joins the read set.
    pub(crate) async fn deleted_holders(
        &mut self,
        (index, cascade): (IndexId, &Cascade),
        target: DocumentId,
        limit: usize,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let (holder, newest) = (cascade.holder, self.version());
        let range = KeyRange::prefix(&relation_prefix(self.database, index, target));
        let mut commits = self.transaction.entry_writes(&range, Version(0)).await?.commits;
        commits.retain(|commit| cascade.periods.iter().any(|period| period.contains(&commit.version)));
        let mut fork = self.fork(newest)?;
        let mut committed = self.through(&mut fork);
        let mut found = Vec::new();
        let writes = commits.iter().flat_map(|commit| commit.changes.iter().map(|change| (commit.version, change.id)));
        for (version, id) in Vec::from_iter(writes) {
            if found.len() == limit {
                break;
            }
            if committed.is_erased_since(holder, id, version)? {
                continue;
            }
            let last = committed.versions(holder, id, newest, 1).await?.pop();
            if last.is_some_and(|last| last.version == version && last.changes[0].kind == ChangeKind::Deleted) {
                found.push(id);
            }
        }
        // This transaction may have deleted some of those that still referred to it.
        let index = IndexRef::new(index, holder);
        if index.is_declared(self.catalog) {
            found.extend(committed.including_hidden().relatives(index, &[target], usize::MAX).await?.concat());
        }
        let stored = self.stored_documents(&Vec::from_iter(found.iter().map(|id| (holder, *id)))).await?;
        Ok(found.into_iter().zip(stored).filter(|(_, cell)| cell.is_none()).map(|(id, _)| id).collect())
    }

    pub(crate) async fn put_erasure(&mut self, erasure: Erasure<'_>) -> Result<(), TransactionError> {
        erasure.write(self.transaction, self.database, self.catalog).await
    }
}
