//! Alternatives: access paths that are tried in order, because the size of some shows only while they are read.
//!
//! Invariant: each path but the last is optional and has a cutoff. The last path answers whatever the others give up on.

use super::access_path::{Access, AccessPath, Element};
use super::candidate::{Candidate, PathEnumerator};
use super::optimizer::cheapest;
use vivarium_storage::runtime::{buggify, mutant};

/// The part of a collection from which a scan of all of it costs less than sorting ties from an index.
const TIES_SHARE_MAX: f64 = 0.02;
/// The streams of so many selected records are always merged: their matches may all be at the far end of another index.
const SELECTED_MIN: usize = 256;
/// The records after which a filtered read in order judges how many of them match.
const SAMPLED_RECORDS: usize = 128;
/// The part of a collection from which a scan of all of it costs less than fetching records by their ids.
const GATHERED_SHARE_MAX: f64 = 0.2;

/// When an optional path gives up. It also gives up if it exceeds a limit of the operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cutoff {
    /// It collects more index entries than this.
    Entries(usize),
    /// One of its subqueries selects more records than this.
    Selected(usize),
    /// More records than this are equal in the sort keys that its index has.
    Ties(usize),
    /// It has read at least `sample` records in order, and few of them match.
    FewMatches { sample: usize },
    /// Only the limits of the operation stop it.
    Limits,
}

/// An access path that takes over if the path before it gives up.
#[derive(Clone, Debug)]
pub(crate) struct Alternative {
    /// The cutoff of the path before it.
    pub(crate) cutoff: Cutoff,
    pub(crate) path: AccessPath,
}

/// The access paths of a select.
pub(super) struct Paths {
    pub(super) first: AccessPath,
    pub(super) alternatives: Vec<Alternative>,
    /// See [`super::SelectPlan::order_index`].
    pub(super) order_index: Option<Box<AccessPath>>,
}

impl Cutoff {
    /// The most entries, selected records or ties that the path may collect.
    pub(crate) fn most(self) -> usize {
        match self {
            Cutoff::Entries(most) | Cutoff::Selected(most) | Cutoff::Ties(most) => most,
            Cutoff::FewMatches { sample } => sample,
            Cutoff::Limits => usize::MAX,
        }
    }

    /// The same cutoff, except that the simulator sometimes makes a path reach it at once.
    pub(crate) fn buggified(self) -> Cutoff {
        match self {
            Cutoff::Entries(_) if buggify("buggify: a path may collect no entries") => Cutoff::Entries(0),
            Cutoff::Selected(_) if buggify("buggify: a subquery may select no records") => Cutoff::Selected(0),
            Cutoff::Ties(_) if buggify("buggify: a path may sort no ties") => Cutoff::Ties(0),
            Cutoff::FewMatches { .. } if buggify("buggify: a read in order has no sample") => {
                Cutoff::FewMatches { sample: 0 }
            }
            cutoff => cutoff,
        }
    }

    /// Whether a candidate stays cheap where a path has reached this cutoff.
    fn is_avoided_by(self, candidate: &Candidate) -> bool {
        match self {
            Cutoff::Entries(_) => candidate.streams(),
            Cutoff::Selected(_) => candidate.streams() && !candidate.access.has_open_size(),
            Cutoff::Ties(_) => matches!(candidate.access, Access::Documents { .. }),
            Cutoff::FewMatches { .. } | Cutoff::Limits => false,
        }
    }
}

impl Paths {
    pub(super) fn of(first: AccessPath) -> Paths {
        Paths { first, alternatives: Vec::new(), order_index: None }
    }

    /// Gives the last path a cutoff, and adds the path that then takes over.
    fn then(mut self, cutoff: Cutoff, path: AccessPath) -> Paths {
        self.alternatives.reserve_exact(1);
        self.alternatives.push(Alternative { cutoff, path });
        self
    }

    fn last(&self) -> &AccessPath {
        self.alternatives.last().map_or(&self.first, |alternative| &alternative.path)
    }
}

impl PathEnumerator<'_> {
    /// Puts the paths of a select in order: the cheapest one, the one of [`PathEnumerator::subquery_path`], and those
    /// of the other candidates that take over from the cheapest.
    pub(super) fn ordered_paths(
        &self,
        chosen: AccessPath,
        by_subqueries: Option<AccessPath>,
        mut others: Vec<Candidate>,
    ) -> Paths {
        let gather_max = self.planner.gather_max;
        let is_refused = chosen.scans && self.planner.refuses_scans;
        let mut paths = match by_subqueries.map(|path| AccessPath { is_speculative: true, ..path }) {
            None => Paths::of(chosen),
            // A caller who sees most records is served best in order, so that is tried first and last.
            Some(other)
                if !is_refused && self.stops_early(&chosen) && chosen.needs_no_sort() && chosen.width() == 1 =>
            {
                let scans = chosen.scans && !self.begins_with_few(&other);
                Paths::of(AccessPath { scans, ..chosen.clone() })
                    .then(Cutoff::FewMatches { sample: SAMPLED_RECORDS.min(gather_max) }, other)
                    .then(Cutoff::Entries(gather_max), chosen)
            }
            Some(other) if !self.begins_with_few(&other) || mutant("nested-subquery-scans") => Paths::of(chosen),
            // No scan may take over, so the path is read again as a plain one, which reports the limit.
            Some(other) if is_refused => {
                let plain = AccessPath { is_speculative: false, ..other.clone() };
                return Paths::of(other).then(Cutoff::Limits, plain);
            }
            Some(other) => match self.cutoff_ahead_of(&chosen) {
                Some(cutoff) => Paths::of(other).then(cutoff, chosen),
                None => Paths::of(chosen),
            },
        };
        while let Some(cutoff) = self.cutoff_of(paths.last())
            && let Some(at) = cheapest(&others, |other| cutoff.is_avoided_by(other))
        {
            paths = paths.then(cutoff, self.access_path(others.swap_remove(at)));
            // Only the path that replaces a collection of entries gets an alternative of its own.
            if !matches!(cutoff, Cutoff::Entries(_)) {
                break;
            }
        }
        if self.counts_ids(paths.last())
            && let Some(at) = cheapest(&others, Candidate::is_ordered_index)
        {
            let index = self.access_path(others.swap_remove(at));
            // Subqueries may read more than the index and all its records.
            if paths.last().access.has_open_size() {
                paths = paths.then(Cutoff::Limits, index.clone());
            }
            paths.order_index = Some(Box::new(index));
        }
        paths
    }

    /// The cutoff of a page's path, if its size is not known in advance.
    fn cutoff_of(&self, path: &AccessPath) -> Option<Cutoff> {
        let limit = self.page_limit()?;
        let gather_max = self.planner.gather_max;
        let counted = self.requirements.counted;
        match &path.access {
            Access::Ids(_) | Access::Links { .. } | Access::Documents { .. } => None,
            _ if !path.ordered && !counted => Some(Cutoff::Entries(gather_max)),
            Access::Index { elements, .. } if path.sorts_ties && elements.is_empty() => {
                Some(Cutoff::Ties(gather_max.max((self.records * TIES_SHARE_MAX) as usize)))
            }
            access if path.streams() && access.has_open_size() && !counted => {
                Some(Cutoff::Selected(self.selected_max(path, limit).min(gather_max)))
            }
            _ => None,
        }
    }

    /// The cutoff of a path by subqueries that is tried ahead of the chosen one; `None` if it is not worth trying.
    fn cutoff_ahead_of(&self, chosen: &AccessPath) -> Option<Cutoff> {
        let gather_max = self.planner.gather_max;
        if self.requirements.limit.is_none() {
            return chosen.scans.then_some(Cutoff::Limits);
        }
        match self.stops_early(chosen) {
            false if chosen.scans => {
                Some(Cutoff::Entries(gather_max.max((self.records * GATHERED_SHARE_MAX) as usize)))
            }
            true if has_equality(chosen) => None,
            _ => Some(Cutoff::Entries(gather_max)),
        }
    }

    /// Whether a page counts its matches from the ids that a path collects. The count needs all ids, so there is no cutoff.
    fn counts_ids(&self, path: &AccessPath) -> bool {
        let collects = !matches!(path.access, Access::Ids(_) | Access::Links { .. } | Access::Documents { .. });
        self.page_limit().is_some() && self.requirements.counted && collects && !path.ordered && path.residual.is_none()
    }

    /// The limit of a page without parents. Other selects do not take alternatives from the candidates.
    fn page_limit(&self) -> Option<usize> {
        if self.requirements.via.is_none() { self.requirements.limit } else { None }
    }

    fn stops_early(&self, path: &AccessPath) -> bool {
        self.requirements.limit.is_some() && path.streams() && !self.requirements.counted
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
