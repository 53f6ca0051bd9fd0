//! The newest rows of a range, past its gaps, and samples of such scans from which the compactor learns what they waste.

use super::Space;
use super::fjall::{Bytes, RowVisitor, Rows, Table};
use super::gaps::Bounds;
use super::snapshot::Snapshot;
use crate::{Key, KeyRange, Result, Version, key};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

/// The scans of a table that are sampled between two looks of the compactor.
const SAMPLES_MAX: u64 = 8;
/// The rows of a scan that its sample covers.
const SAMPLE_ROWS_MAX: u64 = 1_024;
/// Scans of a table with fewer dead rows are not sampled.
const DEAD_ROWS_MIN: u64 = 256;

/// An iterator over the newest rows of a range, in one direction.
pub(super) struct LiveRows<'a> {
    snapshot: &'a Snapshot,
    space: Space,
    reverse: bool,
    /// The version whose retirements it obeys; `None` if the range has no marker.
    marked_at: Option<Version>,
    /// The rows up to the next gap.
    rows: Rows,
    /// The range from that gap on.
    rest: Option<KeyRange>,
    sampling: Option<Box<Sampling>>,
}

/// The beginning of a scan.
pub(super) struct Sample {
    pub range: KeyRange,
    /// The live rows in `range`.
    pub rows: u64,
    /// The rows that the whole scan returned.
    pub returned: u64,
}

/// A sample, and the last key that it covers, unless that is the whole range.
struct Sampling {
    sample: Sample,
    last: Option<Bytes>,
}

/// The scans of each table since the compactor last looked.
#[derive(Default)]
pub(super) struct ScanSamples([(AtomicU64, Mutex<Vec<Sample>>); Table::ALL.len()]);

impl ScanSamples {
    /// The number of scans, and the samples among them that have ended.
    pub fn take(&self, table: Table) -> (u64, Vec<Sample>) {
        let (scans, samples) = &self.0[table as usize];
        (scans.swap(0, Ordering::Relaxed), std::mem::take(&mut *samples.lock().unwrap_or_else(PoisonError::into_inner)))
    }
}

impl<'a> LiveRows<'a> {
    pub fn new(snapshot: &'a Snapshot, space: Space, bounds: Bounds<'_>, reverse: bool) -> LiveRows<'a> {
        let (engine, table) = (&snapshot.engine, space.newest());
        let owned = |(start, end): Bounds<'_>| KeyRange { start: start.into(), end: end.into() };
        let ((start, end), rest) = snapshot.gaps.split(space, bounds, reverse);
        let is_sampled = engine.tables.traffic(table).dead_rows >= DEAD_ROWS_MIN
            && engine.scan_samples.0[table as usize].0.fetch_add(1, Ordering::Relaxed) < SAMPLES_MAX;
        let sampling = || Sampling { sample: Sample { range: owned((start, end)), rows: 0, returned: 0 }, last: None };
        LiveRows {
            snapshot,
            space,
            reverse,
            marked_at: snapshot.markers.may_cover(space, bounds).then(|| snapshot.version()),
            rows: engine.tables.range(&snapshot.view, table, start, end),
            rest: rest.map(owned),
            sampling: is_sampled.then(|| Box::new(sampling())),
        }
    }

    /// Also returns the rows that were retired after `at`.
    pub fn reading_at(mut self, at: Version) -> LiveRows<'a> {
        self.marked_at = self.marked_at.map(|_| at);
        self
    }

    /// Lends the rows to a visitor in ascending order, until it breaks. That is cheaper than iterating.
    pub fn visit(snapshot: &Snapshot, space: Space, bounds: Bounds<'_>, visit: &mut RowVisitor<'_>) -> Result<()> {
        let rows = LiveRows::new(snapshot, space, bounds, false);
        if rows.sampling.is_some() || rows.marked_at.is_some() {
            for row in rows {
                let (key, value) = row?;
                if visit(&key, &value).is_break() {
                    break;
                }
            }
            return Ok(());
        }
        let mut rest = Some(bounds);
        while let Some((stretch, after)) = rest.map(|rest| snapshot.gaps.split(space, rest, false)) {
            let flow = snapshot.engine.tables.walk(&snapshot.view, space.newest(), stretch, visit)?;
            rest = after.filter(|_| flow.is_continue());
        }
        Ok(())
    }

    fn next_stored(&mut self) -> Option<Result<(Bytes, Bytes)>> {
        loop {
            let row = if self.reverse { self.rows.next_back() } else { self.rows.next() };
            if let Some(sampling) = &mut self.sampling {
                sampling.record(row.as_ref().and_then(|row| row.as_ref().ok()).map(|(key, _)| key));
            }
            if row.is_some() {
                return row;
            }
            let rest = self.rest.take()?;
            let marked_at = self.marked_at;
            *self = LiveRows::new(self.snapshot, self.space, (&rest.start, &rest.end), self.reverse);
            self.marked_at = marked_at;
        }
    }
}

impl Iterator for LiveRows<'_> {
    type Item = Result<(Bytes, Bytes)>;
    fn next(&mut self) -> Option<Self::Item> {
        let Some(at) = self.marked_at else { return self.next_stored() };
        let Snapshot { markers, erasures, .. } = self.snapshot;
        loop {
            match self.next_stored()? {
                Ok((key, row)) if markers.hides(erasures, self.space, &key, &row, at) => {}
                Ok((key, row)) => return Some(markers.fill_row(self.space, &key, row).map(|row| (key, row))),
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

impl Drop for LiveRows<'_> {
    fn drop(&mut self) {
        let Some(sampling) = self.sampling.take() else { return };
        let Sampling { mut sample, last } = *sampling;
        match last {
            Some(last) if self.reverse => sample.range.start = Key::from(&*last),
            Some(last) => sample.range.end = key::successor(&last),
            None => {}
        }
        let (_, samples) = &self.snapshot.engine.scan_samples.0[self.space.newest() as usize];
        samples.lock().unwrap_or_else(PoisonError::into_inner).push(sample);
    }
}

impl Sampling {
    /// Records the next row's key, or the end of the rows.
    fn record(&mut self, key: Option<&Bytes>) {
        self.sample.returned += u64::from(key.is_some());
        if self.sample.rows < SAMPLE_ROWS_MAX {
            self.sample.rows = self.sample.returned;
            self.last = key.cloned();
        }
    }
}
