//! Attempts: reads along an optional path, which is probably faster than the plain one and may give up.
//!
//! Invariant: what the plain path answers, an optional one never refuses. An attempt that exceeds a limit gives up, and
//! its reads count against `limits.speculative_rows_max`, as far as that has room.

use super::View;
use crate::{Code, TransactionError};
use vivarium_consensus::Error;
use vivarium_storage::runtime::{buggify, mutant, sometimes};

/// The outcome of a path that may give up.
#[must_use]
pub(crate) enum Tried<T> {
    Done(T),
    GaveUp,
}

/// The reads of one path, from their beginning.
#[must_use]
#[derive(Debug)]
pub struct PathAttempt {
    /// The rows that stay counted as read; `None` for a plain path, whose rows all do.
    rows_kept: Option<u64>,
}

/// The reads of a plain path that is stopped after some rows.
#[must_use]
pub(crate) struct CappedRead {
    attempt: PathAttempt,
    outer_cap: u64,
}

impl<T> Tried<T> {
    /// The result of a path that has no cutoff.
    pub(crate) fn without_cutoff(self) -> T {
        match self {
            Tried::Done(result) => result,
            Tried::GaveUp => unreachable!("a path without a cutoff does not give up"),
        }
    }
}

impl View<'_> {
    /// Begins an optional path; `None` if a test has turned those off.
    pub(crate) fn attempt(&self) -> Option<PathAttempt> {
        self.transaction.allows_attempts().then(|| PathAttempt { rows_kept: Some(self.transaction.rows_read()) })
    }

    /// As [`View::attempt`] for an optional path. For a plain path, the attempt changes no outcome and no count.
    pub(crate) fn attempt_if(&self, is_optional: bool) -> Option<PathAttempt> {
        if is_optional { self.attempt() } else { Some(PathAttempt { rows_kept: None }) }
    }
}

impl CappedRead {
    /// Begins a path that may read so many rows; `None` if a test has turned optional paths off.
    pub(crate) fn begin(view: &mut View<'_>, rows: u64) -> Option<CappedRead> {
        let attempt = view.attempt()?;
        let outer_cap = view.transaction.replace_rows_cap(view.transaction.rows_read() + rows);
        Some(CappedRead { attempt, outer_cap })
    }

    /// Gives up if the path has exceeded its rows, which then count as speculative. Otherwise they count as usual.
    pub(crate) fn finish<T>(
        self,
        view: &mut View<'_>,
        outcome: Result<T, TransactionError>,
    ) -> Result<Tried<T>, TransactionError> {
        view.transaction.replace_rows_cap(self.outer_cap);
        if let Err(TransactionError::Consensus(Error::ReadsTooMuch { .. })) = outcome {
            self.attempt.refund(view);
            return Ok(Tried::GaveUp);
        }
        outcome.map(Tried::Done)
    }
}

impl PathAttempt {
    /// Keeps a row counted as read for each record that the path returns, since any path reads those.
    pub(crate) fn returning(self, records: usize) -> PathAttempt {
        PathAttempt { rows_kept: self.rows_kept.map(|rows| rows + records as u64) }
    }

    /// Ends the attempt with the outcome of its path, which gives up if it has exceeded a limit on rows or on memory.
    pub(crate) fn finish<T>(
        self,
        view: &mut View<'_>,
        outcome: Result<Tried<T>, TransactionError>,
    ) -> Result<Tried<T>, TransactionError> {
        if self.rows_kept.is_none() {
            return outcome;
        }
        let tried = match outcome {
            Ok(_) if buggify("buggify: an optional path exceeds a limit") => Tried::GaveUp,
            Ok(Tried::Done(result)) if mutant("successful-attempt-counts-as-read") => return Ok(Tried::Done(result)),
            Ok(tried) => tried,
            Err(error) if is_limit(&error) => Tried::GaveUp,
            Err(error) => return Err(error),
        };
        if matches!(tried, Tried::GaveUp) {
            sometimes("an optional path gives up");
        }
        self.refund(view);
        Ok(tried)
    }

    /// Counts its reads as speculative. [`PathAttempt::finish`] does that for a path that has an alternative.
    pub(crate) fn refund(self, view: &mut View<'_>) {
        if let Some(rows_kept) = self.rows_kept
            && !mutant("attempt-is-not-refunded")
        {
            view.transaction.count_as_speculative(rows_kept);
        }
    }
}

/// Whether another path may avoid the error.
fn is_limit(error: &TransactionError) -> bool {
    match error {
        TransactionError::Consensus(Error::ReadsTooMuch { .. }) => !mutant("attempt-fails-at-the-row-limit"),
        TransactionError::Consensus(error) => matches!(error, Error::HoldsTooMuch),
        TransactionError::Failed(failure) => {
            failure.code == Code::QueryTooComplex && !mutant("attempt-fails-at-the-memory-limit")
        }
    }
}
