//! Periodic work for all databases of a node. Each job has its own task, so that a long one delays no other.

use super::Hosted;
use crate::TransactionError;
use crate::auth::audit;
use crate::auth::time::DAY;
use crate::meta::CLUSTER;
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Role};
use vivarium_storage::runtime::{self, Task};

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

pub(super) fn spawn(hosted: &Arc<Hosted>) -> Vec<Task> {
    let jobs = [
        (Job::FlushActivity, TICK),
        (Job::Measure, TICK),
        (Job::Purge, TICK),
        (Job::Expire, HOUR),
        (Job::Report, HOUR),
    ];
    jobs.map(|(job, interval)| runtime::spawn("maintenance", repeat(hosted.clone(), job, interval))).into()
}

async fn repeat(hosted: Arc<Hosted>, job: Job, interval: Duration) {
    let mut pause = interval.min(MINUTE);
    loop {
        let time_before_pause = hosted.now();
        runtime::sleep(pause).await;
        let (began, leads) = (runtime::now(), hosted.main.node().status().role == Role::Leader);
        let done = match job {
            Job::FlushActivity => hosted.flush_activity().await,
            Job::Measure => hosted.measure().await,
            Job::Report => hosted.report().await,
            Job::Purge | Job::Expire if !leads => Ok(()),
            Job::Purge => hosted.purge().await,
            // The earlier of two readings: a clock that briefly jumps ahead deletes nothing.
            Job::Expire => hosted.expire(time_before_pause.min(hosted.now())).await,
        };
        pause = match (done, job) {
            (Ok(()), Job::Measure) => ((runtime::now() - began) * MEASURE_PAUSE_FACTOR).clamp(interval, HOUR),
            (Ok(()), _) => interval,
            (Err(TransactionError::Consensus(Error::Stopped(_))), _) => return,
            (Err(error), _) => {
                tracing::debug!(?job, ?error, "maintenance is postponed");
                interval.min(MINUTE)
            }
        };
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
