//! What clients do on healed nodes in the workloads of `workload/notes`: let subscribers settle, and revisit aged history.
//!
//! During a run the next write hides a missed wake-up, and no run is long enough for its history to be dropped.

use super::resolve::resolve;
use super::subscriber::Subscriber;
use super::{Client, Shared, call};
use crate::check::{Violation, muted_checkers};
use crate::history::End;
use crate::node::NodeHandle;
use crate::rng::Rng;
use crate::trace;
use crate::workload::notes::{Feed, Filter, Query, Revision, Subscription, Task, Viewer, Write, draw};
use crate::workload::{Action, Step, Workload, Workloads};
use madsim::time::sleep;
use std::time::Duration;

/// The clock offset that ages all history of a run: more than 15 minutes beyond any wrong clock.
pub const AGE_MICROS: i64 = 3 * 3_600_000_000;
/// This long after a commit, every subscriber on a healthy node must have it.
const SETTLE_TIME: Duration = Duration::from_secs(5);
/// Without regions, every subscriber finds a healthy node and reads its backlog within this time.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(90);
/// A new leader moves the watermark within this time.
const WATERMARK_TIME: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The steps of each burst before subscribers settle.
const BURSTS: [u64; 3] = [0, 8, 8];
/// Enough writes to make small stores compact their history.
const CHURN_WRITES: u64 = 60;
/// Old versions that each node is asked for.
const RECALLS: usize = 8;
/// Above the stamps of planned steps.
const FIRST_STAMP: u64 = 1_000_000;
const ATTEMPTS_MAX: usize = 5;

/// The harness as a client of healed nodes.
pub struct Epilogue {
    client: Client,
    workload: Workloads,
    rng: Rng,
    stamp: u64,
    /// The versions of the mutations of notes that were acknowledged before it began.
    commits: Vec<u64>,
}

impl Epilogue {
    /// `None` for other workloads.
    pub fn new(shared: &Shared, workload: Workloads, machines: u64, seed: u64) -> Option<Epilogue> {
        workload.has_notes().then(|| Epilogue {
            client: Client::of_several(shared.clone(), 0, machines, seed),
            workload,
            rng: Rng::stream(seed, "epilogue"),
            stamp: FIRST_STAMP,
            commits: shared.with_history(|history| history.note_commits().collect()),
        })
    }

    /// Whether the supervisor should restart the nodes [`AGE_MICROS`] later, and continue with `churn` and `revisit`.
    pub fn ages(&self) -> bool {
        (self.workload.has(Workload::Stream) || self.workload.has(Workload::Past)) && !self.commits.is_empty()
    }

    /// Alternates bursts of steps with quiet, and then ends all subscriptions.
    ///
    /// # Errors
    /// A call or a subscriber gets no answer.
    pub async fn settle(&mut self) -> Result<(), Violation> {
        for steps in BURSTS {
            for _ in 0..steps {
                let task = self.workload.note_task(self.stamp, &mut self.rng);
                if !matches!(task, Task::Subscribe(_) | Task::Revise(_)) {
                    self.call_any(task).await?;
                }
            }
            self.await_silence().await?;
            if self.workload.has(Workload::Expiry) {
                // Just before the sweeper's last commits, leases may have been hidden and not yet deleted.
                for back in 0..RECALLS {
                    self.call_any(Task::RecallRecent(back, 1)).await?;
                }
            }
        }
        self.unsubscribe();
        Ok(())
    }

    /// Reads all leases. The long ones must have outlived a jump of the clocks, which may only hide them while it lasts.
    ///
    /// # Errors
    /// A call gets no answer.
    pub async fn read_leases(&mut self) -> Result<(), Violation> {
        self.call_any(Task::Read(Viewer::Admin, Query::CountLeases)).await?;
        self.call_any(Task::Read(Viewer::Admin, Query::LeasePairs)).await
    }

    /// Lets the watermark pass the run's commits, and writes until compaction drops what is below it.
    ///
    /// # Errors
    /// A call gets no answer.
    pub async fn churn(&mut self) -> Result<(), Violation> {
        sleep(WATERMARK_TIME).await;
        for _ in 0..CHURN_WRITES {
            let task = draw::write_notes(self.stamp, &mut self.rng);
            self.call_any(task).await?;
        }
        if self.workload.has(Workload::Past) {
            let revision = Revision { keeps_notes: true, keeps_users: true, ..Revision::default() };
            self.call_any(Task::Revise(revision)).await?;
        }
        Ok(())
    }

    /// Asks every node for versions below the watermark, and resumes streams from them.
    ///
    /// # Errors
    /// A call or a subscriber gets no answer.
    pub async fn revisit(&mut self) -> Result<(), Violation> {
        let handles: Vec<NodeHandle> = self.client.shared.inner().handles.values().cloned().collect();
        for handle in handles.iter().filter(|handle| !handle.is_off() && handle.stopped().is_none()) {
            for nth in 0..RECALLS {
                let query = if nth == 0 { Query::Users } else { draw::note_query(&mut self.rng) };
                let version = *self.rng.pick(&self.commits);
                self.call(handle, Task::Recall(Viewer::Admin, query, version)).await?;
            }
        }
        let feed = Feed::Changes(Filter::All);
        let subscription = Subscription { viewer: Viewer::Admin, feed, messages_max: 3, pause_ms: 0, token_life_ms: 0 };
        for token in [self.commits[0], *self.rng.pick(&self.commits)] {
            Subscriber::start(self.client.twin(), subscription, Some(token));
        }
        self.await_silence().await?;
        self.unsubscribe();
        Ok(())
    }

    /// Waits until every subscriber has recorded that it receives no more messages.
    async fn await_silence(&mut self) -> Result<(), Violation> {
        let shared = self.client.shared.clone();
        if shared.inner().subscribers.tasks.is_empty() {
            return Ok(());
        }
        // A new version that concerns no subscriber.
        self.call_any(Task::Write(vec![Write::Probe(self.stamp)])).await?;
        let version = shared.with_history(|history| history.acknowledged(|_| true)).unwrap_or(0);
        sleep(SETTLE_TIME).await;
        shared.inner().subscribers.settled = version;
        let since_micros = trace::micros();
        while shared.inner().subscribers.recorded.values().any(|recorded| *recorded < version) {
            if let Some(overdue) = shared.overdue(since_micros, CATCH_UP_TIME_MAX) {
                let detail = format!("a subscriber of healed nodes still fails or gets messages {overdue}");
                return Err(Violation::new("liveness", "never-settles", detail));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    fn unsubscribe(&self) {
        let tasks = std::mem::take(&mut self.client.shared.inner().subscribers.tasks);
        self.client.shared.inner().subscribers.recorded.clear();
        tasks.iter().for_each(|task| task.abort());
    }

    async fn call_any(&mut self, task: Task) -> Result<(), Violation> {
        let (_, handle) = self.client.connect().await;
        self.call(&handle, task).await
    }

    async fn call(&mut self, handle: &NodeHandle, task: Task) -> Result<(), Violation> {
        let shared = &self.client.shared;
        let mut step = Step::at_once(task.writes().then(|| format!("epilogue-{}", self.stamp)), Action::Notes(task));
        self.stamp += 1;
        shared.with_history(|history| resolve(&mut step.action, history));
        let mut failure = String::new();
        for _ in 0..ATTEMPTS_MAX {
            let call = call(shared, handle.clone(), 0, &step, None).await;
            let End::Lost(reason) = shared.with_history(|history| history.calls[call].end.clone()) else {
                return Ok(());
            };
            failure = reason;
            sleep(SETTLE_TIME).await;
        }
        let detail = format!("node {} is healed, and {:?} failed: {failure}", handle.number, step.action);
        muted_checkers::unless_muted(Err(Violation::new("liveness", "no-answer", detail))).map(drop)
    }
}
