//! The liveness phase: all faults end, and within a bounded time the cluster must answer everything again.

use super::{Cluster, HANG_TIMEOUT, POLL_INTERVAL, RECOVERY_TIME_MAX, now};
use crate::check::{Violation, muted_checkers};
use crate::client;
use crate::client_network::ClientNetwork;
use crate::history::End;
use crate::nemesis::{Shape, partition, resolve};
use crate::slow_disk;
use crate::timeline;
use crate::trace;
use crate::workload::{Action, ItemChange, NewItem, Step, Workload};
use madsim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;
use vivarium_consensus::NodeStatus;
use vivarium_storage::runtime;

/// Writes and reads through every node that a healed cluster must answer.
const PROBES: usize = 20;
/// Attempts of one probe.
const PROBE_ATTEMPTS_MAX: usize = 5;

/// When nodes are probed. Each phase probes at most once in a run.
#[derive(Clone, Copy)]
pub(super) enum ProbePhase {
    Healed,
    Core,
    Recovery,
}

impl ProbePhase {
    fn name(self) -> &'static str {
        match self {
            ProbePhase::Healed => "healed",
            ProbePhase::Core => "core",
            ProbePhase::Recovery => "recovery",
        }
    }
}

impl Cluster {
    /// Ends all faults. Clocks that jumped or drift stay wrong: nothing may depend on them.
    pub(super) fn heal(&mut self) {
        trace::event("nemesis", "heals", &[]);
        timeline::stage("healed");
        runtime::disable_buggify();
        self.network.heal();
        slow_disk::heal();
        self.heal_steps.clear();
        self.end_clock_step();
        self.stale_nodes.end();
        self.shared.with_network(ClientNetwork::heal);
        self.shared.set_round_trip(self.longest_round_trip());
        for slot in &mut self.slots {
            slot.heal(&self.shared);
        }
    }

    fn longest_round_trip(&self) -> Duration {
        Duration::from_millis(self.plan.knobs.geography.iter().flat_map(|it| it.round_trips_ms).max().unwrap_or(0))
    }

    /// Leaves a minority broken, if the plan says so: the others must recover without it. Then restores it.
    pub(super) async fn run_with_broken_minority(&mut self) -> Result<(), Violation> {
        let Some(broken_minority) = self.cluster.broken_minority.clone() else { return Ok(()) };
        // A learner that awaits promotion does not count towards a majority.
        if self.membership.asked > 0 {
            self.recover().await?;
        }
        let topology = self.topology();
        let broken: BTreeSet<usize> = resolve(&broken_minority.broken, &topology).into_iter().collect();
        let others: BTreeSet<usize> = self.members.difference(&broken).copied().collect();
        let missing = self.members.len() - others.len();
        // A damaged disk is repaired from the other nodes, and all of them may be needed.
        if !self.atlas.is_clear() || 2 * missing >= self.voter_count() || missing == 0 {
            return Ok(());
        }
        // Every shard must keep a replica.
        if self.cluster.sharding.is_some() && (broken.len() > 2 || !self.cluster.is_redundant()) {
            return Ok(());
        }
        // Two nodes may be a majority of a shard's replicas, and alone have the values that the third has missed.
        if self.cluster.sharding.is_some() && missing > 1 {
            self.catch_up(&others).await?;
        }
        trace::event("nemesis", &format!("leaves {broken:?} broken, cut off: {}", broken_minority.cut_off), &[]);
        self.stats.broken_minorities += 1;
        timeline::stage("core");
        if broken_minority.cut_off {
            self.network.split(partition::links(&Shape::Split(broken_minority.broken), &topology));
        } else {
            for index in &broken {
                self.slots[*index].kill_until_healed(&self.shared);
            }
        }
        self.recover_these(&others).await?;
        self.finish_workload().await?;
        self.probe(ProbePhase::Core, &others).await?;
        for index in broken {
            self.read_while_cut_off(index).await?;
        }
        self.heal();
        Ok(())
    }

    /// Waits until these nodes have applied all that a member now knows to be committed.
    async fn catch_up(&mut self, these: &BTreeSet<usize>) -> Result<(), Violation> {
        let statuses = self.members.iter().filter_map(|index| self.slots[*index].machine.status());
        let committed = statuses.map(|status| status.committed_index).max().unwrap_or(0);
        let lagging = |cluster: &Cluster| {
            let lags =
                |index: &usize| cluster.slots[*index].machine.status().is_none_or(|it| it.applied_index < committed);
            these.iter().copied().find(lags)
        };
        self.poll_until(async |cluster| Ok(lagging(cluster).is_none())).await?;
        lagging(self).map_or(Ok(()), |index| {
            let detail = format!("machine {} does not apply entry {committed}", index + 1);
            Err(Violation::new("liveness", "no-recovery", detail))
        })
    }

    /// Waits, with a timeout, until the nodes of all members are up, and agree on a leader and on the members.
    pub(super) async fn recover(&mut self) -> Result<(), Violation> {
        self.recover_these(&self.members.clone()).await
    }

    /// The same for a subset of the members, while the others may be broken.
    async fn recover_these(&mut self, these: &BTreeSet<usize>) -> Result<(), Violation> {
        let since = now();
        loop {
            self.poll()?;
            let status = |index: &usize| self.slots[*index].machine.status();
            let statuses: Vec<NodeStatus> = these.iter().filter_map(status).collect();
            let numbers: BTreeSet<u64> = statuses.iter().map(|status| status.node).collect();
            let is_up = |index: &usize| self.slots[*index].handle().is_some();
            let all = these.iter().all(is_up) && statuses.len() == these.len();
            let agreed = |status: &NodeStatus| {
                status.leader.is_some_and(|leader| numbers.contains(&leader))
                    && (status.leader, status.term) == (statuses[0].leader, statuses[0].term)
                    && self.is_configured(status, &numbers)
            };
            if all && statuses.iter().all(agreed) && self.learners_reach_leader(these, &statuses).await? {
                return Ok(());
            }
            if now() - since > RECOVERY_TIME_MAX {
                let up: Vec<_> = self.slots.iter().map(|slot| slot.state_name()).collect();
                let detail = format!("after {RECOVERY_TIME_MAX:?} in quiet: {up:?}, {statuses:?}");
                return Err(Violation::new("liveness", "no-recovery", detail));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// A learner names its leader for a while after they were cut off from each other.
    async fn learners_reach_leader(
        &mut self,
        these: &BTreeSet<usize>,
        statuses: &[NodeStatus],
    ) -> Result<bool, Violation> {
        let nodes = || these.iter().copied().zip(statuses);
        let Some((leader, _)) = nodes().find(|(_, it)| it.leader == Some(it.node)) else { return Ok(false) };
        for (learner, _) in nodes().filter(|(_, it)| it.learners.contains(&it.node)) {
            if !self.are_connected(learner, leader).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) async fn are_connected(&mut self, one: usize, other: usize) -> Result<bool, Violation> {
        Ok(self.is_connected(one, other).await? && self.is_connected(other, one).await?)
    }

    async fn is_connected(&mut self, index: usize, to: usize) -> Result<bool, Violation> {
        let Some(peer) = self.slots[to].machine.status().map(|status| status.node) else { return Ok(false) };
        let Some(handle) = self.slots[index].handle().cloned() else { return Ok(false) };
        let members = handle.run(|databases| async move { databases.main().node().members().unwrap_or_default() });
        let members = self.poll_during(async { Ok(members.await.unwrap_or_default()) }).await?;
        Ok(members.iter().any(|it| it.node == peer && it.connection.as_ref().is_some_and(|to| to.connected)))
    }

    pub(super) async fn finish_workload(&mut self) -> Result<(), Violation> {
        let since_micros = trace::micros();
        let clients = self.plan.client_count();
        while self.shared.finished() < clients || self.shared.detached_requests() > 0 {
            self.poll()?;
            if let Some(overdue) = self.shared.overdue(since_micros, HANG_TIMEOUT) {
                return Err(Violation::new("liveness", "hangs", format!("the clients have not finished {overdue}")));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Each of these nodes answers reads and writes.
    pub(super) async fn probe(&mut self, phase: ProbePhase, these: &BTreeSet<usize>) -> Result<(), Violation> {
        if self.plan.application.is_some() {
            return self.probe_nodes(these).await;
        }
        let workload = self.plan.knobs.workload;
        // What was added once cannot be added again.
        let fresh = PROBES * self.slots.len() * phase as usize;
        let phase = phase.name();
        if !workload.has(Workload::Mixed) {
            for index in these.iter().copied() {
                for number in 0..PROBES {
                    let probe = workload.probe((fresh + index * PROBES + number) as u64);
                    self.probe_through(index, &format!("{phase}-{}-{number}", index + 1), probe).await?;
                    self.probe_through(index, "", workload.read_probe()).await?;
                }
            }
            return Ok(());
        }
        let tag = format!("probe-{phase}");
        let item = NewItem {
            tag: tag.clone(),
            kind: "RED".into(),
            rank: 0,
            note: None,
            price: None,
            marks: Vec::new(),
            width: None,
            r#box: None,
            labels: Vec::new(),
        };
        let first = these.first().copied().unwrap_or(0);
        self.probe_through(first, &format!("{phase}-0"), Action::CreateItem { item }).await?;
        for index in these.iter().copied() {
            for number in 0..PROBES {
                let change = ItemChange { rank: Some((index * PROBES + number) as i64), ..ItemChange::default() };
                let key = format!("{phase}-{}-{number}", index + 1);
                self.probe_through(index, &key, Action::UpdateItem { tag: tag.clone(), change }).await?;
                self.probe_through(index, &key, Action::ReadItem { tag: tag.clone() }).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn probe_through(&mut self, index: usize, key: &str, action: Action) -> Result<(), Violation> {
        let key = action.is_mutation().then(|| format!("probe-{key}"));
        let step = Step::at_once(key, action);
        let mut ended = End::Open;
        for _ in 0..PROBE_ATTEMPTS_MAX {
            self.poll()?;
            let Some(handle) = self.slots[index].handle().cloned() else { continue };
            let call = client::call(&self.shared, handle, 0, &step, None).await;
            ended = self.shared.with_history(|history| history.calls[call].end.clone());
            if matches!(ended, End::Done { .. }) {
                return Ok(());
            }
            sleep(Duration::from_millis(200)).await;
        }
        let detail = format!("node {} of a healed cluster: {:?} ended as {ended:?}", index + 1, step.action);
        muted_checkers::unless_muted(Err(Violation::new("liveness", "no-answer", detail))).map(|_| ())
    }
}
