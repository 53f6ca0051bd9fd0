//! How the configuration follows the directory: what the leader does next.
//!
//! One step at a time, each safe on its own; whoever leads after a failure goes on where the other one stopped.

use crate::raft::{Follower, Group, MembershipChange, Role};
use crate::state_machine::MemberTable;
use vivarium_storage::runtime::mutant;

/// Entries that a learner may be behind with and still be promoted: what it catches up with in a moment.
const BEHIND_MAX: u64 = 256;

/// What a leader does about the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NextStep {
    /// Propose this.
    Change(MembershipChange),
    /// This node is to go: another one must lead first.
    TransferLeadership(u64),
}

/// What is to be done now. `None` when the configuration is as the directory says, when this node does not lead,
/// or when the step would have to wait for nodes that cannot be reached.
pub(super) fn next_step(group: &Group, member_table: &MemberTable) -> Option<NextStep> {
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
    fn next_step(&self, member_table: &MemberTable) -> Option<NextStep> {
        self.next_removal(member_table)
            .or_else(|| self.next_promotion(member_table))
            .or_else(|| self.next_learner(member_table))
    }

    fn next_removal(&self, member_table: &MemberTable) -> Option<NextStep> {
        // A planted bug: a member is let go only when it answers, which one that is gone never does.
        let is_removable = |follower: &&Follower| follower.active || !mutant("live-02");
        let gone = self.followers.iter().filter(is_removable).find(|follower| member_table.is_removed(follower.node));
        if let Some(gone) = gone
            && (!gone.voter || self.has_quorum_without(gone.node))
        {
            return Some(NextStep::Change(MembershipChange::Remove(gone.node)));
        }
        if !member_table.is_removed(self.own) {
            return None;
        }
        let successors = self
            .followers
            .iter()
            .filter(|follower| follower.voter && follower.active && !member_table.is_removed(follower.node));
        successors.max_by_key(|follower| follower.matched).map(|successor| NextStep::TransferLeadership(successor.node))
    }

    fn next_promotion(&self, member_table: &MemberTable) -> Option<NextStep> {
        let ready = self.followers.iter().find(|follower| {
            // A node that is new to a leader counts as active: whether it is there shows in what it has.
            !follower.voter
                && follower.active
                && follower.matched > 0
                && follower.matched + BEHIND_MAX >= self.committed
                && member_table.get(follower.node).is_some_and(|row| !row.removed)
        });
        ready.map(|learner| NextStep::Change(MembershipChange::Promote(learner.node)))
    }

    fn next_learner(&self, member_table: &MemberTable) -> Option<NextStep> {
        let known = |node: u64| node == self.own || self.followers.iter().any(|follower| follower.node == node);
        let next_learner = member_table.present().map(|(node, _)| node).find(|node| !known(*node));
        next_learner.map(|node| NextStep::Change(MembershipChange::AddLearner(node)))
    }

    /// True when a majority of the voters that stay can be reached.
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

    fn step(voters: &[u64], followers: &[Follower], member_table: &MemberTable) -> Option<NextStep> {
        let view = GroupView { own: 1, voters: voters.to_vec(), followers, committed: 1000 };
        view.next_step(member_table)
    }

    #[test]
    fn a_new_node_learns_first_and_votes_when_it_has_caught_up() {
        let member_table = MemberTable::of(&[(1, false), (2, false)]);
        assert_eq!(step(&[1], &[], &member_table), Some(NextStep::Change(MembershipChange::AddLearner(2))));
        assert_eq!(step(&[1], &[follower(2, false, 10, true)], &member_table), None);
        assert_eq!(step(&[1], &[follower(2, false, 990, false)], &member_table), None);
        let view = GroupView { own: 1, voters: vec![1], followers: &[follower(2, false, 0, true)], committed: 9 };
        assert_eq!(view.next_step(&member_table), None, "it was never heard from, and a vote of its would be missed");
        let caught_up = [follower(2, false, 990, true)];
        assert_eq!(step(&[1], &caught_up, &member_table), Some(NextStep::Change(MembershipChange::Promote(2))));
        assert_eq!(step(&[1, 2], &[follower(2, true, 990, true)], &member_table), None);
    }

    #[test]
    fn a_node_goes_only_when_the_majority_stays() {
        let member_table = MemberTable::of(&[(1, false), (2, true), (3, false)]);
        let gone = Some(NextStep::Change(MembershipChange::Remove(2)));
        let both = [follower(2, true, 990, false), follower(3, true, 990, true)];
        assert_eq!(step(&[1, 2, 3], &both, &member_table), gone);
        let cut_off = [follower(2, true, 990, true), follower(3, true, 990, false)];
        assert_eq!(step(&[1, 2, 3], &cut_off, &member_table), None);
    }

    #[test]
    fn a_leader_that_is_to_go_hands_over_to_the_closest() {
        let member_table = MemberTable::of(&[(1, true), (2, false), (3, false)]);
        let others = [follower(2, true, 990, true), follower(3, true, 999, true)];
        assert_eq!(step(&[1, 2, 3], &others, &member_table), Some(NextStep::TransferLeadership(3)));
        assert_eq!(step(&[1], &[], &MemberTable::of(&[(1, true)])), None, "the last one stays");
    }
}
