//! Access paths that follow relations back from a few records, as the rules of teams and organisations do.
//!
//! Their estimates grow with each relation, while the records of one caller do not grow with the collection. So they are
//! tried although another path seems cheaper.

use super::access_path::{Access, AccessPath, Element, ElementBound};
use super::candidate::{Candidate, PathEnumerator};
use super::key_ranges::key_ranges;
use crate::view::EntryCount;
use vivarium_storage::key;
use vivarium_storage::runtime::mutant;

/// The records after which a filtered read in order judges how many of them match.
const SAMPLED_RECORDS: usize = 128;
/// An index that leads to fewer records is read, whatever a subquery would select.
const MANY_RECORDS: f64 = 1_000.0;
/// The part of a collection from which a scan of all of it costs less than fetching records by their ids.
const GATHERED_SHARE_MAX: f64 = 0.2;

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

    /// Puts the path of [`PathEnumerator::subquery_path`] behind the chosen one, before it, or in its place.
    pub(super) fn with_subquery_path(&self, chosen: AccessPath, other: AccessPath) -> AccessPath {
        let (gather_max, is_page) = (self.planner.gather_max, self.requirements.limit.is_some());
        let stops_early = is_page && chosen.streams() && !self.requirements.counted;
        let is_refused = chosen.scans && self.planner.refuses_scans;
        if !is_refused && stops_early && chosen.needs_no_sort() && chosen.width() == 1 {
            let scans = chosen.scans && !self.begins_with_few(&other);
            let gathered = other.with_fallback(gather_max, chosen.clone());
            return AccessPath { scans, ..chosen }.with_fallback(SAMPLED_RECORDS.min(gather_max), gathered);
        }
        if !self.begins_with_few(&other) || mutant("nested-subquery-scans") {
            chosen
        } else if is_refused || chosen.scans && !is_page {
            other
        } else if chosen.scans && !stops_early {
            other.with_fallback(gather_max.max((self.records * GATHERED_SHARE_MAX) as usize), chosen)
        } else if is_page && !(stops_early && has_equality(&chosen)) {
            other.with_fallback(gather_max, chosen)
        } else {
            chosen
        }
    }

    /// Whether its innermost subqueries look up values that are not known to be common.
    fn begins_with_few(&self, path: &AccessPath) -> bool {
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

/// Such a read is often within one parent, all of whose records match.
fn has_equality(path: &AccessPath) -> bool {
    matches!(&path.access, Access::Index { elements, .. } if elements.iter().any(Element::is_equal))
}

impl AccessPath {
    fn with_fallback(self, most: usize, fallback: AccessPath) -> AccessPath {
        AccessPath { fallback: Some((most, Box::new(fallback))), ..self }
    }

    /// For a read in order that gives way to its fallback where few records match: how many it reads at least.
    pub(crate) fn sampled_records(&self) -> Option<usize> {
        let (most, fallback) = self.fallback.as_ref()?;
        (self.needs_no_sort() && !fallback.streams()).then_some(*most)
    }
}
