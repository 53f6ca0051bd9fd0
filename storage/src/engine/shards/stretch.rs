//! The beginning of a range, cut off where a scan would have passed a given number of stored rows.
//!
//! An iterator skips tombstones and invisible history without returning, so only its range can bound that work.

use crate::engine::earlier::{Candidate, HistoryRows, Merged};
use crate::engine::{Scan, ScanRows};
use crate::{KeyRange, Result, Snapshot, Space, Version, key};

/// The first keys of a scan's range.
pub(super) struct Stretch {
    /// The scan of these keys.
    pub scan: Scan,
    /// The keys after them; empty at the end of the range.
    pub rest: KeyRange,
    /// The stored rows that were passed to find its end.
    pub passed: usize,
    /// Its history, for a read of the past.
    history: Option<Vec<Candidate>>,
}

/// How far a [`Stretch`] reaches.
#[derive(Clone, Copy)]
pub(super) struct Reach {
    /// Rows of the newest table, dead ones included, and as many of its history.
    pub rows: usize,
    /// A table with fewer dead rows is not searched for them.
    pub dead_rows_min: usize,
}

impl Stretch {
    /// The first stretch of a scan as of `at`. It has at least one stored key, unless it is the last.
    pub fn first(snapshot: &Snapshot, space: Space, scan: &Scan, at: Version, reach: Reach) -> Result<Stretch> {
        let (start, end) = snapshot.gaps.trim(space, (&scan.range.start, &scan.range.end), at);
        let whole = KeyRange { start: start.into(), end: end.max(start).into() };
        let (tables, reverse) = (&snapshot.engine.tables, scan.reverse);
        let (mut range, mut passed, mut history) = (whole.clone(), 0, None);
        if tables.traffic(space.newest()).dead_rows >= reach.dead_rows_min as u64 {
            let stored = tables.stored_rows(space.newest(), &range, reverse, reach.rows)?;
            passed += stored.total();
            stored.last.iter().for_each(|last| end_at(&mut range, last, scan));
        }
        if space.history().is_some() && at < snapshot.version() && !range.is_empty() {
            let mut candidates: Vec<Candidate> = Vec::new();
            for candidate in HistoryRows::new(snapshot, space, range.clone(), reverse, at) {
                let (key, cell) = candidate?;
                // The rows of one key stay together.
                if candidates.len() >= reach.rows
                    && let Some(Ok((last, _))) = candidates.last()
                    && *last != key
                {
                    end_at(&mut range, last, scan);
                    break;
                }
                candidates.push(Ok((key, cell)));
            }
            passed += candidates.len();
            history = Some(candidates);
        }
        let rest = match reverse {
            false => KeyRange { start: range.end.clone(), end: whole.end },
            true => KeyRange { start: whole.start, end: range.start.clone() },
        };
        Ok(Stretch { scan: Scan { range, reverse, limit: scan.limit }, rest, passed, history })
    }

    /// Its rows as of `at`, the version that it was made for.
    pub fn rows<'a>(&mut self, snapshot: &'a Snapshot, space: Space, at: Version) -> Result<ScanRows<'a>> {
        // A gap may have moved an empty range into the next collection or index, whose retention is another one.
        if self.scan.range.is_empty() {
            return Ok(Box::new(std::iter::empty()));
        }
        let Some(history) = self.history.take() else { return snapshot.scan(space, &self.scan, at) };
        let newest = snapshot.newest_rows(space, &self.scan.range, self.scan.reverse, at);
        let newest = newest.map(move |row| row.map(|(key, cell)| (key, (cell.version <= at).then_some(cell))));
        Ok(Box::new(Merged::new(newest, history.into_iter(), self.scan.reverse).take(self.scan.limit)))
    }
}

/// Makes `last` the last key of `range` in the direction of `scan`.
fn end_at(range: &mut KeyRange, last: &[u8], scan: &Scan) {
    match scan.reverse {
        false => range.end = key::successor(last),
        true => range.start = last.into(),
    }
}
