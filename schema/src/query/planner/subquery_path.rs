//! Access paths that follow relations back from a few records, as the rules of teams and organisations do.
//!
//! Their estimates grow with each relation, while the records of one caller do not grow with the collection. So they are
//! tried although another path seems cheaper.

use super::access_path::{Access, AccessPath, Element, ElementBound};
use super::candidate::{Candidate, PathEnumerator};
use super::key_ranges::key_ranges;
use crate::view::EntryCount;
use vivarium_storage::key;

/// An index that leads to fewer records is read, whatever a subquery would select.
const MANY_RECORDS: f64 = 1_000.0;

impl PathEnumerator<'_> {
    /// The cheapest path that collects ids by subqueries, for a condition that `chosen` would test on many records.
    pub(super) fn subquery_path(&self, chosen: &Candidate, others: &[Candidate]) -> Option<AccessPath> {
        let is_wide = matches!(chosen.access, Access::Documents { .. } | Access::Index { .. })
            && !chosen.access.has_open_size()
            && chosen.rows >= MANY_RECORDS;
        if !is_wide || self.requirements.via.is_some() || self.requirements.order.nearest().is_some() {
            return None;
        }
        let is_left = |at: &usize| !chosen.used.contains(at) && self.conjuncts[*at].follows_relations();
        let serving = others.iter().filter(|it| !it.streams() && it.used.iter().any(is_left));
        let paths = serving.map(|it| self.access_path(it.clone())).filter(|it| !it.has_scan());
        paths.filter(|it| it.access.has_open_size()).min_by(|one, other| one.cost.total_cmp(&other.cost))
    }

    /// Whether its innermost subqueries look up values that are not known to be common.
    pub(super) fn begins_with_few(&self, path: &AccessPath) -> bool {
        let is_listed = |element: &Element| matches!(element.bound, ElementBound::Values(_));
        match (&path.access, &path.parts()[..]) {
            (Access::Index { index, elements, .. }, []) if elements.first().is_some_and(is_listed) => {
                let ranges = key_ranges(key::index(self.planner.database, *index), elements, None);
                !matches!(self.planner.statistics.entries(&ranges), Some(EntryCount::MoreThan(_)))
            }
            (access, []) => matches!(access, Access::Ids(_)),
            (_, parts) => parts.iter().all(|part| self.begins_with_few(part)),
        }
    }
}
