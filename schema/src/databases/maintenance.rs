//! Periodic work for all databases of a node. Each job has its own task, so that a long one delays no other.

use super::Hosted;
use crate::auth::audit;
use crate::auth::time::DAY;
use crate::database::background::{BackgroundTask, Next, Schedule, TaskKind};
use crate::meta::{CLUSTER, Marker};
use crate::{Database, TransactionError};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Consistency, ReadSet};
use vivarium_storage::Space;
use vivarium_storage::runtime::{self, BoxFuture, Task};

/// The interval of jobs that cost a local read when there is nothing to do.
const TICK: Duration = Duration::from_secs(1);
/// The delay of the first hourly run, and the retry interval of a failed one.
const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);
/// Measuring pauses this many times as long as it ran, which bounds it to 2 % of a core.
const MEASURE_PAUSE_FACTOR: u32 = 50;

#[derive(Clone, Copy, Debug)]
enum Job {
    FlushActivity,
    Measure,
    Purge,
    Expire,
    Report,
}

struct Maintenance {
    hosted: Arc<Hosted>,
    job: Job,
    /// The clock at the end of the last round.
    time_before_pause: u64,
}

pub(super) fn spawn(hosted: &Arc<Hosted>) -> Vec<Task> {
    let jobs = [Job::FlushActivity, Job::Measure, Job::Purge, Job::Expire, Job::Report];
    let work = |job| Maintenance { hosted: hosted.clone(), job, time_before_pause: hosted.now() };
    jobs.map(|job| hosted.main.repeat(work(job))).into()
}

impl BackgroundTask for Maintenance {
    fn schedule(&self) -> Schedule {
        match self.job {
            Job::FlushActivity => Schedule::on_every_node(TaskKind::TokenActivity, TICK),
            Job::Measure => Schedule::on_every_node(TaskKind::Quota, TICK),
            Job::Purge => Schedule::on_leader(TaskKind::Purge, TICK),
            Job::Expire => Schedule::on_leader(TaskKind::Cleanup, MINUTE),
            Job::Report => Schedule::on_every_node(TaskKind::Report, MINUTE),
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
    async fn run(&self) -> Result<Next, TransactionError> {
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
            Job::Report => hosted.report().await.map(|()| Next::After(HOUR)),
        }
    }
}

impl Hosted {
    pub(super) async fn flush_activity(&self) -> Result<(), TransactionError> {
        for database in self.open_all().await? {
            database.flush_activity().await?;
        }
        Ok(())
    }

    async fn measure(&self) -> Result<(), TransactionError> {
        for database in self.open_all().await? {
            if database.quotas().bytes.is_some() {
                database.measure().await?;
            }
        }
        Ok(())
    }

    /// Logs the keys that expire soon, and the newest audit hashes, which expose a later rewrite of their chains.
    async fn report(&self) -> Result<(), TransactionError> {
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
        for (owner, database) in owners {
            let head = audit::head(&mut transaction, owner)?;
            if head.sequence > 0 {
                tracing::info!(database, sequence = head.sequence, hash = %head.hash, "newest audit entry");
            }
        }
        Ok(())
    }
}
