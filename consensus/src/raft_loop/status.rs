//! The Raft state that the driver publishes to the rest of the node.

use crate::raft::{BatchSizes, FeedStatus, Follower, Group, Role};

/// The Raft status that the driver publishes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RaftStatus {
    pub role: Role,
    pub term: u64,
    pub leader: Option<u64>,
    pub voters: Vec<u64>,
    pub learners: Vec<u64>,
    /// The leader's view of its followers' progress.
    pub followers: Vec<Follower>,
    pub feeds: FeedStatus,
    pub batch_sizes: BatchSizes,
    pub last_index: u64,
    pub committed_index: u64,
}

impl RaftStatus {
    /// True if `node` is a voter or learner.
    pub fn has(&self, node: u64) -> bool {
        self.voters.contains(&node) || self.learners.contains(&node)
    }

    pub(super) fn of(group: &Group) -> RaftStatus {
        RaftStatus {
            role: group.role(),
            term: group.term(),
            leader: group.leader(),
            voters: group.voters(),
            learners: group.learners(),
            followers: group.followers(),
            feeds: group.feed_status(),
            batch_sizes: group.batch_sizes(),
            last_index: group.last_index(),
            committed_index: group.committed_index(),
        }
    }
}
