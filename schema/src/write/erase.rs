//! Erasing records: an ordinary delete, and in the same commit a marker for each record that it names or takes along.

use super::{Writer, delete};
use crate::erasure::Erasure;
use crate::input_path::InputPath;
use crate::{ApiError, Code, GlobalId, PathItem, TransactionError};
use std::collections::BTreeSet;
use vivarium_storage::runtime::{BoxFuture, mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentId};

impl Writer<'_> {
    /// Erases records, whether or not they or their collection exist. Returns them and their cascades, ascending.
    ///
    /// # Errors
    /// As [`Writer::delete`]; `PRECONDITION_FAILED` while a member runs an older release.
    pub(crate) fn erase<'f>(
        &'f mut self,
        collection: CollectionId,
        ids: &'f [DocumentId],
        actor: &'f str,
    ) -> BoxFuture<'f, Result<Vec<GlobalId>, TransactionError>> {
        Box::pin(async move {
            if ids.is_empty() {
                return Ok(Vec::new());
            }
            self.view.require_erasures().await?;
            let ids = BTreeSet::from_iter(ids.iter().copied());
            let mut erased = self.delete_existing(collection, &ids).await?;
            if erased.len() > 1 {
                sometimes("an erasure cascades");
            }
            if mutant("erasure-misses-cascade") {
                erased.clear();
            }
            // Also the absent ones: transactions and live queries that have read their history must notice.
            ids.iter().for_each(|id| self.view.delete_document(collection, *id));
            erased.entry(collection).or_default().extend(ids);
            let mut records = Vec::new();
            for (collection, ids) in erased {
                records.extend(ids.into_iter().map(|document| GlobalId { collection, document }));
            }
            self.deferred.erased.extend(records.iter().map(|id| (id.collection, id.document)));
            let time = u64::try_from(self.now_micros).unwrap_or(0);
            self.view.put_erasure(Erasure { records: &records, actor, time }).await?;
            Ok(records)
        })
    }

    /// An entry that a commit removes and writes again keeps its version, so the marker would cover the new record's.
    pub(super) async fn refuse_recreated(&mut self) -> Result<(), TransactionError> {
        if self.view.stored_documents(&self.deferred.erased).await?.iter().all(Option::is_none) {
            return Ok(());
        }
        let message = "One mutation cannot erase a record and create another with its id: send two mutations.";
        Err(ApiError::new(Code::BadUserInput, message).into())
    }

    async fn delete_existing(
        &mut self,
        collection: CollectionId,
        ids: &BTreeSet<DocumentId>,
    ) -> Result<delete::Records, TransactionError> {
        let mut working_set = self.working_set();
        let Some(collection) = working_set.catalog.collection(collection) else { return Ok(delete::Records::new()) };
        let mut existing = Vec::from_iter(ids.iter().copied());
        working_set.load_documents(collection.id, existing.clone()).await?;
        existing.retain(|id| working_set.exists(collection.id, *id));
        let argument = [PathItem::Name("ids".to_owned())];
        let path = InputPath::Whole(&argument);
        let deletable = working_set.permit_delete(collection.id, &existing, &path).await?;
        delete::delete(&mut working_set, collection, deletable, &path).await.map_err(with_advice)
    }
}

/// The advice for a delete alone would leave the person's data in the history of the referring records.
fn with_advice(mut error: TransactionError) -> TransactionError {
    if let TransactionError::Failed(failure) = &mut error
        && failure.code == Code::ReferenceViolation
    {
        failure.message += " If it has data of the same person, erase that too: a delete leaves it in history.";
    }
    error
}
