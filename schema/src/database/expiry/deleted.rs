//! The sweeper's work on the records that a delete with a large cascade has hidden.

use super::commit::{Action, Candidates, Cause, Committer};
use super::descent::{Blocked, Descent, as_obstacle};
use super::sweeper::{BATCH, POLL_INTERVAL, RETRY_PAUSE};
use crate::TransactionError;
use crate::horizon::Horizons;
use crate::view::View;
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_storage::runtime::{self, Instant};
use vivarium_storage::{CollectionId, DocumentId};

/// The position among those records. Losing it costs only time.
#[derive(Default)]
pub(super) struct DeletedRecords {
    descent: Descent,
    /// The records that could not be removed, and when to try each again.
    blocked: BTreeMap<(CollectionId, DocumentId), Instant>,
}

impl DeletedRecords {
    /// Commits one step, and returns the time until the next.
    pub(super) async fn sweep(
        &mut self,
        committer: &Committer<'_>,
        view: &mut View<'_>,
        horizons: &Horizons,
    ) -> Result<Duration, TransactionError> {
        let now = runtime::now();
        self.blocked.retain(|_, retry_at| now < *retry_at);
        let mut due = Vec::from_iter(horizons.deleted());
        due.retain(|record| !self.blocked.contains_key(&(record.collection, record.id)));
        let Some(&first) = due.first() else { return Ok(POLL_INTERVAL) };

        // A copy of a database has the horizons of its source, but perhaps not all its records.
        let is_declared = view.catalog().collection(first.collection).is_some();
        if !is_declared || view.stored_documents(&[(first.collection, first.id)]).await?[0].is_none() {
            committer.commit(Action::SetHorizon { data: first.data(), old: Some(first.time), new: None }).await?;
            return Ok(Duration::ZERO);
        }

        let batch = due.iter().take_while(|record| record.collection == first.collection).take(BATCH);
        let ids = Vec::from_iter(batch.map(|record| record.id));
        let candidates = Candidates { collection: first.collection, ids: &ids, cause: Cause::Deletion };
        if let Some(Blocked { root, obstacle }) = self.remove(committer, candidates).await? {
            self.blocked.insert(root, runtime::now() + RETRY_PAUSE);
            let collection = &view.collection(root.0).name;
            tracing::warn!(collection, cause = obstacle, "a deleted record cannot be removed, and stays hidden");
        }
        Ok(Duration::ZERO)
    }

    async fn remove(
        &mut self,
        committer: &Committer<'_>,
        roots: Candidates<'_>,
    ) -> Result<Option<Blocked>, TransactionError> {
        if self.descent.is_under_way(committer) {
            return self.descent.resume(committer, roots.cause).await;
        }

        let Err(error) = committer.commit(Action::DeleteRecords(roots)).await else { return Ok(None) };
        self.descent.begin(committer, roots, as_obstacle(error)?).await
    }
}
