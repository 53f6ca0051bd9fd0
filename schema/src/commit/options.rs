//! The options of a transaction. The defaults are the safe ones, and each exception has a name.

use std::time::Duration;
use vivarium_storage::runtime::Instant;

/// How a transaction is retried and checked.
#[derive(Clone, Copy)]
pub struct TransactOptions {
    pub(super) limit: RetryLimit,
    pub(super) on_unknown_outcome: OnUnknownOutcome,
    pub(super) is_queued: bool,
    pub(super) is_nested: bool,
    pub(super) is_dry_run: bool,
    pub(crate) has_quota: bool,
    pub(crate) has_triggers: bool,
}

/// When retries end.
#[derive(Clone, Copy)]
pub(super) enum RetryLimit {
    /// One deadline for all attempts.
    Deadline(Instant),
    /// Each attempt has its own timeout.
    Attempts { count: u32, timeout: Duration },
}

/// What happens when it is not known whether a commit succeeded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OnUnknownOutcome {
    /// Returns `UnknownOutcome`. The default: the body never takes effect twice.
    Report,
    /// Runs the body again. Only for a body that is safe to commit twice.
    Retry,
    /// Commits under a random idempotency key, so that the node can resend the commit after a leader change. For a
    /// body whose value must not be lost, such as the token of a new API key.
    Resolve,
}

impl TransactOptions {
    /// Retries until `deadline`.
    pub fn until(deadline: Instant) -> TransactOptions {
        TransactOptions::new(RetryLimit::Deadline(deadline))
    }

    /// Makes at most `count` attempts, each with its own `timeout`. For background work, which no client waits for.
    pub fn attempts(count: u32, timeout: Duration) -> TransactOptions {
        TransactOptions::new(RetryLimit::Attempts { count, timeout })
    }

    /// Replaces the default, [`OnUnknownOutcome::Report`].
    pub fn on_unknown_outcome(self, on_unknown_outcome: OnUnknownOutcome) -> TransactOptions {
        TransactOptions { on_unknown_outcome, ..self }
    }

    /// Takes no place in the leader's retry queue.
    pub(crate) fn unqueued(self) -> TransactOptions {
        TransactOptions { is_queued: false, ..self }
    }

    /// The caller holds another transaction. That keeps the node from reopening, so `Reopened` is returned, not retried.
    pub fn nested(self) -> TransactOptions {
        TransactOptions { is_nested: true, ..self }
    }

    /// Runs the body and all checks, but commits nothing.
    pub fn dry_run(self) -> TransactOptions {
        TransactOptions { is_dry_run: true, ..self }
    }

    /// May enlarge a database that has reached its byte quota, and use the reserve of a disk.
    pub fn without_quota(self) -> TransactOptions {
        TransactOptions { has_quota: false, ..self }
    }

    /// Fires no triggers. For writes that copy data or follow the clock, and are no action of the application.
    pub(crate) fn without_triggers(self) -> TransactOptions {
        TransactOptions { has_triggers: false, ..self }
    }

    fn new(limit: RetryLimit) -> TransactOptions {
        TransactOptions {
            limit,
            on_unknown_outcome: OnUnknownOutcome::Report,
            is_queued: true,
            is_nested: false,
            is_dry_run: false,
            has_quota: true,
            has_triggers: true,
        }
    }
}
