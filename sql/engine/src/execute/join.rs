//! Joins. The left side is streamed in order; the right side is hashed, either entirely or for a batch of keys.

use std::{collections::VecDeque, sync::Arc};

use super::{Env, Pushdown, Reservation, Stream, hash_table::HashTable, optional};
use crate::{
    Filter, Reads, Result, Row, Value,
    plan::{FETCH_COST, Join, JoinKind, JoinMethod, KEY_COST},
    value::row_size,
};

/// An index join starts with a small batch of keys, because a `LIMIT` may need no more, then increases the batch size.
pub(super) const BATCH_ROWS_MIN: usize = 32;
pub(super) const BATCH_ROWS_MAX: usize = 1000;
pub(super) const BATCH_BYTES_MAX: usize = 4 << 20;
/// About this many keys are always looked up: a prepared query may have been planned when the table was empty.
pub(super) const LOOKUPS_MIN: u64 = 200;
/// An index join changes to a hash join only if that takes at most this part of the memory that is left.
const MEMORY_SHARE: usize = 2;
/// It stops hashing after this many rows for each unit that its lookups have cost: the right side was underestimated.
const HASHED_ROWS_PER_COST: u64 = 8;
/// What a hashed row takes besides its values: its links, and its part of the spare room.
const ENTRY_BYTES: usize = 48;

impl Env {
    pub(super) fn join(&self, join: &Arc<Join>, seed: &[Value], pushdown: &Pushdown) -> Result<Stream> {
        let (left, pushdown) = pushdown.through_join(join);
        let (left, env, join) = (self.open(&join.left, seed, left)?, self.clone(), join.clone());
        if join.method == JoinMethod::Lateral {
            return Ok(left.expand(move |row| env.lateral(&join, (row, Row::new()), pushdown.clone())));
        }
        let (ordered, memory) = (left.ordered, self.context.reserve());
        let mut state = HashJoin {
            env,
            join,
            seed: seed.to_vec(),
            pushdown,
            left,
            waiting: VecDeque::new(),
            batch_rows: BATCH_ROWS_MIN,
            lookup_cost: 0,
            hash_cost_min: LOOKUPS_MIN * (KEY_COST + FETCH_COST),
            right: HashTable::default(),
            matched: Vec::new(),
            complete: false,
            memory,
            probe: None,
            has_overflowed: false,
            streamed: None,
        };
        let mut stream = Stream::from_fn(move || state.next());
        stream.ordered = ordered;
        Ok(stream)
    }

    /// Runs the right side for one left row, which comes with the values of its keys.
    fn lateral(&self, join: &Arc<Join>, (left, key): (Row, Row), pushdown: Pushdown) -> Result<Stream> {
        let (mut right, env, join) = (self.open(&join.right, &left, pushdown)?, self.clone(), join.clone());
        let mut unmatched = (join.kind == JoinKind::Left).then_some(left);
        Ok(Stream::from_fn(move || {
            while let Some(row) = right.next().transpose()? {
                if env.evaluate_all(&join.right_keys, &row)? == key && env.holds(&join.conditions, &row)? {
                    unmatched = None;
                    return Ok(Some(row));
                }
            }
            Ok(unmatched.take())
        }))
    }
}

struct HashJoin {
    env: Env,
    join: Arc<Join>,
    seed: Row,
    /// The pushdown for the right side.
    pushdown: Pushdown,
    left: Stream,
    /// Left rows whose matches are in `right`, with their keys.
    waiting: VecDeque<(Row, Row)>,
    batch_rows: usize,
    lookup_cost: u64,
    /// The cost of lookups below which an index join does not try to hash its right side.
    hash_cost_min: u64,
    /// The keys of right rows, and the values of the join's slots.
    right: HashTable,
    /// In a full join, whether each right row has been paired.
    matched: Vec<bool>,
    /// Whether `right` holds the whole right side.
    complete: bool,
    memory: Reservation,
    probe: Option<Probe>,
    /// Whether the matches of the waiting rows do not fit in memory, so that they are read for each row.
    has_overflowed: bool,
    /// The pairs of such a row.
    streamed: Option<Stream>,
}

/// The left row that is being paired.
struct Probe {
    row: Row,
    next: Option<usize>,
    matched: bool,
}

/// Where reading the right side stops.
#[derive(Clone, Copy)]
struct Bounds {
    bytes_max: usize,
    rows_max: u64,
}

impl Bounds {
    const NONE: Bounds = Bounds { bytes_max: usize::MAX, rows_max: u64::MAX };
}

impl HashJoin {
    fn next(&mut self) -> Result<Option<Row>> {
        loop {
            if let Some(row) = self.pair()? {
                return Ok(Some(row));
            }
            if let Some(row) = self.streamed.as_mut().and_then(Iterator::next) {
                return row.map(Some);
            }
            if self.waiting.is_empty() {
                self.read_left()?;
            }
            let Some((row, key)) = self.waiting.pop_front() else { return self.unmatched_right() };
            if self.has_overflowed && !key.iter().any(Value::is_null) {
                let pushdown = self.looking_up(std::slice::from_ref(&key));
                self.streamed = Some(self.env.lateral(&self.join, (row, key), pushdown)?);
            } else {
                self.probe = Some(Probe { row, next: self.right.first(&key), matched: false });
            }
        }
    }

    fn pair(&mut self) -> Result<Option<Row>> {
        let Some(mut probe) = self.probe.take() else { return Ok(None) };
        while let Some(at) = probe.next {
            self.env.context.step()?;
            probe.next = self.right.after(at);
            self.place(at, &mut probe.row);
            if self.env.holds(&self.join.conditions, &probe.row)? {
                probe.matched = true;
                if let Some(matched) = self.matched.get_mut(at) {
                    *matched = true;
                }
                return Ok(Some(if probe.next.is_some() { self.probe.insert(probe).row.clone() } else { probe.row }));
            }
        }
        self.join.slots.iter().for_each(|slot| probe.row[*slot] = Value::Null);
        Ok((!probe.matched && self.join.kind != JoinKind::Inner).then_some(probe.row))
    }

    /// Reads the next left rows, and the right rows that they need.
    fn read_left(&mut self) -> Result<()> {
        let index = Some(self.join.method).filter(|method| !self.complete && *method != JoinMethod::Hash);
        let (rows_max, mut bytes) = (if index.is_some() { self.batch_rows } else { 1 }, 0);
        while self.waiting.len() < rows_max && bytes < BATCH_BYTES_MAX {
            let Some(row) = self.left.next().transpose()? else { break };
            let key = self.env.evaluate_all(&self.join.left_keys, &row)?;
            bytes += index.map_or(0, |_| row_size(&row));
            self.waiting.push_back((row, key));
        }
        if self.waiting.is_empty() || self.complete {
            return Ok(());
        }
        match index {
            Some(JoinMethod::Index { keys, cost_max }) => self.look_up(keys, cost_max),
            _ => self.read_right(&[], Bounds::NONE).map(drop),
        }
    }

    /// Hashes the right rows that match the waiting rows in their first `width` keys, or all if that is due.
    fn look_up(&mut self, width: usize, cost_max: u64) -> Result<()> {
        self.batch_rows = (self.batch_rows * 4).min(BATCH_ROWS_MAX);
        let keys = self.waiting.iter().map(|waiting| &waiting.1[..width]);
        let mut keys: Vec<Row> = keys.filter(|key| !key.iter().any(Value::is_null)).map(<[Value]>::to_vec).collect();
        if keys.is_empty() {
            return Ok(());
        }
        keys.sort_unstable();
        keys.dedup();
        self.lookup_cost += keys.len() as u64 * KEY_COST;
        self.memory.release();
        let bytes_max = self.env.context.bytes_left() / MEMORY_SHARE;
        if self.lookup_cost > cost_max.max(self.hash_cost_min) {
            let rows_max = self.lookup_cost.saturating_mul(HASHED_ROWS_PER_COST);
            let env = self.env.clone();
            env.attempt(Reads::Speculative, || optional(self.read_right(&[], Bounds { bytes_max, rows_max })))?;
            self.hash_cost_min = if self.right.count() as u64 > rows_max { rows_max } else { u64::MAX };
        }
        self.has_overflowed = false;
        if self.complete {
            return Ok(());
        }
        let (fits, cost) = self.env.clone().metered(|| self.read_right(&keys, Bounds { bytes_max, ..Bounds::NONE }));
        self.lookup_cost += cost.max(self.right.count() as u64 * FETCH_COST);
        if !fits? {
            (self.right, self.has_overflowed) = (HashTable::default(), true);
            self.memory.release();
        }
        Ok(())
    }

    /// Returns the pushdown for the right rows that have one of these keys, or for all if there is no key.
    fn looking_up(&self, keys: &[Row]) -> Pushdown {
        let (mut pushdown, slots) = (self.pushdown.clone(), self.join.looked_up());
        match slots[..] {
            _ if keys.is_empty() => {}
            [slot] => pushdown.filters.push(Filter::In(slot, keys.iter().map(|key| key[0].clone()).collect())),
            _ => {
                let keys = keys.iter().map(|key| key[..slots.len()].to_vec()).collect();
                pushdown.filters.push(Filter::Among(slots, keys));
            }
        }
        pushdown
    }

    /// Hashes the right rows whose first keys are among the `wanted` ones, or all if there are none. Returns false if it
    /// has stopped at a bound.
    fn read_right(&mut self, wanted: &[Row], bounds: Bounds) -> Result<bool> {
        self.right = HashTable::new(self.join.right_keys.len(), self.join.slots.len(), self.env.context.source.now());
        self.memory.release();
        let (width, mut key) = (wanted.first().map_or(0, Row::len), Row::new());
        for row in self.env.open(&self.join.right, &self.seed, self.looking_up(wanted))? {
            let mut row = row?;
            if self.memory.bytes() > bounds.bytes_max || self.right.count() as u64 > bounds.rows_max {
                return Ok(false);
            }
            if width > 0 {
                self.env.evaluate_into(&self.join.right_keys[..width], &row, &mut key)?;
                if wanted.binary_search(&key).is_err() {
                    continue;
                }
            }
            if width < self.join.right_keys.len() {
                self.env.evaluate_into(&self.join.right_keys, &row, &mut key)?;
            }
            let values = self.join.slots.iter().map(|slot| std::mem::take(&mut row[*slot]));
            self.memory.grow(ENTRY_BYTES + row_size(self.right.push(&key, values)))?;
        }
        self.right.link();
        self.complete = wanted.is_empty();
        if self.join.kind == JoinKind::Full {
            self.matched = vec![false; self.right.count()];
        }
        Ok(true)
    }

    fn unmatched_right(&mut self) -> Result<Option<Row>> {
        if self.join.kind != JoinKind::Full {
            return Ok(None);
        }
        if !self.complete {
            self.read_right(&[], Bounds::NONE)?;
        }
        while let Some(is_matched) = self.matched.pop() {
            if !is_matched {
                let mut row = self.seed.clone();
                self.place(self.matched.len(), &mut row);
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    /// Copies the values of a right row to their slots.
    fn place(&self, at: usize, row: &mut Row) {
        self.join.slots.iter().zip(self.right.values(at)).for_each(|(slot, value)| row[*slot] = value.clone());
    }
}
