//! An operator's shard requests during a run, and the wait until shards stop moving.

use super::{Cluster, now};
use crate::check::{Violation, muted_checkers, shards};
use crate::nemesis::Fault;
use crate::node::{AdminResult, NodeHandle};
use crate::{timeline, trace};
use madsim::task::{JoinHandle, spawn};
use madsim::time::sleep;
use std::time::Duration;
use vivarium_consensus::{Moves, ShardStatus};

/// After healing, shards stop moving within this time.
const SETTLE_TIME_MAX: Duration = Duration::from_secs(120);
const STATUS_INTERVAL: Duration = Duration::from_millis(250);

/// The operator's requests that are in progress.
#[derive(Default)]
pub(super) struct ShardRequests(Vec<JoinHandle<()>>);

impl Cluster {
    /// Spreads the data as the plan says.
    pub(super) async fn spread(&mut self) -> Result<(), Violation> {
        let Some(sharding) = self.cluster.sharding else { return Ok(()) };
        self.insist("the replicas are set", async |handle| {
            handle.set_replicas(sharding.replicas).await == AdminResult::Done
        })
        .await?;
        if sharding.settles { self.settle_shards().await } else { Ok(()) }
    }

    /// Begins a request. Whether it succeeds shows in the shard map.
    pub(super) fn request_of_shards(&mut self, fault: &Fault, lasts: Duration) {
        let (Some(handle), fault) = (self.serving_member(None), fault.clone()) else { return };
        self.shard_requests.0.push(spawn(async move {
            if let Fault::Replicas { replicas } = fault {
                handle.set_replicas(replicas).await;
            } else {
                handle.set_moves(Moves::Paused).await;
                sleep(lasts).await;
                handle.set_moves(Moves::Running).await;
            }
        }));
    }

    /// False for a fault that destroys a replica, unless every shard can spare one now.
    pub(super) async fn shards_can_bear(&mut self, fault: &Fault) -> Result<bool, Violation> {
        let destroys = match fault {
            // Without redundancy, the cluster must refuse the removal.
            Fault::Remove { runs_on, .. } => !runs_on && self.cluster.is_redundant(),
            Fault::Rot { .. } | Fault::Replace { .. } | Fault::Wipe { .. } => true,
            _ => false,
        };
        if self.cluster.sharding.is_none() || !destroys {
            return Ok(true);
        }
        let Some(handle) = self.serving_member(None).filter(|_| self.cluster.is_redundant()) else { return Ok(false) };
        let status = self.poll_during(async { Ok(handle.shard_status().await) }).await?;
        let is_replicated = |status: &ShardStatus| status.under_replicated.is_empty() && self.is_at_rest(status);
        Ok(status.as_ref().is_some_and(is_replicated) && self.members.len() >= 3 && self.atlas.is_clear())
    }

    /// Awaits the operator's requests, and resumes moves that were left paused.
    pub(super) async fn resume_moves(&mut self) -> Result<(), Violation> {
        for request in std::mem::take(&mut self.shard_requests.0) {
            self.poll_during(async { Ok(request.await.is_ok()) }).await?;
        }
        if !self.cluster.faults.iter().any(|scheduled| scheduled.fault == Fault::PauseMoves) {
            return Ok(());
        }
        self.insist("moves are resumed", async |handle| handle.set_moves(Moves::Running).await != AdminResult::Unknown)
            .await
    }

    /// Waits until no shard moves, and checks where they are.
    pub(super) async fn settle_shards(&mut self) -> Result<(), Violation> {
        if self.cluster.sharding.is_none() {
            return Ok(());
        }
        timeline::stage("shards settle");
        let since = now();
        loop {
            let handle = self.serving_member(None);
            let status = self.poll_during(async { Ok(shard_status(handle).await) }).await?;
            if let Some(status) = status.as_ref().filter(|status| self.is_at_rest(status)) {
                trace::event("audit", &format!("the shards are at rest on {} nodes", status.nodes.len()), &[]);
                return muted_checkers::unless_muted(shards::check_placement(status)).map(drop);
            }
            if now() - since > SETTLE_TIME_MAX {
                let detail = format!("after {SETTLE_TIME_MAX:?} in quiet: {status:?}");
                return muted_checkers::unless_muted(Err(Violation::new("shards", "do-not-settle", detail))).map(drop);
            }
        }
    }

    /// Compares the stores of all members.
    pub(super) async fn compare_shards(&mut self) -> Result<(), Violation> {
        if self.cluster.sharding.is_none() {
            return Ok(());
        }
        let mut dumps = Vec::new();
        for slot in self.members.iter().map(|index| &self.slots[*index]) {
            let Some(handle) = slot.handle() else { continue };
            dumps.extend(handle.dump_store().await.map(|dump| (slot.machine.name(), dump)));
        }
        muted_checkers::unless_muted(shards::compare(&dumps)).map(drop)
    }

    fn is_at_rest(&self, status: &ShardStatus) -> bool {
        status.is_settled
            && status.nodes.len() == self.members.len()
            && status.nodes.iter().all(|node| node.report.is_some())
    }

    /// Retries a request to a healed cluster until it succeeds.
    pub(super) async fn insist(
        &mut self,
        what: &str,
        mut is_done: impl AsyncFnMut(NodeHandle) -> bool,
    ) -> Result<(), Violation> {
        let since = now();
        while now() - since < SETTLE_TIME_MAX {
            if let Some(handle) = self.serving_member(None)
                && self.poll_during(async { Ok(is_done(handle).await) }).await?
            {
                return Ok(());
            }
            self.poll_for(STATUS_INTERVAL).await?;
        }
        Err(Violation::new(
            "liveness",
            "hangs",
            format!("after {SETTLE_TIME_MAX:?} without faults, this still does not hold: {what}"),
        ))
    }
}

/// The status after a pause.
async fn shard_status(handle: Option<NodeHandle>) -> Option<ShardStatus> {
    sleep(STATUS_INTERVAL).await;
    handle?.shard_status().await
}
