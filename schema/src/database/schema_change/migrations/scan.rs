//! Runs the newest active export on the records that were written before it became active.
//!
//! Invariant: a batch reads the position, and commits the next one with its writes. So no batch is skipped or committed
//! twice, whoever runs it. The position is the resume point of schema changes, and counts only if it is newer than the
//! catalog and no schema change is pending.

use super::run::Stop;
use crate::catalog::Collection;
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::database::Database;
use crate::database::functions::MigrationFunction;
use crate::database::lock::lock;
use crate::database::schema_change::backfill::{BATCH_TIMEOUT, deadline, occupied_range};
use crate::database::schema_change::catalog_store::{self, ResumePoint};
use crate::database::schema_change::{Error, ProgressReport, SchemaChangeStep, Throttle};
use crate::database::state::size;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, GlobalId, TransactionError};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use vivarium_consensus::{Error as NodeError, RangeCursor};
use vivarium_storage::runtime::{self, buggify, mutant};
use vivarium_storage::{DocumentId, KeyRange, Space, Version, key};

/// A larger batch saves nothing beside the cost of its calls, and conflicts more often.
const ROWS_MAX: usize = 1_024;
/// A batch ends once it has read this many bytes.
const BATCH_BYTES: usize = 1 << 20;
/// Failures in a row that are no fault of a record.
const TRIES_MAX: u32 = 50;
/// A batch waits n times this after the n-th of those.
const PAUSE: Duration = Duration::from_millis(5);
/// A server that migrates at its start shows its progress only in the log.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Scan<'s> {
    pub(super) database: &'s Database,
    pub(super) report: &'s ProgressReport,
    /// That of the migration.
    pub(super) name: &'s str,
    pub(super) collection: &'s Collection,
    /// The commit of the catalog in which the export is the last active one.
    pub(super) activated: Version,
    /// Only for a planted bug.
    pub(super) turn: AtomicBool,
}

/// What has become of a batch.
enum Outcome {
    /// With the number of records up to the position.
    Advanced(u64),
    Finished(u64),
    Superseded,
}

impl Scan<'_> {
    /// Returns the number of records.
    pub(super) async fn finish(&self) -> Result<u64, Stop> {
        let database = self.database;
        let all = key::documents(database.id(), self.collection.id);
        let Some(range) = occupied_range(database.node(), Space::Document, all).await? else { return Ok(0) };
        let of = size::records(database.node(), database.id(), self.collection.id).await?;
        self.report.begin(&self.collection.name, SchemaChangeStep::Fill, 0, of);
        self.log(0);

        let mut throttle = Throttle::new(database.node());
        let mut logged = runtime::now();
        let mut rows_max = ROWS_MAX;
        let mut tries = 0;
        loop {
            let tried = Mutex::new(Vec::new());
            match self.commit_batch(&range, throttle.rows().min(rows_max), &tried).await {
                Ok(Outcome::Superseded) => return Err(Stop::Superseded),
                Ok(Outcome::Finished(records)) => return Ok(records),
                Ok(Outcome::Advanced(_)) if buggify("buggify: a backfill is interrupted after a tiny batch") => {
                    return Err(Stop::Superseded);
                }
                Ok(Outcome::Advanced(records)) => {
                    self.report.begin(&self.collection.name, SchemaChangeStep::Fill, records, of);
                    if logged.elapsed() >= LOG_INTERVAL {
                        self.log(records);
                        logged = runtime::now();
                    }
                    rows_max = ROWS_MAX.min(rows_max * 2);
                    tries = 0;
                    throttle.step(1).await;
                }
                Err(error) => {
                    let ids = std::mem::take(&mut *lock(&tried));
                    rows_max = (ids.len() / 2).max(1);
                    tries += 1;
                    runtime::sleep(self.pause_after(error, &ids, tries)?).await;
                }
            }
        }
    }

    /// `tried` gets the records of the last attempt.
    async fn commit_batch(
        &self,
        range: &KeyRange,
        rows: usize,
        tried: &Mutex<Vec<DocumentId>>,
    ) -> Result<Outcome, TransactionError> {
        // The second attempt has waited for its turn, so that a busy record cannot hold the scan up for good.
        let options = TransactOptions::attempts(2, BATCH_TIMEOUT).on_unknown_outcome(OnUnknownOutcome::Retry);
        self.database
            .transact(options.without_triggers(), |attempt| Box::pin(self.batch(attempt, range, rows, tried)))
            .await
    }

    async fn batch(
        &self,
        attempt: &mut Attempt<'_>,
        range: &KeyRange,
        rows: usize,
        tried: &Mutex<Vec<DocumentId>>,
    ) -> Result<Outcome, TransactionError> {
        let id = self.database.id();
        let schema = attempt.schema.clone();
        let transaction = &mut *attempt.transaction;
        if schema.version != self.activated || catalog_store::pending_version(transaction, id).await?.is_some() {
            return Ok(Outcome::Superseded);
        }

        let stored = catalog_store::resume_point(transaction, id, self.activated).await?;
        let position =
            stored.map_or_else(|| ResumePoint { next: range.start.clone(), ..ResumePoint::default() }, |it| it.0);
        if position.next >= range.end {
            return Ok(Outcome::Finished(position.rows));
        }
        let rest = KeyRange { start: position.next.clone(), end: range.end.clone() };
        let mut cursor = RangeCursor::new(Space::Document, rest).recording_rows().with_bytes_max(BATCH_BYTES);
        let found = cursor.next(transaction, rows).await?.unwrap_or_default();
        let ids = found.iter().map(|(row, _)| key::document_id(row)).collect::<Result<Vec<_>, _>>()?;
        lock(tried).clone_from(&ids);

        // Planted bug: one transaction migrates the records, and the next stores the position.
        let is_second = mutant("migration-position-commits-separately").then(|| self.turn.fetch_not(Relaxed));
        let migration = schema.catalog.migrations.active().len() - 1;
        let function = MigrationFunction::new(self.database, &schema, migration, self.collection.id, deadline());
        if is_second != Some(true) {
            function.with_diagnostics().migrate(transaction, &ids).await?;
        }
        if is_second == Some(false) {
            catalog_store::put_resume_point(transaction, id, &position);
            return Ok(Outcome::Advanced(position.rows));
        }

        let next = cursor.rest().map_or_else(|| range.end.clone(), |rest| rest.start.clone());
        let rows = position.rows + ids.len() as u64;
        catalog_store::put_resume_point(transaction, id, &ResumePoint { rows, next, ..position });
        Ok(Outcome::Advanced(rows))
    }

    /// How long to wait before a smaller batch is tried, after the `tries`-th failure in a row.
    fn pause_after(&self, error: TransactionError, ids: &[DocumentId], tries: u32) -> Result<Duration, Error> {
        let may_retry = tries < TRIES_MAX;
        let failure = match error {
            TransactionError::Consensus(NodeError::Unavailable { retry_after }) if may_retry => return Ok(retry_after),
            TransactionError::Consensus(
                NodeError::Conflict
                | NodeError::UnknownOutcome
                | NodeError::Reopened
                | NodeError::ShardsUnavailable(_)
                | NodeError::DeadlineExceeded,
            ) if may_retry => return Ok(PAUSE * tries),
            TransactionError::Consensus(
                NodeError::TooLarge { .. } | NodeError::HoldsTooMuch | NodeError::ReadsTooMuch { .. },
            ) => error.into_failure(),
            TransactionError::Consensus(error) => return Err(error.into()),
            TransactionError::Failed(busy) if busy.code == Code::Unavailable && may_retry => return Ok(PAUSE * tries),
            TransactionError::Failed(failure) => *failure,
        };
        if ids.len() > 1 { Ok(Duration::ZERO) } else { Err(self.failure(&failure, ids.first())) }
    }

    fn failure(&self, failure: &ApiError, record: Option<&DocumentId>) -> Error {
        let collection = self.collection;
        let record = record.map(|id| format!(" {}", GlobalId { collection: collection.id, document: *id }));
        let stack = failure.extra.iter().filter(|(name, _)| *name == "stack").filter_map(|(_, it)| it.as_array());
        let frames = String::from_iter(stack.flatten().filter_map(|frame| Some(format!("\n  {}", frame.as_str()?))));
        Error::Refused(format!(
            "The migration {} failed at {}{}. {}{frames}",
            self.name,
            collection.name,
            record.unwrap_or_default(),
            failure.message
        ))
    }

    fn log(&self, records: u64) {
        tracing::info!(migration = self.name, collection = self.collection.name, records, "migrating records");
    }
}
