//! What a database has done on this node since that has started, for metrics. Counting takes no lock.

use crate::database::Database;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use vivarium_consensus::Error;

/// The counters of one database.
#[derive(Debug, Default)]
pub struct Counters {
    /// Operations and SQL statements that have ended.
    pub operations: AtomicU64,
    /// Those of them with an error.
    pub failures: AtomicU64,
    /// Their total duration.
    pub operation_micros: AtomicU64,
    /// Attempts of transactions that ended in a conflict.
    pub conflicts: AtomicU64,
    /// Attempts that the server began after an earlier one had failed.
    pub retries: AtomicU64,
    /// Calls of the module's exports, in all attempts.
    pub function_calls: AtomicU64,
    /// Those of them that threw or reached a limit. `tx.fail` is no failure.
    pub function_failures: AtomicU64,
    /// Their time in the engine.
    pub function_micros: AtomicU64,
    /// Engines that have run the module's top-level code.
    pub function_loads: AtomicU64,
    /// Actions that have begun.
    pub function_actions: AtomicU64,
    /// Jobs and deliveries that are done.
    pub jobs_done: AtomicU64,
    /// Their attempts that failed, and will be repeated.
    pub jobs_retried: AtomicU64,
    /// Those that were given up.
    pub jobs_given_up: AtomicU64,
    /// Requests for account mails and notices that their hook or destination has accepted.
    pub mails_sent: AtomicU64,
    /// Attempts at those emails that failed, and will be repeated.
    pub mails_retried: AtomicU64,
    /// Account mails and notices that were given up.
    pub mails_given_up: AtomicU64,
}

impl Counters {
    /// Counts an operation that has ended.
    pub fn count_operation(&self, elapsed: Duration, has_failed: bool) {
        self.operations.fetch_add(1, Relaxed);
        self.operation_micros.fetch_add(elapsed.as_micros() as u64, Relaxed);
        if has_failed {
            self.failures.fetch_add(1, Relaxed);
        }
    }

    /// Counts the error of an attempt, if it is a conflict.
    pub(in crate::database) fn count_conflict(&self, error: &Error) {
        if matches!(error, Error::Conflict) {
            self.conflicts.fetch_add(1, Relaxed);
        }
    }

    pub(in crate::database) fn count_retry(&self) {
        self.retries.fetch_add(1, Relaxed);
    }
}

impl Database {
    /// Its counters on this node.
    pub fn counters(&self) -> &Counters {
        &self.inner.lasting.counters
    }
}
