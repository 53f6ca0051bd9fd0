//! Chooses the leader's next step in reconciling the Raft configuration with the member table.
//!
//! Each step is safe on its own, so a new leader continues where the previous one stopped. Voters are spread over
//! regions, and then zones, by exchange: a learner is promoted, and the surplus voter is then demoted.

use crate::address_book::AddressBook;
use crate::raft::{Follower, Group, MembershipChange, Role};
use crate::shards::Regions;
use crate::state_machine::MemberTable;
use std::collections::BTreeMap;
use vivarium_storage::runtime::mutant;

/// The maximum lag, in entries, at which a learner is promoted.
const BEHIND_MAX: u64 = 256;

/// A reconfiguration step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReconfigurationStep {
    /// Propose this.
    Change(MembershipChange),
    /// The leader is being removed or was demoted, and must transfer leadership first.
    TransferLeadership(u64),
}

/// The next step. `None` if the configuration matches the member table, this node does not lead, or the step depends on
/// unreachable nodes.
pub(super) fn next_step(group: &Group, address_book: &AddressBook) -> Option<ReconfigurationStep> {
    let member_table = address_book.member_table();
    if group.role() != Role::Leader || member_table.is_empty() {
        return None;
    }
    let mut followers = group.followers();
    // A fed learner keeps up, but under load the entries between its acknowledgements exceed `BEHIND_MAX`.
    for learner in followers.iter_mut().filter(|follower| group.is_fed(follower.node)) {
        learner.matched = group.committed_index();
    }
    let view = GroupView {
        own: group.node(),
        voters: group.voters(),
        voters_max: address_book.voters_max(),
        followers: &followers,
        committed: group.committed_index(),
        zones: &address_book.zones(),
        regions: &address_book.regions(),
    };
    view.next_step(&member_table)
}

struct GroupView<'a> {
    own: u64,
    voters: Vec<u64>,
    voters_max: usize,
    followers: &'a [Follower],
    committed: u64,
    /// The zones of the members, as far as they are known.
    zones: &'a BTreeMap<u64, String>,
    regions: &'a Regions,
}

impl GroupView<'_> {
    fn next_step(&self, member_table: &MemberTable) -> Option<ReconfigurationStep> {
        self.next_removal(member_table)
            .or_else(|| self.next_demotion(member_table))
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
        // A voter can be elected before it has applied its own demotion.
        if !member_table.is_removed(self.own) && self.voters.contains(&self.own) {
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

    /// Completes an exchange, or follows a lower setting: a voter of the most crowded place becomes a learner.
    fn next_demotion(&self, member_table: &MemberTable) -> Option<ReconfigurationStep> {
        let staying = self.staying_voters(member_table);
        if staying.len() <= self.voters_max {
            return None;
        }
        let voters = self.followers.iter().filter(|follower| staying.contains(&follower.node));
        let surplus = voters.max_by_key(|voter| (self.crowding(&staying, voter.node), !voter.active))?.node;
        self.has_quorum_without(surplus).then_some(ReconfigurationStep::Change(MembershipChange::Demote(surplus)))
    }

    fn next_promotion(&self, member_table: &MemberTable) -> Option<ReconfigurationStep> {
        // A voter that leaves may need its successor's vote for that.
        let staying = self.staying_voters(member_table);
        let ready = self.followers.iter().filter(|follower| {
            // `active` alone is not enough: the learner must also have acknowledged entries.
            !follower.voter
                && follower.active
                && follower.matched > 0
                && follower.matched + BEHIND_MAX >= self.committed
                && member_table.get(follower.node).is_some_and(|row| !row.removed)
        });
        let wanted =
            ready.filter(|learner| staying.len() < self.voters_max || self.is_exchange_due(&staying, learner.node));
        let learner = wanted.min_by_key(|learner| self.crowding(&staying, learner.node))?.node;
        Some(ReconfigurationStep::Change(MembershipChange::Promote(learner)))
    }

    /// True if the voters would be spread more evenly with `learner`. An exchange can wait for a healthy cluster.
    fn is_exchange_due(&self, staying: &[u64], learner: u64) -> bool {
        let replaces = |voter: &u64| {
            let others = Vec::from_iter(staying.iter().copied().filter(|other| other != voter));
            *voter != self.own && self.crowding(&others, learner) < self.crowding(&others, *voter)
        };
        staying.len() == self.voters_max
            && staying.iter().chain([&learner]).all(|node| self.zones.contains_key(node))
            && self.followers.iter().all(|follower| follower.active || !follower.voter)
            && staying.iter().any(replaces)
    }

    fn staying_voters(&self, member_table: &MemberTable) -> Vec<u64> {
        self.voters.iter().copied().filter(|voter| !member_table.is_removed(*voter)).collect()
    }

    /// Orders nodes by how little their vote adds to `voters`: by the number of those in their region, then by the
    /// region's preference, then by the number in their zone.
    fn crowding(&self, voters: &[u64], node: u64) -> (usize, usize, usize) {
        let shares_region = |voter: &&u64| self.regions.of(**voter) == self.regions.of(node);
        let shares_zone = |voter: &&u64| self.zones.get(*voter) == self.zones.get(&node);
        let in_region = || voters.iter().filter(shares_region);
        (in_region().count(), self.regions.rank(node), in_region().filter(shares_zone).count())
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
    use crate::options::VOTERS_MAX;
    use crate::state_machine::MemberTable;

    fn follower(node: u64, voter: bool, matched: u64, active: bool) -> Follower {
        Follower { node, voter, matched, active }
    }

    fn step(voters: &[u64], followers: &[Follower], member_table: &MemberTable) -> Option<ReconfigurationStep> {
        let view = GroupView {
            own: 1,
            voters: voters.to_vec(),
            voters_max: VOTERS_MAX,
            followers,
            committed: 1000,
            zones: &BTreeMap::new(),
            regions: &Regions::default(),
        };
        view.next_step(member_table)
    }

    #[test]
    fn a_new_node_is_a_learner_until_it_catches_up() {
        let member_table = MemberTable::of(&[(1, false), (2, false)]);
        assert_eq!(step(&[1], &[], &member_table), Some(ReconfigurationStep::Change(MembershipChange::AddLearner(2))));
        assert_eq!(step(&[1], &[follower(2, false, 10, true)], &member_table), None);
        assert_eq!(step(&[1], &[follower(2, false, 990, false)], &member_table), None);
        let view = GroupView {
            own: 1,
            voters: vec![1],
            voters_max: VOTERS_MAX,
            followers: &[follower(2, false, 0, true)],
            committed: 9,
            zones: &BTreeMap::new(),
            regions: &Regions::default(),
        };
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

    /// The voters' zones once no step is left. Nodes have the letters of `zones`, and the first `voters` vote at first.
    fn spread(zones: &str, voters: u64, down: Option<u64>) -> String {
        spread_up_to(VOTERS_MAX, zones, voters, down)
    }

    fn spread_up_to(voters_max: usize, zones: &str, voters: u64, down: Option<u64>) -> String {
        spread_across(&Regions::default(), voters_max, zones, voters, down)
    }

    fn spread_across(regions: &Regions, voters_max: usize, zones: &str, voters: u64, down: Option<u64>) -> String {
        let zones: BTreeMap<u64, String> = (1..).zip(zones.chars().map(String::from)).collect();
        let member_table = MemberTable::of(&zones.keys().map(|node| (*node, false)).collect::<Vec<_>>());
        let mut voters: Vec<u64> = (1..=voters).collect();
        for _ in 0..20 {
            let others = zones.keys().skip(1);
            let followers: Vec<_> =
                others.map(|node| follower(*node, voters.contains(node), 1000, Some(*node) != down)).collect();
            let view = GroupView {
                own: 1,
                voters: voters.clone(),
                voters_max,
                followers: &followers,
                committed: 1000,
                zones: &zones,
                regions,
            };
            match view.next_step(&member_table) {
                Some(ReconfigurationStep::Change(MembershipChange::Promote(node))) => voters.push(node),
                Some(ReconfigurationStep::Change(MembershipChange::Demote(node))) => voters.retain(|it| *it != node),
                Some(other) => panic!("{other:?}"),
                None => {
                    voters.sort_by_key(|voter| &zones[voter]);
                    return voters.iter().map(|voter| zones[voter].as_str()).collect();
                }
            }
            assert!(voters.len() <= VOTERS_MAX + 1);
        }
        panic!("the voters keep changing");
    }

    #[test]
    fn voters_are_spread_over_zones() {
        assert_eq!(spread("aaaabbbbcccc", 7, None), "aaabbcc");
        assert_eq!(spread("aaaaaaabc", 7, None), "aaaaabc");
        assert_eq!(spread("aaaaaaaaa", 7, None), "aaaaaaa");
        assert_eq!(spread("aaaabbbb", 7, None), "aaaabbb", "an exchange that gains nothing");
        assert_eq!(spread("aaaabbbc", 7, Some(2)), "aaaabbb", "no exchange begins while a voter is down");
        assert_eq!(spread("aaaabbbc", 8, Some(5)), "aaabbbc", "one that has begun is completed");
        assert_eq!(spread("aaabbbac", 6, Some(2)), "aaabbbc", "a free seat goes to the zone with fewest");
    }

    #[test]
    fn voters_are_spread_over_regions_first_and_the_preferred_get_the_odd_ones() {
        // Each node has a zone of its own, so that the result names the nodes.
        let spread = |members: &str, preferred: &str, voters_max: usize| {
            let regions = Regions::lettered(members, preferred);
            let voters = spread_across(&regions, voters_max, &"123456789"[..members.len()], voters_max as u64, None);
            String::from_iter(voters.chars().map(|node| regions.of(node.to_digit(10).unwrap().into())))
        };
        assert_eq!(spread("aaabbbccc", "", 3), "abc");
        assert_eq!(spread("aaabbbccc", "", 5), "aabbc");
        assert_eq!(spread("aaabbbccc", "", 7), "aaabbcc");
        assert_eq!(spread("aaabbbccc", "cb", 5), "abbcc");
        assert!(spread("abcd", "d", 3).ends_with('d'));
        assert_eq!(spread_across(&Regions::lettered("aaabbbc", ""), 5, "ppqrrst", 5, None), "pqrst");
    }

    #[test]
    fn the_number_of_voters_follows_the_setting() {
        assert_eq!(spread_up_to(3, "aabbcc", 6, None), "abc");
        assert_eq!(spread_up_to(3, "aabbcc", 1, None), "abc");
        assert_eq!(spread_up_to(5, "aabbcc", 3, None), "aabbc");
        assert_eq!(spread_up_to(3, "abcd", 4, Some(2)), "acd", "a voter that is down goes first");
    }

    #[test]
    fn a_leader_that_was_demoted_hands_over() {
        let member_table = MemberTable::of(&[(1, false), (2, false)]);
        let handed_over = Some(ReconfigurationStep::TransferLeadership(2));
        assert_eq!(step(&[2], &[follower(2, true, 990, true)], &member_table), handed_over);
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
