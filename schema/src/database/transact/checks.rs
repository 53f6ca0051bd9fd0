//! The steps before every commit of a user's data: triggers, migrations, the dual write, the reserve and the quota.

use super::Attempt;
use crate::commit::{Attempts, OpenTransaction, Retry, submit};
use crate::database::functions::Reported;
use crate::database::request::execution::Execution;
use crate::database::{Database, schema_change};
use crate::{ApiError, Catalog, TransactionError};
use std::sync::atomic::{AtomicBool, Ordering};
use vivarium_consensus::{CommitOptions, CommitOutcome, Error, Transaction};
use vivarium_storage::Version;
use vivarium_storage::meter;
use vivarium_storage::runtime::{BoxFuture, Instant};

/// What the steps before a commit depend on.
pub(crate) struct WriteChecks<'a> {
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

impl Database {
    /// Checks and commits an interactive transaction, whose client retries it.
    ///
    /// # Errors
    /// Those of triggers; `CHECK_VIOLATION` or `UNIQUE_VIOLATION` if a write does not fit a pending schema; `NOT_FOUND` in a dropped
    /// database; `FORBIDDEN` beyond its quota; `DISK_FULL`; those of [`Transaction::commit`].
    #[expect(clippy::disallowed_methods, reason = "the checks come first")]
    pub(crate) async fn commit(
        &self,
        mut transaction: OpenTransaction,
        checks: WriteChecks<'_>,
        attempts: Option<&mut Attempts>,
        deadline: Instant,
    ) -> Result<Version, TransactionError> {
        meter::guard(before_commit(self, &mut transaction, checks)).await?;
        let ticket = attempts.map(|attempts| &mut attempts.ticket);
        let outcome = submit(transaction, CommitOptions::default(), ticket, deadline).await;
        Ok(outcome.inspect_err(|error| self.counters().count_conflict(error))?.version)
    }
}

impl<'f> Attempt<'f> {
    /// Checks and commits an attempt whose body has succeeded.
    #[expect(clippy::disallowed_methods, reason = "the checks come first")]
    pub(super) fn check_and_commit(
        self,
        retry: &'f mut Retry<'_>,
    ) -> BoxFuture<'f, Result<CommitOutcome, TransactionError>> {
        Box::pin(async move {
            let Attempt {
                database,
                mut transaction,
                schema,
                has_diagnostics,
                dual_write_refused,
                quoted,
                execution,
                commit,
                ..
            } = self;
            let (catalog, has_quota) = (&*schema.catalog, retry.options.has_quota);
            let triggers = (retry.options.has_triggers && !catalog.logic.triggers.is_empty()).then(|| {
                let anonymous = || Box::new(Execution::anonymous(database, schema.clone(), retry.deadline));
                (execution.unwrap_or_else(anonymous), Reported::default())
            });
            let checks = WriteChecks { catalog, triggers, has_diagnostics, has_quota, dual_write_refused };
            meter::guard(before_commit(database, &mut transaction, checks)).await?;
            if has_quota && commit.idempotency.is_some() {
                transaction.check_room_for_answer(commit.answer.len()).await.map_err(full_disk_as_refusal)?;
            }
            #[cfg(madsim)]
            database.note_queue_writes(&mut transaction)?;
            let mut commit = database.seal_answer(&transaction, commit)?;
            quoted.append(database.id(), &mut commit.answer);
            Ok(retry.submit(transaction, commit).await?)
        })
    }
}

/// The steps between the last write of a user's data and its commit. They run once per transaction.
fn before_commit<'f>(
    database: &'f Database,
    transaction: &'f mut Transaction,
    checks: WriteChecks<'f>,
) -> BoxFuture<'f, Result<(), TransactionError>> {
    Box::pin(async move {
        if let Some((mut execution, reported)) = checks.triggers {
            execution.fire_triggers(transaction, reported).await?;
        }
        if !checks.catalog.migrations.active().is_empty() {
            schema_change::migrate_writes(database, transaction, checks.catalog).await?;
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
        transaction.check_reserve().await.map_err(full_disk_as_refusal)?;
        database.check_quota(transaction).await
    })
}

/// As a refusal, it is confirmed at the newest snapshot, and yields to an earlier outcome of the request.
fn full_disk_as_refusal(error: Error) -> TransactionError {
    match error {
        Error::DiskFull { .. } => TransactionError::from(error).into_failure().into(),
        _ => error.into(),
    }
}
