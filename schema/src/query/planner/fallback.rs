//! Fallbacks: for an access path whose size shows only while it is read, another one and the size at which that is better.

use super::access_path::{Access, AccessPath, Element};
use super::candidate::{Candidate, PathEnumerator};
use super::optimizer::cheapest;
use vivarium_storage::runtime::mutant;

/// The part of a collection from which a scan of all of it costs less than sorting ties from an index.
const TIES_SHARE_MAX: f64 = 0.02;
/// The streams of so many selected records are always merged: their matches may all be at the far end of another index.
const SELECTED_MIN: usize = 256;
/// The records after which a filtered read in order judges how many of them match.
const SAMPLED_RECORDS: usize = 128;
/// The part of a collection from which a scan of all of it costs less than fetching records by their ids.
const GATHERED_SHARE_MAX: f64 = 0.2;

impl PathEnumerator<'_> {
    /// The fallback of the chosen path, which is taken out of the other candidates.
    pub(super) fn fallback(
        &self,
        chosen: &AccessPath,
        others: &mut Vec<Candidate>,
    ) -> Option<(usize, Box<AccessPath>)> {
        let limit = self.requirements.limit.filter(|_| self.requirements.via.is_none())?;
        let (gather_max, counted) = (self.planner.gather_max, self.requirements.counted);
        let (most, is_eligible): (usize, fn(&Candidate) -> bool) = match &chosen.access {
            Access::Ids(_) | Access::Links { .. } | Access::Documents { .. } => return None,
            _ if !chosen.ordered && !counted => (gather_max, Candidate::streams),
            // A count needs all ids anyway, so the fallback index only supplies their order.
            _ if !chosen.ordered && chosen.residual.is_none() => (usize::MAX, Candidate::is_ordered_index),
            Access::Index { elements, .. } if chosen.sorts_ties && elements.is_empty() => {
                let most = gather_max.max((self.records * TIES_SHARE_MAX) as usize);
                (most, |other| matches!(other.access, Access::Documents { .. }))
            }
            access if chosen.streams() && access.has_open_size() && !counted => {
                let most = self.selected_max(chosen, limit).min(gather_max);
                (most, |other| other.streams() && !other.access.has_open_size())
            }
            _ => return None,
        };
        let at = cheapest(others, is_eligible)?;
        let mut fallback = self.access_path(others.swap_remove(at));
        if !chosen.ordered && !counted {
            fallback.fallback = self.fallback(&fallback, others);
        }
        Some((most, Box::new(fallback)))
    }

    /// Puts the path of [`PathEnumerator::subquery_path`] behind the chosen one, before it, or in its place.
    pub(super) fn with_subquery_path(&self, chosen: AccessPath, other: AccessPath) -> AccessPath {
        let other = AccessPath { is_speculative: true, ..other };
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

    /// A merge for `k` of `n` records opens `k` streams, while a filtered read in order passes `limit * n / k` records.
    /// This is the `k` at which the two are equal.
    fn selected_max(&self, path: &AccessPath, limit: usize) -> usize {
        let of_subquery = |subquery: &AccessPath| {
            let records = self.planner.statistics.estimated_records(self.planner.database, subquery.collection);
            ((records * limit as f64).sqrt() as usize).max(SELECTED_MIN)
        };
        let of_part = |part: &AccessPath| match path.access {
            Access::Union { .. } if part.streams() => self.selected_max(part, limit),
            Access::Union { .. } => usize::MAX,
            _ => of_subquery(part),
        };
        path.parts().into_iter().map(of_part).max().unwrap_or(0)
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
