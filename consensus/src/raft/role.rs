//! The Raft role of a node.

use serde::Serialize;

/// The role of a node in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Role {
    /// Orders commits.
    Leader,
    /// Applies what a leader orders.
    Follower,
    /// Is campaigning for leadership.
    Candidate,
}
