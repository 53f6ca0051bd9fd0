//! The cost model: default selectivities, and costs in units of one index entry read.
//!
//! Only the relative order of costs matters. Probed sizes replace the defaults where they are available.

use super::access_path::{Access, ElementBound, RANGES_MAX};
use super::candidate::Candidate;
use super::optimizer::Requirements;
use crate::view::Sample;

/// Selectivity of an equality on an index's first element.
pub(super) const FIRST_EQUALITY_SELECTIVITY: f64 = 0.01;
/// Selectivity of an equality on a later element.
const NEXT_EQUALITY_SELECTIVITY: f64 = 0.1;
/// Selectivity of one end of a range.
const RANGE_SELECTIVITY: f64 = 0.3;
/// The most that is assumed for a sampled list of values, unless more was counted. If the list selects everything after
/// all, its index costs less than two scans; a needless scan can cost a hundred times the index.
const LIST_SELECTIVITY_MAX: f64 = 0.3;
/// Selectivity of a string prefix.
const PREFIX_SELECTIVITY: f64 = 0.02;
/// Selectivity of a filter about which nothing is known.
pub(super) const DEFAULT_SELECTIVITY: f64 = 0.1;
/// A shorter list of values is probed, and may be the few values of a column such as a status.
const LISTED_KEYS_MIN: f64 = 17.0;
/// The weight of the worst case, when a residual filter decides how early a scan stops.
const WORST_CASE_WEIGHT: f64 = 0.05;
/// The cost of following relations for one record, in index entries.
const FOLLOW: f64 = 10.0;
/// The cost of fetching a document by key, in index entries.
const FETCH: f64 = 4.0;
/// A document read by a collection scan.
const SCAN: f64 = 3.0;
/// An entry that is skipped, counted or aggregated without fetching its record.
const ENTRY: f64 = 0.2;
/// A record sorted.
const SORT: f64 = 0.5;
/// One more stream that is merged.
const STREAM: f64 = 5.0;
/// The most streams that are assumed for the records of a subquery. Few, because a merge gives way if there are many.
pub(super) const SELECTED_STREAMS: usize = 64;
/// The records that are assumed to tie with the last one of a page.
const TIES: f64 = 5.0;

/// The residual filter of a candidate.
pub(super) struct ResidualWork {
    /// A filter is left.
    pub(super) filters: bool,
    /// It follows relations.
    pub(super) follows: bool,
    /// Its estimated selectivity.
    pub(super) selectivity: f64,
}

/// The cost of reading a candidate's records.
pub(super) fn cost(candidate: &Candidate, left: &ResidualWork, requirements: &Requirements<'_>) -> f64 {
    let Candidate { rows, startup_cost, ordered, sorts_ties, .. } = *candidate;
    if let Access::Union { parts, merged: true } = &candidate.access {
        return parts.iter().map(|part| part.cost + STREAM).sum();
    }
    let streams = candidate.streams() && !left.filters;
    let stops = ordered && (streams || !requirements.counted);
    let wide = candidate.width.max(1) as f64;
    let ties = if sorts_ties { TIES } else { 0.0 };
    let limit = requirements.limit.filter(|_| stops).map(|limit| limit as f64 + ties);
    let counting = if requirements.counted && streams { rows * ENTRY } else { 0.0 };
    // A merge gives up a subquery that selects much, so it pays neither for such a one nor for all records.
    let gives_up = limit.is_some() && !requirements.counted && candidate.streams() && candidate.access.has_open_size();
    let startup_cost = if gives_up { startup_cost.min(wide * (FOLLOW + STREAM)) } else { startup_cost };
    let worst_case = WORST_CASE_WEIGHT * if gives_up { LIST_SELECTIVITY_MAX } else { 1.0 };
    let read = match limit {
        Some(limit) if left.filters => {
            let expected = rows.min(limit / left.selectivity);
            expected + (rows - expected) * worst_case
        }
        Some(limit) => rows.min(limit),
        None => rows,
    };
    let entry = match candidate.access {
        // Their entries are part of the startup cost.
        Access::Intersection(_) | Access::Union { .. } => 0.0,
        _ => 1.0,
    };
    // Entries that an offset skips in a single stream need no fetch.
    let skips = limit.is_some() && streams && wide == 1.0 && !sorts_ties;
    let passed = if skips { read.min(requirements.passed as f64) } else { 0.0 };
    let each = entry + FETCH + if left.follows { FOLLOW } else { 0.0 };
    let sorting = match (ordered, sorts_ties) {
        (false, _) => rows * SORT,
        (true, true) => read * SORT / 2.0,
        (true, false) => 0.0,
    };
    let opening = (wide - 1.0) * STREAM;
    let reading = (read - passed) * each + passed * ENTRY + counting + sorting;
    let reading =
        if let Access::Documents { .. } = candidate.access { reading * SCAN / (1.0 + FETCH) } else { reading };
    startup_cost + opening + reading
}

/// The cost of collecting a candidate's ids.
pub(super) fn gathering(candidate: &Candidate) -> f64 {
    match candidate.access {
        Access::Ids(_) => 0.0,
        Access::Intersection(_) | Access::Union { .. } => candidate.startup_cost,
        _ => candidate.startup_cost + candidate.rows,
    }
}

/// The cost of keeping those of `rows` ids that a trigram has. They are looked up in its posting list.
pub(super) fn narrowing(trigram: &Candidate, rows: f64) -> f64 {
    gathering(trigram).min(trigram.startup_cost + STREAM + rows * ENTRY)
}

/// The cost of fetching, filtering and sorting collected records.
pub(super) fn fetching(rows: f64, follows: bool) -> f64 {
    rows * (FETCH + SORT + if follows { FOLLOW } else { 0.0 })
}

/// The cost of aggregating from a covering index with that many elements.
pub(super) fn aggregating(rows: f64, elements: usize) -> f64 {
    rows * ENTRY * (1.0 + elements as f64 / 100.0)
}

/// The number of values of a bound, if they are enough to be keys.
pub(super) fn listed_keys(bound: &ElementBound) -> Option<f64> {
    let count = match bound {
        ElementBound::Values(values) => values.len() as f64,
        ElementBound::Selected(access_path) => access_path.rows,
        _ => return None,
    };
    (LISTED_KEYS_MIN..=RANGES_MAX as f64).contains(&count).then_some(count)
}

/// The rows of a sampled list of values, at most the `default` estimate. Values with long ranges keep their share of that.
pub fn sampled_rows(default: f64, sample: Sample, records: f64) -> f64 {
    let assumed = (sample.entries + default * sample.long_share).min(records * LIST_SELECTIVITY_MAX);
    assumed.max(sample.entries).min(default)
}

/// The selectivity of a bound.
pub(super) fn selectivity(bound: &ElementBound, first: bool) -> f64 {
    let equal = if first { FIRST_EQUALITY_SELECTIVITY } else { NEXT_EQUALITY_SELECTIVITY };
    let selectivity = match bound {
        ElementBound::Values(values) => values.len() as f64 * equal,
        ElementBound::Parent => equal,
        ElementBound::Selected(access_path) => access_path.rows * equal,
        ElementBound::Range { lower, upper } => {
            RANGE_SELECTIVITY.powi(i32::from(lower.is_some()) + i32::from(upper.is_some()))
        }
        ElementBound::Prefix(_) | ElementBound::Words(_) => PREFIX_SELECTIVITY,
        ElementBound::Intervals(_) => equal,
    };
    selectivity.min(1.0)
}
