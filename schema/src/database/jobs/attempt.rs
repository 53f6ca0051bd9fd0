//! One attempt at a call, and what becomes of a job whose attempt has failed.

use super::control::Control;
use super::lineage::Lineage;
use super::parked::is_disk_full;
use super::row::{self, Job, JobState, Place, Work};
use crate::catalog::Schedule;
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::database::TraceContext;
use crate::database::functions::{LogLevel, LogLine, date_time};
use crate::database::request::execution::Execution;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Database, TransactionError};
use serde_json::json;
use std::sync::atomic::Ordering::Relaxed;
use vivarium_consensus::{DiskSpace, Error, Transaction};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{DocumentId, KeyRange};

const SECOND_MICROS: i64 = 1_000_000;
const DAY_MICROS: i64 = 86_400 * SECOND_MICROS;
/// The pause after the first attempt. It doubles with each further one.
pub(super) const BACKOFF_MICROS_MIN: i64 = 10 * SECOND_MICROS;
const BACKOFF_MICROS_MAX: i64 = 3_600 * SECOND_MICROS;
/// An outage over a weekend loses nothing.
const RETRY_MICROS_MAX: i64 = 3 * DAY_MICROS;
pub(super) const FAILED_RETENTION_MICROS: i64 = 14 * DAY_MICROS;
/// Rows that one commit deletes.
const PRUNE_BATCH: usize = 500;

/// How a transaction on the row of a call has ended.
enum Ending {
    Done,
    /// The call is gone, or must not run now.
    Skipped,
    /// The row has the [mark of an attempt](super::unfinished), and the call runs next.
    Marked,
}

/// What becomes of a job whose attempt has failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Retried,
    GivenUp,
    /// The row of its schedule has moved on to the next run, and has the error.
    RunGivenUp,
}

impl Database {
    /// Lets the schedules of all databases of this node run only when an admin retries them. Their own times pass.
    pub fn skip_schedules(&self) {
        self.inner.shared.skips_schedules.store(true, Relaxed);
    }

    /// A retry is for the moment of its request, which is no time of the schedule.
    fn skips_run(&self, schedule: &Schedule, time_micros: i64) -> bool {
        self.inner.shared.skips_schedules.load(Relaxed) && schedule.first_run(time_micros - 1).due_micros == time_micros
    }

    /// Runs the call or the schedule at `place`, if it is still there.
    pub(super) async fn attempt_call(&self, place: &Place) -> Result<(), TransactionError> {
        let (id, is_split) = (&row::id_text(place.id), mutant("job-deleted-in-second-commit"));
        let mut is_marked = false;
        let ended = loop {
            // The row of a schedule whose key is missing does not show its mark.
            let may_mark = !is_marked;
            let called = self.transact(self.job_options(), |attempt| {
                Box::pin(async move {
                    let transaction = &mut *attempt.transaction;
                    if Control::pause(self, transaction)?.is_some() {
                        return Ok(Ending::Skipped);
                    }
                    let fetch = if is_split { Place::open } else { Place::take };
                    let Some(mut job) = fetch(place, transaction, self.id(), &attempt.catalog.logic)? else {
                        return Ok(Ending::Skipped);
                    };
                    if let Some(due) = job.original_due(now(attempt)) {
                        job.reschedule(&mut attempt.transaction, self.id(), place.id, due);
                        return Ok(Ending::Skipped);
                    }
                    self.check_last_attempt(&job)?;
                    check_room_for_retry(&attempt.transaction, &job)?;
                    if may_mark && self.needs_mark(&attempt.transaction, &job) {
                        self.mark_attempt(&mut attempt.transaction, place, job);
                        return Ok(Ending::Marked);
                    }
                    let since_micros = job.since_micros;
                    match job.work {
                        Work::Call { run, argument } => {
                            call(attempt, (id, Lineage::of_job(place.id), job.trace), &run, argument).await?
                        }
                        Work::Schedule(ref schedule) if attempt.catalog.logic.schedules.contains(schedule) => {
                            sometimes("a schedule runs");
                            // Its row only moves, and so makes no room for the writes of the run.
                            attempt.transaction.exempt(place.key(self.id()));
                            let now = now(attempt).max(since_micros);
                            job.done.add(schedule, since_micros);
                            job.next_run(schedule, now).put_run(&mut attempt.transaction, self.id(), place.id);
                            if self.skips_run(schedule, since_micros) {
                                return Ok(Ending::Skipped);
                            }
                            let lineage = Lineage::of_run(&attempt.transaction, self.id(), place.id, &job);
                            let argument = json!({ "time": date_time(since_micros) }).to_string();
                            call(attempt, (id, lineage, None), &schedule.run, argument).await?;
                        }
                        Work::Schedule(_) | Work::Delivery { .. } | Work::Mail { .. } => return Ok(Ending::Skipped),
                    }
                    Ok(Ending::Done)
                })
            });
            let ended = called.await;
            if !matches!(ended, Ok(Ending::Marked)) {
                break ended;
            }
            is_marked = true;
        };
        match ended {
            Ok(_) if is_split => self.remove_job(place).await,
            Ok(ending) => {
                self.counters().jobs_done.fetch_add(matches!(ending, Ending::Done).into(), Relaxed);
                Ok(())
            }
            // It is no failure of the job, whose row stays as it is.
            Err(abort) if is_disk_full(&abort) => Err(abort),
            Err(abort) => self.record_failure(place, None, abort).await.map(drop),
        }
    }

    /// Deletes the row of a job that is done.
    pub(super) async fn remove_job(&self, place: &Place) -> Result<(), TransactionError> {
        let taken = self.transact(self.job_options().without_quota(), |attempt| {
            Box::pin(async move { Ok(place.take(&mut attempt.transaction, self.id(), &attempt.catalog.logic)?) })
        });
        self.counters().jobs_done.fetch_add(taken.await?.is_some().into(), Relaxed);
        Ok(())
    }

    /// Moves a row to its next attempt, or gives it up: for `REJECTED`, after its last attempt, and after three days.
    /// `instead` replaces its work: a request with what its answer has shown, or a new job. `None` if the row is gone.
    pub(super) async fn record_failure(
        &self,
        place: &Place,
        instead: Option<&Work>,
        abort: TransactionError,
    ) -> Result<Option<Fate>, TransactionError> {
        let lacks_room = is_disk_full(&abort) && instead.is_some();
        let failure = abort.into_failure();
        let (is_final, error) = (failure.code == Code::Rejected, &describe(&failure));
        let recorded = self.transact(self.job_options().without_quota(), |attempt| {
            Box::pin(async move {
                let (now, transaction) = (now(attempt), &mut *attempt.transaction);
                let Some(old) = place.take(transaction, self.id(), &attempt.catalog.logic)? else { return Ok(None) };
                let mut job = match instead.cloned() {
                    Some(work) if work.retries().is_some() => Job { work, ..old },
                    Some(work) => Job { trace: old.trace, ..Job::new(work, old.created_micros, now) },
                    None => old,
                };
                // A delivery is counted before it leaves.
                job.attempts += u32::from(!lacks_room && job.work.retries().is_none());
                job.end_attempt();
                job.error = Some(error.clone());
                let name = job.work.name().to_owned();
                let due = if lacks_room { now } else { now + job.retry_micros(place.id) };
                let is_given_up = is_final || job.is_spent() || now - job.since_micros >= RETRY_MICROS_MAX;
                match &job.work {
                    Work::Schedule(schedule) if is_given_up || due >= schedule.next_after(now) => {
                        let error = Some(format!("The run for {} was given up: {error}", job.planned_run()));
                        let next = Job { error, ..job.next_run(schedule, now.max(job.since_micros)) };
                        next.put_run(transaction, self.id(), place.id);
                        return Ok(Some((name, Fate::RunGivenUp)));
                    }
                    _ if is_given_up => {
                        job.queue_give_up(transaction, self.id(), place.id, now);
                        job.put_failed(transaction, self.id(), place.id, now);
                    }
                    _ => drop(job.put_waiting(transaction, self.id(), place.id, due)),
                }
                Ok(Some((name, if is_given_up { Fate::GivenUp } else { Fate::Retried })))
            })
        });
        let Some((name, fate)) = recorded.await? else { return Ok(None) };
        if is_final {
            self.log_rejection(place, &name, error);
        }

        let (database, job, error) = (&self.inner.name, row::id_text(place.id), self.loggable(error));
        match fate {
            Fate::RunGivenUp => {
                self.counters().jobs_given_up.fetch_add(1, Relaxed);
                tracing::warn!(
                    database,
                    job,
                    name,
                    error,
                    "a run of a schedule was given up: see `vivarium jobs list`"
                );
            }
            Fate::GivenUp => {
                self.counters().jobs_given_up.fetch_add(1, Relaxed);
                tracing::warn!(database, job, name, error, "a job was given up: see `vivarium jobs list --failed`");
            }
            Fate::Retried => {
                sometimes("a job is retried");
                self.counters().jobs_retried.fetch_add(1, Relaxed);
                tracing::warn!(database, job, name, error, "a job failed, and will be retried");
            }
        }
        Ok(Some(fate))
    }

    /// A call that ends with `tx.fail` logs nothing, because its client gets the error. A job has no client.
    fn log_rejection(&self, place: &Place, function: &str, error: &str) {
        self.inner.lasting.log.keep(LogLine {
            time_micros: i64::try_from(self.node().runtime().now_micros()).unwrap_or(i64::MAX),
            function: function.to_owned(),
            level: LogLevel::Warn,
            text: format!("The job was rejected, and is not retried: {error}"),
            stack: Vec::new(),
            request_id: row::id_text(place.id),
        });
    }

    /// Deletes jobs that were given up long ago. Returns whether more may be left.
    pub(super) async fn prune_failed_jobs(&self, now: i64) -> Result<bool, TransactionError> {
        let end = Place::failed(now - FAILED_RETENTION_MICROS, DocumentId([0; 16])).key(self.id());
        let range = &KeyRange { end, ..JobState::Failed.range(self.id()) };
        let pruned = self.transact(self.job_options().without_quota(), |attempt| {
            Box::pin(async move {
                let places = row::places(&mut attempt.transaction, range.clone(), PRUNE_BATCH).await?;
                places.iter().for_each(|place| place.delete(&mut attempt.transaction, self.id()));
                Ok(places.len() == PRUNE_BATCH)
            })
        });
        pruned.await
    }

    /// Each body first checks that its row is still there, so it can run again after an unknown outcome.
    pub(super) fn job_options(&self) -> TransactOptions {
        TransactOptions::until(self.default_deadline()).on_unknown_outcome(OnUnknownOutcome::Retry)
    }
}

/// Calls an export for the job `id`. Only admins see its errors.
pub(super) async fn call<'a>(
    attempt: &mut Attempt<'a>,
    (id, lineage, trace): (&'a str, Lineage, Option<Box<TraceContext>>),
    export: &str,
    argument: String,
) -> Result<(), TransactionError> {
    let mut execution =
        Execution::anonymous(attempt.database, attempt.schema.clone(), attempt.database.default_deadline());
    (execution.request_id, execution.has_diagnostics, attempt.has_diagnostics) = (id, true, true);
    (execution.lineage, execution.trace) = (Some(Box::new(lineage)), trace);
    execution.call_writer(&mut attempt.transaction, export, argument).await?;
    attempt.execution = Some(Box::new(execution));
    Ok(())
}

/// Each failed attempt leaves a copy of its row in history, so an exhausted disk allows only the first.
pub(super) fn check_room_for_retry(transaction: &Transaction, job: &Job) -> Result<(), Error> {
    match transaction.fullest_disk() {
        (space @ DiskSpace::Exhausted, node) if job.attempts > 0 => Err(Error::DiskFull { node, space }),
        _ => Ok(()),
    }
}

/// The pause after so many attempts, if that after the first is `first_micros`.
pub(super) fn backoff_micros(first_micros: i64, attempts: u32) -> i64 {
    (first_micros << attempts.saturating_sub(1).min(16)).min(BACKOFF_MICROS_MAX)
}

pub(super) fn now(attempt: &Attempt<'_>) -> i64 {
    i64::try_from(attempt.now).unwrap_or(i64::MAX)
}

/// An error with its innermost frame, outside of packages if it has one there.
fn describe(failure: &ApiError) -> String {
    let stack = failure.extra.iter().find(|(name, _)| *name == "stack");
    let frames = stack.and_then(|(_, frames)| frames.as_array()).into_iter().flatten();
    match frames.filter_map(|frame| frame.as_str()).min_by_key(|frame| frame.contains("node_modules/")) {
        Some(frame) => format!("{} {frame}", failure.message),
        None => failure.message.clone(),
    }
}
