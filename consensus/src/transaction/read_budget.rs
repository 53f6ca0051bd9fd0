//! What a transaction reads: bounded as a whole, and in turns with other requests.
//!
//! Reads are piecemeal: between two pieces a transaction looks at its limit and at the clock.

use crate::{Error, Result};
use std::time::Duration;
use vivarium_storage::runtime::{self, Instant, buggify};

/// Keys that are looked up between two looks at the clock. One that is not in memory takes the disk a tenth of a millisecond.
pub(crate) const KEYS_AT_ONCE: usize = 64;
/// Scans that are made between two looks at the clock, and what is read of each before the others had any.
pub(crate) const SCANS_AT_ONCE: usize = 64;
/// Rows that a scan reads between two looks at the clock: to begin one costs as much as some 20 rows.
pub(crate) const ROWS_AT_ONCE: usize = 1_000;
/// Keys that are visited between two looks at the clock: those of rows that lie in order cost little.
pub(crate) const VISITED_AT_ONCE: usize = 5_000;

/// How long a transaction reads before others have their turn. To change turns costs some microseconds.
const TIME_SLICE: Duration = Duration::from_micros(500);

/// The most that a transaction may read.
#[derive(Clone, Copy, Debug)]
pub struct ReadLimit {
    /// Rows of the store: records, entries of indexes and links.
    pub rows_max: u64,
    /// When it has to have read all.
    pub deadline: Instant,
}

/// What a transaction has read so far.
pub(crate) struct ReadBudget {
    rows: u64,
    limit: Option<ReadLimit>,
    slice_start: Instant,
}

impl ReadBudget {
    pub fn new() -> ReadBudget {
        ReadBudget { rows: 0, limit: None, slice_start: runtime::now() }
    }

    pub fn limit(&mut self, limit: ReadLimit) {
        self.limit = Some(limit);
    }

    /// Counts rows that were read, and lets others have their turn when this one is over.
    ///
    /// # Errors
    /// `ReadsTooMuch`, `DeadlineExceeded`.
    pub async fn charge(&mut self, rows: usize) -> Result<()> {
        self.rows += rows as u64;
        let now = runtime::now();
        if let Some(limit) = &self.limit {
            if self.rows > limit.rows_max {
                return Err(Error::ReadsTooMuch { limit: limit.rows_max });
            }
            if now > limit.deadline {
                return Err(Error::DeadlineExceeded);
            }
        }
        // Simulated time stands still while a transaction works.
        if now - self.slice_start >= TIME_SLICE || buggify("buggify: a transaction lets others have their turn") {
            tokio::task::yield_now().await;
            self.slice_start = runtime::now();
        }
        Ok(())
    }
}
