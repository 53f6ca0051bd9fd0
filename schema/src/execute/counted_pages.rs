//! The pages of a connection in an operation whose cost is counted. Its parents are read a few at a time, so that the
//! reads stop at the limit.

use super::level::Resolver;
use super::weights::Weights;
use crate::TransactionError;
use crate::plan::tree::ConnectionPlan;
use crate::query::{AggregateRow, Outputs, Selection};
use std::ops::Range;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutant;

/// The parents of a level, each of them once.
pub(super) struct DistinctParents {
    /// Ascending.
    pub(super) ids: Vec<DocumentId>,
    pub(super) weights: Weights,
    /// For each record of the level, its position in `ids`.
    pub(super) places: Vec<usize>,
}

impl DistinctParents {
    pub(super) fn of(parents: &[DocumentId], weights: &Weights) -> DistinctParents {
        let mut ids = parents.to_vec();
        ids.sort_unstable();
        ids.dedup();
        let places = Vec::from_iter(parents.iter().map(|parent| ids.partition_point(|id| id < parent)));
        DistinctParents { weights: weights.below(ids.len(), places.iter().copied().enumerate()), ids, places }
    }
}

impl Resolver<'_> {
    /// As [`crate::query::Reader::read_related`], and counts what it reads.
    pub(super) async fn read_counted(
        &mut self,
        plan: &ConnectionPlan,
        parents: &[DocumentId],
        weights: &Weights,
    ) -> Result<Selection, TransactionError> {
        let list = self.bound.list(plan.slot);
        let parents = DistinctParents::of(parents, weights);
        let mut all = Selection::default();
        let mut start = 0;
        while start < parents.ids.len() {
            let next = self.next_parents(start..parents.ids.len(), plan.outputs, list.window.count);
            let selection = self.reader.read_related(list, &parents.ids[next.clone()]).await?;
            self.count_selection(plan, &selection, &parents.weights, start)?;
            all.append(selection);
            start = next.end;
        }
        all.repeat_parents(&parents.places);
        Ok(all)
    }

    /// The first of the `unread` parents, whose pages of this size are read together.
    pub(super) fn next_parents(&self, unread: Range<usize>, outputs: Outputs, page: usize) -> Range<usize> {
        if !outputs.records {
            return unread;
        }
        unread.start..unread.start + unread.len().min(self.bound.pages_at_once(page))
    }

    /// Counts the records, aggregates and groups of a selection, whose first parent is at `start` in `weights`. An
    /// operation with a list without a size is always counted, so this also checks that such a list is whole.
    pub(super) fn count_selection(
        &self,
        plan: &ConnectionPlan,
        selection: &Selection,
        weights: &Weights,
        start: usize,
    ) -> Result<(), TransactionError> {
        self.bound.check_whole(plan.slot, selection.pages.pages.iter().map(|page| page.count))?;
        let of_row = |row: &AggregateRow| 1 + row.nodes.iter().map(Vec::len).sum::<usize>();
        let of_parent = |parent: usize| {
            let records = if !plan.outputs.records {
                0
            } else if mutant("cost-assumes-full-pages") {
                self.bound.list(plan.slot).window.count
            } else {
                selection.page(parent).count
            };
            records + selection.aggregates(parent).flatten().map(of_row).sum::<usize>()
        };
        Ok(self.bound.count(weights.cost(start, (0..selection.pages.pages.len()).map(of_parent)))?)
    }
}
