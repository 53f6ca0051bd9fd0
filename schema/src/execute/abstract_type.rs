//! A connection over an interface or union: the merged pages of its members.

use super::counted_pages::DistinctParents;
use super::level::{Child, Resolver};
use super::weights::{Weights, positions};
use crate::TransactionError;
use crate::plan::bound::BoundAbstractType;
use crate::plan::tree::AbstractTypePlan;
use crate::query::Page;
use crate::query::read::merge::{Combination, Merged};
use crate::query::read::ranked::Rank;
use crate::query::read::sort::SortKeys;
use crate::search::Correction;
use crate::view::Record;

/// What was read for a connection over an abstract type.
#[derive(Debug, Default)]
pub(crate) struct AbstractTypeLevel {
    /// The records of the page, by member.
    pub(crate) records: Vec<Vec<Record>>,
    /// The pages: the member of each record, and its index among the member's records.
    pub(crate) order: Vec<(usize, usize)>,
    /// Their sort keys.
    pub(crate) keys: SortKeys,
    /// Their ranks in a search, and otherwise none.
    pub(crate) ranks: Vec<Rank>,
    /// Those of each page.
    pub(crate) corrections: Vec<Vec<Correction>>,
    /// The part of `order` that each parent has, or a single one.
    pub(crate) pages: Vec<Page>,
    /// The nested results, for each view and each member.
    pub(crate) views: Vec<Vec<Vec<Child>>>,
}

impl Resolver<'_> {
    /// Reads the merged page and the selections below it.
    pub(super) async fn abstract_type(
        &mut self,
        plan: &AbstractTypePlan,
        bound: &BoundAbstractType,
    ) -> Result<AbstractTypeLevel, TransactionError> {
        let began = self.reader.start_step();
        let merged = vec![self.reader.read_merged(&bound.lists, &bound.window).await?];
        let weights = Weights::root(self.bound);
        self.count_merged(plan, &merged, &weights, 0)?;
        let level = self.below_merged(plan, merged, &weights).await?;
        self.reader.record_step(plan, level.order.len(), began);
        Ok(level)
    }

    /// The same for a computed relation of each of the parents.
    pub(super) async fn merged_related(
        &mut self,
        plan: &AbstractTypePlan,
        combination: Combination,
        parents: &[Record],
        weights: &Weights,
    ) -> Result<AbstractTypeLevel, TransactionError> {
        let (bound, began) = (self.bound.abstract_type(plan.slot), self.reader.start_step());
        let parents = DistinctParents::of(&Vec::from_iter(parents.iter().map(|record| record.id)), weights);
        let mut merged = Vec::with_capacity(parents.ids.len());
        loop {
            let start = merged.len();
            let next = &parents.ids[self.next_parents(start..parents.ids.len(), plan.outputs, bound.window.count)];
            let pages = self.reader.read_merged_related(&bound.lists, &bound.window, next, combination).await?;
            self.count_merged(plan, &pages, &parents.weights, start)?;
            merged.extend(pages);
            if merged.len() == parents.ids.len() {
                break;
            }
        }
        let mut level = self.below_merged(plan, merged, &parents.weights).await?;
        let places = parents.places.iter();
        (level.pages, level.corrections) = places.map(|at| (level.pages[*at], level.corrections[*at].clone())).unzip();
        self.reader.record_step(plan, level.order.len(), began);
        Ok(level)
    }

    /// Counts the records of pages, whose first parent is at `start` in `weights`.
    fn count_merged(
        &self,
        plan: &AbstractTypePlan,
        pages: &[Merged],
        weights: &Weights,
        start: usize,
    ) -> Result<(), TransactionError> {
        self.bound.check_whole(plan.slot, pages.iter().map(|merged| merged.rows.len()))?;
        if plan.outputs.records {
            self.bound.count(weights.cost(start, pages.iter().map(|merged| merged.rows.len())))?;
        }
        Ok(())
    }

    async fn below_merged(
        &mut self,
        plan: &AbstractTypePlan,
        pages: Vec<Merged>,
        parents: &Weights,
    ) -> Result<AbstractTypeLevel, TransactionError> {
        let mut level =
            AbstractTypeLevel { records: vec![Vec::new(); plan.members.len()], ..AbstractTypeLevel::default() };
        for merged in pages {
            level.pages.push(Page { start: level.order.len(), ..merged.page });
            level.ranks.extend(merged.ranks);
            level.corrections.push(merged.corrections);
            for (key, member, record) in merged.rows {
                level.order.push((member, level.records[member].len()));
                level.keys.push(key);
                level.records[member].push(record);
            }
        }
        for records in &level.records {
            self.reader.memory.keep(records, &[])?;
        }
        for view in &plan.views {
            let mut below = Vec::with_capacity(view.len());
            for (member, (record, records)) in view.iter().zip(&level.records).enumerate() {
                let own = positions(&level.pages).filter(|(_, at)| level.order[*at].0 == member);
                let weights = parents.below(records.len(), own.map(|(parent, at)| (parent, level.order[at].1)));
                below.push(self.children(record, records, &weights).await?);
            }
            level.views.push(below);
        }
        Ok(level)
    }
}
