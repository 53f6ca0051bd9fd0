//! Runs many scans of one space on as few iterators as possible, as when fetching the children of many parents.
//!
//! Creating an iterator costs as much as about 20 rows, so short gaps between ranges are skipped row by row.

use super::fjall::Bytes;
use super::live_rows::LiveRows;
use super::snapshot::Snapshot;
use super::{Cell, Scan, Space};
use crate::{KeyRange, Result, Version};

/// Rows to skip before seeking instead. Halved whenever skipping fails to reach the next range.
const SKIP_MAX: usize = 16;

impl Snapshot {
    /// The rows of each scan as of version `at`. Ranges that lie close together are fetched fastest.
    ///
    /// # Errors
    /// As [`Snapshot::get_many`].
    pub fn scan_many(&self, space: Space, scans: &[Scan], at: Version) -> Result<Vec<Vec<(Bytes, Cell)>>> {
        if space != Space::Index || !self.holdings.is_complete() {
            return self.scan_tables(space, scans, at);
        }
        let cached = self.cached_scans(space, scans, at);
        let read = self.scan_tables(space, &cached.missing(), at)?;
        Ok(cached.complete(read))
    }

    fn scan_tables(&self, space: Space, scans: &[Scan], at: Version) -> Result<Vec<Vec<(Bytes, Cell)>>> {
        // The store's internal rows precede those of the meta space.
        let newest = space != Space::Meta && (at >= self.version() || space.history().is_none());
        let order = if newest && scans.len() > 1 { disjoint(scans) } else { None };
        let Some(order) = order else {
            return scans.iter().map(|scan| self.scan(space, scan, at)?.collect()).collect();
        };
        self.check(space, &[], at)?;
        let reverse = scans[order[0]].reverse;
        let last = &scans[order[order.len() - 1]].range;
        let mut walk = RangeCursor {
            snapshot: self,
            space,
            reverse,
            edge: last,
            rows: None,
            lookahead: None,
            finished: false,
            skip_budget: SKIP_MAX,
        };
        let mut found: Vec<Vec<(Bytes, Cell)>> = vec![Vec::new(); scans.len()];
        for nth in order {
            walk.take(&scans[nth], &mut found[nth])?;
        }
        Ok(found)
    }
}

/// The order in which to visit scans of one direction; `None` if ranges overlap.
fn disjoint(scans: &[Scan]) -> Option<Vec<usize>> {
    let reverse = scans[0].reverse;
    let mut order: Vec<usize> = (0..scans.len()).filter(|nth| !scans[*nth].range.is_empty()).collect();
    order.sort_by(|one, other| scans[*one].range.start.cmp(&scans[*other].range.start));
    let apart = order.windows(2).all(|pair| scans[pair[0]].range.end <= scans[pair[1]].range.start);
    if order.is_empty() || !apart || scans.iter().any(|scan| scan.reverse != reverse) {
        return None;
    }
    if reverse {
        order.reverse();
    }
    Some(order)
}

/// A single pass over a table, from the first range to the last.
struct RangeCursor<'a> {
    snapshot: &'a Snapshot,
    space: Space,
    reverse: bool,
    /// The range that comes last.
    edge: &'a KeyRange,
    rows: Option<LiveRows<'a>>,
    /// A row that was read ahead and belongs to no range yet.
    lookahead: Option<(Bytes, Bytes)>,
    /// No rows remain before the end of the last range.
    finished: bool,
    /// Rows that may be skipped to reach the next range.
    skip_budget: usize,
}

impl RangeCursor<'_> {
    fn take(&mut self, scan: &Scan, found: &mut Vec<(Bytes, Cell)>) -> Result<()> {
        let mut skipped = 0;
        while found.len() < scan.limit {
            let Some((key, row)) = self.next(&scan.range)? else { return Ok(()) };
            let (before, within) = match self.reverse {
                false => (*key < *scan.range.start, *key < *scan.range.end),
                true => (*key >= *scan.range.end, *key >= *scan.range.start),
            };
            if before {
                skipped += 1;
                if skipped > self.skip_budget {
                    self.rows = None;
                    self.skip_budget /= 2;
                }
            } else if within {
                if (1..=self.skip_budget).contains(&skipped) {
                    self.skip_budget = SKIP_MAX;
                }
                found.push((key, Cell::decode(&row)?));
            } else {
                self.lookahead = Some((key, row));
                return Ok(());
            }
        }
        Ok(())
    }
    /// The next row; the first of `range` when there is no iterator.
    fn next(&mut self, range: &KeyRange) -> Result<Option<(Bytes, Bytes)>> {
        if let Some(lookahead) = self.lookahead.take() {
            return Ok(Some(lookahead));
        }
        if self.finished {
            return Ok(None);
        }
        let (snapshot, space, reverse) = (self.snapshot, self.space, self.reverse);
        let (start, end) = if self.reverse { (&self.edge.start, &range.end) } else { (&range.start, &self.edge.end) };
        let rows = self.rows.get_or_insert_with(|| LiveRows::new(snapshot, space, (start, end), reverse));
        let row = rows.next().transpose()?;
        self.finished = row.is_none();
        Ok(row)
    }
}
