//! The safety phase: injects the plan's faults while clients work.

use super::{Cluster, HealStep, POLL_INTERVAL, now};
use crate::check::Violation;
use crate::client_network::{ClientNetwork, ClientPartition};
use crate::machine_slot::PlannedCrash;
use crate::nemesis::{Fault, NodeFault, Target, Topology, partition, resolve};
use crate::plan::ScheduledFault;
use crate::simfs::Files;
use crate::simfs::image::Policy;
use crate::simfs::rot::Damage;
use crate::slow_disk::{self, Slowdown};
use crate::timeline;
use crate::trace;
use madsim::time::sleep;
use std::time::Duration;
use vivarium_storage::runtime::sometimes;

/// The longest safety phase of a plan without `time_s`.
const SAFETY_TIME_MAX: Duration = Duration::from_secs(120);

impl Cluster {
    /// Injects the plan's faults while clients work.
    pub(super) async fn inject_faults(&mut self) -> Result<(), Violation> {
        let begun = now();
        timeline::stage("disturbed");
        self.network.set_messages(self.cluster.messages);
        let (calls, seed) = (self.cluster.calls, self.plan.seed);
        self.shared.with_network(|network| *network = ClientNetwork::new(calls, seed));
        let mut next = begun;
        let schedule = self.cluster.faults.clone().into_iter().map(|scheduled| {
            next += Duration::from_millis(scheduled.wait_ms);
            (next, scheduled)
        });
        let mut schedule = schedule.collect::<Vec<_>>().into_iter().peekable();
        let time = Duration::from_secs(self.plan.time_s);
        let time_max = if time.is_zero() { SAFETY_TIME_MAX } else { time };
        let (mut lost, clients) = (self.cluster.lost_majority.clone(), self.plan.client_count());
        while now() - begun < time_max || lost.is_some() {
            self.poll()?;
            if let Some(lost) = lost.take_if(|lost| self.is_loss_due(lost, now() - begun)) {
                self.lose_majority(&lost).await?;
            }
            while let Some((_, scheduled)) = schedule.next_if(|(at, _)| *at <= now()) {
                self.begin(&scheduled).await?;
            }
            let quiet = schedule.peek().is_none() && self.heal_steps.is_empty() && lost.is_none();
            // An application's run has no use for idle time.
            let may_end = time.is_zero() || self.plan.application.is_some();
            if may_end && quiet && self.shared.finished() == clients {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn begin(&mut self, scheduled: &ScheduledFault) -> Result<(), Violation> {
        let lasts = Duration::from_millis(scheduled.lasts_ms);
        if !self.shards_can_bear(&scheduled.fault).await? {
            return Ok(());
        }
        let topology = self.topology();
        let leader = topology.leader;
        trace::event("nemesis", &format!("{:?}; leader {leader:?}", scheduled.fault), &[]);
        timeline::fault(&scheduled.fault, leader, scheduled.lasts_ms * 1000);
        match &scheduled.fault {
            Fault::Partition { shape } => {
                let partition = self.network.split(partition::links(shape, &topology));
                self.heal_steps.push((now() + lasts, HealStep::Partition(partition)));
            }
            Fault::Crash { target, power, after_changes } => {
                for index in resolve(target, &topology) {
                    self.slots[index].schedule_crash(PlannedCrash { power: *power, down: lasts }, *after_changes);
                }
            }
            Fault::Close { target } => {
                for index in resolve(target, &topology) {
                    self.slots[index].close(lasts, &self.shared);
                }
            }
            Fault::Pause { target } => {
                for index in resolve(target, &topology) {
                    self.slots[index].pause(lasts);
                }
            }
            Fault::ClientPartition { clients, target, requests } => {
                let (clients, places) =
                    (clients.iter().copied().collect(), resolve(target, &topology).into_iter().collect());
                let partition = ClientPartition { clients, places, requests: *requests };
                self.heal_steps.push((
                    now() + lasts,
                    HealStep::ClientPartition(self.shared.with_network(|network| network.open(partition))),
                ));
            }
            Fault::Io { node, fault, power } => {
                let fault = NodeFault::Io { fault: *fault, power_cut: *power };
                self.fail_disk(*node, fault, (lasts, *power), &topology);
            }
            Fault::FullDisk { node, bytes_more } => {
                self.fail_disk(*node, NodeFault::FullDisk { bytes_more: *bytes_more }, (lasts, None), &topology);
            }
            Fault::Rot { node, damage } => {
                for index in resolve(&Target::Nodes(vec![*node]), &topology) {
                    self.rot(index, *damage, lasts / 4);
                }
            }
            Fault::Drift { target, drift_ppm } => {
                for index in resolve(target, &topology) {
                    self.slots[index].machine.drift(*drift_ppm);
                }
            }
            Fault::Clock { target, skew_micros } => {
                for index in resolve(target, &topology) {
                    let slot = &mut self.slots[index];
                    let handle = slot.handle().cloned();
                    slot.machine.skew(*skew_micros, handle.as_ref());
                }
            }
            Fault::ClockStep { target, skew_micros, restarts } => {
                if let Some(index) = self.step_clock(target, *skew_micros, lasts).filter(|_| *restarts) {
                    self.restart_with_wrong_clock(index);
                }
            }
            Fault::SlowDisk { target, files, latency_ms } => {
                self.slow_down(target, Slowdown::latency(*files, *latency_ms), lasts)
            }
            Fault::StalledDisk { target, files } => self.slow_down(target, Slowdown::stall(*files), lasts),
            Fault::FullLogQueue { target, latency_ms } => {
                let slowdown = Slowdown { narrows_queue: true, ..Slowdown::latency(Files::Log, *latency_ms) };
                self.slow_down(target, slowdown, lasts);
            }
            Fault::FileLimit { node, files_more } => {
                self.fail_disk(*node, NodeFault::FileLimit { files_more: *files_more }, (lasts, None), &topology);
            }
            Fault::Unmount { node } => self.unmount(*node, lasts).await?,
            Fault::Wipe { node, wipe } => self.wipe(*node, *wipe).await?,
            request @ (Fault::Replicas { .. } | Fault::PauseMoves) => self.request_of_shards(request, lasts),
            Fault::Backup { target } => {
                if let Some(index) = resolve(target, &topology).first() {
                    self.operators.back_up(*index);
                }
            }
            change => self.change(change)?,
        }
        Ok(())
    }

    /// Damages the disk of a running node, if the cluster can tolerate it. During a membership change it may not.
    fn rot(&mut self, index: usize, damage: Damage, down: Duration) {
        // The atlas counts members, and a minority of those may be a majority of the voters.
        let spares_voters = self.atlas.is_clear() || self.voter_count() == self.members.len();
        let bearable = self.slots[index].handle().is_some() && self.is_membership_stable() && spares_voters;
        // A founder without `peers` and `started` cannot be told from a new one, see docs/internals/format.md.
        let detectable = damage != Damage::NoLogStoreAndMarker || self.slots[index].machine.knows_others();
        if bearable && detectable && self.atlas.admits(index, &self.members) {
            if damage != Damage::ListOfTables {
                self.membership.expect_another_disk();
            }
            if damage == Damage::NoLogStoreAndMarker {
                sometimes("a folder loses its log, store and start marker");
            }
            self.slots[index].rot(down, damage);
        }
    }

    fn slow_down(&self, target: &Target, slowdown: Slowdown, lasts: Duration) {
        for index in resolve(target, &self.topology()) {
            slow_disk::begin(self.slots[index].machine.id(), slowdown, lasts);
        }
    }

    fn fail_disk(
        &mut self,
        node: u64,
        fault: NodeFault,
        (lasts, power): (Duration, Option<Policy>),
        topology: &Topology,
    ) {
        for index in resolve(&Target::Nodes(vec![node]), topology) {
            let planned_crash = PlannedCrash { power, down: lasts / 4 };
            self.slots[index].fail_disk(fault, lasts, planned_crash);
        }
    }
}
