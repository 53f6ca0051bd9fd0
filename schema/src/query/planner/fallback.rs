//! Fallbacks: for an access path whose size shows only while it is read, another one and the size at which that is better.

use super::access_path::{Access, AccessPath};
use super::candidate::{Candidate, PathEnumerator};
use super::optimizer::cheapest;

/// The part of a collection from which a scan of all of it costs less than sorting ties from an index.
const TIES_SHARE_MAX: f64 = 0.02;
/// The streams of so many selected records are always merged: their matches may all be at the far end of another index.
const SELECTED_MIN: usize = 256;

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
