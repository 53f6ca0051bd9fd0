//! Scans: the batches of the source as a stream of rows.

use super::{Env, Stream};
use crate::{Error, Result, Row, Scan, SqlState, Table};

/// The cost of a row or an index entry that a lookup reads, in scanned rows.
const READ_COST: u64 = 2;

impl Env {
    /// Also returns the cost of what the source reads meanwhile.
    pub(super) fn metered<T>(&self, work: impl FnOnce() -> T) -> (T, u64) {
        let before = self.context.source.rows_read();
        (work(), self.context.source.rows_read().saturating_sub(before) * READ_COST)
    }

    pub(super) fn scan(&self, table: &Table, scan: &Scan) -> Result<Stream> {
        let scanned = self.context.source.scan(table, scan)?;
        let (context, width, mut batches, mut batch) =
            (self.context.clone(), scan.columns.len(), scanned.batches, Vec::new().into_iter());
        let mut stream = Stream::from_fn(move || {
            loop {
                match batch.next() {
                    Some(row) if Row::len(&row) == width => return Ok(Some(row)),
                    Some(_) => {
                        return Err(Error::new(
                            SqlState::INTERNAL_ERROR,
                            "a scan returned different columns than requested",
                        ));
                    }
                    None => context.source.check()?,
                }
                let Some(next) = batches.next() else { return Ok(None) };
                batch = next?.into_iter();
            }
        });
        stream.ordered = scanned.ordered;
        Ok(stream)
    }
}
