//! The node's public call about feeds.

use super::Node;
use crate::raft::FeedStatus;

impl Node {
    /// Which learners get the log from other nodes than the leader. Asks no other node, and is empty while it reopens.
    pub fn feeds(&self) -> FeedStatus {
        self.running().map(|node| node.raft_status.load().feeds.clone()).unwrap_or_default()
    }
}
