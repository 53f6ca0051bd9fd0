//! Picks the cheapest access path, and alternatives in case its estimate is wrong.

use super::Planner;
use super::access_path::{Access, AccessPath};
use super::alternatives::Paths;
use super::candidate::{Candidate, PathEnumerator};
use crate::catalog::{AccessOperation, Collection};
use crate::filter::Filter;
use crate::query::order::Order;
use crate::query::select::RelationPath;
use crate::search::Search;
use crate::view::EntryCount;
use std::borrow::Cow;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// The requirements for an access path.
pub(crate) struct Requirements<'a> {
    pub(crate) filter: Option<&'a Filter>,
    pub(crate) order: &'a Order,
    /// The records after which an ordered read can stop; `None` if all are needed.
    pub(crate) limit: Option<usize>,
    /// How many of those the offset skips.
    pub(crate) passed: usize,
    /// All matches are counted: from entries alone if they are ordered and no filter remains, else by reading the
    /// records.
    pub(crate) counted: bool,
    pub(crate) via: Option<RelationPath>,
}

impl<'a> Requirements<'a> {
    /// All matching records, in any order.
    pub(super) fn unordered(filter: Option<&'a Filter>, via: Option<RelationPath>) -> Requirements<'a> {
        static BY_ID: Order = Order::without_cursors();
        Requirements { filter, order: &BY_ID, limit: None, passed: 0, counted: false, via }
    }
}

impl Paths {
    /// The cheapest access path, with its alternatives.
    pub(super) fn new(planner: &Planner<'_>, collection: &Collection, requirements: &Requirements<'_>) -> Paths {
        let joined = with_rules(planner, collection.id, requirements.filter);
        let given = requirements.filter;
        let requirements = &Requirements { filter: joined.as_deref(), ..*requirements };
        let mut enumerator = PathEnumerator::of(planner, collection, requirements, given);
        let mut candidates = enumerator.single_accesses();
        let may_improve = |at: usize| {
            candidates[at].covered.len() < enumerator.conjuncts.len() && !candidates[at].access.is_point_lookup()
        };
        if requirements.via.is_none() && cheapest(&candidates, |_| true).is_some_and(may_improve) {
            candidates = enumerator.refine_estimates(candidates);
            candidates.extend(enumerator.intersection(&candidates));
            candidates.extend(enumerator.unions());
        }
        // Walking an index for a part of the order may be cheapest, but it counts as a scan.
        let is_refused = |it: &Candidate| planner.refuses_scans && it.sorts_ties && enumerator.scans(it);
        let at = cheapest(&candidates, |it| !is_refused(it)).expect("there is always a scan");
        let chosen = candidates.swap_remove(at);
        let by_subqueries = enumerator.subquery_path(&chosen, &candidates);
        let mut access_path = enumerator.access_path(chosen);
        access_path.count(planner);
        // An ordered read stops at the limit.
        if let Some(limit) = requirements
            .limit
            .filter(|_| access_path.ordered && access_path.residual.is_none() && !requirements.counted)
        {
            access_path.rows = access_path.rows.min(limit as f64);
        }
        enumerator.ordered_paths(access_path, by_subqueries, candidates)
    }
}

impl AccessPath {
    /// The path that would be tried first, for a reader that tries no other.
    fn of(planner: &Planner<'_>, collection: &Collection, requirements: &Requirements<'_>) -> AccessPath {
        AccessPath { is_speculative: false, ..Paths::new(planner, collection, requirements).first }
    }

    /// The access path of a search, and whether it reads the indexes of words: see [`super::SearchPlan`].
    pub(super) fn of_search(
        planner: &Planner<'_>,
        collection: &Collection,
        requirements: &Requirements<'_>,
        search: &Search,
    ) -> (AccessPath, bool) {
        let joined = with_rules(planner, collection.id, requirements.filter);
        let with_rules = &Requirements { filter: joined.as_deref(), ..*requirements };
        if let Some(indexed) = PathEnumerator::of(planner, collection, with_rules, requirements.filter).searched(search)
        {
            return (indexed, true);
        }
        let all = AccessPath::of(planner, collection, requirements);
        (AccessPath { ordered: false, scans: matches!(all.access, Access::Documents { .. }), ..all }, false)
    }

    /// Corrects a full scan's estimate to the collection's real size. The path itself was chosen as for a large
    /// collection.
    fn count(&mut self, planner: &Planner<'_>) {
        if self.scans
            && let Some(EntryCount::Exactly(records)) = planner.statistics.records(planner.database, self.collection)
        {
            let records = records as f64;
            self.cost *= records / self.rows.max(1.0);
            self.rows = records;
        }
    }

    /// The cheapest covering index: it contains `fields` and guarantees the whole filter, so no document is read.
    pub(crate) fn covering(
        planner: &Planner<'_>,
        collection: &Collection,
        requirements: &Requirements<'_>,
        fields: &[FieldId],
    ) -> Option<AccessPath> {
        let joined = with_rules(planner, collection.id, requirements.filter);
        let given = requirements.filter;
        let requirements = &Requirements { filter: joined.as_deref(), ..*requirements };
        let mut enumerator = PathEnumerator::of(planner, collection, requirements, given);
        let mut candidates = match requirements.via {
            Some(RelationPath::Links { .. }) if fields.is_empty() && requirements.filter.is_none() => {
                enumerator.single_accesses()
            }
            Some(RelationPath::Links { .. } | RelationPath::Computed { .. }) => return None,
            _ => {
                let indexes = collection.indexes.iter().filter(|index| index.ready);
                indexes.filter_map(|index| enumerator.covering_candidate(index, fields)).collect()
            }
        };
        let at = cheapest(&candidates, |_| true)?;
        Some(enumerator.access_path(candidates.swap_remove(at)))
    }
}

/// The caller's filter, followed by the rules that its records must satisfy.
pub(super) fn with_rules<'a>(
    planner: &Planner<'a>,
    collection: CollectionId,
    given: Option<&'a Filter>,
) -> Option<Cow<'a, Filter>> {
    let operations = std::iter::once(AccessOperation::Read).chain(given.and_then(|filter| filter.requires));
    let rules = operations.filter_map(|operation| planner.policy?.filter(collection, operation));
    given
        .into_iter()
        .chain(rules)
        .map(Cow::Borrowed)
        .reduce(|all, rule| Cow::Owned(all.into_owned().and(rule.into_owned())))
}

/// The position of the cheapest candidate that satisfies a condition.
pub(super) fn cheapest(candidates: &[Candidate], is_eligible: impl Fn(&Candidate) -> bool) -> Option<usize> {
    let places = (0..candidates.len()).filter(|at| is_eligible(&candidates[*at]));
    places.min_by(|one, other| candidates[*one].cost.total_cmp(&candidates[*other].cost))
}

/// Plans the subqueries of one conjunct.
#[derive(Clone, Copy)]
pub(super) struct SubqueryPlanner<'a> {
    pub(super) planner: &'a Planner<'a>,
    /// The conjunct is part of a rule, which sees all records.
    pub(super) is_of_rule: bool,
}

impl SubqueryPlanner<'_> {
    /// The cheapest way to all records that match a filter, in any order.
    pub(super) fn plan(self, collection: CollectionId, filter: &Filter) -> AccessPath {
        let (planner, is_of_rule) = (self.effective(), self.is_of_rule);
        let collection = planner.catalog.collection(collection).expect("a catalog resolves its own relations");
        AccessPath { is_of_rule, ..AccessPath::of(&planner, collection, &Requirements::unordered(Some(filter), None)) }
    }

    /// See [`Planner::may_dangle`].
    pub(super) fn may_dangle(self, collection: CollectionId, ids: Option<&[DocumentId]>) -> bool {
        self.effective().may_dangle(collection, ids)
    }

    fn effective(&self) -> Planner<'_> {
        Planner {
            policy: self.planner.policy.filter(|_| !self.is_of_rule && !mutant("semi-join-ignores-rules")),
            ..*self.planner
        }
    }
}
