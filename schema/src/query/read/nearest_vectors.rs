//! The page of an order by the distance of a vector, from the records whose cached bounds are low enough to be on it.
//!
//! Invariant: columns and bounds only decide which records are read. Those pass the view and the whole filter.

use super::Reader;
use super::fetch::Fetch;
use super::memory::bytes_of;
use super::nearest::Neighbours;
use super::selection::Page;
use crate::TransactionError;
use crate::filter::{Filter, Operator, Predicate};
use crate::query::planner::SelectPlan;
use crate::search::distance::Origin;
use crate::view::{Extent, Record, VectorBounds, VectorCandidates};
use vivarium_storage::runtime::{buggify_setting, sometimes};
use vivarium_storage::{DocumentId, FieldId};

/// Once the filter has rejected this share of the records, and at least so many, all its columns are worth building.
const REJECTED_SHARE_MAX: usize = 64;
const REJECTED_MIN: usize = 256;
/// A nested list is read with those of the other parents unless it has so many records for each one that is needed.
const NESTED_EACH_MIN: usize = 8;

/// The conditions that are tested on columns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Conditions {
    /// The rule and the comparisons, if they leave less than half of the first records.
    Quick,
    All,
}

impl Reader<'_> {
    /// Reads the records of the collection, or of `scope`, by ascending bounds of their distances. `None` if the order is
    /// not by a vector, or the cache has no bounds.
    pub(super) async fn page_by_bounds(
        &mut self,
        list: &SelectPlan,
        filter: Option<&Filter>,
        scope: Option<&[DocumentId]>,
    ) -> Result<Option<(Vec<Record>, Page)>, TransactionError> {
        if scope.is_some_and(|ids| ids.len() <= Neighbours::new(list).needed()) {
            return Ok(None);
        }
        let extent = if scope.is_some() { Extent::Listed } else { Extent::Collection };
        let Some(bounds) = self.bounds(list, extent).await else { return Ok(None) };
        Box::pin(self.page_within(list, filter, &bounds, scope)).await.map(Some)
    }

    /// The same for each long list of related records, which is then emptied. Each page comes with its position.
    pub(super) async fn related_pages_by_bounds(
        &mut self,
        list: &SelectPlan,
        related: &mut [Vec<DocumentId>],
    ) -> Result<Vec<(usize, Vec<Record>, Page)>, TransactionError> {
        let (long, mut pages, mut bytes) = (Neighbours::new(list).needed() * NESTED_EACH_MIN, Vec::new(), 0);
        if related.iter().all(|ids| ids.len() < long) {
            return Ok(pages);
        }
        let Some(bounds) = self.bounds(list, Extent::Listed).await else { return Ok(pages) };
        let filter = list.access_path.residual.as_ref();
        for (at, ids) in related.iter_mut().enumerate() {
            if ids.len() < long {
                continue;
            }
            let mut ids = std::mem::take(ids);
            ids.sort();
            ids.dedup();
            let (records, page) = Box::pin(self.page_within(list, filter, &bounds, Some(&ids))).await?;
            bytes += bytes_of(&records);
            self.memory.check(bytes)?;
            pages.push((at, records, page));
        }
        Ok(pages)
    }

    async fn bounds(&mut self, list: &SelectPlan, extent: Extent) -> Option<VectorBounds> {
        let (path, Origin::Vector(target)) = list.order.nearest().filter(|_| !list.window.backward)? else {
            return None;
        };
        self.view.vector_bounds((list.access_path.collection, &path), target, extent).await
    }

    async fn page_within(
        &mut self,
        list: &SelectPlan,
        filter: Option<&Filter>,
        bounds: &VectorBounds,
        scope: Option<&[DocumentId]>,
    ) -> Result<(Vec<Record>, Page), TransactionError> {
        let (mut neighbours, distance_max) = (Neighbours::new(list), distance_max(list, filter));
        let (mut by_columns, mut rejected_max) = (None, usize::MAX);
        if scope.is_none() && filter.is_some() {
            if self.view.prefers_columns(list.access_path.collection) {
                by_columns = self.ids_by_columns(list, filter, Conditions::Quick).await?;
            }
            let is_hasty = buggify_setting("buggify: one rejected vector turns a search to columns");
            rejected_max = if is_hasty { 0 } else { (bounds.records() / REJECTED_SHARE_MAX).max(REJECTED_MIN) };
        }
        let mut candidates =
            VectorCandidates::new(&mut self.view, bounds, scope.or(by_columns.as_deref()), distance_max).await?;
        let (mut read, mut count) = (Vec::new(), neighbours.needed());
        while let Some(ids) = candidates.next(&mut self.view, count, neighbours.reach()).await? {
            self.add_neighbours(&mut neighbours, Fetch::of_ids(list.access_path.collection, &ids, filter)).await?;
            self.record_step(&list.access_path, if scope.is_none() { ids.len() } else { 0 }, None);
            read.extend(ids);
            count = count.saturating_mul(2);
            if read.len() - neighbours.matches() <= rejected_max {
                continue;
            }
            rejected_max = usize::MAX;
            if let Some(mut ids) = self.ids_by_columns(list, filter, Conditions::All).await? {
                read.sort_unstable();
                ids.retain(|id| read.binary_search(id).is_err());
                candidates = VectorCandidates::new(&mut self.view, bounds, Some(&ids), distance_max).await?;
                (by_columns, count) = (Some(ids), neighbours.needed());
            }
        }
        let uncached = if scope.is_none() && by_columns.is_none() { bounds.uncached(&self.view) } else { Vec::new() };
        for scan in uncached {
            sometimes("vectors beyond the cache are read from their records");
            self.add_neighbours(&mut neighbours, Fetch::of_range(&list.access_path, scan)).await?;
        }
        self.page_of_neighbours(neighbours).await
    }

    /// The records that pass the rule and some conditions of the filter, ascending. `None` if columns do not help.
    async fn ids_by_columns(
        &mut self,
        list: &SelectPlan,
        filter: Option<&Filter>,
        conditions: Conditions,
    ) -> Result<Option<Vec<DocumentId>>, TransactionError> {
        let (collection, mut parts) = (list.access_path.collection, Vec::new());
        if let Some((filter, (path, _))) = filter.zip(list.order.nearest()) {
            add_testable(&filter.root, path[0], conditions, &mut parts);
        }
        if parts.is_empty() && !self.view.rules_hide(collection) {
            return Ok(None);
        }
        let filter = Filter { collection, root: Predicate::All(parts), relations: Vec::new(), requires: None };
        let Some(scan) = self.view.column_scan(collection, Some(&filter), &[]).await? else { return Ok(None) };
        let (mut scan, mut ids, mut is_first) = (scan.with_ids(), Vec::new(), true);
        while let Some(batch) = scan.next(&mut self.view).await? {
            if std::mem::take(&mut is_first) && conditions == Conditions::Quick && 2 * batch.rows.len() > batch.scanned
            {
                return Ok(None);
            }
            ids.extend(batch.rows.iter().map(|row| batch.id(*row)));
            if self.memory.check(size_of_val(ids.as_slice())).is_err() {
                return Ok(None);
            }
        }
        sometimes("the nearest vectors are filtered on columns");
        Ok(Some(ids))
    }
}

/// The filter's bound on the very distance that the list is sorted by; infinite without one.
fn distance_max(list: &SelectPlan, filter: Option<&Filter>) -> f64 {
    match (filter.and_then(|filter| filter.root.ball()), list.order.nearest()) {
        (Some((path, ball)), Some((sorted, Origin::Vector(target)))) if path == sorted && ball.target == *target => {
            ball.distance_max
        }
        _ => f64::INFINITY,
    }
}

/// Adds the conjuncts that columns can test. None reads the field that holds the vectors, whose column would be a copy.
fn add_testable(predicate: &Predicate, vectors: FieldId, conditions: Conditions, parts: &mut Vec<Predicate>) {
    if let Predicate::All(conjuncts) = predicate {
        return conjuncts.iter().for_each(|conjunct| add_testable(conjunct, vectors, conditions, parts));
    }
    if predicate.follows_relations() || predicate.has_ball() || conditions == Conditions::Quick && !is_quick(predicate)
    {
        return;
    }
    let mut fields = Vec::new();
    predicate.add_fields(&mut fields);
    if !fields.contains(&vectors) {
        parts.push(predicate.clone());
    }
}

/// Whether a row takes a few nanoseconds, however many values its column has.
fn is_quick(predicate: &Predicate) -> bool {
    match predicate {
        Predicate::All(parts) | Predicate::Any(parts) => parts.iter().all(is_quick),
        Predicate::Not(part) => is_quick(part),
        Predicate::Value { test, .. } => {
            !test.folded && !test.operators.iter().any(|it| matches!(it, Operator::Text(_) | Operator::Within(_)))
        }
        _ => false,
    }
}
