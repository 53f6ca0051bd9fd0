//! Searches. They go to the source, one by one or for a batch of outer rows, until they have cost as much as reading
//! the whole relation. After that they use a sorted copy: of the relation if it fits in memory, or else of the rows
//! that the next outer rows need.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use super::{Env, Pushdown, Stream, join::LOOKUPS_MIN, lock, optional, pushdown::probe_filters, sorted::Sorted};
use crate::{
    Reads, Result, Row, SqlState, Value,
    plan::{FETCH_COST, OPEN_COST, Probe, Search},
};

/// A search for ordered rows that costs more is taken to have sorted them.
const ORDERED_COST_MAX: u64 = 200;
/// Without an index, this many searches scan the relation before it is copied.
const SCANS_MAX: u64 = 3;
/// An optional copy takes at most this part of the memory that is left, so that it does not starve a sort.
pub(super) const MEMORY_SHARE: usize = 2;

/// What a statement keeps between the runs of one search.
pub(super) struct Searches {
    /// Keeps the operator alive, so that its address, which is the key in the context, is not reused.
    pub search: Arc<Search>,
    /// What the searches in the source have cost since the relation was last scanned for a copy.
    cost: AtomicU64,
    /// What such a scan costs.
    cost_max: AtomicU64,
    pub kept: Mutex<Kept>,
}

#[derive(Clone, Default)]
pub(super) struct Kept {
    pub copy: Option<Arc<Sorted>>,
    pub has_whole_failed: bool,
    /// Whether looking up batches in the index has turned out not to pay.
    pub has_lookup_failed: bool,
}

impl Env {
    pub(super) fn search(&self, search: &Arc<Search>, seed: &[Value], mut pushdown: Pushdown) -> Result<Stream> {
        let of = |probe: &Probe| probe.terms.iter().map(|term| self.evaluate(&term.value, seed)).collect();
        // The conditions raise the error again if a row reaches them.
        let Some(values) = optional(search.probes.iter().map(of).collect::<Result<Vec<Row>>>())? else {
            return self.open(&search.input, seed, pushdown);
        };
        let searches = self.searches(search);
        if let Some(copy) = self.copy_for(&searches, &values)? {
            return Ok(self.found(copy, search.clone(), &values, seed.to_vec()));
        }
        if search.is_join {
            let Some(filters) = probe_filters(&search.probes, &values) else {
                return Ok(Stream::new(std::iter::empty()));
            };
            pushdown.filters.extend(filters);
        }
        if !search.is_indexed() && !lock(&searches.kept).has_whole_failed {
            searches.charge(searches.cost_max().div_ceil(SCANS_MAX));
            return self.open(&search.input, seed, pushdown);
        }
        // An index that also serves the order reads only the first rows, whereas those of a copy would need a sort.
        let mut uncharged = if pushdown.order.is_empty() { 0 } else { ORDERED_COST_MAX };
        let (rows, cost) = self.metered(|| self.open(&search.input, seed, pushdown));
        searches.charge((OPEN_COST + cost).saturating_sub(uncharged));
        let (mut rows, env) = (rows?, self.clone());
        let ordered = rows.ordered;
        let mut stream = Stream::from_fn(move || {
            let (row, cost) = env.metered(|| rows.next());
            let cost = cost.max(if row.is_some() { FETCH_COST } else { 0 });
            searches.charge(cost.saturating_sub(uncharged));
            uncharged = uncharged.saturating_sub(cost);
            row.transpose()
        });
        stream.ordered = ordered;
        Ok(stream)
    }

    pub(super) fn searches(&self, search: &Arc<Search>) -> Arc<Searches> {
        let new = || {
            let cost_max = AtomicU64::new(search.cost.max(LOOKUPS_MIN * OPEN_COST));
            Arc::new(Searches { search: search.clone(), cost: AtomicU64::new(0), cost_max, kept: Mutex::default() })
        };
        lock(&self.context.searches).entry(Arc::as_ptr(search).addr()).or_insert_with(new).clone()
    }

    /// Copies the whole relation if that is due, and returns whether it did.
    pub(super) fn copy_whole(&self, searches: &Searches) -> Result<bool> {
        if !(searches.needs_copy() || searches.has_cost_a_scan()) || lock(&searches.kept).has_whole_failed {
            return Ok(false);
        }
        let search = &*searches.search;
        let bytes_max = if searches.needs_copy() { usize::MAX } else { self.context.bytes_left() / MEMORY_SHARE };
        let read =
            || self.narrowed(search, Vec::new()).and_then(|mut rows| self.sorted(search, &mut rows, None, bytes_max));
        let copy = if searches.needs_copy() {
            match read() {
                Err(error) if error.code == SqlState::OUT_OF_MEMORY => return Err(error),
                copy => optional(copy)?.flatten(),
            }
        } else {
            self.attempt(Reads::Speculative, || optional(read()).map(Option::flatten))?
        };
        let copy = copy.map(Arc::new);
        searches.note_scan(0);
        let mut kept = lock(&searches.kept);
        (kept.has_whole_failed, kept.copy) = (copy.is_none(), copy);
        Ok(kept.copy.is_some())
    }

    /// Returns a copy that has all rows with these values of the probes, if there is one or one is due.
    fn copy_for(&self, searches: &Searches, values: &[Row]) -> Result<Option<Arc<Sorted>>> {
        let covering = || lock(&searches.kept).copy.clone().filter(|copy| copy.covers(values));
        Ok(match covering() {
            None if self.copy_whole(searches)? => covering(),
            copy => copy,
        })
    }
}

impl Searches {
    pub(super) fn charge(&self, cost: u64) {
        self.cost.store(self.cost.load(Relaxed).saturating_add(cost), Relaxed);
    }

    pub(super) fn has_cost_a_scan(&self) -> bool {
        self.cost.load(Relaxed) >= self.cost_max()
    }

    /// Begins to count anew, after a scan that has cost at least `cost`.
    pub(super) fn note_scan(&self, cost: u64) {
        self.cost.store(0, Relaxed);
        self.cost_max.fetch_max(cost, Relaxed);
    }

    fn cost_max(&self) -> u64 {
        self.cost_max.load(Relaxed)
    }

    /// A join without an index holds its right side as a hash join would, or fails.
    fn needs_copy(&self) -> bool {
        self.search.is_join && !self.search.is_indexed()
    }
}
