//! The state that outlives an attempt: the deadline, the backoff, and the place in the leader's retry queue.

use super::options::RetryLimit;
use super::{OnUnknownOutcome, OpenTransaction, TransactOptions, begin, submit};
use std::time::Duration;
use vivarium_consensus::{CommitOptions, CommitOutcome, Consistency, Error, IdempotencyKey, Node, RetryTicket};
use vivarium_storage::runtime::{self, BoxFuture, Instant};

/// Attempts without backoff: a conflicting transaction has already waited in the leader's queue.
const ATTEMPTS_AT_ONCE: u32 = 4;
/// The limit of the first backoff, which doubles with each attempt. The wait is a random fraction of the limit.
const BACKOFF_MICROS: u64 = 500;
/// The longest wait before any attempt.
const BACKOFF_MICROS_MAX: u64 = 100_000;
/// The answer that [`OnUnknownOutcome::Resolve`] stores under its idempotency key.
const COMMITTED: [u8; 1] = [1];

/// The retry state of one unit of work. Its retries keep their place in the leader's queue.
#[derive(Default)]
pub struct Attempts {
    pub(crate) ticket: RetryTicket,
    failed: u32,
}

/// Why a body runs again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryCause {
    /// It conflicted with another commit.
    Conflict,
    /// The node reopened its store.
    Reopened,
    /// Its commit may have succeeded.
    UnknownOutcome,
    /// It was refused at a snapshot that may have been stale.
    StaleRefusal,
}

/// The attempts of one transaction.
pub(crate) struct Retry<'a> {
    node: &'a Node,
    pub(crate) options: TransactOptions,
    attempts: Attempts,
    /// Of the current attempt.
    pub(crate) deadline: Instant,
    pub(crate) cause: Option<RetryCause>,
    /// The last attempt has conflicted and waited for its turn, and so for the commit that it conflicted with.
    has_turn: bool,
}

impl Attempts {
    /// See [`RetryTicket::leave_row`].
    pub fn leave_row(&mut self) {
        self.ticket.leave_row();
    }

    pub(crate) async fn pause(&mut self, node: &Node) {
        self.failed += 1;
        let Some(doublings) = self.failed.checked_sub(ATTEMPTS_AT_ONCE) else { return };
        let longest = (BACKOFF_MICROS << doublings.min(16)).min(BACKOFF_MICROS_MAX);
        runtime::sleep(Duration::from_micros(node.runtime().random() % longest)).await;
    }
}

impl<'a> Retry<'a> {
    pub(crate) fn new(node: &'a Node, options: TransactOptions) -> Retry<'a> {
        let deadline = match options.limit {
            RetryLimit::Deadline(deadline) => deadline,
            RetryLimit::Attempts { timeout, .. } => runtime::now() + timeout,
        };
        Retry { node, options, attempts: Attempts::default(), deadline, cause: None, has_turn: false }
    }

    /// Where the next attempt begins. A strong read would keep all that wait behind it for a round trip to the leader.
    pub(crate) fn next_snapshot(&mut self) -> Consistency {
        // An attempt that is refused at a local snapshot is repeated, which a limit on attempts would count.
        let is_local = std::mem::take(&mut self.has_turn) && matches!(self.options.limit, RetryLimit::Deadline(_));
        if is_local { Consistency::Stale } else { Consistency::Strong }
    }

    /// Commits a transaction that needs no further checks.
    #[expect(clippy::disallowed_methods, reason = "its callers are restricted too")]
    pub(crate) async fn submit(
        &mut self,
        transaction: OpenTransaction,
        commit: CommitOptions,
    ) -> Result<CommitOutcome, Error> {
        let is_empty = transaction.is_read_only() && commit.idempotency.is_none();
        if is_empty && !transaction.is_newest() {
            // Its snapshot may be stale, and an empty commit validates nothing.
            return Err(Error::Conflict);
        }
        if is_empty || self.options.is_dry_run {
            return Ok(CommitOutcome { version: transaction.version(), answer: commit.answer });
        }
        let ticket = self.options.is_queued.then_some(&mut self.attempts.ticket);
        if self.options.on_unknown_outcome != OnUnknownOutcome::Resolve || commit.idempotency.is_some() {
            let outcome = submit(transaction, commit, ticket, self.deadline).await;
            self.has_turn = self.options.is_queued && matches!(outcome, Err(Error::Conflict));
            return outcome;
        }
        let runtime = self.node.runtime();
        let key = IdempotencyKey([runtime.random().to_be_bytes(), runtime.random().to_be_bytes()].concat());
        let commit = CommitOptions { idempotency: Some(key.clone()), answer: COMMITTED.to_vec() };
        match submit(transaction, commit, ticket, self.deadline).await {
            Err(Error::Conflict) => match self.settle(key).await {
                Ok(outcome) if outcome.answer == COMMITTED => Ok(outcome),
                Ok(_) => Err(Error::Conflict),
                Err(_) => Err(Error::UnknownOutcome),
            },
            outcome => outcome,
        }
    }

    /// Waits until the next attempt may begin.
    ///
    /// # Errors
    /// `error`, if it cannot be retried or the limit is reached.
    pub(crate) fn after_error(&mut self, error: Error) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let cause = match error {
                Error::Conflict => RetryCause::Conflict,
                Error::Reopened if !self.options.is_nested => RetryCause::Reopened,
                Error::UnknownOutcome if self.options.on_unknown_outcome == OnUnknownOutcome::Retry => {
                    RetryCause::UnknownOutcome
                }
                _ => return Err(error),
            };
            if self.back_off(cause).await { Ok(()) } else { Err(error) }
        })
    }

    /// As [`Retry::after_error`], for a refusal that the newest snapshot has to confirm.
    pub(crate) async fn after_stale_refusal(&mut self) -> Result<(), Error> {
        if self.back_off(RetryCause::StaleRefusal).await { Ok(()) } else { Err(Error::Conflict) }
    }

    /// Returns false if the limit is reached.
    async fn back_off(&mut self, cause: RetryCause) -> bool {
        self.cause = Some(cause);
        self.attempts.pause(self.node).await;
        match self.options.limit {
            RetryLimit::Deadline(deadline) => runtime::now() < deadline,
            RetryLimit::Attempts { count, timeout } => {
                self.deadline = runtime::now() + timeout;
                self.attempts.failed < count
            }
        }
    }

    /// The final outcome under `key` after a conflict: a resent commit can conflict with its own first copy. An empty
    /// commit under the same key either returns that copy's outcome, or keeps it from committing later.
    #[expect(clippy::disallowed_methods, reason = "it writes nothing")]
    async fn settle(&self, key: IdempotencyKey) -> Result<CommitOutcome, Error> {
        while runtime::now() < self.deadline {
            let transaction = begin(self.node, Consistency::Strong, self.deadline).await?;
            let commit = CommitOptions { idempotency: Some(key.clone()), answer: Vec::new() };
            match submit(transaction, commit, Some(&mut RetryTicket::default()), self.deadline).await {
                Err(Error::Conflict | Error::Reopened) => {}
                outcome => return outcome,
            }
        }
        Err(Error::DeadlineExceeded)
    }
}
