//! Index usage statistics of this node since it started.

use crate::database::Database;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use vivarium_storage::IndexId;

/// The length of the history, in minutes.
const MINUTES: usize = 60;
const MINUTE_MICROS: u64 = 60_000_000;
/// Maximum tracked indexes, including dropped ones: about 3 MB.
pub const INDEXES_MAX: usize = 10_000;

/// How often operations read an index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndexUse {
    /// Executed operations that read the index, regardless of how many entries.
    pub operations: u64,
    /// The time of the last use, in microseconds since 1970; `None` if it was never used.
    pub last_micros: Option<u64>,
    /// Operations in each of the last 60 minutes, oldest first. The last minute is incomplete.
    pub per_minute: Vec<u32>,
}

/// The uses of all indexes of a database.
#[derive(Default)]
pub struct IndexUsage {
    indexes: Mutex<BTreeMap<IndexId, UsageCounter>>,
}

/// The uses of one index.
struct UsageCounter {
    operations: u64,
    last_micros: u64,
    /// The newest counted minute, and a ring buffer of counts indexed by minute modulo its length.
    minute: u64,
    ring: [u32; MINUTES],
}

impl Database {
    /// How often operations have read an index, by their plans.
    pub fn index_use(&self, index: IndexId) -> IndexUse {
        self.inner.lasting.uses.of(index, self.node().runtime().now_micros())
    }

    /// Counts an operation that was executed.
    pub(crate) fn note_use(&self, indexes: &[IndexId]) {
        if !indexes.is_empty() {
            self.inner.lasting.uses.note(indexes, self.node().runtime().now_micros());
        }
    }
}

impl IndexUsage {
    /// Counts one operation for each index that it has read.
    pub fn note(&self, read: &[IndexId], now_micros: u64) {
        // The counters stay valid after a panic.
        let mut indexes = self.indexes.lock().unwrap_or_else(PoisonError::into_inner);
        for index in read {
            if indexes.len() >= INDEXES_MAX && !indexes.contains_key(index) {
                let oldest = indexes.iter().min_by_key(|(_, counted)| counted.last_micros).map(|(index, _)| *index);
                oldest.map(|oldest| indexes.remove(&oldest));
            }
            indexes.entry(*index).or_insert_with(|| UsageCounter::new(now_micros)).note(now_micros);
        }
    }

    /// The uses of an index, with the hour before `now_micros`.
    pub fn of(&self, index: IndexId, now_micros: u64) -> IndexUse {
        let mut indexes = self.indexes.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(counted) = indexes.get_mut(&index) else {
            return IndexUse { per_minute: vec![0; MINUTES], ..IndexUse::default() };
        };
        counted.turn(now_micros);
        let newest = place(counted.minute);
        let per_minute = (newest + 1..=newest + MINUTES).map(|at| counted.ring[at % MINUTES]).collect();
        IndexUse { operations: counted.operations, last_micros: Some(counted.last_micros), per_minute }
    }
}

impl UsageCounter {
    fn new(now_micros: u64) -> UsageCounter {
        UsageCounter { operations: 0, last_micros: now_micros, minute: now_micros / MINUTE_MICROS, ring: [0; MINUTES] }
    }

    fn note(&mut self, now_micros: u64) {
        self.turn(now_micros);
        self.operations += 1;
        self.last_micros = self.last_micros.max(now_micros);
        self.ring[place(self.minute)] += 1;
    }

    /// Clears the slots of the minutes since the last call. If the clock was set back, the newest minute is used.
    fn turn(&mut self, now_micros: u64) {
        let now = now_micros / MINUTE_MICROS;
        let begun = now.saturating_sub(self.minute).min(MINUTES as u64);
        (0..begun).for_each(|since| self.ring[place(now - since)] = 0);
        self.minute = self.minute.max(now);
    }
}

fn place(minute: u64) -> usize {
    (minute % MINUTES as u64) as usize
}
