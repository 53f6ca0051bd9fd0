//! Searches. They go to the source, one by one or for a batch of outer rows, until they have cost as much as reading
//! the whole relation. After that they use a sorted copy, if it fits in memory.

use std::{
    collections::{HashSet, VecDeque},
    ops::Range,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use super::{
    Env, Pushdown, Reservation, Stream,
    join::{BATCH_BYTES_MAX, BATCH_ROWS_MAX, BATCH_ROWS_MIN, LOOKUPS_MIN},
    lock, optional,
    pushdown::{one_of, probe_filters},
};
use crate::{
    Comparison, Filter, Result, Row, SqlState, Value,
    plan::{Expr, FETCH_COST, KEY_COST, Node, OPEN_COST, Plan, Probe, Search, Term},
    value::row_size,
};

/// A search for ordered rows that costs more is taken to have sorted them.
const ORDERED_COST_MAX: u64 = 200;
/// Without an index, this many searches scan the relation before it is copied.
const SCANS_MAX: u64 = 3;
/// Fewer keys are searched one by one.
const BATCH_KEYS_MIN: usize = 4;
/// With more rows for each key, single searches are better than a batch, because they can stop early.
const ROWS_PER_KEY_MAX: usize = 16;
/// An optional copy takes at most this part of the memory that is left, so that it does not starve a sort.
const MEMORY_SHARE: usize = 2;

/// What a statement keeps between the runs of one search.
pub(super) struct Searches {
    /// Keeps the operator alive, so that its address, which is the key in the context, is not reused.
    search: Arc<Search>,
    /// What the searches in the source have cost so far.
    cost: AtomicU64,
    kept: Mutex<Kept>,
}

#[derive(Clone, Default)]
struct Kept {
    copy: Option<Arc<Sorted>>,
    /// Whether a copy of the whole relation has failed, and whether one of a batch has.
    has_whole_failed: bool,
    has_batch_failed: bool,
}

/// Rows of the relation, in the order of each probe's keys.
struct Sorted {
    /// For a batch, the values of the indexed key whose rows these are, ascending.
    batch: Option<Row>,
    /// The values of the search's slots, row after row.
    values: Vec<Value>,
    indexes: Vec<Index>,
    _memory: Reservation,
}

#[derive(Default)]
struct Index {
    /// The keys of a probe's terms, row after row.
    keys: Vec<Value>,
    /// The rows without a null key, ascending by their keys.
    rows: Vec<usize>,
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
        if !search.is_indexed() {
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

    /// Reads `input` in batches, and looks up what the subqueries in `exprs` will search for in each batch at once.
    pub(super) fn prefetching(&self, mut input: Stream, exprs: &[Expr]) -> Stream {
        let subqueries = exprs.iter().flat_map(Expr::subqueries_per_row);
        let wanted =
            subqueries.filter_map(|(subquery, captured)| Some((first_search(&subquery.plan)?, captured.to_vec())));
        let wanted: Vec<(Arc<Search>, Vec<Expr>)> = wanted.collect();
        if wanted.is_empty() {
            return input;
        }
        let (env, ordered, mut batch_rows) = (self.clone(), input.ordered, BATCH_ROWS_MIN);
        let mut waiting = VecDeque::<Result<Row>>::new();
        let mut stream = Stream::from_fn(move || {
            if waiting.is_empty() {
                let mut bytes = 0;
                while waiting.len() < batch_rows && bytes < BATCH_BYTES_MAX {
                    let Some(row) = input.next() else { break };
                    bytes += row.as_deref().map_or(BATCH_BYTES_MAX, row_size);
                    waiting.push_back(row);
                }
                batch_rows = (batch_rows * 4).min(BATCH_ROWS_MAX);
                wanted.iter().try_for_each(|(search, captured)| env.prefetch(search, captured, &waiting))?;
            }
            waiting.pop_front().transpose()
        });
        stream.ordered = ordered;
        stream
    }

    fn prefetch(&self, search: &Arc<Search>, captured: &[Expr], rows: &VecDeque<Result<Row>>) -> Result<()> {
        let (searches, Some((_, term))) = (self.searches(search), batch_term(search)) else { return Ok(()) };
        let kept = lock(&searches.kept).clone();
        if kept.has_batch_failed || kept.copy.is_some_and(|copy| copy.batch.is_none()) {
            return Ok(());
        }
        let key = |row: &Row| self.with_outer(&self.evaluate_all(captured, row)?).evaluate(&term.value, &[]);
        let keys = optional(rows.iter().flatten().map(key).collect::<Result<Row>>())?;
        let Some(Filter::In(slot, keys)) = keys.zip(term.key.as_column()).and_then(|(keys, at)| one_of(at, &keys))
        else {
            return Ok(());
        };
        if keys.len() < BATCH_KEYS_MIN || self.copy_whole(&searches)? {
            return Ok(());
        }
        searches.charge(keys.len() as u64 * KEY_COST);
        let (copy, cost) = self.metered(|| optional(self.copy(&searches, Some((slot, keys)))));
        let copy = copy?.flatten();
        searches.charge(cost.max(copy.as_ref().map_or(0, |copy| copy.indexes[0].rows.len() as u64 * FETCH_COST)));
        let mut kept = lock(&searches.kept);
        (kept.has_batch_failed, kept.copy) = (copy.is_none(), copy);
        Ok(())
    }

    fn searches(&self, search: &Arc<Search>) -> Arc<Searches> {
        let new = || Arc::new(Searches { search: search.clone(), cost: AtomicU64::new(0), kept: Mutex::default() });
        lock(&self.context.searches).entry(Arc::as_ptr(search).addr()).or_insert_with(new).clone()
    }

    /// Returns a copy that has all rows with these values of the probes, if there is one or one is due.
    fn copy_for(&self, searches: &Searches, values: &[Row]) -> Result<Option<Arc<Sorted>>> {
        let has =
            |keys: &Row| batch_term(&searches.search).is_some_and(|(at, _)| keys.binary_search(&values[0][at]).is_ok());
        let covering = || lock(&searches.kept).copy.clone().filter(|copy| copy.batch.as_ref().is_none_or(has));
        Ok(match covering() {
            None if self.copy_whole(searches)? => covering(),
            copy => copy,
        })
    }

    /// Copies the whole relation if that is due, and returns whether it did.
    fn copy_whole(&self, searches: &Searches) -> Result<bool> {
        let is_due = searches.needs_copy() || searches.cost.load(Relaxed) >= searches.cost_max();
        if !is_due || lock(&searches.kept).has_whole_failed {
            return Ok(false);
        }
        let copy = match self.copy(searches, None) {
            Err(error) if searches.needs_copy() && error.code == SqlState::OUT_OF_MEMORY => return Err(error),
            copy => optional(copy)?.flatten(),
        };
        let mut kept = lock(&searches.kept);
        (kept.has_whole_failed, kept.copy) = (copy.is_none(), copy);
        Ok(kept.copy.is_some())
    }

    /// Copies all rows, or those in which a slot has one of the `batch`'s values. Returns `None` if they are too many.
    fn copy(&self, searches: &Searches, batch: Option<(usize, Row)>) -> Result<Option<Arc<Sorted>>> {
        let search = &*searches.search;
        let rows_max = batch.as_ref().map_or(usize::MAX, |batch| batch.1.len() * ROWS_PER_KEY_MAX);
        let bytes_max = if searches.needs_copy() { usize::MAX } else { self.context.bytes_left() / MEMORY_SHARE };
        let filters = Vec::from_iter(batch.clone().map(|(slot, keys)| Filter::In(slot, keys)));
        let seed = vec![Value::Null; search.slots.last().map_or(0, |last| last + 1)];
        let rows = self.filter(
            &search.input,
            &search.narrowing[..].into(),
            &seed,
            Pushdown { filters, ..Pushdown::default() },
        )?;
        let mut indexes: Vec<Index> = search.probes.iter().map(|_| Index::default()).collect();
        let (mut values, mut memory) = (Vec::new(), self.context.reserve());
        for (at, row) in rows.enumerate() {
            let mut row = row?;
            if at == rows_max || memory.bytes() > bytes_max {
                return Ok(None);
            }
            for (probe, index) in search.probes.iter().zip(&mut indexes) {
                for term in &probe.terms {
                    index.keys.push(self.evaluate(&term.key, &row)?);
                }
                let keys = &index.keys[at * probe.terms.len()..];
                memory.hold(keys)?;
                index.rows.extend((!keys.iter().any(Value::is_null)).then_some(at));
            }
            values.extend(search.slots.iter().map(|slot| std::mem::take(&mut row[*slot])));
            memory.hold(&values[at * search.slots.len()..])?;
        }
        for (probe, Index { keys, rows }) in search.probes.iter().zip(&mut indexes) {
            let (keys, width) = (&*keys, probe.terms.len());
            rows.sort_by_key(|row| &keys[row * width..][..width]);
        }
        Ok(Some(Arc::new(Sorted { batch: batch.map(|batch| batch.1), values, indexes, _memory: memory })))
    }

    fn found(&self, copy: Arc<Sorted>, search: Arc<Search>, values: &[Row], seed: Row) -> Stream {
        let mut ranges: Vec<(usize, Range<usize>)> = Vec::new();
        for (at, (probe, values)) in search.probes.iter().zip(values).enumerate() {
            let range = |values: &[Value]| (at, copy.indexes[at].range(probe, values));
            match &values[0] {
                Value::Array(list) if probe.terms[0].is_list => ranges.extend(list.items.chunks(1).map(range)),
                _ => ranges.push(range(values)),
            }
        }
        let (context, mut seen, may_repeat) = (self.context.clone(), HashSet::new(), ranges.len() > 1);
        let places = ranges.into_iter().flat_map(|(probe, range)| range.map(move |at| (probe, at)));
        Stream::new(places.filter_map(move |(probe, at)| {
            let at = copy.indexes[probe].rows[at];
            if may_repeat && !seen.insert(at) {
                return context.step().err().map(Err);
            }
            let (mut row, values) = (seed.clone(), &copy.values[at * search.slots.len()..]);
            search.slots.iter().zip(values).for_each(|(slot, value)| row[*slot] = value.clone());
            Some(context.step().map(|()| row))
        }))
    }
}

impl Searches {
    fn charge(&self, cost: u64) {
        self.cost.store(self.cost.load(Relaxed).saturating_add(cost), Relaxed);
    }

    fn cost_max(&self) -> u64 {
        self.search.cost.max(LOOKUPS_MIN * OPEN_COST)
    }

    /// A join without an index holds its right side as a hash join would, or fails.
    fn needs_copy(&self) -> bool {
        self.search.is_join && !self.search.is_indexed()
    }
}

impl Index {
    /// Returns the part of `rows` that satisfies a probe with these values.
    fn range(&self, probe: &Probe, values: &[Value]) -> Range<usize> {
        let mut range = if values.iter().any(Value::is_null) { 0..0 } else { 0..self.rows.len() };
        for (at, (term, value)) in probe.terms.iter().zip(values).enumerate() {
            let (rows, key) = (&self.rows[range.clone()], |row: &usize| &self.keys[row * values.len() + at]);
            let below = range.start + rows.partition_point(|row| key(row) < value);
            let through = range.start + rows.partition_point(|row| key(row) <= value);
            range = match term.comparison {
                Comparison::Equal => below..through,
                Comparison::NotEqual => range,
                Comparison::Less => range.start..below,
                Comparison::LessOrEqual => range.start..through,
                Comparison::Greater => through..range.end,
                Comparison::GreaterOrEqual => below..range.end,
            };
        }
        range
    }
}

/// Returns the equality on an indexed column by which a search can be made for many values at once, and its position.
fn batch_term(search: &Search) -> Option<(usize, &Term)> {
    let ([probe], false) = (&search.probes[..], search.is_join) else { return None };
    probe
        .indexed
        .map(|at| (at, &probe.terms[at]))
        .filter(|(_, term)| term.comparison == Comparison::Equal && !term.is_list)
}

/// Returns the search with which a subquery begins, if it can be made in batches.
fn first_search(mut plan: &Plan) -> Option<Arc<Search>> {
    loop {
        plan = match &**plan {
            Node::Search(search) => return batch_term(search).map(|_| search.clone()),
            Node::Join(join) => &join.left,
            Node::Filter(input, _)
            | Node::Aggregate(input, _)
            | Node::Project(input, ..)
            | Node::Sort(input, _)
            | Node::Distinct(input, _)
            | Node::Limit(input, _) => input,
            _ => return None,
        };
    }
}
