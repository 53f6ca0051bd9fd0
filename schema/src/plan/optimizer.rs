//! The choice among candidates: the cheapest way to the records of a list, and what to do when it was a wrong guess.

use super::access::{Access, AccessPath};
use super::candidate::{Candidate, PathEnumerator};
use super::order::Order;
use super::tree::RelationPath;
use crate::catalog::{Catalog, Collection};
use crate::filter::Filter;
use crate::view::{EntryCount, Statistics};
use vivarium_storage::key::Direction;
use vivarium_storage::{CollectionId, DatabaseId, FieldId};

/// What choosing needs to know.
pub(crate) struct Planning<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) database: DatabaseId,
    pub(crate) statistics: &'a Statistics<'a>,
}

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
    /// Entries to gather before another way is taken: what is known before reading is a guess.
    pub(crate) gather_max: usize,
}

impl AccessPath {
    /// The cheapest way to what is wanted.
    pub(crate) fn of(planning: &Planning<'_>, collection: &Collection, requirements: &Requirements<'_>) -> AccessPath {
        let mut chooser = PathEnumerator::of(planning, collection, requirements);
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
        access_path.count(planning);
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
                false => (requirements.gather_max, Candidate::streams),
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
    fn count(&mut self, planning: &Planning<'_>) {
        if self.scans
            && let Some(EntryCount::Exactly(records)) = planning.statistics.records(planning.database, self.collection)
        {
            let records = records as f64;
            self.cost *= records / self.rows.max(1.0);
            self.rows = records;
        }
    }

    /// The cheapest index whose entries tell the values of `fields` of all that is wanted, and of nothing else. No
    /// document is read then.
    pub(crate) fn covering(
        planning: &Planning<'_>,
        collection: &Collection,
        requirements: &Requirements<'_>,
        fields: &[FieldId],
    ) -> Option<AccessPath> {
        let mut chooser = PathEnumerator::of(planning, collection, requirements);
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
pub(crate) fn select(planning: &Planning<'_>, collection: CollectionId, filter: &Filter) -> AccessPath {
    let collection = planning.catalog.collection(collection).expect("a catalog resolves its own relations");
    let order = Order { keys: Vec::new(), ids: Direction::Ascending, hash: 0 };
    let filter = Some(filter);
    let requirements = Requirements {
        filter,
        order: &order,
        enough: None,
        passed: 0,
        counted: false,
        via: None,
        gather_max: usize::MAX,
    };
    AccessPath::of(planning, collection, &requirements)
}
