//! Chooses the leader's next step in reconciling the Raft configuration with the member table.
//!
//! Each step is safe on its own, so a new leader continues where the previous one stopped.

use crate::raft::{Follower, Group, MembershipChange, Role};
use crate::state_machine::MemberTable;
use vivarium_storage::runtime::mutant;

/// Further members stay learners: every commit waits for a majority of the voters.
pub const VOTERS_MAX: usize = 7;
/// The maximum lag, in entries, at which a learner is promoted.
const BEHIND_MAX: u64 = 256;

/// A reconfiguration step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReconfigurationStep {
    /// Propose this.
    Change(MembershipChange),
    /// The leader is being removed, and must transfer leadership first.
    TransferLeadership(u64),
}

/// The next step. `None` if the configuration matches the member table, this node does not lead, or the step depends on
/// unreachable nodes.
pub(super) fn next_step(group: &Group, member_table: &MemberTable) -> Option<ReconfigurationStep> {
    if group.role() != Role::Leader || member_table.is_empty() {
        return None;
    }
    let followers = group.followers();
    let view = GroupView {
        own: group.node(),
        voters: group.voters(),
        followers: &followers,
        committed: group.committed_index(),
    };
    view.next_step(member_table)
}

struct GroupView<'a> {
    own: u64,
    voters: Vec<u64>,
    followers: &'a [Follower],
    committed: u64,
}

impl GroupView<'_> {
    fn next_step(&self, member_table: &MemberTable) -> Option<ReconfigurationStep> {
        self.next_removal(member_table)
            .or_else(|| self.next_promotion(member_table))
            .or_else(|| self.next_learner(member_table))
    }

    fn next_removal(&self, member_table: &MemberTable) -> Option<ReconfigurationStep> {
        // A planted bug: only responsive members are removed, so a dead one never is.
        let is_removable = |follower: &&Follower| follower.active || !mutant("unreachable-member-not-removed");
        let gone = self.followers.iter().filter(is_removable).find(|follower| member_table.is_removed(follower.node));
        if let Some(gone) = gone
            && (!gone.voter || self.has_quorum_without(gone.node))
        {
            return Some(ReconfigurationStep::Change(MembershipChange::Remove(gone.node)));
        }
        if !member_table.is_removed(self.own) {
            return None;
        }
        let successors = self
            .followers
            .iter()
            .filter(|follower| follower.voter && follower.active && !member_table.is_removed(follower.node));
        successors
            .max_by_key(|follower| follower.matched)
            .map(|successor| ReconfigurationStep::TransferLeadership(successor.node))
    }

    fn next_promotion(&self, member_table: &MemberTable) -> Option<ReconfigurationStep> {
        // A voter that leaves may need its successor's vote for that.
        if self.voters.iter().filter(|voter| !member_table.is_removed(**voter)).count() >= VOTERS_MAX {
            return None;
        }
        let ready = self.followers.iter().find(|follower| {
            // `active` alone is not enough: the learner must also have acknowledged entries.
            !follower.voter
                && follower.active
                && follower.matched > 0
                && follower.matched + BEHIND_MAX >= self.committed
                && member_table.get(follower.node).is_some_and(|row| !row.removed)
        });
        ready.map(|learner| ReconfigurationStep::Change(MembershipChange::Promote(learner.node)))
    }

    fn next_learner(&self, member_table: &MemberTable) -> Option<ReconfigurationStep> {
        let known = |node: u64| node == self.own || self.followers.iter().any(|follower| follower.node == node);
        let next_learner = member_table.present().map(|(node, _)| node).find(|node| !known(*node));
        next_learner.map(|node| ReconfigurationStep::Change(MembershipChange::AddLearner(node)))
    }

    /// True if a majority of the remaining voters is reachable.
    fn has_quorum_without(&self, node: u64) -> bool {
        let stay: Vec<u64> = self.voters.iter().copied().filter(|voter| *voter != node).collect();
        let lives = |voter: &&u64| {
            **voter == self.own || self.followers.iter().any(|other| other.node == **voter && other.active)
        };
        stay.iter().filter(lives).count() > stay.len() / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state_machine::MemberTable;

    fn follower(node: u64, voter: bool, matched: u64, active: bool) -> Follower {
        Follower { node, voter, matched, active }
    }

    fn step(voters: &[u64], followers: &[Follower], member_table: &MemberTable) -> Option<ReconfigurationStep> {
        let view = GroupView { own: 1, voters: voters.to_vec(), followers, committed: 1000 };
        view.next_step(member_table)
    }

    #[test]
    fn a_new_node_is_a_learner_until_it_catches_up() {
        let member_table = MemberTable::of(&[(1, false), (2, false)]);
        assert_eq!(step(&[1], &[], &member_table), Some(ReconfigurationStep::Change(MembershipChange::AddLearner(2))));
        assert_eq!(step(&[1], &[follower(2, false, 10, true)], &member_table), None);
        assert_eq!(step(&[1], &[follower(2, false, 990, false)], &member_table), None);
        let view = GroupView { own: 1, voters: vec![1], followers: &[follower(2, false, 0, true)], committed: 9 };
        assert_eq!(view.next_step(&member_table), None, "it was never heard from, and a vote of its would be missed");
        let caught_up = [follower(2, false, 990, true)];
        assert_eq!(
            step(&[1], &caught_up, &member_table),
            Some(ReconfigurationStep::Change(MembershipChange::Promote(2)))
        );
        assert_eq!(step(&[1, 2], &[follower(2, true, 990, true)], &member_table), None);
    }

    #[test]
    fn members_beyond_the_most_voters_stay_learners_until_a_voter_leaves() {
        let voters: Vec<u64> = (1..=7).collect();
        let followers: Vec<_> = (2..=8).map(|node| follower(node, node < 8, 1000, true)).collect();
        let table = |removed| MemberTable::of(&(1..=8).map(|node| (node, node == removed)).collect::<Vec<_>>());
        assert_eq!(step(&voters, &followers, &table(0)), None);
        let promoted = Some(ReconfigurationStep::Change(MembershipChange::Promote(8)));
        assert_eq!(step(&[1, 3, 4, 5, 6, 7], &followers[1..], &table(2)), promoted);
    }

    #[test]
    fn a_voter_is_removed_only_if_a_quorum_remains() {
        let member_table = MemberTable::of(&[(1, false), (2, true), (3, false)]);
        let gone = Some(ReconfigurationStep::Change(MembershipChange::Remove(2)));
        let both = [follower(2, true, 990, false), follower(3, true, 990, true)];
        assert_eq!(step(&[1, 2, 3], &both, &member_table), gone);
        let cut_off = [follower(2, true, 990, true), follower(3, true, 990, false)];
        assert_eq!(step(&[1, 2, 3], &cut_off, &member_table), None);
    }

    #[test]
    fn a_leaving_leader_transfers_to_the_most_up_to_date_voter() {
        let member_table = MemberTable::of(&[(1, true), (2, false), (3, false)]);
        let others = [follower(2, true, 990, true), follower(3, true, 999, true)];
        assert_eq!(step(&[1, 2, 3], &others, &member_table), Some(ReconfigurationStep::TransferLeadership(3)));
        assert_eq!(step(&[1], &[], &MemberTable::of(&[(1, true)])), None, "the last one stays");
    }
}
