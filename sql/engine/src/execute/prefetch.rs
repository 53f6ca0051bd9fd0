//! Prefetching: reads ahead in the rows for which a correlated subquery will run, and copies what its searches will
//! find. A batch of keys is looked up in an index. If no index helps and the relation does not fit in memory, one scan
//! serves as many outer rows as do fit.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::Arc,
};

use super::{
    Env, Reservation, Stream,
    join::{BATCH_BYTES_MAX, BATCH_ROWS_MAX, BATCH_ROWS_MIN},
    lock, optional,
    search::{MEMORY_SHARE, Searches},
    sorted::{Batch, Sorted},
};
use crate::{
    Filter, Reads, Result, Row, Value,
    plan::{Expr, FETCH_COST, KEY_COST, Node, Plan, Search},
    value::row_size,
};

/// Fewer keys are searched one by one.
const BATCH_KEYS_MIN: usize = 4;
/// With more rows for each key, single searches are better than a batch, because they can stop early.
const ROWS_PER_KEY_MAX: usize = 16;
/// The outer rows of one scan, their keys, and the rows that it finds each take at most this part of the memory left.
const SCAN_MEMORY_SHARE: usize = 8;

/// The input of an operator that runs subqueries.
struct Prefetcher {
    env: Env,
    input: Stream,
    wanted: Vec<Wanted>,
    /// The rows that have been read ahead, each with the bytes that `memory` holds for it.
    waiting: VecDeque<(Result<Row>, usize)>,
    memory: Reservation,
    /// The size of the next batch, or 0 if no search has an index.
    batch_rows: usize,
    /// How many of the waiting rows the last batch included.
    looked_up: usize,
}

/// The search with which a subquery begins, and the operands that the subquery captures.
struct Wanted {
    searches: Arc<Searches>,
    captured: Vec<Expr>,
}

/// The rows that a scan has found for one key.
#[derive(Default)]
struct Group {
    rows: Vec<Row>,
    bytes: usize,
}

impl Env {
    /// Returns the rows of `input`, and copies in advance what the subqueries in `exprs` will search for.
    pub(super) fn prefetching(&self, input: Stream, exprs: &[Expr]) -> Stream {
        let wanted = exprs.iter().flat_map(Expr::subqueries_per_row).filter_map(|(subquery, captured)| {
            Some(Wanted { searches: self.searches(&first_search(&subquery.plan)?), captured: captured.to_vec() })
        });
        let wanted: Vec<Wanted> = wanted.collect();
        if wanted.is_empty() {
            return input;
        }
        let has_index = wanted.iter().any(|each| indexed_terms(&each.searches.search).is_some());
        let (ordered, batch_rows) = (input.ordered, if has_index { BATCH_ROWS_MIN } else { 0 });
        let (env, waiting, memory) = (self.clone(), VecDeque::new(), self.context.reserve());
        let mut prefetcher = Prefetcher { env, input, wanted, waiting, memory, batch_rows, looked_up: 0 };
        let mut stream = Stream::from_fn(move || prefetcher.next());
        stream.ordered = ordered;
        stream
    }
}

impl Prefetcher {
    fn next(&mut self) -> Result<Option<Row>> {
        if self.looked_up == 0 && self.batch_rows > 0 {
            self.read_batch();
            self.wanted.iter().try_for_each(|wanted| self.look_up(wanted))?;
        }
        for at in 0..self.wanted.len() {
            let searches = &self.wanted[at].searches;
            if searches.has_cost_a_scan() && lock(&searches.kept).has_whole_failed {
                lock(&searches.kept).copy = None;
                self.fill_memory();
                self.scan(&self.wanted[at])?;
            }
        }
        self.looked_up = self.looked_up.saturating_sub(1);
        let Some((row, bytes)) = self.waiting.pop_front() else { return self.input.next().transpose() };
        self.memory.shrink(bytes);
        row.map(Some)
    }

    /// Reads one more row and returns its size, unless the input has ended or failed.
    fn read_row(&mut self) -> Option<usize> {
        if self.waiting.back().is_some_and(|last| last.0.is_err()) {
            return None;
        }
        let row = self.input.next()?;
        let bytes = row.as_deref().map_or(0, row_size);
        self.waiting.push_back((row, 0));
        Some(bytes)
    }

    fn read_batch(&mut self) {
        let mut bytes = 0;
        while self.waiting.len() < self.batch_rows && bytes < BATCH_BYTES_MAX {
            let Some(size) = self.read_row() else { break };
            bytes += size;
        }
        self.looked_up = self.waiting.len().min(self.batch_rows);
        self.batch_rows = (self.batch_rows * 4).min(BATCH_ROWS_MAX);
    }

    fn fill_memory(&mut self) {
        let bytes_max = (self.env.context.bytes_left() + self.memory.bytes()) / SCAN_MEMORY_SHARE;
        while self.memory.bytes() < bytes_max {
            let Some(bytes) = self.read_row() else { break };
            if self.memory.grow(bytes).is_err() {
                self.memory.shrink(bytes);
                break;
            }
            self.waiting.back_mut().expect("a row has just been read").1 = bytes;
        }
    }

    /// Returns the values of these equalities for a waiting row, unless one is null or cannot be computed.
    fn key(&self, wanted: &Wanted, terms: Range<usize>, row: &Result<Row>) -> Result<Option<Row>> {
        let Ok(row) = row else { return Ok(None) };
        self.env.context.step()?;
        let key: Result<Row> = self.env.evaluate_all(&wanted.captured, row).and_then(|captured| {
            let env = self.env.with_outer(&captured);
            wanted.searches.search.equalities()[terms].iter().map(|term| env.evaluate(&term.value, &[])).collect()
        });
        Ok(optional(key)?.filter(|key| !key.iter().any(Value::is_null)))
    }

    /// Looks up the keys of a batch in the index.
    fn look_up(&self, wanted: &Wanted) -> Result<()> {
        let (env, searches, search) = (&self.env, &*wanted.searches, &*wanted.searches.search);
        let (Some((terms, slots)), kept) = (indexed_terms(search), lock(&searches.kept).clone()) else { return Ok(()) };
        if kept.has_lookup_failed || kept.copy.is_some_and(|copy| copy.batch.is_none()) {
            return Ok(());
        }
        let mut keys: Vec<Row> = Vec::new();
        for (row, _) in self.waiting.iter().take(self.looked_up) {
            keys.extend(self.key(wanted, terms.clone(), row)?);
        }
        keys.sort_unstable();
        keys.dedup();
        if keys.len() < BATCH_KEYS_MIN || env.copy_whole(searches)? {
            return Ok(());
        }
        let (filter, key_count, mut count) = (Filter::Among(slots, keys[..].into()), keys.len(), 0);
        let rows_max = key_count * ROWS_PER_KEY_MAX;
        let read = || {
            let bytes_max = env.context.bytes_left() / MEMORY_SHARE;
            let copy = env.narrowed(search, vec![filter]).and_then(|rows| {
                let mut rows = rows.take(rows_max + 1).inspect(|_| count += 1);
                env.sorted(search, &mut rows, Some(Batch { terms, keys }), bytes_max)
            });
            optional(copy).map(|copy| copy.flatten().filter(|_| count <= rows_max))
        };
        let (copy, cost) = env.metered(|| env.attempt(Reads::Needed, read));
        let copy = copy?.map(Arc::new);
        let mut kept = lock(&searches.kept);
        // Once the relation is known not to fit, a scan is worth it only in place of single searches.
        if !kept.has_whole_failed {
            searches.charge(key_count as u64 * KEY_COST + cost.max(count as u64 * FETCH_COST));
        }
        (kept.has_lookup_failed, kept.copy) = (copy.is_none(), copy);
        Ok(())
    }

    /// Scans the relation for the keys of the waiting rows.
    fn scan(&self, wanted: &Wanted) -> Result<()> {
        let mut count = 0;
        let read = || optional(self.gather(wanted, &mut count)).map(Option::flatten);
        let (copy, cost) = self.env.metered(|| self.env.attempt(Reads::Speculative, read));
        wanted.searches.note_scan(cost.max(count).max(self.waiting.len() as u64));
        let mut kept = lock(&wanted.searches.kept);
        kept.copy = copy?.map(Arc::new);
        kept.has_lookup_failed |= kept.copy.is_some();
        Ok(())
    }

    /// Copies the rows of as many keys as fit, the earliest first. Counts the rows that it reads in `count`.
    fn gather(&self, wanted: &Wanted, count: &mut u64) -> Result<Option<Sorted>> {
        let (env, search) = (&self.env, &*wanted.searches.search);
        let (terms, bytes_max) = (search.equalities(), env.context.bytes_left() / SCAN_MEMORY_SHARE);
        let (mut positions, mut key_memory) = (BTreeMap::<Row, usize>::new(), env.context.reserve());
        for (row, _) in &self.waiting {
            if key_memory.bytes() > bytes_max {
                break;
            }
            if let Some(key) = self.key(wanted, 0..terms.len(), row)?.filter(|key| !positions.contains_key(key)) {
                key_memory.grow(row_size(&key) + size_of::<Group>())?;
                positions.insert(key, positions.len());
            }
        }
        if positions.len() < BATCH_KEYS_MIN {
            return Ok(None);
        }
        let mut groups: Vec<Option<Group>> = (0..positions.len()).map(|_| Some(Group::default())).collect();
        let (mut key, mut memory) = (Row::new(), env.context.reserve());
        for row in env.narrowed(search, Vec::new())? {
            let row = row?;
            *count += 1;
            key.clear();
            for term in terms {
                key.push(env.evaluate(&term.key, &row)?);
            }
            let group = positions.get(&key).and_then(|at| groups.get_mut(*at)?.as_mut());
            let Some(group) = group.filter(|group| group.rows.is_empty() || !search.needs_one_row) else { continue };
            memory.hold(&row)?;
            group.bytes += row_size(&row);
            group.rows.push(row);
            if memory.bytes() > bytes_max {
                let bytes = evict(&mut groups, bytes_max / 2);
                memory.shrink(memory.bytes() - bytes);
            }
        }
        let is_kept = |at: usize| groups.get(at).is_some_and(Option::is_some);
        let keys = positions.into_iter().filter_map(|(key, at)| is_kept(at).then_some(key)).collect();
        let mut rows = groups.into_iter().flatten().flat_map(|group| group.rows).map(Ok);
        drop((key_memory, memory));
        env.sorted(search, &mut rows, Some(Batch { terms: 0..terms.len(), keys }), usize::MAX)
    }
}

/// Keeps the first groups that fit in `bytes_max`, and returns their size. One that would crowd out the others goes too.
fn evict(groups: &mut Vec<Option<Group>>, bytes_max: usize) -> usize {
    let (mut bytes, mut kept) = (0, 0);
    for group in groups.iter_mut() {
        group.take_if(|group| group.bytes > bytes_max / 2);
        let size = group.as_ref().map_or(0, |group| group.bytes);
        if bytes + size > bytes_max {
            break;
        }
        (bytes, kept) = (bytes + size, kept + 1);
    }
    groups.truncate(kept);
    bytes
}

/// Returns the positions and the slots of the equalities that an index serves.
fn indexed_terms(search: &Search) -> Option<(Range<usize>, Vec<usize>)> {
    let terms = search.probes.first()?.indexed.clone()?;
    let slots = search.equalities().get(terms.clone())?.iter().map(|term| term.key.as_column());
    Some((terms, slots.collect::<Option<_>>()?))
}

/// Returns the search with which a subquery begins, if it can be made in batches.
fn first_search(mut plan: &Plan) -> Option<Arc<Search>> {
    loop {
        plan = match &**plan {
            Node::Search(search) => return (!search.equalities().is_empty()).then(|| search.clone()),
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
