//! Counts the records that an operation returns while it runs, and stops it at its limit.
//!
//! Invariant: the count never exceeds the estimate of `cardinality`, so an operation whose estimate is within the limit
//! needs no counter.

use crate::query::read::BATCH;
use crate::{ApiError, Code};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A sum of averages may exceed the whole number that it stands for by this much.
const ROUNDING_ERROR_MAX: f64 = 1e-3;

/// The lowest limit on the cost of an operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CostLimit {
    pub(crate) records_max: u64,
    /// The setting that has this value, for the error.
    pub(crate) setting: &'static str,
}

/// The cost of one execution so far.
#[derive(Debug)]
pub(crate) struct CostCounter {
    limit: CostLimit,
    /// It has a fraction where the elements of a list count as their average.
    records: Mutex<f64>,
}

impl CostCounter {
    pub(crate) fn new(limit: CostLimit) -> CostCounter {
        CostCounter { limit, records: Mutex::new(0.0) }
    }

    /// Counts records that the response gets.
    ///
    /// # Errors
    /// `QUERY_TOO_COMPLEX` once the count exceeds the limit.
    pub(super) fn add(&self, records: f64) -> Result<(), ApiError> {
        *self.records() += records;
        let cost = self.cost();
        let CostLimit { records_max, setting } = self.limit;
        if cost <= records_max {
            return Ok(());
        }
        let message =
            format!("The operation returns more than {records_max} records ({setting}): ask for smaller pages.");
        Err(ApiError::new(Code::QueryTooComplex, message).with("cost", cost).with("limit", records_max))
    }

    pub(super) fn cost(&self) -> u64 {
        (*self.records() - ROUNDING_ERROR_MAX).ceil() as u64
    }

    pub(super) fn reset(&self) {
        *self.records() = 0.0;
    }

    /// How many pages of this size can be read at once. If all are full, they exceed the limit by at most one batch of
    /// records or one page.
    pub(super) fn pages_at_once(&self, page: usize) -> usize {
        let left = usize::try_from(self.limit.records_max.saturating_sub(self.cost())).unwrap_or(usize::MAX);
        left.max(BATCH).checked_div(page).map_or(usize::MAX, |pages| pages.max(1))
    }

    fn records(&self) -> MutexGuard<'_, f64> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
