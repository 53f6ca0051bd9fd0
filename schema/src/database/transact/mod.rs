//! The one way to commit: runs a body in a transaction, checks and commits its writes, and retries.
//!
//! Invariant: only `commit.rs` owns a transaction that can commit. All other code holds an [`OpenTransaction`].
//! A body may run several times, so it must have no effect outside its transaction. Dropping the future stops the
//! retries; a commit that was already submitted may still succeed.

mod answer;
mod attempt;
mod commit;
mod options;
mod retry;
#[cfg(test)]
mod tests;

pub(super) use attempt::Attempt;
pub(crate) use attempt::InternalAttempt;
pub(crate) use commit::{OpenTransaction, begin};
pub(super) use commit::{WriteChecks, commit_internal};
pub(crate) use options::{OnUnknownOutcome, TransactOptions};
pub use retry::Attempts;
pub(super) use retry::RetryCause;

use super::Database;
use crate::TransactionError;
use retry::Retry;
use vivarium_consensus::{CommitOutcome, Consistency, Error, Node};
use vivarium_storage::runtime::{BoxFuture, mutant};

/// How a client's request ended.
pub(super) enum Committed<T> {
    /// The body's value, and the outcome of its commit. With an idempotency key, the outcome is that of the first
    /// commit under the key, which may be a concurrent duplicate's.
    Now(T, CommitOutcome),
    /// An earlier request with the same idempotency key has committed. Nothing was written.
    Earlier(CommitOutcome),
}

impl Database {
    /// Runs `body` at the newest snapshot and commits its writes, after the triggers, the dual write and the quota check. Retries
    /// after a conflict. If `body` fails, nothing is written.
    ///
    /// # Errors
    /// Those of `body` and of [`Database::commit`]; `NOT_FOUND` in a dropped database.
    pub(super) async fn transact<'a, T>(
        &'a self,
        options: TransactOptions,
        body: impl for<'t> Fn(&'t mut Attempt<'a>) -> BoxFuture<'t, Result<T, TransactionError>>,
    ) -> Result<T, TransactionError> {
        match self.transact_request(options, None, body).await? {
            Committed::Now(value, _) => Ok(value),
            Committed::Earlier(_) => unreachable!("a body that uses an idempotency key runs in transact_request"),
        }
    }

    /// As [`Database::transact`], for a client's request: `body` may call [`Attempt::use_key`], and the `first`
    /// attempt may have begun already, even at a stale snapshot.
    ///
    /// # Errors
    /// As [`Database::transact`].
    pub(super) async fn transact_request<'a, T>(
        &'a self,
        options: TransactOptions,
        mut first: Option<Attempt<'a>>,
        body: impl for<'t> Fn(&'t mut Attempt<'a>) -> BoxFuture<'t, Result<T, TransactionError>>,
    ) -> Result<Committed<T>, TransactionError> {
        let mut retry = Retry::new(self.node(), options);
        loop {
            let mut attempt = match first.take() {
                Some(attempt) => attempt,
                None => Attempt::begin(self, retry.deadline).await?,
            };
            attempt.retry_cause = retry.cause;
            let result = body(&mut attempt).await;
            if let Some(earlier) = attempt.earlier.take() {
                return Ok(Committed::Earlier(self.open_answer(attempt.commit.idempotency.as_ref(), earlier)?));
            }
            let (is_newest, key) = (attempt.transaction.is_newest(), attempt.commit.idempotency.clone());
            let abort = match result {
                Ok(value) => match retry.commit(attempt).await {
                    Ok(outcome) => return Ok(Committed::Now(value, self.open_answer(key.as_ref(), outcome)?)),
                    Err(abort) => abort,
                },
                Err(abort) => {
                    // Planted bug: the writes of a failed body are committed.
                    if mutant("failed-mutation-keeps-writes") {
                        let _ = commit_internal(attempt.transaction, retry.deadline).await;
                    } else {
                        drop(attempt);
                    }
                    abort
                }
            };
            match abort {
                TransactionError::Consensus(error) => {
                    self.counters().count_conflict(&error);
                    retry.after_error(error).await?
                }
                // A body that fails at an older snapshot may succeed at the newest.
                TransactionError::Failed(_) if !is_newest && !mutant("mutation-fails-on-stale-snapshot") => {
                    retry.after_stale_refusal().await?
                }
                // The violation may come from a duplicate of this request that has committed meanwhile.
                TransactionError::Failed(_) => {
                    let Some(key) = key else { return Err(abort) };
                    let earlier = self.node().outcome(&key, retry.deadline).await?.ok_or(abort)?;
                    return Ok(Committed::Earlier(self.open_answer(Some(&key), earlier)?));
                }
            }
            self.counters().count_retry();
        }
    }
}

/// As [`Database::transact`], but **without the dual write and the quota**. Only for writes that are no changes of a
/// user's data: catalogs, sequences, and the removal of rows that are already invisible.
///
/// # Errors
/// Those of `body` and of the node.
pub(crate) async fn transact_internal<'a, T>(
    node: &'a Node,
    options: TransactOptions,
    body: impl for<'t> Fn(&'t mut InternalAttempt<'a>) -> BoxFuture<'t, Result<T, Error>>,
) -> Result<T, Error> {
    let mut retry = Retry::new(node, options);
    loop {
        let mut attempt =
            InternalAttempt { node, transaction: begin(node, Consistency::Strong, retry.deadline).await? };
        let error = match body(&mut attempt).await {
            Ok(value) => match retry.submit(attempt.transaction, Default::default()).await {
                Ok(_) => return Ok(value),
                Err(error) => error,
            },
            Err(error) => {
                drop(attempt);
                error
            }
        };
        retry.after_error(error).await?;
    }
}
