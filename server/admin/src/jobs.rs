//! The queue of jobs and deliveries: its state, its rows, and the commands that pause it, retry and drop.

use super::context::{PAGE_MAX, database_of, session_of};
use super::error::{coded, refused, unexpected_of_node};
use super::page::page;
use async_graphql::{Context, Enum, ID, Object, Result, SimpleObject};
use vivarium_schema::Code;
use vivarium_schema::database::{self, JobAction, JobInfo, JobSelection, JobSet, JobState};

/// The state of a database's jobs and deliveries.
#[derive(SimpleObject)]
pub struct JobStatus {
    /// Why they are paused; null if they are not.
    paused: Option<JobPause>,
    /// Whether they wait until a majority of the voters agrees on the time.
    clocks_disagree: bool,
    /// How many are queued, due or not. The count stops at 100,000.
    waiting: u32,
    /// How many were given up. The count stops at 100,000.
    failed: u32,
    /// For how long the oldest that is due has been waiting.
    lag_seconds: u32,
}

/// Why jobs and deliveries wait.
#[derive(Clone, Copy, PartialEq, Eq, Enum)]
pub enum JobPause {
    /// Until `resumeJobs`.
    ByAdmin,
    /// The database was restored from a backup. Until `resumeJobs`.
    Restored,
    /// The clock jumped. Until it is corrected, or until `confirmClock`.
    ClockJump,
}

/// A call or a request that is still to be made, or was given up.
#[derive(SimpleObject)]
pub struct Job {
    /// A delivery sends it as `Idempotency-Key`.
    id: ID,
    /// Where it comes from.
    kind: JobKind,
    /// The export that it calls, or the destination of its request.
    name: String,
    /// The key by which a function can replace or cancel the call.
    key: Option<String>,
    /// The argument of the call; the method, path and body of the request; or the cron line with its time zone.
    detail: String,
    /// How often it was tried.
    attempts: u32,
    /// When it was queued, in RFC 3339.
    created_at: String,
    /// When it is tried next, or when it was given up.
    due_at: String,
    /// Whether `dueAt` is the date that `tx.later` was given, and not the end of a delay.
    has_date: bool,
    /// Why its last attempt failed.
    error: Option<String>,
    /// Whether it is a request that has been sent, and awaits its response.
    in_flight: bool,
}

/// Where a job comes from.
#[derive(Clone, Copy, PartialEq, Eq, Enum)]
pub enum JobKind {
    /// From `tx.later`.
    Call,
    /// From `@schedule`.
    Schedule,
    /// From `tx.send`.
    Delivery,
    /// Unknown, because this node is missing its master key. So are its attempts, and when it was queued.
    Unreadable,
}

#[derive(Default)]
pub struct JobQuery;

#[Object]
impl JobQuery {
    /// The state of this database's jobs and deliveries, as this node has it.
    async fn job_status(&self, context: &Context<'_>) -> Result<JobStatus> {
        let database = database_of(context)?;
        let status = database.job_status().await.map_err(refused)?;
        let agreed_time = database.node().agreed_time().await.map_err(|error| unexpected_of_node(&error))?;
        Ok(JobStatus {
            paused: status.pause.map(JobPause::from),
            clocks_disagree: agreed_time.is_none(),
            waiting: count(status.waiting),
            failed: count(status.failed),
            lag_seconds: count(status.lag.as_secs()),
        })
    }

    /// The jobs and deliveries that wait, by due time, or those that were given up last; at most 500.
    async fn jobs(
        &self,
        context: &Context<'_>,
        #[graphql(default)] failed: bool,
        #[graphql(default = 100)] first: usize,
    ) -> Result<Vec<Job>> {
        let state = if failed { JobState::Failed } else { JobState::Waiting };
        let size = first.min(PAGE_MAX);
        let jobs = database_of(context)?.jobs(session_of(context)?, state, size + 1).await;
        Ok(page(context, jobs.map_err(refused)?, size).into_iter().map(Job::from).collect())
    }
}

#[derive(Default)]
pub struct JobMutation;

#[Object]
impl JobMutation {
    /// Makes jobs due now; without `ids`, all that were given up. Returns their number.
    async fn retry_jobs(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The ids that `jobs` lists.")] ids: Option<Vec<ID>>,
        #[graphql(desc = "Take those that have failed and wait for their next attempt.", default)] waiting: bool,
        #[graphql(desc = "Only those with this export or destination.")] name: Option<String>,
    ) -> Result<u32> {
        let ids = texts(ids);
        let selection = selection(ids.as_deref(), waiting.then_some(JobSet::Retrying), name.as_deref())?;
        database_of(context)?
            .change_jobs(session_of(context)?, selection, JobAction::Retry)
            .await
            .map(count)
            .map_err(refused)
    }

    /// Deletes jobs; without `ids`, all that were given up. Returns their number.
    async fn drop_jobs(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The ids that `jobs` lists.")] ids: Option<Vec<ID>>,
        #[graphql(desc = "Take those whose master key is lost.", default)] unreadable: bool,
        #[graphql(desc = "Only those with this export or destination.")] name: Option<String>,
    ) -> Result<u32> {
        let ids = texts(ids);
        let selection = selection(ids.as_deref(), unreadable.then_some(JobSet::Unreadable), name.as_deref())?;
        database_of(context)?
            .change_jobs(session_of(context)?, selection, JobAction::Drop)
            .await
            .map(count)
            .map_err(refused)
    }

    /// Stops running jobs and sending requests. New ones are still queued. False if they were paused already.
    async fn pause_jobs(&self, context: &Context<'_>) -> Result<bool> {
        database_of(context)?.pause_jobs(session_of(context)?).await.map_err(refused)
    }

    /// Lifts the pause of `pauseJobs` or of a restore, and a restore's hold on expired data. False if there was none.
    async fn resume_jobs(&self, context: &Context<'_>) -> Result<bool> {
        database_of(context)?.resume_jobs(session_of(context)?).await.map_err(refused)
    }
}

impl From<database::Pause> for JobPause {
    fn from(pause: database::Pause) -> JobPause {
        match pause {
            database::Pause::ByAdmin => JobPause::ByAdmin,
            database::Pause::Restored => JobPause::Restored,
            database::Pause::ClockJump => JobPause::ClockJump,
        }
    }
}

impl From<JobInfo> for Job {
    fn from(info: JobInfo) -> Job {
        let JobInfo { id, kind, name, key, detail, attempts, created_micros, due_micros, error, is_in_flight, .. } =
            info;
        let kind = match kind {
            database::JobKind::Call => JobKind::Call,
            database::JobKind::Schedule => JobKind::Schedule,
            database::JobKind::Delivery => JobKind::Delivery,
            database::JobKind::Unreadable => JobKind::Unreadable,
        };
        Job {
            id: ID(id),
            kind,
            name,
            key,
            detail,
            attempts,
            created_at: time(created_micros),
            due_at: time(due_micros),
            has_date: info.has_date,
            error,
            in_flight: is_in_flight,
        }
    }
}

/// Microseconds since 1970 in RFC 3339, to the millisecond.
pub fn time(micros: i64) -> String {
    format!("{:.3}", jiff::Timestamp::from_microsecond(micros).unwrap_or(jiff::Timestamp::MAX))
}

/// An `Int` of GraphQL has 31 bits.
fn count(number: u64) -> u32 {
    i32::try_from(number).unwrap_or(i32::MAX).cast_unsigned()
}

fn selection<'a>(
    ids: Option<&'a [String]>,
    set: Option<JobSet<'a>>,
    name: Option<&'a str>,
) -> Result<JobSelection<'a>> {
    if ids.is_some() && set.is_some() {
        return Err(coded("Leave `ids` out to take all waiting or unreadable jobs.".to_owned(), Code::BadUserInput));
    }
    Ok(JobSelection { set: set.unwrap_or(JobSelection::of(ids).set), name })
}

fn texts(ids: Option<Vec<ID>>) -> Option<Vec<String>> {
    Some(ids?.into_iter().map(|ID(text)| text).collect())
}
