//! A leader whose disk is stalled hands over. Its heartbeats go on, so no follower would start an election.

use super::{Replica, StepResult};
use crate::disk_health::DiskState;
use crate::raft::{Follower, GroupInput, Role};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use vivarium_storage::runtime::{mutant, sometimes};

impl Replica {
    /// Starts a leadership transfer if this node leads and its disk is stalled. Raft abandons a transfer after an
    /// election timeout; the next attempt then goes to another voter.
    pub(super) fn hand_over_if_stalled(&mut self) -> StepResult {
        // A planted bug: a stalled leader keeps its role.
        if self.group.role() != Role::Leader || !self.context.disks.own().is_stalled() || mutant("stalled-leader-stays")
        {
            self.handovers = 0;
            return Ok(());
        }
        if self.group.is_transferring() {
            return Ok(());
        }
        let own = self.group.node();
        let successors = successors(own, self.group.followers(), &self.context.disks.alarms(own));
        let Some(to) = successors.get(self.handovers % successors.len().max(1)).copied() else { return Ok(()) };
        if self.handovers == 0 {
            sometimes("a leader with a stalled disk hands over");
            tracing::warn!(to, "handing over leadership, because the disk is stalled");
        }
        self.handovers += 1;
        self.step(GroupInput::Transfer(to))
    }
}

/// The voters that could lead instead, the most up-to-date first. Empty if too few logs work for an election: a
/// stalled leader can at least confirm reads.
fn successors(own: u64, mut followers: Vec<Follower>, alarms: &BTreeMap<u64, DiskState>) -> Vec<u64> {
    let disk = |node: u64| alarms.get(&node).copied().unwrap_or_default();
    followers.retain(|follower| follower.voter);
    let voters = followers.len() + 1;
    followers.retain(|follower| follower.active && !disk(follower.node).is_log_stalled);
    if followers.len() + usize::from(!disk(own).is_log_stalled) <= voters / 2 {
        return Vec::new();
    }
    followers.sort_by_key(|follower| Reverse(follower.matched));
    followers.iter().map(|follower| follower.node).filter(|node| !disk(*node).is_stalled()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_successor_has_a_working_disk_and_can_be_elected() {
        let log = DiskState { is_log_stalled: true, ..DiskState::default() };
        let store = DiskState { is_store_stalled: true, ..DiskState::default() };
        let [second, third] = [2, 3].map(|node| Follower { node, voter: true, matched: node, active: true });
        let of = |followers: &[Follower], alarms: &[(u64, DiskState)]| {
            successors(1, followers.to_vec(), &alarms.iter().copied().collect())
        };
        assert_eq!(of(&[second, third], &[(1, log)]), [3, 2]);
        assert_eq!(of(&[second, third], &[(1, log), (3, store)]), [2], "a stalled store still votes");
        assert_eq!(of(&[second, Follower { voter: false, ..third }], &[(1, store)]), [2]);
        assert!(of(&[second, third], &[(1, log), (3, log)]).is_empty());
        assert!(of(&[second, Follower { active: false, ..third }], &[(1, log)]).is_empty());
        assert!(of(&[second], &[(1, log)]).is_empty());
        assert!(of(&[], &[(1, store)]).is_empty());
    }
}
