//! `currval` and `lastval` within a write. PostgreSQL computes, writes and returns one row after another, whereas a write
//! here computes all rows, then writes all, and then returns all. The log replays each row's numbers in each such pass.
//!
//! Invariant: a call gives what it would if each row were finished before the next one began, or the statement fails.

use super::{Place, SessionNumbers, TableSource};
use crate::port::lock;
use std::sync::Mutex;
use vivarium_sql_engine::{Error, Result};

/// The values of `currval` and `lastval`.
#[derive(Clone, Default)]
pub(super) struct KnownNumbers {
    /// `currval` of each sequence, in ascending order.
    current: Vec<(Place, i64)>,
    /// The sequence that a number was last taken from.
    pub last: Option<Place>,
}

/// What the calls for one row have done.
#[derive(Default)]
pub(super) struct RowNumbers {
    /// What they have changed.
    pub given: KnownNumbers,
    /// What they have read that was there before the row: `currval` of a sequence, or `lastval`.
    read: Vec<(Option<Place>, Option<i64>)>,
}

/// The numbers of the rows of one write.
pub(crate) struct NumberLog<'s> {
    session: &'s Mutex<SessionNumbers>,
    /// The numbers before the first row; `None` if the statement calls no function on sequences, and needs no log.
    start: Option<KnownNumbers>,
    rows: Vec<RowNumbers>,
    /// How many of the rows the session's numbers include.
    replayed: usize,
}

impl KnownNumbers {
    /// `currval` of a sequence, or `lastval`.
    pub fn get(&self, place: Option<Place>) -> Option<i64> {
        let at = self.position(place.or(self.last)?).ok()?;
        Some(self.current[at].1)
    }

    pub fn set(&mut self, place: Place, number: i64) {
        match self.position(place) {
            Ok(at) => self.current[at].1 = number,
            Err(at) => self.current.insert(at, (place, number)),
        }
    }

    fn position(&self, place: Place) -> Result<usize, usize> {
        self.current.binary_search_by_key(&place, |(each, _)| *each)
    }
}

impl RowNumbers {
    /// Notes a call of `currval` or `lastval`.
    pub fn note_read(&mut self, place: Option<Place>, known: &KnownNumbers) {
        let is_own = self.given.get(place.or(known.last)).is_some();
        if !is_own && self.read.iter().all(|(each, _)| *each != place) {
            self.read.push((place, known.get(place)));
        }
    }

    /// Fails if a later pass over the earlier rows has changed what this one has read.
    fn replay(&self, known: &mut KnownNumbers) -> Result<()> {
        if self.read.iter().any(|(place, number)| known.get(*place) != *number) {
            let what = "currval or lastval of a number that RETURNING or ON CONFLICT takes for an earlier row";
            return Err(Error::unsupported(what).with_hint("Write one row in each statement."));
        }
        self.given.current.iter().for_each(|(place, number)| known.set(*place, *number));
        known.last = self.given.last.or(known.last);
        Ok(())
    }
}

impl<'s> NumberLog<'s> {
    /// A log that records nothing until it has [begun](NumberLog::begin).
    pub fn new(source: &'s TableSource) -> NumberLog<'s> {
        NumberLog { session: &source.context.numbers, start: None, rows: Vec::new(), replayed: 0 }
    }

    /// Begins to record, before the first row is computed.
    pub fn begin(&mut self) {
        self.start = Some(lock(self.session).known.clone());
    }

    /// Does a part of the work for the row at this position. A pass takes the rows in ascending order, and may skip some.
    pub fn for_row<T>(&mut self, at: usize, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let Some(start) = &self.start else { return work() };
        if at < self.replayed {
            lock(self.session).known.clone_from(start);
            self.replayed = 0;
        }
        self.rows.resize_with(self.rows.len().max(at + 1), RowNumbers::default);
        self.replay_up_to(at + 1)?;
        lock(self.session).recorded = Some(std::mem::take(&mut self.rows[at]));
        let result = work();
        self.rows[at] = lock(self.session).recorded.take().unwrap_or_default();
        result
    }

    /// Leaves the session with the numbers that it has after the last row.
    pub fn end(mut self) -> Result<()> {
        self.replay_up_to(self.rows.len())
    }

    fn replay_up_to(&mut self, end: usize) -> Result<()> {
        let rows = &self.rows[std::mem::replace(&mut self.replayed, end)..end];
        rows.iter().try_for_each(|row| row.replay(&mut lock(self.session).known))
    }
}
