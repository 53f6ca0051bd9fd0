//! Hands leadership to a voter of a more preferred region, once that voter has shown that it can keep it.
//!
//! Invariant: each such transfer goes to a strictly better region, so leadership comes to rest.

use crate::disk_health::DiskState;
use crate::raft::{Follower, Role};
use crate::raft_loop::RaftStatus;
use crate::running_node::RunningNode;
use crate::shards::Regions;
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_storage::runtime::{Instant, now, sometimes};

/// How long a voter must have kept up: a region that has just returned may be lost again.
const KEPT_UP_MIN: Duration = Duration::from_secs(30);
/// The time between two attempts, since commits wait during each.
const ATTEMPT_INTERVAL_MIN: Duration = Duration::from_secs(60);
/// How long an attempt is waited for: one election timeout between the farthest voters.
const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(2);

/// What a leader has observed of its voters, about once a second.
#[derive(Default)]
pub(crate) struct PreferredLeader {
    /// The term and the commit index at the last look.
    seen: (u64, u64),
    /// Since when each voter has had, at every look, what was committed at the look before.
    kept_up_since: BTreeMap<u64, Instant>,
    attempted_at: Option<Instant>,
}

impl PreferredLeader {
    /// Looks at the voters, and transfers leadership if that is due.
    pub async fn round(&mut self, node: &RunningNode) {
        let (id, status) = (node.identity.node, node.raft_status.load_full());
        let (member_table, alarms) = (node.address_book.member_table(), node.leader.disks.alarms(id));
        let has_good_disk = |voter: u64| alarms.get(&voter).is_none_or(|disk| *disk == DiskState::default());
        self.observe(&status, |voter| has_good_disk(voter) && !member_table.is_removed(voter), now());
        let regions = node.address_book.regions();
        for successor in self.successors(id, &regions, now()) {
            let reached = node.leader.probe_round_trips(successor).await.unwrap_or_default();
            let is_reached = |voter: &&u64| **voter == successor || reached.contains_key(*voter);
            if 2 * status.voters.iter().filter(is_reached).count() <= status.voters.len() {
                continue;
            }
            // Another node may lead by now, and would be asked to hand over.
            if node.role() != Role::Leader {
                return;
            }
            sometimes("leadership returns to a preferred region");
            tracing::info!(to = successor, region = regions.of(successor), "handing over to a preferred region");
            self.attempted_at = Some(now());
            if let Err(error) = node.leader.transfer_leadership(Some(successor), now() + ATTEMPT_TIME_MAX).await {
                tracing::warn!(%error, "leadership could not be handed over to a preferred region");
            }
            return;
        }
    }

    fn observe(&mut self, status: &RaftStatus, is_fit: impl Fn(u64) -> bool, now: Instant) {
        let (term, committed) = std::mem::replace(&mut self.seen, (status.term, status.committed_index));
        let keeps_up = |follower: &&Follower| {
            term == status.term
                && follower.voter
                && follower.active
                && follower.matched >= committed
                && is_fit(follower.node)
        };
        let since = |node: u64| (node, self.kept_up_since.get(&node).copied().unwrap_or(now));
        self.kept_up_since = status.followers.iter().filter(keeps_up).map(|follower| since(follower.node)).collect();
    }

    /// The voters that should lead in place of `leader`, the best first.
    fn successors(&self, leader: u64, regions: &Regions, now: Instant) -> Vec<u64> {
        if self.attempted_at.is_some_and(|at| now < at + ATTEMPT_INTERVAL_MIN) {
            return Vec::new();
        }
        let rank_to_beat = regions.rank(leader);
        let steady = self.kept_up_since.iter().filter(|(_, since)| now >= **since + KEPT_UP_MIN).map(|(node, _)| *node);
        let mut successors = Vec::from_iter(steady.filter(|node| regions.rank(*node) < rank_to_beat));
        successors.sort_by_key(|node| regions.rank(*node));
        successors
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;

    /// The first second at which node 1 has successors, and those. `lag` is that of a node at a second, in seconds.
    fn first_successors(regions: &Regions, lag: impl Fn(u64, u64) -> u64) -> Option<(u64, Vec<u64>)> {
        let (mut preferred, began) = (PreferredLeader::default(), now());
        (0..200).find_map(|second| {
            let committed_index = 1_000 * (100 + second);
            let follower = |node| Follower {
                node,
                voter: node != 4,
                matched: committed_index - 1_000 * lag(node, second),
                active: true,
            };
            let status = RaftStatus {
                batch_sizes: Default::default(),
                role: Role::Leader,
                term: 1,
                leader: Some(1),
                voters: vec![1, 2, 3],
                learners: vec![4],
                followers: (2..=4).map(follower).collect(),
                feeds: crate::raft::FeedStatus::default(),
                last_index: committed_index,
                committed_index,
            };
            let at = began + Duration::from_secs(second);
            preferred.observe(&status, |_| true, at);
            Some((second, preferred.successors(1, regions, at))).filter(|(_, successors)| !successors.is_empty())
        })
    }

    #[test]
    fn leadership_goes_to_the_best_region_that_has_kept_up_for_half_a_minute() {
        let regions = Regions::lettered("abcc", "cb");
        assert_eq!(first_successors(&regions, |_, _| 1), Some((31, vec![3, 2])));
        assert_eq!(first_successors(&regions, |node, _| if node == 3 { 5 } else { 0 }), Some((31, vec![2])));
        assert_eq!(first_successors(&regions, |_, second| if second == 20 { 5 } else { 0 }), Some((51, vec![3, 2])));
    }

    #[test]
    fn leadership_stays_without_a_better_region() {
        for (members, preferred) in [("abcc", ""), ("aabb", "ab"), ("abcd", "d")] {
            assert_eq!(first_successors(&Regions::lettered(members, preferred), |_, _| 0), None, "{members}");
        }
    }

    #[test]
    fn an_attempt_is_repeated_after_a_minute() {
        let (regions, began) = (Regions::lettered("ab", "b"), now());
        let preferred = PreferredLeader { seen: (1, 0), kept_up_since: [(2, began)].into(), attempted_at: Some(began) };
        let after = |seconds| preferred.successors(1, &regions, began + Duration::from_secs(seconds));
        assert_eq!([after(59), after(60)], [vec![], vec![2]]);
    }
}
