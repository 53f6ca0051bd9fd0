//! The leader's side of feeds: it chooses the sources, names them in heartbeats, and ends a feed that does not keep up.
//!
//! Invariant: the leader withholds its appends from exactly the learners that have a source.

use super::tree::{Candidate, Tree};
use crate::raft::group::{Group, GroupFailed, MESSAGES_IN_FLIGHT_MAX};
use crate::raft::message::Message;
use crate::raft::role::Role;
use raft::eraftpb::{self, MessageType};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_storage::runtime::{mutant, sometimes};

/// A nearby follower keeps up while it acknowledges committed entries within a second.
const BEHIND_TICKS_MAX: usize = 20;
/// After it has not, it takes no part in feeds for ten seconds.
const FALLBACK_TICKS: usize = 200;

/// A node that the leader is connected to.
#[derive(Clone, Copy, Default)]
pub(crate) struct FeedPeer<'a> {
    pub region: &'a str,
    /// The further time that its acknowledgements may take, because it is far away.
    pub distance_ticks: usize,
}

/// The feeds that this node has arranged as the leader of `term`.
#[derive(Default)]
pub(super) struct Assignment {
    term: u64,
    tree: Tree,
    paces: BTreeMap<u64, Pace>,
    pub sources: Arc<BTreeMap<u64, u64>>,
    pub fallbacks: u64,
}

/// Whether a follower keeps up.
#[derive(Default)]
struct Pace {
    /// The commit index of `behind_ticks` ago, which it has yet to acknowledge.
    awaited: u64,
    behind_ticks: usize,
    /// For how long it must still keep up before it takes part.
    trial_ticks: usize,
}

impl Group {
    /// Begins, moves and ends feeds. To be called at each tick, in any role.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn assign_feeds(&mut self, peers: &BTreeMap<u64, FeedPeer<'_>>) -> Result<(), GroupFailed> {
        self.catch_panic(|group| {
            let candidates = group.observe_followers(peers);
            let tree = &group.feeds.assignment.tree;
            let has_regions = BTreeSet::from_iter(peers.values().map(|peer| peer.region)).len() > 1;
            let is_worthwhile = has_regions || peers.len() + 1 >= tree.nodes_min;
            let sources = if is_worthwhile { tree.sources(candidates) } else { BTreeMap::new() };
            if sources != *group.feeds.assignment.sources {
                group.switch_to(sources);
            }
        })
    }

    /// True if this node leads, and `node` keeps up through a feed.
    pub fn is_fed(&self, node: u64) -> bool {
        self.feeds.assignment.sources.contains_key(&node)
    }

    /// Adds the source and the whole commit index to the heartbeats for fed learners.
    pub(super) fn name_sources(&mut self) {
        let committed = self.committed_index();
        for message in &mut self.raw.raft.msgs {
            if message.msg_type == MessageType::MsgHeartbeat
                && let Some(source) = self.feeds.assignment.sources.get(&message.to)
            {
                (message.log_term, message.index) = (*source, committed);
            }
        }
    }

    /// Reads what [`Group::receive_heartbeat`] has added to its answer.
    pub(in crate::raft) fn receive_feed_report(&mut self, response: &eraftpb::Message) {
        let eraftpb::Message { from, to, term, .. } = *response;
        if term != self.term() || self.role() != Role::Leader {
            return;
        }
        if response.index > 0 {
            let (msg_type, index) = (MessageType::MsgAppendResponse, response.index.min(self.committed_index()));
            self.receive(Message(eraftpb::Message { msg_type, from, to, term, index, ..Default::default() }));
        }
    }

    /// Advances each follower's pace by one tick, and returns those that may take part in feeds.
    fn observe_followers<'a>(&mut self, peers: &BTreeMap<u64, FeedPeer<'a>>) -> Vec<Candidate<'a>> {
        let (term, committed, followers) = (self.term(), self.committed_index(), self.followers());
        let assignment = &mut self.feeds.assignment;
        let is_same_term = std::mem::replace(&mut assignment.term, term) == term;
        assignment.paces.retain(|node, _| is_same_term && peers.contains_key(node));
        let mut candidates = Vec::new();
        for follower in followers {
            let Some(peer) = peers.get(&follower.node) else { continue };
            let (node, behind_ticks_max) = (follower.node, BEHIND_TICKS_MAX + peer.distance_ticks);
            let on_trial = Pace { awaited: committed, trial_ticks: behind_ticks_max + 1, ..Pace::default() };
            let pace = assignment.paces.entry(node).or_insert(on_trial);
            let is_fed = assignment.sources.contains_key(&node);
            pace.trial_ticks = pace.trial_ticks.saturating_sub(1);
            pace.behind_ticks += 1;
            if follower.matched >= pace.awaited || is_fed && mutant("stalled-feed-never-falls-back") {
                (pace.awaited, pace.behind_ticks) = (committed, 0);
            } else if pace.behind_ticks > behind_ticks_max {
                pace.trial_ticks = FALLBACK_TICKS;
                if is_fed {
                    sometimes("a feed does not keep up, and the leader takes over");
                    tracing::info!(node, source = assignment.sources[&node], "ending a feed that does not keep up");
                    assignment.fallbacks += 1;
                }
            }
            if follower.active && pace.trial_ticks == 0 {
                candidates.push(Candidate { node, is_voter: follower.voter, region: peer.region });
            }
        }
        candidates
    }

    fn switch_to(&mut self, sources: BTreeMap<u64, u64>) {
        let (leads, last) = (self.role() == Role::Leader, self.last_index());
        let raft = &mut self.raw.raft;
        sources.keys().for_each(|node| raft.adjust_max_inflight_msgs(*node, 0));
        for node in self.feeds.assignment.sources.keys().copied().filter(|node| !sources.contains_key(node)) {
            // raft-rs keeps this limit for later terms.
            raft.adjust_max_inflight_msgs(node, MESSAGES_IN_FLIGHT_MAX);
            // The learner may have received pages since it last acknowledged.
            if let Some(progress) = raft.mut_prs().get_mut(node).filter(|progress| leads && progress.matched < last) {
                progress.become_probe();
                raft.send_append(node);
            }
        }
        self.feeds.assignment.sources = Arc::new(sources);
    }
}
