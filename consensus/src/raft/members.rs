//! The Raft configuration: voters, learners, follower progress and single-node membership changes.

use super::group::{EntryId, Group, GroupFailed};
use super::role::Role;
use protobuf::Message as _;
use raft::eraftpb::{ConfChangeSingle, ConfChangeType, ConfChangeV2};
use raft::{INVALID_ID, StateRole};
use serde::Serialize;
use std::collections::BTreeSet;
use vivarium_storage::runtime::mutant;

/// One step of a change of the configuration. Each is safe on its own: its quorums overlap with those of the previous
/// configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MembershipChange {
    /// Adds a non-voting member.
    AddLearner(u64),
    /// Makes a learner a voter.
    Promote(u64),
    /// Makes a voter a learner.
    Demote(u64),
    /// Removes a voter or learner.
    Remove(u64),
}

/// The leader's view of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Follower {
    /// The node id.
    pub node: u64,
    /// Whether it votes.
    pub voter: bool,
    /// The last entry that it is known to have on disk.
    pub matched: u64,
    /// It was heard from within the last second.
    pub active: bool,
}

/// Voters and learners, in ascending order, after an entry that changes them.
///
/// # Errors
/// The bytes are malformed.
pub(crate) fn apply_change(
    change: &[u8],
    voters: Vec<u64>,
    learners: Vec<u64>,
) -> Result<(Vec<u64>, Vec<u64>), String> {
    let change = ConfChangeV2::parse_from_bytes(change).map_err(|error| error.to_string())?;
    let (mut voters, mut learners): (BTreeSet<u64>, BTreeSet<u64>) =
        (voters.into_iter().collect(), learners.into_iter().collect());
    for single in change.changes {
        voters.remove(&single.node_id);
        learners.remove(&single.node_id);
        match single.get_change_type() {
            ConfChangeType::AddNode => drop(voters.insert(single.node_id)),
            ConfChangeType::AddLearnerNode => drop(learners.insert(single.node_id)),
            ConfChangeType::RemoveNode => {}
        }
    }
    Ok((voters.into_iter().collect(), learners.into_iter().collect()))
}

/// Encodes a change that promotes a node to voter.
#[cfg(test)]
pub(crate) fn promotion_of(node: u64) -> Vec<u8> {
    let single = ConfChangeSingle { node_id: node, ..ConfChangeSingle::default() };
    let change = ConfChangeV2 { changes: vec![single].into(), ..ConfChangeV2::default() };
    change.write_to_bytes().expect("a change is encoded in memory")
}

impl Group {
    /// Proposes a change of the configuration. `None` when this node does not lead or another change is in flight.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn propose_change(&mut self, change: MembershipChange) -> Result<Option<EntryId>, GroupFailed> {
        self.catch_panic(|group| {
            let raft = &group.raw.raft;
            // raft-rs would silently replace a second pending change with an empty entry.
            if raft.state != StateRole::Leader || raft.has_pending_conf() {
                return None;
            }
            let (kind, node) = match change {
                MembershipChange::AddLearner(node) | MembershipChange::Demote(node) => {
                    (ConfChangeType::AddLearnerNode, node)
                }
                MembershipChange::Promote(node) => (ConfChangeType::AddNode, node),
                MembershipChange::Remove(node) => (ConfChangeType::RemoveNode, node),
            };
            let mut single = ConfChangeSingle { node_id: node, ..ConfChangeSingle::default() };
            single.set_change_type(kind);
            let mut changes = vec![single];
            // A planted bug: all learners are promoted at once, so the old and new quorums need not overlap.
            if kind == ConfChangeType::AddNode && mutant("all-learners-promoted-together") {
                let others = group.learners().into_iter().filter(|learner| *learner != node);
                changes.extend(others.map(|node_id| ConfChangeSingle { node_id, ..ConfChangeSingle::default() }));
            }
            let change = ConfChangeV2 { changes: changes.into(), ..ConfChangeV2::default() };
            group.raw.propose_conf_change(Vec::new(), change).ok()?;
            Some(EntryId { index: group.last_index(), term: group.term() })
        })
    }

    /// Applies a committed configuration change, and returns the encoded new configuration.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn reconfigure(&mut self, change: &[u8]) -> Result<Vec<u8>, GroupFailed> {
        self.catch_panic(|group| {
            let change = ConfChangeV2::parse_from_bytes(change).expect("a committed change was encoded by a leader");
            let before = group.voters();
            let mut state = None;
            for single in change.changes {
                let change = ConfChangeV2 { changes: vec![single].into(), ..ConfChangeV2::default() };
                state = Some(group.raw.apply_conf_change(&change).expect("a leader proposes only valid changes"));
            }
            group.trace_reconfigured(&before);
            group.step_down_if_removed();
            let mut state = state.expect("a leader proposes one step at least");
            group.raw.mut_store().set_voters(state.clone());
            // raft-rs uses unordered sets, but all nodes must store the same bytes.
            state.voters.sort_unstable();
            state.learners.sort_unstable();
            state.voters_outgoing.sort_unstable();
            state.learners_next.sort_unstable();
            state.write_to_bytes().expect("a configuration is encoded in memory")
        })
    }

    /// A voter can be elected before it has applied its own removal. raft-rs 0.7.0 lets it lead on, and panics when it
    /// next commits. If the others have not heard of the commit, they learn of it from this node's answer to a vote.
    fn step_down_if_removed(&mut self) {
        if self.role() == Role::Leader && !self.is_member() {
            let term = self.term();
            self.raw.raft.become_follower(term, INVALID_ID);
        }
    }

    /// Whether the applied configuration has this node, as a voter or a learner.
    pub(super) fn is_member(&self) -> bool {
        self.raw.raft.prs().get(self.node()).is_some()
    }

    /// The configuration that applies while the store holds none.
    pub fn initial_voters(&self) -> Vec<u8> {
        self.raw.store().configuration()
    }

    /// All voters, in ascending order.
    pub fn voters(&self) -> Vec<u64> {
        let mut voters: Vec<u64> = self.raw.raft.prs().conf().voters().ids().iter().collect();
        voters.sort_unstable();
        voters.dedup();
        voters
    }

    /// All learners, in ascending order.
    pub fn learners(&self) -> Vec<u64> {
        let mut learners: Vec<u64> = self.raw.raft.prs().conf().learners().iter().copied().collect();
        learners.sort_unstable();
        learners
    }

    /// The progress of all followers, in ascending order. Empty unless this node leads.
    pub fn followers(&self) -> Vec<Follower> {
        if self.role() != Role::Leader {
            return Vec::new();
        }
        let tracker = self.raw.raft.prs();
        let voters = self.voters();
        let others = tracker.iter().filter(|(node, _)| **node != self.options.node);
        let mut followers: Vec<Follower> = others
            .map(|(node, progress)| Follower {
                node: *node,
                voter: voters.contains(node),
                matched: progress.matched,
                active: self.liveness.has(*node),
            })
            .collect();
        followers.sort_unstable_by_key(|follower| follower.node);
        followers
    }

    /// True if this node leads, or has heard from its leader within the last second.
    pub fn hears_leader(&self) -> bool {
        self.role() == Role::Leader || self.leader().is_some_and(|leader| self.liveness.has(leader))
    }

    /// True if this node is the only voter.
    pub fn is_sole_voter(&self) -> bool {
        self.raw.raft.prs().is_singleton() && self.is_voter()
    }

    /// True if this node is the only voter and there are no learners.
    pub fn is_alone(&self) -> bool {
        self.is_sole_voter() && self.raw.raft.prs().iter().all(|(node, _)| *node == self.options.node)
    }

    /// True when this node has a vote.
    pub fn is_voter(&self) -> bool {
        self.raw.raft.prs().conf().voters().contains(self.options.node)
    }
}
