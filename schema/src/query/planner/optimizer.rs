//! The choice among candidates: the cheapest way to the records of a list, and what to do when it was a wrong guess.

use super::Planner;
use super::access_path::{Access, AccessPath};
use super::candidate::{Candidate, PathEnumerator};
use crate::catalog::Collection;
use crate::filter::Filter;
use crate::query::order::Order;
use crate::query::select::RelationPath;
use crate::view::EntryCount;
use vivarium_storage::key::Direction;
use vivarium_storage::{CollectionId, FieldId};

/// What is asked of an access.
pub(crate) struct Requirements<'a> {
    pub(crate) filter: Option<&'a Filter>,
    pub(crate) order: &'a Order,
    /// Records that are enough when they come in order; `None` when all are needed.
    pub(crate) enough: Option<usize>,
    /// Records that an offset passes first; they are part of these.
    pub(crate) passed: usize,
    /// All that match are counted: by entries alone where these come in order and no filter is left, else by reading them.
    pub(crate) counted: bool,
    pub(crate) via: Option<RelationPath>,
}

impl<'a> Requirements<'a> {
    /// All matching records, in any order.
    pub(super) fn unordered(filter: Option<&'a Filter>, via: Option<RelationPath>) -> Requirements<'a> {
        static BY_ID: Order = Order { keys: Vec::new(), ids: Direction::Ascending, hash: 0 };
        Requirements { filter, order: &BY_ID, enough: None, passed: 0, counted: false, via }
    }
}

impl AccessPath {
    /// The cheapest way to what is wanted.
    pub(crate) fn of(planner: &Planner<'_>, collection: &Collection, requirements: &Requirements<'_>) -> AccessPath {
        let mut chooser = PathEnumerator::of(planner, collection, requirements);
        let mut candidates = chooser.singles();
        let filters = |at: usize| candidates[at].covered.len() < chooser.conjuncts.len();
        if requirements.via.is_none() && cheapest(&candidates, |_| true).is_some_and(filters) {
            candidates = chooser.refine_estimates(candidates);
            candidates.extend(chooser.intersection(&candidates));
            candidates.extend(chooser.unions());
        }
        let at = cheapest(&candidates, |_| true).expect("there is always a scan");
        let chosen = candidates.swap_remove(at);
        let gathers = match &chosen.access {
            Access::Index { .. } | Access::SemiJoin { .. } | Access::Intersection(_) => true,
            Access::Union { merged, .. } => !merged,
            Access::Ids(_) | Access::Links { .. } | Access::Documents { .. } => false,
        };
        let mut access_path = chooser.access_path(chosen);
        access_path.count(planner);
        // What comes in order is read no further than it is needed.
        if let Some(enough) = requirements
            .enough
            .filter(|_| access_path.ordered && access_path.residual.is_none() && !requirements.counted)
        {
            access_path.rows = access_path.rows.min(enough as f64);
        }
        if requirements.enough.is_some() && requirements.via.is_none() && gathers && !access_path.ordered {
            // To count what matches, all of it has to be gathered: then an index only tells its order.
            let (most, tells): (_, fn(&Candidate) -> bool) = match requirements.counted {
                false => (planner.gather_max, Candidate::streams),
                true if access_path.residual.is_none() => (usize::MAX, Candidate::is_ordered_index),
                true => return access_path,
            };
            let ordered = cheapest(&candidates, tells);
            let fallback = ordered.map(|at| Box::new(chooser.access_path(candidates.swap_remove(at))));
            access_path.fallback = fallback.map(|fallback| (most, fallback));
        }
        access_path
    }

    /// Replaces the guess of how much a scan reads. What is chosen was chosen as for a collection that has grown.
    fn count(&mut self, planner: &Planner<'_>) {
        if self.scans
            && let Some(EntryCount::Exactly(records)) = planner.statistics.records(planner.database, self.collection)
        {
            let records = records as f64;
            self.cost *= records / self.rows.max(1.0);
            self.rows = records;
        }
    }

    /// The cheapest index whose entries tell the values of `fields` of all that is wanted, and of nothing else. No
    /// document is read then.
    pub(crate) fn covering(
        planner: &Planner<'_>,
        collection: &Collection,
        requirements: &Requirements<'_>,
        fields: &[FieldId],
    ) -> Option<AccessPath> {
        let mut chooser = PathEnumerator::of(planner, collection, requirements);
        let mut candidates = match requirements.via {
            Some(RelationPath::Links { .. }) if fields.is_empty() && requirements.filter.is_none() => chooser.singles(),
            Some(RelationPath::Links { .. }) => return None,
            _ => {
                let indexes = collection.indexes.iter().filter(|index| index.ready);
                indexes.filter_map(|index| chooser.by_cover(index, fields)).collect()
            }
        };
        let at = cheapest(&candidates, |_| true)?;
        Some(chooser.access_path(candidates.swap_remove(at)))
    }
}

/// The place of the cheapest of those that are wanted.
pub(super) fn cheapest(candidates: &[Candidate], requirements: impl Fn(&Candidate) -> bool) -> Option<usize> {
    let places = (0..candidates.len()).filter(|at| requirements(&candidates[*at]));
    places.min_by(|one, other| candidates[*one].cost.total_cmp(&candidates[*other].cost))
}

/// The cheapest way to all records that match a filter, in any order.
pub(crate) fn plan_subquery(planner: &Planner<'_>, collection: CollectionId, filter: &Filter) -> AccessPath {
    let collection = planner.catalog.collection(collection).expect("a catalog resolves its own relations");
    AccessPath::of(planner, collection, &Requirements::unordered(Some(filter), None))
}
