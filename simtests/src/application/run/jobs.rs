//! The end of an application's jobs: they run or are made due, those that are left are noted, and the queue is paused so
//! that the nodes come to rest.

use super::Run;
use crate::application::plan::AWAITED_TTL_S_MAX;
use crate::check::Violation;
use crate::client::{Client, Shared};
use crate::destinations;
use madsim::time::{Instant, sleep};
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::database::{JobInfo, JobKind, JobState};
use vivarium_schema::{Database, Session};
use vivarium_storage::runtime::{Runtime, now, sometimes};

/// A job is awaited if it is due within this time after healing.
pub(super) const AWAITED: Duration = Duration::from_secs(AWAITED_TTL_S_MAX);
/// A healed cluster lists and pauses its jobs within this time.
pub(super) const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);
/// The pause between two looks at the queue.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The jobs of one look; the earliest come first.
pub(super) const JOBS_MAX: usize = 1_000;

impl Run {
    /// Call it on the healed cluster, when the clients have finished.
    ///
    /// # Errors
    /// No node lists or pauses the jobs.
    pub async fn finish_jobs(&self, shared: &Shared, machines: u64) -> Result<(), Violation> {
        if self.plan.functions.is_none() {
            return Ok(());
        }
        destinations::heal();
        let mut connection = Client::of_several(shared.clone(), 0, machines, self.seed);
        let runs_all = self.plan.early_runs.is_some();
        if runs_all {
            self.run_remaining_jobs(&mut connection).await;
            if self.finish_webhooks(shared, machines).await {
                self.run_remaining_jobs(&mut connection).await;
            }
        }
        let since = Instant::now();
        let horizon = (Runtime::seeded(0).now_micros() + AWAITED.as_micros() as u64).cast_signed();
        while since.elapsed() < AWAITED + ANSWER_TIME_MAX {
            let ((_, handle), waits) = (connection.connect().await, since.elapsed() < AWAITED);
            let until = if waits && !runs_all { horizon } else { i64::MIN };
            let left = handle.run(move |databases| async move { pause_when_done(databases.main(), until).await });
            if let Some(left) = left.await.flatten() {
                sometimes("an application's jobs are awaited");
                self.log().unfinished_jobs = left.into_iter().collect();
                self.await_requests().await;
                destinations::await_requests().await;
                return Ok(());
            }
            connection.move_on();
            sleep(POLL_INTERVAL).await;
        }
        Err(Violation::new("liveness", "hangs", "the jobs of a healed cluster cannot be paused"))
    }
}

/// Pauses the queue unless a job is due by `until`, and returns the names of the jobs that are left, with the reasons.
async fn pause_when_done(database: &Database, until: i64) -> Option<Vec<(String, String)>> {
    let admin = Session::admin();
    database.node().begin(Consistency::Strong, now() + ANSWER_TIME_MAX).await.ok()?;
    let waiting = database.jobs(&admin, JobState::Waiting, JOBS_MAX).await.ok()?;
    if waiting.iter().any(|job| job.kind != JobKind::Schedule && job.due_micros <= until) {
        return None;
    }
    database.pause_jobs(&admin).await.ok()?;
    let failed = database.jobs(&admin, JobState::Failed, JOBS_MAX).await.ok()?;
    let waiting = waiting.into_iter().filter(|job| job.kind != JobKind::Schedule || job.error.is_some());
    let waiting = waiting.map(|JobInfo { name, error, .. }| match error {
        Some(error) => (name, format!("it waits for a retry after: {error}")),
        None => (name, "it was still waiting when the run ended".to_owned()),
    });
    let failed =
        failed.into_iter().map(|job| (job.name, format!("it was given up: {}", job.error.unwrap_or_default())));
    Some(waiting.chain(failed).collect())
}
