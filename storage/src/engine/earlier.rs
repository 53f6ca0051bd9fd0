//! Scans as of an earlier version: the newest cells that are old enough, merged with the history of the others.
//!
//! Both tables are walked in step, so a scan reads only the history of the keys that it passes.

use super::Space;
use super::cell::{Cell, history_range, split_history_key};
use super::fjall::Bytes;
use super::snapshot::{DirectedIter, Snapshot};
use crate::runtime::sometimes;
use crate::{KeyRange, Result, Version, key};
use std::iter::Peekable;

/// The number of history rows of one key after which seeking is cheaper than iterating.
const RUN_MAX: usize = 32;

/// A key that a scan passes, with its cell if this row is the visible one.
pub(super) type Candidate = Result<(Bytes, Option<Cell>)>;

/// The history rows of a range. The intervals of one key do not overlap, so at most one of its rows is visible.
pub(super) struct HistoryRows<'a> {
    snapshot: &'a Snapshot,
    space: Space,
    at: Version,
    range: KeyRange,
    rows: DirectedIter,
    run: Run,
}

/// The rows of the current key so far.
#[derive(Default)]
struct Run {
    key: Bytes,
    rows: usize,
    has_visible: bool,
}

impl<'a> HistoryRows<'a> {
    pub fn new(snapshot: &'a Snapshot, space: Space, range: KeyRange, reverse: bool, at: Version) -> HistoryRows<'a> {
        let rows = DirectedIter { rows: snapshot.history_rows(space, history_range(&range), at), reverse };
        HistoryRows { snapshot, space, at, range, rows, run: Run::default() }
    }

    fn candidate(&mut self, (row_key, row): (Bytes, Bytes)) -> Candidate {
        // Rows of `past` begin with their space.
        let (key, end) = split_history_key(&row_key[usize::from(self.at < self.snapshot.watermark())..])?;
        if *self.run.key != *key {
            self.run = Run { key: Bytes::from(&key[..]), ..Run::default() };
        }
        self.run.rows += 1;
        let row = match self.run.rows > RUN_MAX {
            true => self.skip_run(&key)?,
            false => (end > self.at).then_some(row),
        };
        let cell = row.map(|row| Cell::decode(&row)).transpose()?.filter(|cell| cell.version <= self.at);
        let cell = cell.map(|cell| self.snapshot.markers.fill(self.space, &key, cell)).transpose()?;
        self.run.has_visible |= cell.is_some();
        Ok((self.run.key.clone(), cell))
    }

    /// Seeks past a key with a long history. Returns its only possibly visible row, unless the scan is already past it.
    fn skip_run(&mut self, key: &[u8]) -> Result<Option<Bytes>> {
        sometimes("a scan seeks past a long history");
        match self.rows.reverse {
            false => self.range.start = key::successor(key),
            true => self.range.end = key.into(),
        }
        self.rows.rows = self.snapshot.history_rows(self.space, history_range(&self.range), self.at);
        if self.run.has_visible {
            return Ok(None);
        }
        let first = self.snapshot.ended_between(self.space, key, self.at, Version(u64::MAX)).next();
        Ok(first.transpose()?.map(|(_, row)| row))
    }
}

impl Iterator for HistoryRows<'_> {
    type Item = Candidate;
    fn next(&mut self) -> Option<Candidate> {
        let row = self.rows.next()?;
        Some(row.and_then(|row| self.candidate(row)))
    }
}

/// The visible rows of two streams that are sorted in the same direction.
pub(super) struct Merged<A: Iterator, B: Iterator> {
    newest: Peekable<A>,
    earlier: Peekable<B>,
    reverse: bool,
}

impl<A: Iterator, B: Iterator> Merged<A, B> {
    pub fn new(newest: A, earlier: B, reverse: bool) -> Merged<A, B> {
        Merged { newest: newest.peekable(), earlier: earlier.peekable(), reverse }
    }
}

impl<A: Iterator<Item = Candidate>, B: Iterator<Item = Candidate>> Iterator for Merged<A, B> {
    type Item = Result<(Bytes, Cell)>;
    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let newest_first = match (self.newest.peek(), self.earlier.peek()) {
                (Some(Ok((newest, _))), Some(Ok((earlier, _)))) => (**newest < **earlier) != self.reverse,
                (Some(Err(_)), _) | (_, None) => true,
                (_, Some(_)) => false,
            };
            match if newest_first { self.newest.next() } else { self.earlier.next() }? {
                Ok((_, None)) => {}
                Ok((key, Some(cell))) => return Some(Ok((key, cell))),
                Err(error) => return Some(Err(error)),
            }
        }
    }
}
