//! Joins. The left side is streamed in order; the right side is hashed, either entirely or for a batch of keys.

use std::{collections::VecDeque, sync::Arc};

use super::{Env, Pushdown, Reservation, Stream, hash_table::HashTable, optional, pushdown::one_of};
use crate::{
    Filter, Result, Row, Value,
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
/// What a hashed row takes besides its values: its links, and its part of the spare room.
const ENTRY_BYTES: usize = 48;

impl Env {
    pub(super) fn join(&self, join: &Arc<Join>, seed: &[Value], pushdown: &Pushdown) -> Result<Stream> {
        let (left, pushdown) = pushdown.through_join(join);
        let (left, env, join) = (self.open(&join.left, seed, left)?, self.clone(), join.clone());
        if join.method == JoinMethod::Lateral {
            return Ok(left.expand(move |row| env.lateral(&join, row, pushdown.clone())));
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
            may_hash: true,
            right: HashTable::default(),
            matched: Vec::new(),
            complete: false,
            memory,
            probe: None,
        };
        let mut stream = Stream::from_fn(move || state.next());
        stream.ordered = ordered;
        Ok(stream)
    }

    fn lateral(&self, join: &Arc<Join>, left: Row, pushdown: Pushdown) -> Result<Stream> {
        let (mut right, env, join) = (self.open(&join.right, &left, pushdown)?, self.clone(), join.clone());
        let mut unmatched = (join.kind == JoinKind::Left).then_some(left);
        Ok(Stream::from_fn(move || {
            while let Some(row) = right.next().transpose()? {
                if env.holds(&join.conditions, &row)? {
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
    /// False once an index join has failed to hash its right side.
    may_hash: bool,
    /// The keys of right rows, and the values of the join's slots.
    right: HashTable,
    /// In a full join, whether each right row has been paired.
    matched: Vec<bool>,
    /// Whether `right` holds the whole right side.
    complete: bool,
    memory: Reservation,
    probe: Option<Probe>,
}

/// The left row that is being paired.
struct Probe {
    row: Row,
    next: Option<usize>,
    matched: bool,
}

impl HashJoin {
    fn next(&mut self) -> Result<Option<Row>> {
        loop {
            if let Some(row) = self.pair()? {
                return Ok(Some(row));
            }
            if self.waiting.is_empty() {
                self.read_left()?;
            }
            let Some((row, key)) = self.waiting.pop_front() else { return self.unmatched_right() };
            self.probe = Some(Probe { row, next: self.right.first(&key), matched: false });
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
        let Some(JoinMethod::Index { key, slot, cost_max }) = index else { return self.read_right(None, usize::MAX) };
        self.batch_rows = (self.batch_rows * 4).min(BATCH_ROWS_MAX);
        let keys: Row = self.waiting.iter().map(|waiting| waiting.1[key].clone()).collect();
        let Some(Filter::In(slot, keys)) = one_of(slot, &keys) else { return Ok(()) };
        self.lookup_cost += keys.len() as u64 * KEY_COST;
        if self.may_hash && self.lookup_cost > cost_max.max(LOOKUPS_MIN * (KEY_COST + FETCH_COST)) {
            self.may_hash = false;
            self.memory.release();
            optional(self.read_right(None, self.env.context.bytes_left() / MEMORY_SHARE))?;
        }
        if self.complete {
            return Ok(());
        }
        let (result, cost) = self.env.clone().metered(|| self.read_right(Some((key, slot, keys)), usize::MAX));
        self.lookup_cost += cost.max(self.right.count() as u64 * FETCH_COST);
        result
    }

    /// Hashes the right side: all of it, or only the rows in which a key, which reads a slot, has one of the `wanted`
    /// values. Beyond `bytes_max` it stops, and the right side is not complete.
    fn read_right(&mut self, wanted: Option<(usize, usize, Row)>, bytes_max: usize) -> Result<()> {
        self.right = HashTable::new(self.join.right_keys.len(), self.join.slots.len(), self.env.context.source.now());
        self.memory.release();
        let (mut pushdown, mut key) = (self.pushdown.clone(), Row::new());
        pushdown.filters.extend(wanted.clone().map(|(_, slot, keys)| Filter::In(slot, keys)));
        for row in self.env.open(&self.join.right, &self.seed, pushdown)? {
            let mut row = row?;
            if self.memory.bytes() > bytes_max {
                return Ok(());
            }
            if let Some((key, _, keys)) = &wanted
                && keys.binary_search(&self.env.evaluate(&self.join.right_keys[*key], &row)?).is_err()
            {
                continue;
            }
            self.env.evaluate_into(&self.join.right_keys, &row, &mut key)?;
            let values = self.join.slots.iter().map(|slot| std::mem::take(&mut row[*slot]));
            self.memory.grow(ENTRY_BYTES + row_size(self.right.push(&key, values)))?;
        }
        self.right.link();
        self.complete = wanted.is_none();
        if self.join.kind == JoinKind::Full {
            self.matched = vec![false; self.right.count()];
        }
        Ok(())
    }

    fn unmatched_right(&mut self) -> Result<Option<Row>> {
        if self.join.kind != JoinKind::Full {
            return Ok(None);
        }
        if !self.complete {
            self.read_right(None, usize::MAX)?;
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
