//! Views of older versions, in today's schema and under today's rules.

use super::{Policy, Record, View};
use crate::TransactionError;
use crate::catalog::Collection;
use crate::migrate::Upgrades;
use std::collections::BTreeSet;
use vivarium_consensus::{CommitChanges, Transaction};
use vivarium_storage::engine::Bytes;
use vivarium_storage::{Cell, CollectionId, DocumentBuilder, DocumentId, IndexId, Space, Version, key};

/// An older version of a view's snapshot. Only a view can read it.
pub(crate) struct Fork(Transaction);

impl Fork {
    pub(crate) fn version(&self) -> Version {
        self.0.version()
    }
}

impl<'a> View<'a> {
    /// The same view, which converts documents of older schemas.
    pub(crate) fn upgrading(self, upgrades: Option<&'a Upgrades>) -> View<'a> {
        View { upgrades, ..self }
    }

    /// An older version of the same snapshot, without the transaction's writes.
    pub(crate) fn fork(&self, version: Version) -> Result<Fork, TransactionError> {
        Ok(Fork(match self.includes_erased() {
            true => self.transaction.at_including_erased(version)?,
            false => self.transaction.at(version)?,
        }))
    }

    /// Whether it reads an older version than its snapshot's newest.
    pub(crate) fn is_historical(&self) -> bool {
        self.transaction.is_historical()
    }

    /// Whether an index that is ready in its catalog has all entries of its version. In the past the index may have
    /// been incomplete, or its history may be gone.
    pub(super) fn has_all_entries(&mut self, index: IndexId) -> bool {
        if !self.is_historical() {
            return true;
        }
        let version = self.version();
        let was_complete = |past: &Upgrades| past.check(version).is_ok() && !past.incomplete_indexes.contains(&index);
        (version >= self.transaction.catalog_version(self.database) || self.upgrades.is_some_and(was_complete))
            && version >= self.transaction.last_erasure()
            && self.transaction.retains(Space::Index, &key::index(self.database, index))
    }

    /// The targets of stored references, without their fields and without reading them, so that their past need not be
    /// retained. `None` in the present, and if a target may be hidden.
    pub(crate) fn unread_targets(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Option<Vec<Record>>, TransactionError> {
        if !self.is_historical() || self.hides(collection) {
            return Ok(None);
        }
        let empty = DocumentBuilder::new().finish(self.catalog.version, None)?;
        let cell = Cell { version: self.version(), value: Bytes::from(empty.as_slice()) };
        let kept = self.without_erased_later(collection, ids.to_vec())?;
        Ok(Some(kept.into_iter().map(|id| Record { id, cell: cell.clone() }).collect()))
    }

    /// The commits up to `through` that changed a record, newest first. The record may be hidden.
    pub(crate) async fn versions(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
        through: Version,
        limit: usize,
    ) -> Result<Vec<CommitChanges>, TransactionError> {
        Ok(self.transaction.versions(self.database, collection, id, through, limit).await?)
    }

    /// The same catalog, policy and upgrades at an older version.
    pub(crate) fn through<'b>(&self, Fork(transaction): &'b mut Fork) -> View<'b>
    where
        'a: 'b,
    {
        View { transaction, newest: None, ..*self }
    }

    /// As [`View::through`], but a record is visible only if `READ` and `HISTORY` allow both its old version and its
    /// newest. Plans for this view must be made with [`Policy::past`].
    pub(crate) fn past<'b>(&'b mut self, Fork(old): &'b mut Fork) -> View<'b> {
        let view = self.reborrow();
        let newest = Some(view.newest.unwrap_or(view.transaction));
        View { transaction: old, newest, policy: view.policy.map(Policy::past), ..view }
    }

    /// Whether the newest versions of the collection's records may hide their old ones.
    pub(super) fn newest_may_hide(&self, collection: CollectionId) -> bool {
        self.newest.is_some() && self.rules_hide(collection)
    }

    /// Stored documents in today's schema.
    pub(super) fn upgraded(
        &self,
        collection: CollectionId,
        stored: Vec<(DocumentId, Cell)>,
    ) -> Result<Vec<(DocumentId, Cell)>, TransactionError> {
        let Some(upgrades) = self.upgrades else { return Ok(stored) };
        stored.into_iter().map(|(id, cell)| Ok((id, upgrades.apply(collection, cell, self.version())?))).collect()
    }

    /// Drops the old records whose newest version is hidden, and masks the fields that are masked there.
    pub(super) async fn restrict_by_newest(
        &mut self,
        collection: &Collection,
        records: &mut Vec<Record>,
    ) -> Result<(), TransactionError> {
        let view = self.reborrow();
        let (Some(transaction), Some(policy)) = (view.newest, view.policy) else { return Ok(()) };
        let policy = policy.of(collection.id);
        if policy.read.is_none() && policy.masks.is_empty() {
            return Ok(());
        }
        let mut view = View { transaction, newest: None, ..view };
        let ids: Vec<DocumentId> = records.iter().map(|record| record.id).collect();
        let mut stored = view.cells(collection.id, &ids).await?;
        view.drop_expired(collection.id, &mut stored).await?;
        let newest = Record::all(collection, stored);
        let failing = |matches: Vec<bool>| -> BTreeSet<DocumentId> {
            newest.iter().zip(matches).filter(|(_, matches)| !matches).map(|(record, _)| record.id).collect()
        };
        if !policy.shows_deleted() {
            let existing: BTreeSet<DocumentId> = newest.iter().map(|record| record.id).collect();
            records.retain(|record| existing.contains(&record.id));
        }
        if let Some(rule) = &policy.read {
            let hidden = failing(view.evaluate(rule, &newest).await?);
            records.retain(|record| !hidden.contains(&record.id));
        }
        for (field, rule) in &policy.masks {
            let masked = failing(view.evaluate(rule, &newest).await?);
            for record in records.iter_mut().filter(|record| masked.contains(&record.id)) {
                record.clear_fields(std::iter::once(*field))?;
            }
        }
        Ok(())
    }
}
