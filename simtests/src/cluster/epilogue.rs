//! Runs the [`Epilogue`] on the healed cluster, and ages the cluster's history for it.

use super::{Cluster, POLL_INTERVAL};
use crate::check::Violation;
use crate::client::{AGE_MICROS, Epilogue};
use crate::timeline;
use crate::workload::Workload;
use madsim::time::timeout;

impl Cluster {
    pub(super) async fn run_epilogue(&mut self) -> Result<(), Violation> {
        let epilogue = Epilogue::new(&self.shared, self.plan.knobs.workload, self.slots.len() as u64, self.plan.seed);
        let Some(mut epilogue) = epilogue else { return Ok(()) };
        timeline::stage("subscribers settle");
        self.poll_during(epilogue.settle()).await?;
        if self.cluster.clocks_jump_ahead && self.plan.knobs.workload == Workload::Expiry.into() {
            self.jump_all_clocks().await?;
            return self.poll_during(epilogue.read_leases()).await;
        }
        if !epilogue.ages() {
            return Ok(());
        }
        timeline::stage("history ages");
        self.shared.record_clock_jump();
        for slot in &mut self.slots {
            slot.machine.skew(AGE_MICROS, None);
        }
        self.power_cycle().await?;
        // A follower misses the writes, so that it may get its history from a checkpoint.
        let can_spare = self.members.len() > 2 && self.atlas.is_clear() && self.cluster.is_redundant();
        let follower = self.members.iter().copied().find(|index| can_spare && Some(*index) != self.leader());
        if let Some(index) = follower {
            self.slots[index].kill_until_healed(&self.shared);
        }
        self.poll_during(epilogue.churn()).await?;
        self.heal();
        self.recover().await?;
        self.poll_during(epilogue.revisit()).await
    }

    pub(super) async fn poll_during<T>(
        &mut self,
        work: impl Future<Output = Result<T, Violation>>,
    ) -> Result<T, Violation> {
        let mut work = Box::pin(work);
        loop {
            match timeout(POLL_INTERVAL, &mut work).await {
                Ok(result) => return result,
                Err(_) => self.poll()?,
            }
        }
    }
}
