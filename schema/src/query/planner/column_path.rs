//! Decides whether a select may turn to columns if its path along an index proves to be wide.
//!
//! The estimates cannot tell how much of a collection one caller sees, or how far a filtered read in order must go.

use super::access_path::{Access, AccessPath, ElementBound};
use super::{Planner, SelectPlan};
use crate::catalog::{AccessOperation, Catalog, ElementKind, Index};
use crate::filter::{Filter, RelationKind, RowCost};
use crate::view::{COUNTED_MAX, View};
use vivarium_storage::{CollectionId, meter};

/// Columns follow a reference once for each target. That is cheap if a target has so many holders on average.
const HOLDERS_MIN: f64 = 16.0;

/// A scan of a select's collection with its whole filter.
#[derive(Clone, Debug)]
pub(crate) struct ColumnPath {
    pub(crate) scan: AccessPath,
    /// The collections that the filter and the rule refer to, and whose sizes were not known.
    uncounted: Vec<CollectionId>,
    /// Whether the filter reads values that may be most of their documents.
    has_long_values: bool,
}

impl Planner<'_> {
    /// `None` if the select cannot gain from columns.
    pub(super) fn column_path(&self, plan: &SelectPlan, mut filter: Option<Filter>) -> Option<Box<ColumnPath>> {
        let collection = plan.access_path.collection;
        let rule = self.policy.and_then(|policy| policy.filter(collection, AccessOperation::Read));
        let mut paths = plan.aggregates.iter().map(|each| &each.access_path).chain([&plan.access_path]);
        let may_be_wide = paths.any(|path| path.may_be_wide() && (rule.is_some() || path.residual.is_some()));
        if !may_be_wide || plan.via.is_some() || self.refuses_scans {
            return None;
        }

        if filter.as_ref().is_some_and(|filter| !can_test_all_rows(self.catalog, plan, filter)) {
            return None;
        }
        // An index has applied its conditions before the others, and so do the columns.
        filter.iter_mut().for_each(|filter| filter.root.sort_by_row_cost());
        let has_long_values = filter.as_ref().is_some_and(|filter| filter.root.row_cost() > RowCost::Comparison);

        let records = self.statistics.estimated_records(self.database, collection);
        let mut uncounted = Vec::new();
        for relation in rule.into_iter().chain(&filter).flat_map(|each| each.relations.iter()) {
            let known = self.statistics.known_records(self.database, relation.target);
            let is_cheap = match known {
                Some(targets) => targets as f64 * HOLDERS_MIN <= records,
                None => self.statistics.estimated_records(self.database, relation.target) < COUNTED_MAX as f64,
            };
            if !is_cheap || !matches!(relation.kind, RelationKind::Reference { .. }) {
                return None;
            }
            uncounted.extend(known.is_none().then_some(relation.target));
        }

        meter::keep(filter.as_ref().map_or(0, Filter::bytes));
        let scan = AccessPath {
            collection,
            access: Access::Documents { reverse: false },
            residual: filter,
            full_filter: None,
            ordered: false,
            sorts_ties: false,
            scans: true,
            is_of_rule: false,
            is_speculative: false,
            rows: records,
            cost: records,
        };
        Some(Box::new(ColumnPath { scan, uncounted, has_long_values }))
    }
}

impl ColumnPath {
    /// Whether its documents are short and its references have few targets. It counts those, so that later plans know.
    pub(crate) fn is_cheap(&self, view: &View<'_>) -> bool {
        let is_few = |targets: u64| targets as f64 * HOLDERS_MIN <= self.scan.rows;
        view.has_cheap_columns(self.scan.collection, self.has_long_values)
            && self.uncounted.iter().all(|target| view.counted_records(*target).is_some_and(is_few))
    }
}

/// Whether a scan would run a filter's costly conditions on few more rows than the planned paths do.
fn can_test_all_rows(catalog: &Catalog, plan: &SelectPlan, filter: &Filter) -> bool {
    let cost = filter.root.row_cost();
    if cost == RowCost::Comparison {
        return true;
    }

    let alternatives = plan.alternatives.iter().map(|each| &each.path);
    let aggregates = plan.aggregates.iter().map(|each| &each.access_path);
    let mut paths = alternatives.chain(aggregates).chain([&plan.access_path]);
    if cost == RowCost::Pass {
        return !paths.any(|path| path.searches_values(catalog));
    }

    // Columns follow a relation only after the other conditions.
    !filter.root.follows_relations() && !paths.any(|path| path.searches_values(catalog) || path.stops_early())
}

impl AccessPath {
    /// Whether it can end with its page, before it has passed the rows of its range.
    fn stops_early(&self) -> bool {
        self.ordered || matches!(self.access, Access::Union { merged: true, .. })
    }

    /// Whether an index of words, trigrams, prefixes or places serves one of its conditions.
    fn searches_values(&self, catalog: &Catalog) -> bool {
        match &self.access {
            Access::Index { index, elements, .. } => {
                let declared = catalog.collection(self.collection).and_then(|collection| collection.index(*index));
                let holds_parts = |index: &Index| index.elements.iter().any(|each| each.kind != ElementKind::Value);
                declared.is_some_and(holds_parts)
                    || elements.iter().any(|element| matches!(element.bound, ElementBound::Prefix(_)))
            }
            Access::Intersection(parts) | Access::Union { parts, .. } => {
                parts.iter().any(|part| part.searches_values(catalog))
            }
            _ => false,
        }
    }

    /// Whether it may read many index entries.
    pub(crate) fn may_be_wide(&self) -> bool {
        match &self.access {
            Access::Ids(_) | Access::Documents { .. } => false,
            Access::Index { unique, rest, .. } => !unique || !rest.is_empty(),
            _ => true,
        }
    }
}
