//! The reader: executes a [`SelectPlan`] through a view, in batches, within a deadline and a memory budget.

mod accumulator;
mod aggregate;
pub(crate) mod analysis;
pub(crate) mod batches;
mod column_groups;
mod column_page;
mod cursor_seek;
mod deviation;
mod fetch;
mod followed;
mod group_nodes;
pub(crate) mod groups;
mod hits;
mod index_ids;
pub(crate) mod memory;
pub(crate) mod merge;
mod nearest;
mod nearest_vectors;
mod ordered_ids;
mod ordered_range;
pub(crate) mod page;
pub(crate) mod pieces;
mod postings;
pub(crate) mod ranked;
mod related_pages;
pub(crate) mod selection;
pub(crate) mod sort;
mod streams;
mod top_k;
mod typos;
mod wide;

use super::planner::SelectPlan;
use crate::TransactionError;
use crate::view::{Record, View};
use analysis::{Analysis, StepStart};
use memory::MemoryBudget;
use vivarium_storage::runtime::{self, Instant};
use vivarium_storage::{CollectionId, DocumentId};

pub use groups::{AggregateRow, AggregationResult};
pub use selection::{Page, Selection};

/// Documents per read and filter batch.
pub(crate) const BATCH: usize = 1_000;
/// The same where relatives are aggregated: one pass over them then serves many records.
const AGGREGATING_BATCH: usize = 50_000;

/// Executes select plans for one operation.
pub struct Reader<'a> {
    pub(crate) view: View<'a>,
    /// Collects rows and times for `EXPLAIN ANALYZE`.
    pub(crate) analysis: Option<&'a Analysis>,
    pub(crate) deadline: Instant,
    pub(crate) memory: MemoryBudget,
}

impl<'a> Reader<'a> {
    /// A reader whose results together may take `memory_bytes_max`.
    pub fn new(view: View<'a>, deadline: Instant, memory_bytes_max: usize) -> Reader<'a> {
        Reader { view, analysis: None, deadline, memory: MemoryBudget::new(memory_bytes_max) }
    }

    /// Reads a select without `via`. The selection has one page.
    ///
    /// # Errors
    /// `QUERY_TOO_COMPLEX` beyond the memory budget; the deadline; transaction errors.
    pub async fn read(&mut self, plan: &SelectPlan) -> Result<Selection, TransactionError> {
        assert!(plan.via.is_none(), "a select over a relation is read for its parents");
        if let Some(search) = &plan.search {
            return Box::pin(self.ranked(plan, search, None)).await;
        }
        let pages = self.root_page(plan, plan.outputs).await?;
        self.memory.keep(&pages.records, &pages.keys)?;
        let aggregates = self.aggregates(plan, None, None).await?;
        Ok(Selection { pages, ranks: Vec::new(), corrections: Vec::new(), depths: Vec::new(), aggregates })
    }

    /// Reads a select with `via` for all `parents` at once. The selection has a page for each of them; they may repeat.
    ///
    /// # Errors
    /// As [`Reader::read`].
    pub async fn read_related(
        &mut self,
        plan: &SelectPlan,
        parents: &[DocumentId],
    ) -> Result<Selection, TransactionError> {
        assert!(plan.via.is_some(), "only a select over a relation has parents");
        if let Some(search) = &plan.search {
            return Box::pin(self.ranked(plan, search, Some(parents))).await;
        }
        let (pages, depths) = self.pages_with_depths(plan, plan.outputs, parents).await?;
        self.memory.keep(&pages.records, &pages.keys)?;
        Ok(Selection {
            pages,
            ranks: Vec::new(),
            corrections: Vec::new(),
            depths,
            aggregates: self.aggregates(plan, Some(parents), None).await?,
        })
    }

    /// Fails if the deadline has passed. Called between batches.
    pub(crate) fn check_deadline(&self) -> Result<(), TransactionError> {
        if runtime::now() > self.deadline {
            return Err(vivarium_consensus::Error::DeadlineExceeded.into());
        }
        Ok(())
    }

    /// Starts timing a plan node, if the plan is being analyzed.
    pub(crate) fn start_step(&self) -> Option<StepStart> {
        let now = |_| StepStart { at: runtime::now(), batches: self.view.batches() };
        self.analysis.map(now)
    }

    /// Records the rows and time of a plan node, if the plan is being analyzed.
    pub(crate) fn record_step<T>(&self, part: &T, rows: usize, began: Option<StepStart>) {
        if let Some(analysis) = self.analysis {
            analysis.add(part, rows, began, self.view.batches());
        }
    }

    /// The visible records among `ids`, in that order.
    pub(crate) async fn records(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Vec<Record>, TransactionError> {
        self.records_unless_mutant(false, collection, ids).await
    }

    /// As [`Reader::records`], with hidden records too if the planted bug is active.
    pub(crate) async fn records_unless_mutant(
        &mut self,
        is_active: bool,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Vec<Record>, TransactionError> {
        self.view.unless_mutant(is_active).visible(collection, ids).await
    }
}
