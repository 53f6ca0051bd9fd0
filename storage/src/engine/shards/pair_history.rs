//! Recent history of key-value pairs, in memory. The tables keep none, but a replica that is slightly ahead of a reader
//! on another node must serve reads at the reader's version.
//!
//! Invariant: it has every pair that a commit after `since` replaced, and has it before that commit can be read.

use crate::engine::earlier::Merged;
use crate::engine::{Bytes, Cell, Scan, ScanRows};
use crate::{Error, Key, Result, Snapshot, Space, Version};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Twice the largest commit, or several seconds of small ones. A reader that lags further must restart.
const BYTES_MAX: usize = 32 << 20;
/// On a small machine the history gets this part of the size of the store's caches, and at least that many bytes.
const CACHE_SHARE: u64 = 8;
const BYTES_MIN: usize = 8 << 20;

/// The pairs that recent commits replaced.
pub(in crate::engine) struct PairHistory(Mutex<State>);

struct State {
    since: Version,
    /// Oldest first.
    replaced: VecDeque<ReplacedPair>,
    bytes: usize,
    bytes_max: usize,
}

/// The value of a key before the commit `end`.
pub(in crate::engine) struct ReplacedPair {
    pub end: Version,
    pub key: Key,
    pub cell: Option<Cell>,
}

/// The earlier values of the pairs that changed between a version and a snapshot.
#[derive(Default)]
pub(super) struct EarlierPairs(BTreeMap<Key, Option<Cell>>);

impl PairHistory {
    /// An empty history of a store at `version`, whose caches have `cache_bytes`.
    pub fn new(version: Version, cache_bytes: u64) -> PairHistory {
        let bytes_max = usize::try_from(cache_bytes / CACHE_SHARE).unwrap_or(BYTES_MAX).clamp(BYTES_MIN, BYTES_MAX);
        PairHistory(Mutex::new(State { since: version, replaced: VecDeque::new(), bytes: 0, bytes_max }))
    }

    /// Clears the history of a store that is at `version`.
    pub fn restart(&self, version: Version) {
        let mut state = self.state();
        *state = State { since: version, replaced: VecDeque::new(), bytes: 0, bytes_max: state.bytes_max };
    }

    /// Drops each further pair at once, so that a read before its commit is refused.
    pub fn disable(&self) {
        self.state().bytes_max = 0;
    }

    pub fn record(&self, replaced: Vec<ReplacedPair>) {
        if replaced.is_empty() {
            return;
        }
        let mut state = self.state();
        debug_assert!(replaced[0].end >= state.replaced.back().map_or(state.since, |last| last.end), "commits ascend");
        state.bytes += replaced.iter().map(ReplacedPair::bytes).sum::<usize>();
        state.replaced.extend(replaced);
        while state.bytes > state.bytes_max
            && let Some(oldest) = state.replaced.pop_front()
        {
            (state.since, state.bytes) = (oldest.end, state.bytes - oldest.bytes());
        }
    }

    pub fn bytes(&self) -> usize {
        self.state().bytes
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ReplacedPair {
    fn bytes(&self) -> usize {
        size_of::<ReplacedPair>() + self.key.len() + self.cell.as_ref().map_or(0, |cell| cell.value.len())
    }
}

impl EarlierPairs {
    /// # Errors
    /// [`Error::HistoryGone`].
    pub fn of(snapshot: &Snapshot, at: Version) -> Result<EarlierPairs> {
        if at >= snapshot.version() {
            return Ok(EarlierPairs::default());
        }
        let state = snapshot.engine.pair_history.state();
        if at < state.since {
            return Err(Error::HistoryGone { version: at, watermark: state.since });
        }
        let mut pairs = BTreeMap::new();
        for pair in state.replaced.iter().rev().take_while(|pair| pair.end > at) {
            pairs.insert(pair.key.clone(), pair.cell.clone());
        }
        Ok(EarlierPairs(pairs))
    }

    /// The pair at the earlier version, given its cell in the snapshot.
    pub fn get(&self, key: &[u8], newest: Option<Cell>) -> Option<Cell> {
        self.0.get(key).cloned().unwrap_or(newest)
    }

    /// Scans the pairs at the earlier version.
    pub fn scan<'a>(&'a self, snapshot: &'a Snapshot, scan: &Scan) -> Result<ScanRows<'a>> {
        if scan.range.is_empty() {
            return Ok(Box::new(std::iter::empty()));
        }
        let newest = snapshot.scan(Space::KeyValue, &Scan { limit: usize::MAX, ..scan.clone() }, snapshot.version())?;
        let newest = newest.map(|row| {
            let (key, cell) = row?;
            let cell = (!self.0.contains_key(&*key)).then_some(cell);
            Ok((key, cell))
        });
        let bounds = (Bound::Included(&*scan.range.start), Bound::Excluded(&*scan.range.end));
        let mut earlier: Vec<_> =
            self.0.range::<[u8], _>(bounds).map(|(key, cell)| Ok((Bytes::from(&**key), cell.clone()))).collect();
        if scan.reverse {
            earlier.reverse();
        }
        Ok(Box::new(Merged::new(newest, earlier.into_iter(), scan.reverse).take(scan.limit)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_shrinks_with_the_caches() {
        for (cache_bytes, bytes_max) in [(1 << 20, 8 << 20), (128 << 20, 16 << 20), (4 << 30, 32 << 20)] {
            let history = PairHistory::new(Version(0), cache_bytes);
            let cell = Cell::for_write(Version(0), &vec![0; 1 << 20]);
            for version in 1..=40 {
                history.record(vec![ReplacedPair {
                    end: Version(version),
                    key: Key::from([1]),
                    cell: Some(cell.clone()),
                }]);
            }
            assert!((bytes_max - (1 << 20)..=bytes_max).contains(&history.bytes()), "{}", history.bytes());
        }
    }
}
