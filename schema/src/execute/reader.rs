//! What every read needs: the catalog, the transaction, and an end.

use super::memory::Memory;
use crate::Abort;
use crate::filter::Filter;
use crate::plan::analysis::StepStart;
use crate::plan::bind::Bound;
use crate::view::{Record, View};
use vivarium_storage::runtime::{self, Instant};
use vivarium_storage::{CollectionId, DocumentId};

/// Documents that are read and filtered at once.
pub(super) const BATCH: usize = 1_000;

/// Reads for one operation.
pub(crate) struct Reader<'a> {
    pub(crate) view: View<'a>,
    pub(crate) bound: &'a Bound,
    pub(crate) deadline: Instant,
    pub(crate) memory: Memory,
}

impl Reader<'_> {
    /// Ends the operation when its time is up. Asked between batches.
    pub(super) fn check_deadline(&self) -> Result<(), Abort> {
        if runtime::now() > self.deadline {
            return Err(vivarium_consensus::Error::DeadlineExceeded.into());
        }
        Ok(())
    }

    /// When the reading of a part of the plan begins, if that is measured.
    pub(super) fn began(&self) -> Option<StepStart> {
        let now = |_| StepStart { at: runtime::now(), batches: self.view.batches() };
        self.bound.analysis.as_ref().map(now)
    }

    /// What a part of the plan came to, if that is measured.
    pub(super) fn came_to<T>(&self, part: &T, rows: usize, began: Option<StepStart>) {
        if let Some(analysis) = &self.bound.analysis {
            analysis.add(part, rows, began, self.view.batches());
        }
    }

    /// The records with these ids that are there, in their order.
    pub(super) async fn records(&mut self, collection: CollectionId, ids: &[DocumentId]) -> Result<Vec<Record>, Abort> {
        let found = self.view.records(collection, ids).await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Those of the records that a filter lets through.
    pub(super) async fn matching(
        &mut self,
        filter: Option<&Filter>,
        mut records: Vec<Record>,
    ) -> Result<Vec<Record>, Abort> {
        let Some(filter) = filter else { return Ok(records) };
        let matches = filter.matches(&mut self.view, &records).await?;
        let mut matches = matches.into_iter();
        records.retain(|_| matches.next().unwrap_or(false));
        Ok(records)
    }
}
