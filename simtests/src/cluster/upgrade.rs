//! A cluster that begins with an older release, and whose machines are upgraded one by one.

use super::{Cluster, now};
use crate::check::Violation;
use crate::machine_slot::{PlannedCrash, State};
use crate::nemesis::Fault;
use crate::plan::Operation;
use crate::{releases, trace};
use std::collections::VecDeque;
use std::time::Duration;
use vivarium_storage::runtime::sometimes;

/// The level of shards.
const SHARDS_LEVEL: u8 = 4;

/// The upgrades and joins that are yet to come, with their times.
pub(super) type Upgrades = VecDeque<(Duration, Operation)>;

impl Cluster {
    /// Gives all machines the older release, while the founder is alone. That release must know shards if the run has any.
    pub(super) fn install_older_release(&self) {
        let Some(level) = self.plan.older_level() else { return };
        let level = level.max(if self.cluster.sharding.is_some() { SHARDS_LEVEL } else { 0 });
        trace::event("operator", &format!("all machines have a release of level {level}"), &[]);
        for slot in &self.slots {
            releases::set(slot.machine.id(), level);
        }
    }

    /// Schedules the plan's upgrades from now on.
    pub(super) fn schedule_upgrades(&mut self) {
        let upgrades = self
            .plan
            .operations
            .iter()
            .filter(|it| matches!(it.operation, Operation::Upgrade { .. } | Operation::Join));
        self.upgrades = upgrades.map(|it| (now() + Duration::from_millis(it.at_ms), it.operation)).collect();
    }

    /// Makes the upgrades that are due, and checks the release of each member that stays.
    pub(super) fn poll_upgrades(&mut self) -> Result<(), Violation> {
        while let Some((_, upgrade)) = self.upgrades.pop_front_if(|(at, _)| *at <= now()) {
            let Operation::Upgrade { node, kills, down_ms } = upgrade else {
                self.change(&Fault::Join { machines: 1 })?;
                continue;
            };
            let Some(index) = (0..self.slots.len()).find(|index| *index as u64 + 1 == node) else { continue };
            let down = Duration::from_millis(down_ms);
            if self.install_this_release(index) {
                sometimes("a node is upgraded while faults go on");
                match self.slots[index].state {
                    State::Up(_) if !kills && !self.slots[index].machine.is_paused() => {
                        self.slots[index].close(down, &self.shared);
                    }
                    _ => self.slots[index].schedule_crash(PlannedCrash { power: None, down }, 0),
                }
            }
        }
        if self.plan.older_level().is_none() {
            return Ok(());
        }
        // A node may learn of its removal before the operator does. Its machine is then spare, and still listed.
        let members = self.members.iter().map(|index| &self.slots[*index]);
        for slot in members.filter(|slot| !slot.is_leaving && !matches!(slot.state, State::Spare)) {
            let release = releases::of(slot.machine.id());
            releases::check(|history| history.check_member(&slot.machine.name(), release))?;
        }
        Ok(())
    }

    /// Upgrades the machines that are left. A node that was refused for its release can then join.
    pub(super) fn finish_upgrades(&mut self) {
        self.upgrades.clear();
        for index in 0..self.slots.len() {
            if self.install_this_release(index) {
                self.slots[index].crash(None, &self.shared);
            }
        }
    }

    /// True if the machine's node must be restarted for it.
    fn install_this_release(&self, index: usize) -> bool {
        let slot = &self.slots[index];
        let is_older = releases::upgrade(slot.machine.id());
        if is_older {
            trace::event("operator", &format!("upgrades {}", slot.machine.name()), &[]);
        }
        is_older && matches!(slot.state, State::Up(_) | State::Opening(_))
    }
}
