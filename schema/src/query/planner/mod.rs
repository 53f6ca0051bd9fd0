//! The planner: chooses the cheapest access path for a select.
//!
//! `filter_to_index_range` finds the bounds that a filter puts on indexed fields, `candidate` and `combine` enumerate access paths,
//! `index_order` tells which of them have the order, `cost` prices them, `optimizer` picks one, `subquery_path` adds one
//! whose estimate says little, `alternatives` puts them in order, and `key_ranges` encodes their bounds as ranges of keys.

pub(crate) mod access_path;
pub(crate) mod aggregate;
pub(crate) mod alternatives;
mod candidate;
pub(crate) mod column_path;
mod combine;
pub(crate) mod cost;
mod filter_to_index_range;
pub(crate) mod index_advice;
mod index_order;
pub(super) mod key_ranges;
mod optimizer;
pub(crate) mod place;
mod subquery_path;
pub(super) mod text;

use super::order::{Order, OrderKey};
use super::select::{Outputs, RelationPath, Select};
use super::window::Window;
use crate::catalog::{Catalog, Collection};
use crate::filter::{Filter, Hop, Read, Way};
use crate::search::distance::Origin;
use crate::search::{Search, TypoScope};
use crate::view::{Policy, Statistics};
use access_path::{Access, AccessPath, SemiJoinRelation};
use aggregate::AggregatePlan;
use alternatives::{Alternative, Cutoff, Paths};
use column_path::ColumnPath;
use optimizer::Requirements;
use place::Circles;
use std::sync::Arc;
use vivarium_storage::meter;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, IndexId};

/// Plans selects of one database.
#[derive(Clone, Copy)]
pub struct Planner<'a> {
    /// The catalog that the selects were built for, and that their plans must be read with.
    pub catalog: &'a Catalog,
    /// The database that will be read.
    pub database: DatabaseId,
    /// Sizes of collections and index ranges.
    pub statistics: &'a Statistics<'a>,
    /// Index entries that an unordered access path may collect before the reader falls back to an ordered one.
    pub gather_max: usize,
    /// Whether a long list of values holds the keys of a join, so that each value is expected to have few records.
    pub lists_are_keys: bool,
    /// Whether a plan that reads a whole collection would be refused.
    pub refuses_scans: bool,
    /// Whether the plans may read an earlier version, whose references may lead to erased records.
    pub is_past: bool,
    /// The policy of the view that the plans will be read through. Its rules are added to each filter.
    pub policy: Option<&'a Policy>,
}

/// A select with its access paths chosen.
#[derive(Debug)]
pub struct SelectPlan {
    /// The path that is tried first.
    pub(crate) access_path: AccessPath,
    /// The paths that take over, in order, if the access path gives up.
    pub(crate) alternatives: Vec<Alternative>,
    /// For a page that counts the ids of its access path: an index along which it may find those ids in order.
    pub(crate) order_index: Option<Box<AccessPath>>,
    /// Tried before the access path, which remains for pages that no circle holds.
    pub(crate) circles: Option<Box<Circles>>,
    /// A scan with the whole filter, whose columns take over from a path that proves to be wide.
    pub(crate) column_path: Option<Box<ColumnPath>>,
    pub(crate) via: Option<RelationPath>,
    pub(crate) order: Order,
    pub(crate) window: Window,
    pub(crate) outputs: Outputs,
    pub(crate) aggregates: Vec<AggregatePlan>,
    pub(crate) search: Option<SearchPlan>,
}

/// How the candidates of a search are found.
#[derive(Clone, Debug)]
pub(crate) struct SearchPlan {
    pub(crate) search: Arc<Search>,
    /// The access path is a union of the index of each field, with the bounds before the word. Otherwise it leads to
    /// all records that match the predicate, and their texts are analysed.
    pub(crate) is_indexed: bool,
    /// The select for the member `near`.
    pub(crate) nearest: Option<Arc<SelectPlan>>,
    /// The access path and `is_indexed` of the records that decide typos, if they are more than the list's own.
    pub(crate) typo_scope: Option<Arc<(AccessPath, bool)>>,
}

impl Planner<'_> {
    /// Chooses how to read the select's window and each of its aggregates.
    pub fn plan(&self, select: Select) -> SelectPlan {
        let Select { collection, via, predicate, search, order, window, outputs, aggregates } = select;
        let filter = predicate.as_ref();
        assert!(
            filter.is_none_or(|filter| filter.collection == collection),
            "a predicate is over its select's collection"
        );
        let collection = self.catalog.collection(collection).expect("a select is planned with its own catalog");
        if let Some(search) = search {
            let (access_path, is_indexed) =
                AccessPath::of_search(self, collection, &Requirements::unordered(filter, via), &search);
            meter::keep(aggregates.len() * filter.map_or(0, |filter| filter.bytes()));
            let aggregates =
                aggregates.into_iter().map(|each| AggregatePlan::of_records(access_path.clone(), each)).collect();
            let nearest = search.near.clone().map(|(field, origin)| {
                let order = Order::new(collection, vec![OrderKey::distance(Vec::new(), field, origin)]);
                let outputs = Outputs { records: true, cursors: true, ..Outputs::default() };
                let (first, predicate) =
                    (Select::new(collection, Window::first(search.nearest_wanted())), predicate.clone());
                Arc::new(self.plan(Select { via, predicate, order, outputs, ..first }))
            });
            let typo_scope = self.typo_scope(collection, via, &search);
            let search = Some(SearchPlan { search, is_indexed, nearest, typo_scope });
            let plan = SelectPlan::new(Paths::of(access_path), via, order, window, outputs);
            return SelectPlan { aggregates, search, ..plan };
        }
        // One extra record shows whether there is a next page.
        let limit = Some(window.offset + window.count + 1);
        let page = Requirements { filter, order: &order, limit, passed: window.offset, counted: outputs.total, via };
        let planner = Planner { policy: self.policy.filter(|_| !mutant("page-plan-ignores-rules")), ..*self };
        let mut paths = Paths::new(&planner, collection, &page);
        let access_path = &mut paths.first;
        let circles = Circles::of(&planner, collection, &page, access_path).filter(|_| !window.backward).map(Box::new);
        // No index could serve the nearest of all vectors, so that scan is not due to a missing one.
        let is_unfiltered = |rest: &Filter| rest.root.is_only_balls() && !self.hides(collection.id);
        let is_intended = access_path.residual.as_ref().is_none_or(is_unfiltered)
            && matches!(order.nearest(), Some((_, Origin::Vector(_))));
        access_path.scans &= circles.is_none() && !is_intended;
        let all = Requirements::unordered(filter, via);
        let aggregates =
            aggregates.into_iter().map(|aggregate| AggregatePlan::new(self, collection, &all, aggregate)).collect();
        let plan = SelectPlan { circles, aggregates, ..SelectPlan::new(paths, via, order, window, outputs) };
        SelectPlan { column_path: self.column_path(&plan, predicate), ..plan }
    }

    /// `None` also if it would scan the collection, for lack of an equality on a `per`.
    fn typo_scope(
        &self,
        collection: &Collection,
        via: Option<RelationPath>,
        search: &Search,
    ) -> Option<Arc<(AccessPath, bool)>> {
        let TypoScope::Wider(filter) = &search.typo_scope else { return None };
        let (access_path, is_indexed) =
            AccessPath::of_search(self, collection, &Requirements::unordered(filter.as_ref(), via), search);
        (is_indexed || via.is_some()).then(|| Arc::new((access_path, is_indexed)))
    }

    /// As [`Planner::plan`], for a select without aggregates whose windows are read one after the other to the end.
    pub(crate) fn plan_all(&self, select: Select) -> SelectPlan {
        let Select { collection, via, predicate, search, order, window, outputs, .. } = select;
        assert!(search.is_none(), "a search is read at once");
        let collection = self.catalog.collection(collection).expect("a select is planned with its own catalog");
        let all = Requirements { order: &order, ..Requirements::unordered(predicate.as_ref(), via) };
        let paths = Paths::new(self, collection, &all);
        SelectPlan::new(paths, via, order, window, outputs)
    }

    /// Whether some records of the collection may be hidden.
    pub(crate) fn hides(&self, collection: CollectionId) -> bool {
        self.policy.is_some_and(|policy| policy.hides(collection)) || self.catalog.may_expire(collection)
    }

    /// Whether a stored reference to one of `ids` may count as null; without them, to any record of the collection.
    pub(crate) fn may_dangle(&self, collection: CollectionId, ids: Option<&[DocumentId]>) -> bool {
        self.hides(collection) || self.is_past && self.statistics.has_erased(self.database, collection, ids)
    }
}

impl SelectPlan {
    fn new(paths: Paths, via: Option<RelationPath>, order: Order, window: Window, outputs: Outputs) -> SelectPlan {
        SelectPlan {
            access_path: paths.first,
            alternatives: paths.alternatives,
            order_index: paths.order_index,
            circles: None,
            column_path: None,
            via,
            order,
            window,
            outputs,
            aggregates: Vec::new(),
            search: None,
        }
    }

    /// True if the access path yields records in the select's order, so that nothing is sorted.
    pub fn is_ordered(&self) -> bool {
        self.access_path.ordered
    }

    /// The indexes that its access paths read, possibly repeated.
    pub fn indexes(&self) -> Vec<IndexId> {
        let mut found = Vec::new();
        if self.reads_window() {
            add_indexes(&self.access_path, &mut found);
            self.further_paths().for_each(|path| add_indexes(path, &mut found));
            self.circles.iter().for_each(|circles| add_indexes(&circles.access_path, &mut found));
        }
        found.extend(self.nearest().into_iter().flat_map(SelectPlan::indexes));
        for aggregate in &self.aggregates {
            add_indexes(&aggregate.access_path, &mut found);
            found.extend(aggregate.ends.iter().flat_map(SelectPlan::indexes));
        }
        found
    }

    /// Its alternatives, without a last one that serves only where the operation would otherwise be refused.
    pub(crate) fn expected_alternatives(&self) -> &[Alternative] {
        match self.alternatives.split_last() {
            Some((last, others)) if last.cutoff == Cutoff::Limits => others,
            _ => &self.alternatives,
        }
    }

    /// The paths that it expects to read besides its first.
    pub(crate) fn further_paths(&self) -> impl Iterator<Item = &AccessPath> {
        let alternatives = self.expected_alternatives().iter().map(|alternative| &alternative.path);
        alternatives.chain(self.order_index.as_deref())
    }

    /// True if no page has to sort all matches, or a run of ties.
    pub(crate) fn has_cheap_pages(&self) -> bool {
        let alternatives = self.expected_alternatives();
        let last = alternatives.last().map_or(&self.access_path, |alternative| &alternative.path);
        last.needs_no_sort() && !self.access_path.sorts_ties && self.further_paths().all(|path| !path.sorts_ties)
    }

    /// Replaces its access path, which has given up, with the first alternative.
    pub(crate) fn fall_back(&mut self) {
        self.access_path = self.alternatives.remove(0).path;
    }

    /// The select whose records are fused with those of its search.
    pub(crate) fn nearest(&self) -> Option<&SelectPlan> {
        self.search.as_ref()?.nearest.as_deref()
    }

    /// False for a select that only aggregates.
    pub(crate) fn reads_window(&self) -> bool {
        self.outputs != Outputs::default()
    }

    /// The same access paths for the first `count` records, without aggregates.
    pub(crate) fn with_limit(&self, count: usize) -> SelectPlan {
        let (access_path, order) = (self.access_path.clone(), self.order.clone());
        SelectPlan {
            access_path,
            alternatives: self.alternatives.clone(),
            order_index: self.order_index.clone(),
            circles: self.circles.clone(),
            column_path: self.column_path.clone(),
            order,
            window: Window { count, ..self.window.clone() },
            aggregates: Vec::new(),
            search: self.search.clone(),
            ..*self
        }
    }
}

fn add_indexes(access_path: &AccessPath, found: &mut Vec<IndexId>) {
    match &access_path.access {
        Access::Index { index, .. } | Access::Links { index, .. } => found.push(*index),
        Access::SemiJoin { relation: SemiJoinRelation::Links(index), .. } => found.push(*index),
        Access::Route(route) | Access::SemiJoin { relation: SemiJoinRelation::Route(route), .. } => {
            found.extend(route.reads().into_iter().filter_map(|read| match read {
                Read::Hop(Hop { way: Way::Backward { index, .. } | Way::Links { index, .. }, .. }) => Some(*index),
                _ => None,
            }));
        }
        Access::SemiJoin { .. } | Access::Ids(_) | Access::Documents { .. } => {}
        Access::Intersection(_) | Access::Union { .. } => {}
    }
    access_path.parts().into_iter().for_each(|part| add_indexes(part, found));
}
