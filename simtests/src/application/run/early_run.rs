//! Jobs and schedules that are not due within a run are made due, as an admin may do. The clock stays as it is.
//!
//! Invariant: delayed jobs keep their order. Only the export whose job is due first runs early.

use super::Run;
use super::jobs::{ANSWER_TIME_MAX, AWAITED, JOBS_MAX, POLL_INTERVAL};
use crate::application::event::{Event, EventKind};
use crate::client::{Client, Shared};
use crate::node::NodeHandle;
use crate::trace;
use madsim::time::{Instant, sleep, sleep_until};
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::Session;
use vivarium_schema::database::{JobInfo, JobKind, JobState};
use vivarium_storage::runtime::{Runtime, now};

/// At the end of a run, the jobs of one export are made due this often, since a job may queue itself for ever.
const ROUNDS_MAX: usize = 10;
/// All rounds together take at most this long.
const ROUNDS_TIME_MAX: Duration = Duration::from_secs(120);
/// The most by which the clocks of two nodes differ in the profile `application`.
const SKEW_MICROS: i64 = 2_000_000;

impl Run {
    /// Carries out the early runs of the plan. One that meets a node that is down is left out.
    pub(super) async fn run_jobs_early(self, shared: Shared, machines: u64) {
        let began = Instant::now();
        let mut connection = Client::of_several(shared, 0, machines, self.seed);
        for early in self.plan.early_runs.iter().flatten() {
            sleep_until(began + Duration::from_millis(early.at_ms)).await;
            connection.move_on();
            let (_, handle) = connection.connect().await;
            let mut jobs = waiting_jobs(&handle).await.unwrap_or_default();
            let soon = true_micros() + AWAITED.as_micros() as i64;
            let queued_before = self.oldest_running_action().map_or(i64::MAX, |began| began - SKEW_MICROS);
            jobs.retain(|job| match &early.schedule {
                Some(export) => job.kind == JobKind::Schedule && job.name == *export,
                None => job.kind == JobKind::Call && job.error.is_none(),
            });
            // A job that checks on an action comes after that action's deadline.
            jobs.retain(|job| early.schedule.is_some() || job.due_micros > soon && job.created_micros < queued_before);
            self.make_first_due(&handle, &jobs).await;
        }
    }

    /// On the healed cluster, waits for the jobs that are due soon, and makes the others and each schedule due in turn.
    pub(super) async fn run_remaining_jobs(&self, connection: &mut Client) {
        let since = Instant::now();
        let horizon = true_micros() + AWAITED.as_micros() as i64;
        let mut rounds: BTreeMap<String, usize> = BTreeMap::new();
        let mut made_due_micros = i64::MIN;
        while since.elapsed() < AWAITED + ROUNDS_TIME_MAX {
            let (_, handle) = connection.connect().await;
            let is_awaited = |job: &JobInfo| match job.kind {
                JobKind::Schedule => job.due_micros <= made_due_micros,
                // It is in flight.
                JobKind::Delivery if job.error.is_none() => true,
                _ if since.elapsed() < AWAITED => job.due_micros <= horizon,
                _ => job.due_micros <= made_due_micros,
            };
            match waiting_jobs(&handle).await {
                None => connection.move_on(),
                Some(jobs) if jobs.iter().any(is_awaited) => {}
                Some(mut jobs) => {
                    jobs.retain(|job| {
                        let is_fresh = job.kind == JobKind::Call && job.error.is_none();
                        rounds.get(&job.name).is_none_or(|done| is_fresh && *done < ROUNDS_MAX)
                    });
                    let Some(first) = jobs.first() else { return };
                    if self.make_first_due(&handle, &jobs).await {
                        *rounds.entry(first.name.clone()).or_default() += 1;
                        made_due_micros = true_micros() + SKEW_MICROS;
                    }
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Makes the first of these jobs due, and the others of its export. Returns false if that has failed.
    async fn make_first_due(&self, handle: &NodeHandle, jobs: &[JobInfo]) -> bool {
        let Some(first) = jobs.first() else { return false };
        let alike = jobs.iter().filter(|job| job.name == first.name && job.kind == first.kind);
        let ids = Vec::from_iter(alike.map(|job| job.id.clone()));
        let kind = EventKind::EarlyRun { name: first.name.clone(), early_micros: first.due_micros - true_micros() };
        let event = Event::new(trace::micros(), kind, None);
        trace::event("operator", &format!("makes {} jobs of {} due", ids.len(), first.name), &[]);
        let retried =
            handle.run(|databases| async move { databases.main().retry_jobs(&Session::admin(), Some(&ids)).await });
        let is_done = matches!(retried.await, Some(Ok(_)));
        self.log().events.extend(is_done.then_some(event));
        is_done
    }

    /// When the oldest step began whose action has not answered yet, in microseconds since 1970.
    fn oldest_running_action(&self) -> Option<i64> {
        let log = self.log();
        let mut steps = log.steps.iter().map(|step| &step.record).enumerate();
        let (_, oldest) = steps.find(|(index, step)| {
            log.is_action(*index) && !step.attempts.is_empty() && step.ended_micros == step.begun_micros
        })?;
        Some(true_micros() - (trace::micros() - oldest.begun_micros).cast_signed())
    }
}

/// The earliest come first.
async fn waiting_jobs(handle: &NodeHandle) -> Option<Vec<JobInfo>> {
    let listed = handle.run(|databases| async move {
        databases.main().node().begin(Consistency::Strong, now() + ANSWER_TIME_MAX).await.ok()?;
        databases.main().jobs(&Session::admin(), JobState::Waiting, JOBS_MAX).await.ok()
    });
    listed.await.flatten()
}

/// The time of a right clock.
fn true_micros() -> i64 {
    Runtime::seeded(0).now_micros().cast_signed()
}
