//! The writes of an interactive transaction. Inputs are those of the caller's API, without nested writes.
//!
//! Invariant: when a call succeeds, all constraints hold.

use super::{Interactive, Mode};
use crate::catalog::AccessOperation;
use crate::write::{CASCADE_MAX, Conflict, Deferred, Edit, Origin, Writer};
use crate::{ApiError, Code, Input, TransactionError};
use vivarium_consensus::Error;
use vivarium_storage::runtime::{self, BoxFuture};
use vivarium_storage::{CollectionId, DocumentId, IndexId};

/// Records per chunk. The transaction's size and deadline are checked between chunks.
const CREATED_AT_ONCE: usize = 1_000;
const UPDATED_AT_ONCE: usize = 64;

/// The outcome of a conditional create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inserted {
    /// It was created.
    New(DocumentId),
    /// This visible record has its key.
    Existing(DocumentId),
}

impl Interactive {
    /// Creates a record for each input of the collection's Create type.
    ///
    /// # Errors
    /// `FORBIDDEN`; `TooLarge`; those of [`Writer::create`].
    pub fn create<'f>(
        &'f mut self,
        collection: CollectionId,
        data: &'f [Input],
    ) -> BoxFuture<'f, Result<Vec<DocumentId>, TransactionError>> {
        Box::pin(async move {
            self.offering(collection, "create", |collection| collection.operations.create)?;
            let (mut deferred, mut ids) = (self.references.for_writer(), Vec::with_capacity(data.len()));
            deferred.new_keys_max = self.lockable_keys();
            deferred.drawn_ahead = std::mem::take(&mut self.drawn_ahead);
            let created: Result<(), TransactionError> = async {
                for data in data.chunks(CREATED_AT_ONCE) {
                    let mut writer = self.writer(&mut deferred)?;
                    ids.extend(writer.create(writer.view.collection(collection), data, &[]).await?);
                    writer.check_deferred().await?;
                    self.check_bounds()?;
                }
                Ok(())
            }
            .await;
            self.drawn = Vec::from_iter(deferred.drawn);
            self.drawn_ahead = deferred.drawn_ahead;
            created?;
            self.new_keys = deferred.new_keys;
            Ok(ids)
        })
    }

    /// Creates a record unless one has its value of the unique index `key`, or its id if that is `None`.
    ///
    /// # Errors
    /// As [`Interactive::create`].
    pub fn create_unless<'f>(
        &'f mut self,
        collection: CollectionId,
        data: &'f Input,
        key: Option<IndexId>,
    ) -> BoxFuture<'f, Result<Inserted, TransactionError>> {
        Box::pin(async move {
            let offered = self.offering(collection, "create", |collection| collection.operations.create)?;
            if key.is_some_and(|key| !offered.index(key).is_some_and(|index| index.unique && index.ready)) {
                return Err(ApiError::new(
                    Code::Forbidden,
                    format!("You may not find {} by this key.", offered.plural),
                )
                .into());
            }
            let (mut deferred, conflict) = (self.references.for_writer(), Conflict { key, overwrite: None });
            deferred.new_keys_max = self.lockable_keys();
            deferred.drawn_ahead = std::mem::take(&mut self.drawn_ahead);
            let mut writer = self.writer(&mut deferred)?;
            let collection = writer.view.collection(collection);
            let created = writer.create_unless(collection, std::slice::from_ref(data), Some(&conflict), &[]).await?;
            writer.check_deferred().await?;
            self.check_bounds()?;
            (self.drawn, self.new_keys) = (Vec::from_iter(deferred.drawn), deferred.new_keys);
            Ok(if created.affected == 0 { Inserted::Existing(created.ids[0]) } else { Inserted::New(created.ids[0]) })
        })
    }

    /// Applies a separate edit to each record, and returns the updated records. As in a GraphQL bulk update, records
    /// that the caller may not update are skipped. Unique keys are checked at the end, so records can swap them.
    ///
    /// # Errors
    /// `FORBIDDEN`; `TooLarge`; those of [`Writer::update`].
    pub fn update<'f>(
        &'f mut self,
        collection: CollectionId,
        edits: &'f [(DocumentId, Edit<'_>)],
    ) -> BoxFuture<'f, Result<Vec<DocumentId>, TransactionError>> {
        Box::pin(async move {
            self.offering(collection, "update", |collection| collection.operations.update)?;
            let ids = edits.iter().map(|(id, _)| *id).collect();
            let permitted = self.view().permitted(collection, AccessOperation::Update, ids).await?;
            let (mut deferred, mut updated) = (self.references.for_writer(), Vec::with_capacity(permitted.len()));
            let edits = Vec::from_iter(edits.iter().filter(|(id, _)| permitted.binary_search(id).is_ok()));
            // The writer relies on a record being visible. Under rules, an earlier edit may change that.
            let at_once = if self.view().policy().is_some() { 1 } else { UPDATED_AT_ONCE };
            for chunk in edits.chunks(at_once) {
                let ids = Vec::from_iter(chunk.iter().map(|(id, _)| *id));
                let records = self.get(collection, &ids).await?;
                let visible = chunk.iter().zip(&records).filter(|(_, record)| record.is_some());
                let visible = Vec::from_iter(visible.map(|((id, edit), _)| (*id, edit)));
                let records = Vec::from_iter(records.into_iter().flatten());
                let mut writer = self.writer(&mut deferred)?;
                updated.extend(writer.update_each(writer.view.collection(collection), records, &visible).await?);
                if deferred.is_broken() {
                    break;
                }
                self.check_bounds()?;
            }
            self.writer(&mut deferred)?.check_deferred().await?;
            Ok(updated)
        })
    }

    /// The subset of these visible records that the caller may delete, ascending.
    ///
    /// # Errors
    /// `FORBIDDEN` if it may delete none of the collection; transaction errors.
    pub fn deletable(
        &mut self,
        collection: CollectionId,
        ids: Vec<DocumentId>,
    ) -> BoxFuture<'_, Result<Vec<DocumentId>, TransactionError>> {
        Box::pin(async move {
            self.offering(collection, "delete", |collection| collection.operations.delete)?;
            self.view().permitted(collection, AccessOperation::Delete, ids).await
        })
    }

    /// Deletes records, and applies `onDelete` to those that refer to them. Absent and hidden records are skipped.
    ///
    /// # Errors
    /// `FORBIDDEN`; `TooLarge`; those of [`Writer::delete`].
    pub fn delete<'f>(
        &'f mut self,
        collection: CollectionId,
        ids: &'f [DocumentId],
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.offering(collection, "delete", |collection| collection.operations.delete)?;
            for ids in ids.chunks(CASCADE_MAX) {
                let (records, mut deferred) =
                    (self.view().visible(collection, ids).await?, self.references.for_writer());
                let has_changed_schema = self.change.is_some();
                let mut writer = self.writer(&mut deferred)?;
                let collection = writer.view.collection(collection);
                if has_changed_schema {
                    writer.delete_read(collection, records, &[]).await?;
                } else {
                    writer.delete_or_hide(collection, records, &[]).await?;
                }
                writer.check_deferred().await?;
                self.check_bounds()?;
            }
            Ok(())
        })
    }

    pub(super) fn writer<'a>(&'a mut self, deferred: &'a mut Deferred) -> Result<Writer<'a>, ApiError> {
        if self.mode == Mode::ReadOnly {
            return Err(ApiError::new(Code::OperationNotAllowed, "This transaction is read-only."));
        }
        self.has_used_records = true;
        Ok(Writer {
            view: self.caller.view(&self.database, &mut self.transaction),
            runtime: self.database.node().runtime(),
            sequences: self.change.as_ref().map_or(self.database.sequences(), |change| &change.sequences),
            now_micros: self.now_micros,
            deferred,
            origin: Origin::Application,
        })
    }

    pub(super) fn check_bounds(&mut self) -> Result<(), Error> {
        if !self.savepoints.is_empty() {
            self.checked = self.transaction.savepoint_after(self.checked)?;
        }
        if runtime::now() > self.deadline {
            return Err(Error::DeadlineExceeded);
        }
        self.transaction.check_size()
    }
}
