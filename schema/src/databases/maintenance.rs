//! Periodic work for all databases of a node. Each job has its own task, so that a long one delays no other.

use super::Hosted;
use super::directory::FEW_DATABASES;
use super::waking;
use crate::auth::audit;
use crate::auth::time::DAY;
use crate::database::background::{BackgroundTask, Next, Schedule, TaskKind};
use crate::database::registry;
use crate::meta::{CLUSTER, Marker};
use crate::{Database, TransactionError};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Consistency, ReadSet};
use vivarium_storage::runtime::{self, BoxFuture, Task};
use vivarium_storage::{DatabaseId, Space};

/// The interval of jobs that cost a local read when there is nothing to do.
const TICK: Duration = Duration::from_secs(1);
/// The delay of the first hourly run, and the retry interval of a failed one.
const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);
/// Measuring pauses this many times as long as it ran, which bounds it to 2 % of a core.
const MEASURE_PAUSE_FACTOR: u32 = 50;
/// Small databases between two yields, each of which lengthens that pause on a busy node.
const MEASURED_AT_ONCE: usize = 32;

#[derive(Clone, Copy, Debug)]
enum Job {
    FlushActivity,
    Measure,
    Purge,
    Expire,
    Report,
    Wake,
}

struct Maintenance {
    hosted: Arc<Hosted>,
    job: Job,
    /// The clock at the end of the last round.
    time_before_pause: u64,
    /// The newest audit entry of each database that the log has.
    reported: BTreeMap<DatabaseId, u64>,
}

pub(super) fn spawn(hosted: &Arc<Hosted>) -> Vec<Task> {
    let jobs = [Job::FlushActivity, Job::Measure, Job::Purge, Job::Expire, Job::Report, Job::Wake];
    let work =
        |job| Maintenance { hosted: hosted.clone(), job, time_before_pause: hosted.now(), reported: BTreeMap::new() };
    let mut tasks = Vec::from(jobs.map(|job| hosted.main.repeat(work(job))));
    tasks.push(hosted.main.repeat(super::copy::Copies));
    tasks
}

impl BackgroundTask for Maintenance {
    fn schedule(&self) -> Schedule {
        match self.job {
            Job::FlushActivity => Schedule::on_every_node(TaskKind::TokenActivity, TICK),
            Job::Measure => Schedule::on_every_node(TaskKind::Quota, TICK),
            Job::Purge => Schedule::on_leader(TaskKind::Purge, TICK),
            Job::Expire => Schedule::on_leader(TaskKind::Cleanup, MINUTE),
            Job::Report => Schedule::on_every_node(TaskKind::Report, MINUTE),
            Job::Wake => Schedule::on_every_node(TaskKind::Waking, waking::PAUSE_MIN),
        }
    }

    fn round<'f>(&'f mut self, _: &'f Database) -> BoxFuture<'f, Result<Next, TransactionError>> {
        Box::pin(async move {
            let next = self.run().await;
            self.time_before_pause = self.hosted.now();
            next
        })
    }
}

impl Maintenance {
    async fn run(&mut self) -> Result<Next, TransactionError> {
        let hosted = &self.hosted;
        match self.job {
            Job::FlushActivity => hosted.flush_activity().await.map(|()| Next::After(TICK)),
            Job::Measure => {
                let began = runtime::now();
                hosted.measure().await?;
                Ok(Next::After(((runtime::now() - began) * MEASURE_PAUSE_FACTOR).clamp(TICK, HOUR)))
            }
            Job::Purge => {
                let since = hosted.main.node().store()?.snapshot().version();
                hosted.purge().await?;
                let mut reads = ReadSet::default();
                reads.key(Space::Meta, &Marker::Registry.key());
                Ok(Next::idle(reads, since, TICK))
            }
            // The earlier of two readings: a clock that briefly jumps ahead deletes nothing.
            Job::Expire => hosted.expire(self.time_before_pause.min(hosted.now())).await.map(|()| Next::After(HOUR)),
            Job::Report => hosted.report(&mut self.reported).await.map(|()| Next::After(HOUR)),
            Job::Wake => Box::pin(hosted.waking.lock().await.round(hosted)).await,
        }
    }
}

impl Hosted {
    pub(super) async fn flush_activity(&self) -> Result<(), TransactionError> {
        // Holding the others would keep them from closing.
        let active = Vec::from_iter(
            self.current()?
                .open
                .values()
                .map(|open| &open.database)
                .filter(|database| database.has_activity())
                .cloned(),
        );
        self.main.flush_activity().await?;
        for database in active {
            database.flush_activity().await?;
        }
        Ok(())
    }

    async fn measure(&self) -> Result<(), TransactionError> {
        if self.main.quotas().bytes.is_some() {
            self.main.measure().await?;
        }
        drop(self.current()?);
        let changed = self.unmeasured.take();
        for (nth, &database) in changed.iter().enumerate() {
            let put_back = |_: &TransactionError| changed.range(database..).for_each(|id| self.unmeasured.add(*id));
            self.measure_one(database).await.inspect_err(put_back)?;
            if (nth + 1) % MEASURED_AT_ONCE == 0 {
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    /// Measures a database that may be closed, and has its next write queue it again.
    async fn measure_one(&self, database: DatabaseId) -> Result<(), TransactionError> {
        let (node, mut reads) = (self.main.node(), ReadSet::default());
        registry::quota_ranges(database).into_iter().for_each(|(space, range)| reads.range(space, range));
        let alarm = self.unmeasured.set(database, node.watch(reads, node.store()?.snapshot().version())?);
        let lasting = {
            let mut directory = self.known();
            let has_quota = directory.entries.get(&database).is_some_and(|info| info.quotas.bytes.is_some());
            let Some(slot) = directory.slots.get_mut(&database).filter(|_| has_quota) else { return Ok(()) };
            slot.resized = Some(alarm);
            slot.lasting.clone()
        };
        lasting.measure(node).await.map(drop)
    }

    /// Logs the keys that expire soon, and the newest audit hashes, which expose a later rewrite of their chains.
    async fn report(&self, reported: &mut BTreeMap<DatabaseId, u64>) -> Result<(), TransactionError> {
        let owners = self.owners()?;
        for key in self.expiring_keys().await? {
            let database = owners.get(&key.database.unwrap_or(CLUSTER));
            let days_left = key.expires_at.map(|expiry| expiry.saturating_sub(self.now()) / DAY);
            tracing::warn!(
                key = key.name,
                database,
                days_left,
                "an API key expires soon: renew it with `vivarium key rotate`"
            );
        }
        let mut transaction = self.read(Consistency::Stale).await?;
        // Thousands of idle databases would fill the log with repetitions.
        let is_repeated = self.known().entries.len() <= FEW_DATABASES;
        reported.retain(|owner, _| !is_repeated && owners.contains_key(owner));
        for (owner, database) in owners {
            tokio::task::yield_now().await;
            let head = audit::head(&mut transaction, owner)?;
            if head.sequence > 0 && reported.insert(owner, head.sequence) != Some(head.sequence) {
                tracing::info!(database, sequence = head.sequence, hash = %head.hash, "newest audit entry");
            }
        }
        Ok(())
    }
}
