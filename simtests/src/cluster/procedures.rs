//! An operator's procedures on the healed cluster: replacing all nodes, cancelling a drain, recovering survivors.
//!
//! No client works meanwhile, so nothing may be lost: the audit that follows expects every acknowledged write.

use super::heal::ProbePhase;
use super::{Cluster, POLL_INTERVAL, now};
use crate::check::{Violation, muted_checkers};
use crate::node::{AdminResult, NodeHandle, Start};
use crate::plan::Procedure;
use crate::rng::Rng;
use crate::simfs::image::Policy;
use crate::simfs::{Disk, interpose};
use crate::{timeline, trace};
use std::time::Duration;
use vivarium_consensus::ShardStatus;
use vivarium_consensus::shards::Replicas;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::sometimes;

/// The fewest replicas with which a node can be spared.
const REPLICAS: u8 = 3;
/// A node is ready within this time after it has started on an empty disk.
const READY_TIME_MAX: Duration = Duration::from_secs(120);

impl Cluster {
    /// Follows the plan's procedure, if enough members are left, and waits until the cluster is at rest again.
    pub(super) async fn follow_procedure(&mut self) -> Result<(), Violation> {
        let is_possible = self.members.len() >= usize::from(REPLICAS) && self.atlas.is_clear();
        let Some(procedure) = self.cluster.procedure.filter(|_| is_possible) else { return Ok(()) };
        let spread = async |handle: NodeHandle| handle.set_replicas(REPLICAS).await == AdminResult::Done;
        self.insist("the replicas are set", spread).await?;
        self.settle_shards().await?;
        trace::event("nemesis", &format!("{procedure:?}"), &[]);
        timeline::stage("procedure");
        let members = Vec::from_iter(self.members.iter().copied());
        let chosen = *Rng::stream(self.plan.seed, "procedure's node").pick(&members);
        match procedure {
            Procedure::ReplaceAll => self.replace_all().await?,
            Procedure::CancelDrain { after_ms } => self.cancel_drain(chosen, Duration::from_millis(after_ms)).await?,
            Procedure::RecoverTogether { after_changes } => self.recover_together(chosen, after_changes).await?,
        }
        self.settle_membership().await?;
        self.recover().await?;
        self.settle_shards().await?;
        // Earlier crash images belong to another set of members.
        self.set_up_at = interpose::stamp();
        let replicas = self.status_of_shards().await?.replicas;
        require(replicas == Replicas::Three, "replicas-changed", format!("{replicas:?} after {procedure:?}"))
    }

    /// Goes by readiness alone, as the upgrade of a node pool does.
    async fn replace_all(&mut self) -> Result<(), Violation> {
        let token = self.membership.token.clone().expect("the cluster was founded");
        let seeds: Vec<String> = self.members.iter().map(|index| self.slots[*index].machine.address()).collect();
        for index in self.members.clone() {
            let slot = &mut self.slots[index];
            slot.decommission(Some(Policy::ALL[0]), &self.shared);
            slot.machine.note_lost_log();
            slot.machine.put(Disk::default());
            slot.start(Start::Listed { address: slot.machine.address(), token: token.clone(), seeds: seeds.clone() })?;
            self.until_ready(index).await?;
            self.check_replicated(index).await?;
        }
        sometimes("all nodes are replaced in turn");
        Ok(())
    }

    async fn until_ready(&mut self, index: usize) -> Result<(), Violation> {
        let since = now();
        while now() - since < READY_TIME_MAX {
            if let Some(handle) = self.slots[index].handle().cloned()
                && self.poll_during(async { Ok(handle.is_ready().await) }).await?
            {
                return Ok(());
            }
            self.poll_for(POLL_INTERVAL).await?;
        }
        let detail = format!("machine {} is not ready {READY_TIME_MAX:?} after it got an empty disk", index + 1);
        Err(Violation::new("liveness", "never-ready", detail))
    }

    /// Checks by the stores themselves that every shard has its replicas, now that machine `ready` says so.
    async fn check_replicated(&mut self, ready: usize) -> Result<(), Violation> {
        let held = self.held_shards().await?;
        let replicas = |shard| held.iter().filter(|(_, held)| held.contains(shard)).count();
        let lacking: ShardSet = ShardSet::ALL.iter().filter(|shard| replicas(*shard) < usize::from(REPLICAS)).collect();
        let detail = format!("machine {} is ready, and too few stores hold {lacking}", ready + 1);
        require(lacking.is_empty(), "ready-too-early", detail)
    }

    /// A cancellation that is acknowledged keeps the node. One that is refused came too late, and the node leaves.
    async fn cancel_drain(&mut self, index: usize, after: Duration) -> Result<(), Violation> {
        let number = self.slots[index].machine.status().expect("all members of a recovered cluster serve").node;
        let handle = self.serving_member(Some(index)).expect("all members of a recovered cluster serve");
        self.slots[index].is_leaving = true;
        let remover = handle.clone();
        let removal = madsim::task::spawn(async move { remover.remove(number).await });
        while !removal.is_finished() {
            let status = self.status_of_shards().await?;
            if status.nodes.iter().any(|node| node.node == number && node.placement.is_leaving) {
                break;
            }
        }
        self.poll_for(after).await?;
        let mut outcome = AdminResult::Unknown;
        let cancel = async |_: NodeHandle| {
            outcome = handle.cancel_removal(number).await;
            outcome != AdminResult::Unknown
        };
        self.insist("the cancellation is answered", cancel).await?;
        trace::event("nemesis", &format!("cancellation of the removal of node {number}: {outcome:?}"), &[]);
        let removed = self.poll_during(async { Ok(removal.await.unwrap_or(AdminResult::Unknown)) }).await?;
        if outcome != AdminResult::Done {
            self.members.remove(&index);
            return Ok(());
        }
        require(removed != AdminResult::Done, "cancelled-and-removed", format!("node {number} is gone"))?;
        // From now on its node may not stop.
        self.slots[index].cancel_removal();
        self.settle_shards().await?;
        sometimes("a drain is cancelled, and the node stays");
        Ok(())
    }

    /// The power failure leaves the stores at different entries. The other machines then join with empty disks.
    async fn recover_together(&mut self, first: usize, after_changes: u64) -> Result<(), Violation> {
        let mut held = self.held_shards().await?;
        held.sort_by_key(|(index, _)| *index != first);
        let (mut survivors, mut missing) = (Vec::new(), ShardSet::ALL);
        for (index, shards) in held {
            if !(shards & missing).is_empty() {
                survivors.push(index);
                missing = missing - shards;
            }
        }
        // The stores of an idle cluster are synced, and would all come back at the same entry.
        self.probe(ProbePhase::Recovery, &[first].into()).await?;
        // Every log has all commits once its node has answered a strong read.
        for index in &survivors {
            self.until_ready(*index).await?;
        }
        let members = self.members.clone();
        for index in &members {
            let policy = self.slots[*index].machine.draw_policy();
            self.slots[*index].power_off_with(policy, &self.shared);
        }
        let others = survivors.iter().filter(|index| **index != first);
        let others: Vec<Disk> = others.map(|index| self.slots[*index].machine.disk().clone()).collect();
        self.keep_only(first);
        self.force_recovery(first, &others, after_changes).await?;
        self.until_alone(first).await?;
        if !others.is_empty() {
            sometimes("survivors that each lack shards are recovered together");
        }
        for index in members.into_iter().filter(|index| *index != first) {
            self.slots[index].decommission(None, &self.shared);
            self.join_empty(index)?;
        }
        Ok(())
    }

    /// The shards that are complete in the store of each member's machine.
    async fn held_shards(&mut self) -> Result<Vec<(usize, ShardSet)>, Violation> {
        let mut held = Vec::new();
        for index in self.members.clone() {
            let handle = self.slots[index].handle().cloned().expect("all members serve");
            // A node that installs a snapshot answers once it has reopened.
            let mut shards = None;
            let ask = async |_: NodeHandle| {
                shards = handle.held_shards().await;
                shards.is_some()
            };
            self.insist("a node reports its shards", ask).await?;
            held.extend(shards.map(|shards| (index, shards)));
        }
        Ok(held)
    }

    async fn status_of_shards(&mut self) -> Result<ShardStatus, Violation> {
        let mut status = None;
        let ask = async |handle: NodeHandle| {
            status = handle.shard_status().await;
            status.is_some()
        };
        self.insist("the shards are reported", ask).await?;
        self.poll_for(POLL_INTERVAL).await?;
        Ok(status.expect("it was insisted on"))
    }
}

fn require(holds: bool, class: &'static str, detail: String) -> Result<(), Violation> {
    muted_checkers::unless_muted(if holds { Ok(()) } else { Err(Violation::new("shards", class, detail)) }).map(drop)
}
