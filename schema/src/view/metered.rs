//! Work on records, under the meter of the view's transaction: it ends at the deadline, and lets other requests run.

use super::gate::BATCH;
use super::{Record, UNSORTED_MAX, View, document_keys, existing};
use crate::{ApiError, Code, TransactionError};
use vivarium_consensus::Savepoint;
use vivarium_storage::meter::{self, Holding};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Cell, CollectionId, DocumentId, FieldId, Key};

impl View<'_> {
    /// Runs synchronous work as a section of the meter.
    pub(crate) fn compute<T>(&mut self, work: impl FnOnce() -> T) -> Result<T, TransactionError> {
        Ok(self.transaction.meter().run(work)?)
    }

    /// Calls `each` with the numbers below `count`, and pauses when that is due.
    pub(crate) async fn repeat(
        &mut self,
        count: usize,
        mut each: impl FnMut(usize) + Send,
    ) -> Result<(), TransactionError> {
        let mut next = 0;
        while next < count {
            self.compute(|| {
                while next < count && !meter::is_due() {
                    each(next);
                    next += 1;
                }
            })?;
            self.pause().await?;
        }
        Ok(())
    }

    /// Charges work that was done outside a section, and pauses when that is due.
    pub(crate) async fn charge(&mut self, steps: usize) -> Result<(), TransactionError> {
        self.compute(|| meter::charge(steps))?;
        self.pause().await
    }

    /// Once the sections have done enough: waits for the memory of the buffered writes, and yields.
    pub(crate) async fn pause(&mut self) -> Result<(), TransactionError> {
        if self.transaction.meter().take_due() { self.pause_now().await } else { Ok(()) }
    }

    /// Waits until the transaction's claim has so much memory for one purpose.
    pub(crate) fn hold(&mut self, holding: Holding, bytes: usize) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move { Ok(self.transaction.claim().hold(holding, bytes).await?) })
    }

    /// Waits for the memory of a batch that has these bytes so far, and is not complete.
    pub(super) fn hold_documents(&mut self, bytes: usize) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            if self.transaction.claim().exceeds_limit(bytes) && !mutant("long-documents-are-not-limited") {
                let message = "The records that the operation reads at the same time need more memory than \
                               limits.memory_bytes_max allows: ask for smaller pages, or use a narrower filter.";
                return Err(ApiError::new(Code::QueryTooComplex, message).into());
            }
            self.hold(Holding::Documents, bytes).await
        })
    }

    /// As [`View::hold_documents`], but returns false where that fails for the limit.
    pub(crate) async fn hold_if_allowed(&mut self, bytes: usize) -> Result<bool, TransactionError> {
        if self.transaction.claim().exceeds_limit(bytes) {
            return Ok(false);
        }
        self.hold(Holding::Documents, bytes).await.map(|()| true)
    }

    /// The cells of documents, in the order of their keys.
    pub(super) async fn documents(&mut self, keys: &[Key]) -> Result<Vec<Option<Cell>>, TransactionError> {
        let mut cells = self.transaction.get_first(keys).await?;
        while cells.len() < keys.len() {
            self.hold_documents(bytes_of(&cells)).await?;
            let rest = &keys[cells.len()..];
            cells.extend(self.transaction.get_first(rest).await?);
        }
        Ok(cells)
    }

    /// As [`View::visible`], for a caller that reads on: long documents end the batch before `ids` end. Also returns how
    /// many of `ids` the batch covers.
    pub(crate) async fn first_visible(
        &mut self,
        collection: CollectionId,
        mut ids: &[DocumentId],
    ) -> Result<(Vec<Record>, usize), TransactionError> {
        if ids.is_empty() || self.policy.is_some_and(|policy| policy.hides_past(collection)) {
            return Ok((Vec::new(), ids.len()));
        }
        if ids.len() > UNSORTED_MAX {
            if let Some(batch) = Box::pin(self.sorted_batch(collection, ids)).await? {
                return Ok(batch);
            }
            ids = &ids[..UNSORTED_MAX];
        }
        let keys = document_keys(self.database, collection, ids);
        let cells = self.transaction.get_first(&keys).await?;
        let count = cells.len();
        Ok((self.admit(self.collection(collection), existing(ids, cells)).await?, count))
    }

    /// The visible records of the next batch of `rest`, which then lacks the ids of that batch.
    pub(crate) async fn take_visible(
        &mut self,
        collection: CollectionId,
        rest: &mut &[DocumentId],
    ) -> Result<Vec<Record>, TransactionError> {
        let ids = *rest;
        let (records, count) = self.first_visible(collection, &ids[..ids.len().min(BATCH)]).await?;
        *rest = &ids[count..];
        Ok(records)
    }

    /// The visible records among ascending `ids`, for a caller that reads only those fields for which `is_read` holds. If
    /// the documents fill more than one batch, the other fields may be null.
    pub(crate) async fn visible_fields(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
        is_read: impl Fn(FieldId) -> bool + Send + Sync,
    ) -> Result<Vec<Record>, TransactionError> {
        let (mut found, mut count) = self.first_visible(collection, ids).await?;
        let fields = &self.collection(collection).fields;
        let mut cleared = 0;
        while count < ids.len() {
            for record in &mut found[cleared..] {
                record.clear_fields(fields.iter().map(|field| field.id).filter(|id| !is_read(*id)))?;
            }
            cleared = found.len();
            let bytes = found.iter().map(|record| record.bytes().len()).sum();
            self.hold_documents(bytes).await?;
            let (records, more) = self.first_visible(collection, &ids[count..]).await?;
            found.extend(records);
            count += more;
        }
        Ok(found)
    }

    /// As [`View::first_visible`], reading in the order of the keys. `None` if the batch ends early and `ids` have
    /// another order, so that it does not cover their beginning.
    async fn sorted_batch(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Option<(Vec<Record>, usize)>, TransactionError> {
        let mut sorted = ids.to_vec();
        sorted.sort_unstable();
        sorted.dedup();
        let is_ascending = sorted == ids;
        let keys = document_keys(self.database, collection, &sorted);
        let cells = self.first_documents(&keys).await?;
        if cells.len() < keys.len() && !is_ascending {
            return Ok(None);
        }
        let count = cells.len();
        let found = self.admit(self.collection(collection), existing(&sorted, cells)).await?;
        if is_ascending {
            return Ok(Some((found, count)));
        }
        let place = |id: &DocumentId| found.binary_search_by_key(id, |record| record.id).ok();
        Ok(Some((ids.iter().filter_map(place).map(|at| found[at].clone()).collect(), ids.len())))
    }

    /// As [`View::documents`], but the cells end before the keys once they fill a batch.
    async fn first_documents(&mut self, keys: &[Key]) -> Result<Vec<Option<Cell>>, TransactionError> {
        let mut cells = self.transaction.get_first(keys).await?;
        while cells.len() < keys.len() {
            let bytes = bytes_of(&cells);
            self.hold(Holding::Documents, bytes).await?;
            if bytes > self.transaction.claim().batch_bytes_max() {
                break;
            }
            let rest = &keys[cells.len()..];
            cells.extend(self.transaction.get_first(rest).await?);
        }
        Ok(cells)
    }

    fn pause_now(&mut self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            if self.has_writes() && !mutant("buffered-writes-are-not-counted") {
                let bytes = self.transaction.memory_bytes(Savepoint::default());
                // Writes that fit into one commit are never refused for their memory.
                if self.transaction.claim().exceeds_limit(bytes) {
                    self.transaction.check_size()?;
                }
                self.hold(Holding::Writes, bytes).await?;
            }
            Ok(self.transaction.pause().await?)
        })
    }
}

fn bytes_of(cells: &[Option<Cell>]) -> usize {
    cells.iter().flatten().map(|cell| cell.value.len()).sum()
}
