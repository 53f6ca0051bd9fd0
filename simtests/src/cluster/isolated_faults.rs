//! Faults that are injected one at a time into the healed cluster, where every effect can be attributed to them.
//!
//! Short pauses of a process or a disk must cause no election, and an endless stall must. An older copy of a folder must
//! be detected while the same leader leads.

use super::liveness::violation;
use super::{Cluster, POLL_INTERVAL, now};
use crate::check::{Violation, muted_checkers};
use crate::history::End;
use crate::nemesis::{Fault, IsolatedFault};
use crate::node::CHANGE_TIME_MAX;
use crate::rng::Rng;
use crate::simfs::{Files, interpose};
use crate::slow_disk::{self, Slowdown};
use crate::workload::Step;
use crate::{client, timeline, trace};
use madsim::task::JoinHandle;
use madsim::time::sleep;
use std::time::Duration;
use vivarium_storage::runtime::sometimes;

/// Three times the longest election timeout.
const STALL_TIME: Duration = Duration::from_secs(3);
/// Writes resume within this time after the leader's disk has stalled.
const HANDOVER_TIME_MAX: Duration = Duration::from_secs(10);
/// Longer than any run.
const FOR_EVER: Duration = Duration::from_secs(1 << 30);
/// On a healed network an acknowledgement reaches the leader within this time.
const ACKNOWLEDGEMENT_TIME: Duration = Duration::from_millis(500);
/// The leader reconnects to a restarted follower and sends it a heartbeat within this time.
const DETECTION_TIME_MAX: Duration = Duration::from_secs(20);
/// With a heartbeat's interval it is still under the shortest election timeout. Two of them are not.
const THROTTLED_TIME: Duration = Duration::from_millis(320);
/// How long a throttled process runs between two pauses: less than a tick.
const RUNNING_TIME: Duration = Duration::from_millis(20);
const THROTTLED_PAUSES: usize = 6;
/// Above the numbers of the liveness probes.
const FIRST_PROBE: u64 = 400;

impl Cluster {
    /// Injects the plan's isolated faults. They need a majority, and every shard, without the affected node.
    pub(super) async fn inject_isolated_faults(&mut self) -> Result<(), Violation> {
        if self.cluster.isolated_faults.is_empty() || self.members.len() < 3 || !self.cluster.is_redundant() {
            return Ok(());
        }
        // A leadership transfer that is still being retried would look like an election.
        if self.cluster.faults.iter().any(|scheduled| matches!(scheduled.fault, Fault::Transfer { .. })) {
            self.poll_for(CHANGE_TIME_MAX).await?;
        }
        let mut rng = Rng::stream(self.plan.seed, "isolated faults");
        for (probe, fault) in (FIRST_PROBE..).zip(self.cluster.isolated_faults.clone()) {
            self.recover().await?;
            self.settle_shards().await?;
            let leader = self.topology().leader_or_first();
            let followers: Vec<usize> = self.members.iter().copied().filter(|index| *index != leader).collect();
            let follower = *rng.pick(&followers);
            trace::event("nemesis", &format!("{fault:?}; leader {leader}, follower {follower}"), &[]);
            timeline::fault(&fault, Some(leader), 0);
            match fault {
                IsolatedFault::LeaderStall(files) => self.stall(leader, files, probe).await?,
                IsolatedFault::FollowerStall(files) => self.stall(follower, files, probe).await?,
                IsolatedFault::EndlessStall(files) => self.stall_for_ever(leader, follower, files, probe).await?,
                IsolatedFault::RestoreOlderCopy => self.restore_older_copy(follower, probe).await?,
                IsolatedFault::ThrottledLeader => self.throttle(leader).await?,
            }
        }
        self.recover().await
    }

    async fn throttle(&mut self, leader: usize) -> Result<(), Violation> {
        let term = self.newest_term();
        for _ in 0..THROTTLED_PAUSES {
            self.slots[leader].machine.pause();
            sleep(THROTTLED_TIME).await;
            self.slots[leader].machine.resume();
            sleep(RUNNING_TIME).await;
        }
        self.poll_for(ACKNOWLEDGEMENT_TIME).await?;
        if self.newest_term() != term {
            return violation("election-while-throttled", format!("short pauses deposed machine {}", leader + 1));
        }
        sometimes("a throttled leader keeps its term");
        Ok(())
    }

    /// Stalls one disk while a write goes through the leader, and then a strong read through the stalled node.
    async fn stall(&mut self, index: usize, files: Files, probe: u64) -> Result<(), Violation> {
        let leader = self.topology().leader_or_first();
        let term = self.newest_term();
        slow_disk::begin(self.slots[index].machine.id(), Slowdown::stall(files), STALL_TIME * 2);
        let step = Step::at_once(Some(format!("stall-{probe}")), self.plan.knobs.workload.probe(probe));

        let write = self.spawn_call(leader, step);
        self.poll_for(STALL_TIME).await?;
        let is_in_time = write.is_finished();
        // The checkers of the history reject this read if it overtakes the stalled write.
        let read = self.spawn_call(index, Step::at_once(None, self.plan.knobs.workload.read_probe()));
        self.poll_for(ACKNOWLEDGEMENT_TIME).await?;
        slow_disk::heal();
        read.await.expect("the supervisor's tasks are not cancelled");
        let call = write.await.expect("the supervisor's tasks are not cancelled");
        let is_answered =
            is_in_time && self.shared.with_history(|history| matches!(history.calls[call].end, End::Done { .. }));
        let (class, effect) = if self.newest_term() != term {
            ("election-during-stall", "caused an election")
        } else if index != leader && !is_answered {
            ("blocked-by-follower", "held up a write at the leader")
        } else {
            sometimes("a leader keeps its term while a disk stalls");
            return Ok(());
        };
        let detail = format!("the stalled disk of machine {} ({files:?}) {effect}", index + 1);
        muted_checkers::unless_muted(Err(Violation::new("liveness", class, detail))).map(|_| ())
    }

    /// Stalls the leader's disk while a write goes through a follower. The stall ends only with the leader's process.
    async fn stall_for_ever(
        &mut self,
        leader: usize,
        follower: usize,
        files: Files,
        probe: u64,
    ) -> Result<(), Violation> {
        let term = self.newest_term();
        slow_disk::begin(self.slots[leader].machine.id(), Slowdown::stall(files), FOR_EVER);
        let step = Step::at_once(Some(format!("stall-{probe}")), self.plan.knobs.workload.probe(probe));
        let is_answered = self.call_until(follower, &step, now() + HANDOVER_TIME_MAX).await?;
        self.poll_for(ACKNOWLEDGEMENT_TIME).await?;
        let is_replaced = self.newest_term() != term;
        let is_reported = self.slots[leader].machine.status().is_some_and(|status| status.disk.is_stalled());
        self.slots[leader].crash(None, &self.shared);
        slow_disk::heal();
        let (class, effect) = if !is_answered {
            ("blocked-by-leader", "held up a write at another node for 10 s")
        } else if is_replaced && !is_reported {
            ("stall-not-reported", "is missing from the node's status")
        } else {
            if is_replaced {
                sometimes("writes resume while the old leader's disk stays stalled");
            }
            return Ok(());
        };
        let detail = format!("the stalled disk of machine {} ({files:?}) {effect}", leader + 1);
        muted_checkers::unless_muted(Err(Violation::new("liveness", class, detail))).map(|_| ())
    }

    /// Repeats a call until it succeeds. False if the deadline passes first.
    async fn call_until(&mut self, index: usize, step: &Step, deadline: Duration) -> Result<bool, Violation> {
        while now() < deadline {
            let call = self.spawn_call(index, step.clone());
            while !call.is_finished() {
                if now() >= deadline {
                    return Ok(false);
                }
                self.poll_for(POLL_INTERVAL).await?;
            }
            let call = call.await.expect("the supervisor's tasks are not cancelled");
            if self.shared.with_history(|history| matches!(history.calls[call].end, End::Done { .. })) {
                return Ok(true);
            }
            self.poll_for(ACKNOWLEDGEMENT_TIME).await?;
        }
        Ok(false)
    }

    /// Copies a follower's disk, lets the follower acknowledge a write, and restarts it on the copy.
    async fn restore_older_copy(&mut self, index: usize, probe: u64) -> Result<(), Violation> {
        let workload = self.plan.knobs.workload;
        let number = |cluster: &Cluster| cluster.slots[index].machine.status().map(|status| status.node);
        let old_number = number(self);
        let (copy, _) = self.slots[index].machine.drive().expect("all members of a recovered cluster serve").snapshot();
        self.probe_through(index, &format!("restore-{probe}"), workload.probe(probe)).await?;
        // A strong read returns only when the follower has the write.
        self.probe_through(index, "", workload.read_probe()).await?;
        self.poll_for(ACKNOWLEDGEMENT_TIME).await?;
        let slot = &mut self.slots[index];
        slot.crash(None, &self.shared);
        slot.machine.restore(&copy);
        slot.is_restored = true;
        let since = now();
        while self.slots[index].is_restored {
            if now() - since > DETECTION_TIME_MAX {
                let detail = format!("machine {} keeps running on an older copy of its folder", index + 1);
                return Err(Violation::new("recovery", "older-copy-accepted", detail));
            }
            self.poll_for(POLL_INTERVAL).await?;
        }
        self.recover().await?;
        if number(self) == old_number {
            let detail = format!("machine {} detected an older copy of its folder and kept its number", index + 1);
            return Err(Violation::new("recovery", "number-reused", detail));
        }
        sometimes("a node restored from an older copy rejoins under a new number");
        // Earlier crash images belong to another set of members.
        self.set_up_at = interpose::stamp();
        Ok(())
    }

    /// Makes a call in the background. The task returns the call's number in the history.
    fn spawn_call(&self, index: usize, step: Step) -> JoinHandle<usize> {
        let handle = self.slots[index].handle().cloned().expect("all members of a recovered cluster serve");
        let shared = self.shared.clone();
        madsim::task::spawn(async move { client::call(&shared, handle, 0, &step, None).await })
    }

    pub(super) fn newest_term(&self) -> Option<u64> {
        self.members.iter().filter_map(|index| self.slots[*index].machine.status()).map(|status| status.term).max()
    }
}
