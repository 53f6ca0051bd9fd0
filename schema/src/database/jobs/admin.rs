//! What admins see of a queue, and do to it.

use super::attempt::now;
use super::control::{Control, Pause};
use super::mail::MAIL_LANE;
use super::outlook::QueueSummary;
use super::row::{self, Job, JobState, Place, Work};
use super::selection::JobSelection;
use crate::auth::Scope;
use crate::catalog::{Schedule, Times};
use crate::database::transact::Attempt;
use crate::horizon::hold;
use crate::{Database, Session, TransactionError, counted};
use std::time::Duration;
use vivarium_consensus::Error;
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::runtime::BoxFuture;

/// The rows and the bytes that one commit moves.
const BATCH: usize = 500;
const BATCH_BYTES: usize = 1 << 20;

/// The state of a database's queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobStatus {
    /// Why it stands still.
    pub pause: Option<Pause>,
    /// Jobs, schedules and requests that are due or will be, up to 100,000.
    pub waiting: u64,
    /// Those that were given up, up to 100,000.
    pub failed: u64,
    /// For how long the oldest has been due, with the time of its retries.
    pub lag: Duration,
}

/// One row of the queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobInfo {
    /// A UUID.
    pub id: String,
    /// What it does.
    pub kind: JobKind,
    /// The export, or the destination.
    pub name: String,
    /// By which a call can be replaced or cancelled.
    pub key: Option<String>,
    /// The argument; the method, the path and the body; the cron line with its zone; or the kind and the recipient.
    pub detail: String,
    /// Its attempts so far.
    pub attempts: u32,
    /// Whether it is a request with the option `attempts`.
    pub has_attempts_max: bool,
    /// Whether it is a request whose last attempt has no outcome yet.
    pub is_in_flight: bool,
    /// When it was added, in microseconds since 1970.
    pub created_micros: i64,
    /// When it is due, or was given up.
    pub due_micros: i64,
    /// Whether it is due at the date that `tx.later` was given, and not after a delay.
    pub has_date: bool,
    /// Why its last attempt failed.
    pub error: Option<String>,
}

/// The kinds of job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobKind {
    /// `tx.later`, or a `then` that has failed.
    Call,
    /// The next run of a `@schedule`.
    Schedule,
    /// `tx.send`, or an account email.
    Delivery,
    /// A call or a request whose master key this node lacks. Only its id, its due time and the destination of a waiting
    /// request are known.
    Unreadable,
}

/// What an admin does to jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobAction {
    /// See [`Database::retry_jobs`]. Unreadable jobs stay as they are, and are not counted.
    Retry,
    /// See [`Database::drop_jobs`].
    Drop,
}

impl Database {
    /// The state of its queue in this node's newest snapshot.
    ///
    /// # Errors
    /// Node errors.
    pub fn job_status(&self) -> BoxFuture<'_, Result<JobStatus, TransactionError>> {
        Box::pin(async move { Ok(QueueSummary::read(self, self.id()).await?.status(self.node())) })
    }

    /// At most `limit` jobs: those that are due first, or those that were given up last.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller is an admin; node errors.
    pub fn jobs<'f>(
        &'f self,
        session: &'f Session,
        state: JobState,
        limit: usize,
    ) -> BoxFuture<'f, Result<Vec<JobInfo>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.begin_admin_read(session, Scope::Database).await?;
            attempt.transaction.read_only();
            let mut places = row::places(&mut attempt.transaction, state.range(self.id()), usize::MAX).await?;
            places.sort_by_key(|place| if state == JobState::Waiting { place.time_micros } else { -place.time_micros });
            let mut jobs = Vec::new();
            for place in places.into_iter().take(limit) {
                match place.open(&mut attempt.transaction, self.id(), &attempt.catalog.logic) {
                    Err(Error::KeyMissing(master)) => jobs.push(JobInfo::unreadable(place, master)),
                    opened => jobs.extend(opened?.map(|job| JobInfo::of(&place, job))),
                }
            }
            Ok(jobs)
        })
    }

    /// Makes jobs due now, with three more days of retries: these, or else all that were given up. Returns their number.
    /// A waiting request with the option `attempts` keeps its count, and stays as it is if it has had them all.
    ///
    /// # Errors
    /// `NOT_FOUND` for an unknown id, before anything is changed; as [`Database::jobs`].
    pub fn retry_jobs<'f>(
        &'f self,
        session: &'f Session,
        ids: Option<&'f [String]>,
    ) -> BoxFuture<'f, Result<u64, TransactionError>> {
        self.change_jobs(session, JobSelection::of(ids), JobAction::Retry)
    }

    /// Deletes jobs: these, or else all that were given up. A schedule skips one run. Returns their number.
    ///
    /// # Errors
    /// As [`Database::retry_jobs`].
    pub fn drop_jobs<'f>(
        &'f self,
        session: &'f Session,
        ids: Option<&'f [String]>,
    ) -> BoxFuture<'f, Result<u64, TransactionError>> {
        self.change_jobs(session, JobSelection::of(ids), JobAction::Drop)
    }

    /// Retries or deletes a selection of jobs. Returns their number.
    ///
    /// # Errors
    /// As [`Database::retry_jobs`]; `KeyMissing` for all unreadable jobs, while a collection is sealed under that key.
    pub fn change_jobs<'f>(
        &'f self,
        session: &'f Session,
        selection: JobSelection<'f>,
        action: JobAction,
    ) -> BoxFuture<'f, Result<u64, TransactionError>> {
        Box::pin(async move {
            let (places, mut changed) = (self.find_jobs(session, selection).await?, 0);
            let mut rest = &places[..];
            while !rest.is_empty() {
                let batch = self.transact(self.control_options().without_quota(), move |attempt| {
                    Box::pin(async move {
                        attempt.require_admin(session, Scope::Database).await?;
                        change_batch(attempt, rest, action)
                    })
                });
                let (visited, found) = batch.await?;
                (rest, changed) = (&rest[visited..], changed + found as u64);
            }
            Ok(changed)
        })
    }

    /// Starts no further job or request. Returns false if the queue was paused already.
    ///
    /// # Errors
    /// As [`Database::jobs`].
    pub fn pause_jobs<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Box::pin(self.set_pause(session, Some(Pause::ByAdmin)))
    }

    /// Ends the pause of an admin or a restore, and a restore's hold on expired data. Returns false if there was none.
    ///
    /// # Errors
    /// As [`Database::jobs`].
    pub fn resume_jobs<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Box::pin(self.set_pause(session, None))
    }

    async fn set_pause(&self, session: &Session, new: Option<Pause>) -> Result<bool, TransactionError> {
        let changed = self.transact(self.control_options().without_quota(), |attempt| {
            Box::pin(async move {
                attempt.require_admin(session, Scope::Database).await?;
                let now_micros = now(attempt);
                let ends_hold = new.is_none() && hold::end(&mut attempt.transaction, self.id(), now_micros)?.is_some();
                if ends_hold {
                    hold::release(&mut attempt.transaction, self.id());
                }

                if Control::pause(self, &mut attempt.transaction)?.is_some() == new.is_some() {
                    return if ends_hold { attempt.audit("jobs.resume", "").map(|()| true) } else { Ok(false) };
                }
                Control::write((self.node(), self.id()), &mut attempt.transaction, new);
                attempt.audit(if new.is_some() { "jobs.pause" } else { "jobs.resume" }, "").map(|()| true)
            })
        });
        changed.await
    }
}

/// Changes the first of these rows. Returns how many it has looked for, and how many of them it has found.
fn change_batch(
    attempt: &mut Attempt<'_>,
    places: &[Place],
    action: JobAction,
) -> Result<(usize, usize), TransactionError> {
    let (database, now, transaction) = (attempt.database.id(), now(attempt), &mut *attempt.transaction);
    let (mut visited, mut found, mut bytes) = (0, 0, 0);
    for place in places.iter().take(BATCH) {
        if bytes >= BATCH_BYTES {
            break;
        }
        visited += 1;
        let mut job = match (place.open(transaction, database, &attempt.catalog.logic), action) {
            (Ok(Some(job)), _) => job,
            (Ok(None), _) | (Err(Error::KeyMissing(_)), JobAction::Retry) => continue,
            (Err(Error::KeyMissing(_)), JobAction::Drop) => {
                place.delete(transaction, database);
                found += 1;
                continue;
            }
            (Err(error), _) => return Err(error.into()),
        };
        let is_waiting = place.state == JobState::Waiting;
        // Its last attempt may still be answered.
        if action == JobAction::Retry && is_waiting && job.is_spent() {
            continue;
        }
        place.delete(transaction, database);
        (found, bytes) = (found + 1, bytes + job.work.payload_bytes());
        match (action, &job.work) {
            // It is still the run of its time.
            (JobAction::Retry, Work::Schedule(_)) if job.attempts > 0 => {
                drop(Job { attempts: 0, ..job }.put_waiting(transaction, database, place.id, now))
            }
            (JobAction::Retry, _) => {
                job.end_attempt();
                let attempts = if is_waiting && job.has_attempts_max() { job.attempts } else { 0 };
                let job = Job { since_micros: now, local_seconds: None, attempts, ..job };
                job.put_waiting(transaction, database, place.id, now);
            }
            (JobAction::Drop, Work::Schedule(schedule)) if attempt.catalog.logic.schedules.contains(schedule) => {
                job.done.add(schedule, job.since_micros);
                job.next_run(schedule, now).put_run(transaction, database, place.id);
            }
            (JobAction::Drop, _) => {
                let error = Some("An admin has dropped the request.".to_owned());
                Job { error, ..job }.queue_give_up(transaction, database, place.id, now);
            }
        }
    }
    let detail = if let [only] = places { row::id_text(only.id) } else { counted(found, "job").to_string() };
    attempt.audit(if matches!(action, JobAction::Retry) { "jobs.retry" } else { "jobs.drop" }, &detail)?;
    Ok((visited, found))
}

impl JobInfo {
    fn unreadable(place: Place, master: Fingerprint) -> JobInfo {
        let error = format!(
            "It is encrypted under the master key {master}, which this node is missing. Put that key back, or run \
             `vivarium jobs drop --unreadable`."
        );
        JobInfo {
            id: row::id_text(place.id),
            kind: JobKind::Unreadable,
            name: place.lane,
            key: None,
            detail: String::new(),
            attempts: 0,
            has_attempts_max: false,
            is_in_flight: false,
            created_micros: place.time_micros,
            due_micros: place.time_micros,
            has_date: false,
            error: Some(error),
        }
    }

    pub(super) fn of(place: &Place, job: Job) -> JobInfo {
        let has_attempts_max = job.has_attempts_max();
        let is_in_flight = job.is_in_flight();
        let Job { work, created_micros, attempts, error, key, at_micros, .. } = job;
        let (kind, name, detail) = match work {
            Work::Call { run, argument } => (JobKind::Call, run, argument),
            Work::Schedule(Schedule { run, times: Times::Cron { cron, time_zone } }) => {
                (JobKind::Schedule, run, format!("{cron} in {time_zone}"))
            }
            Work::Schedule(schedule) => (JobKind::Schedule, schedule.run, String::new()),
            Work::Mail { order, .. } => {
                (JobKind::Delivery, MAIL_LANE.to_owned(), format!("{} to {}", order.kind_name(), order.recipient()))
            }
            Work::Delivery { request, .. } => {
                let parts = [request.method, request.path, request.body.unwrap_or_default()];
                (
                    JobKind::Delivery,
                    request.destination,
                    Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join(" "),
                )
            }
        };
        JobInfo {
            id: row::id_text(place.id),
            kind,
            name,
            key,
            detail,
            attempts,
            has_attempts_max,
            is_in_flight,
            created_micros,
            due_micros: place.time_micros,
            has_date: at_micros == Some(place.time_micros),
            error,
        }
    }
}
