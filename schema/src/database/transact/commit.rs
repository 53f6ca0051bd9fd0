//! The only file of this crate that owns a [`Transaction`] and commits it, and the steps before every commit.
//!
//! `Transaction::commit` takes `self`, and an [`OpenTransaction`] only lends its transaction. `schema/clippy.toml`
//! forbids beginning or committing one elsewhere.

use super::Attempts;
use crate::database::execution::Execution;
use crate::database::functions::Reported;
use crate::database::{Database, schema_change};
use crate::{ApiError, Catalog, TransactionError};
use std::ops::{Deref, DerefMut};
use std::sync::atomic::{AtomicBool, Ordering};
use vivarium_consensus::{CommitOptions, CommitOutcome, Consistency, Error, Node, ReadSet, RetryTicket, Transaction};
use vivarium_storage::Version;
use vivarium_storage::runtime::{BoxFuture, Instant};

/// A transaction that can read and buffer writes, but not commit itself. Dropping it rolls it back.
pub(crate) struct OpenTransaction(Transaction);

/// What the steps before a commit depend on.
pub(in crate::database) struct WriteChecks<'a> {
    /// The catalog of the transaction's snapshot.
    pub catalog: &'a Catalog,
    /// Where the triggers of `catalog` run, and what they have seen so far; `None` if none can fire.
    pub triggers: Option<(Box<Execution<'a>>, Reported)>,
    /// Whether a refusal by the dual write gives its reason, which may quote hidden records.
    pub has_diagnostics: bool,
    pub has_quota: bool,
    /// If present, is set when the dual write refuses the writes.
    pub dual_write_refused: Option<&'a AtomicBool>,
}

/// Begins a transaction.
///
/// # Errors
/// As [`Node::begin`].
#[expect(clippy::disallowed_methods, reason = "the one place that begins a transaction")]
pub(crate) async fn begin(node: &Node, consistency: Consistency, deadline: Instant) -> Result<OpenTransaction, Error> {
    node.begin(consistency, deadline).await.map(OpenTransaction)
}

impl OpenTransaction {
    /// Ends the transaction and returns its recorded reads.
    pub(crate) fn into_reads(self) -> ReadSet {
        self.0.into_reads()
    }
}

impl Deref for OpenTransaction {
    type Target = Transaction;

    fn deref(&self) -> &Transaction {
        &self.0
    }
}

impl DerefMut for OpenTransaction {
    fn deref_mut(&mut self) -> &mut Transaction {
        &mut self.0
    }
}

impl Database {
    /// Checks and commits an interactive transaction, whose client retries it.
    ///
    /// # Errors
    /// Those of triggers; `CHECK_VIOLATION` or `UNIQUE_VIOLATION` if a write does not fit a pending schema; `NOT_FOUND` in a dropped
    /// database; `FORBIDDEN` beyond its quota; `DISK_FULL`; those of [`Transaction::commit`].
    pub(in crate::database) async fn commit(
        &self,
        mut transaction: OpenTransaction,
        checks: WriteChecks<'_>,
        attempts: Option<&mut Attempts>,
        deadline: Instant,
    ) -> Result<Version, TransactionError> {
        before_commit(self, &mut transaction, checks).await?;
        let ticket = attempts.map(|attempts| &mut attempts.ticket);
        let outcome = submit(transaction, CommitOptions::default(), ticket, deadline).await;
        Ok(outcome.inspect_err(|error| self.counters().count_conflict(error))?.version)
    }
}

/// One commit **without the dual write, the quota and retries**. Only for the steps of a schema change that continue
/// with a different transaction after a failure.
///
/// # Errors
/// As [`Transaction::commit`].
pub(in crate::database) async fn commit_internal(transaction: OpenTransaction, deadline: Instant) -> Result<(), Error> {
    submit(transaction, CommitOptions::default(), None, deadline).await.map(drop)
}

/// The steps between the last write of a user's data and its commit. They run once per transaction.
pub(super) fn before_commit<'f>(
    database: &'f Database,
    transaction: &'f mut Transaction,
    checks: WriteChecks<'f>,
) -> BoxFuture<'f, Result<(), TransactionError>> {
    Box::pin(async move {
        if let Some((mut execution, reported)) = checks.triggers {
            execution.fire_triggers(transaction, reported).await?;
        }
        match schema_change::dual_write(database, transaction, checks.catalog).await {
            Err(TransactionError::Failed(failure)) => {
                if let Some(refused) = checks.dual_write_refused {
                    refused.store(true, Ordering::Relaxed);
                }
                let redacted = "The schema is being changed, and this write does not fit the next one.";
                return Err(
                    if checks.has_diagnostics { *failure } else { ApiError::new(failure.code, redacted) }.into()
                );
            }
            migrated => migrated?,
        }
        database.inner.registration.check_live(transaction)?;
        if !checks.has_quota {
            return Ok(());
        }
        match transaction.check_reserve().await {
            // As a refusal, it is confirmed at the newest snapshot, and yields to an earlier outcome of the request.
            Err(full @ Error::DiskFull { .. }) => Err(TransactionError::from(full).into_failure().into()),
            Err(error) => Err(error.into()),
            Ok(()) => database.check_quota(transaction).await,
        }
    })
}

/// Hands a transaction to the leader.
#[expect(clippy::disallowed_methods, reason = "the one place that commits")]
pub(super) fn submit(
    OpenTransaction(transaction): OpenTransaction,
    options: CommitOptions,
    ticket: Option<&mut RetryTicket>,
    deadline: Instant,
) -> BoxFuture<'_, Result<CommitOutcome, Error>> {
    match ticket {
        Some(ticket) => transaction.commit_with_ticket(options, ticket, deadline),
        None => transaction.commit(options, deadline),
    }
}
