//! Who belongs to the cluster, and what an operator does about it.

use super::changes::mark_removed;
use crate::rpc::Request;
use crate::running_node::RunningNode;
use crate::transport::{PeerStatus, Transport};
use crate::{Error, Result};
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::runtime::{self, Instant, now};

/// A node of a cluster, as another one sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Member {
    /// Its number.
    pub node: u64,
    /// Where the others reach it; `None` for a node that never met another.
    pub address: Option<String>,
    /// What it does in the group.
    pub part: MemberState,
    /// The node whose place it took, whose log was lost.
    pub replaces: Option<u64>,
    /// The last entry that the leader knows it to have on disk. Only a leader knows.
    pub matched_index: Option<u64>,
    /// Whether the leader heard from it lately. Only a leader knows.
    pub active: Option<bool>,
    /// How this node's connection to it stands; `None` for this node itself.
    pub connection: Option<Connection>,
}

/// How a connection to another node stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Connection {
    /// Whether it is there.
    pub connected: bool,
    /// Since when it is, or is not, there: microseconds since 1970.
    pub since_micros: u64,
    /// Why the newest attempt failed, or the newest connection ended.
    pub last_error: Option<String>,
    /// Bytes that wait for it.
    pub queued_bytes: usize,
    /// Raft messages that were dropped here, ever; Raft repeats them.
    pub dropped_messages: u64,
}

/// What a member does in the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MemberState {
    /// It was given a number; the leader has not taken it in yet.
    Pending,
    /// It follows the log and catches up, or was asked not to vote.
    Learner,
    /// It votes.
    Voter,
    /// It was told to go; the leader has not let it go yet.
    Leaving,
}

/// Between two looks whether a node has gone.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// All nodes of the cluster, in ascending order.
pub(crate) fn members(node: &RunningNode) -> Vec<Member> {
    let raft_status = node.raft_status.load();
    let member_table = node.address_book.member_table();
    let registered = member_table.present().map(|(number, _)| number);
    let configured = raft_status.voters.iter().chain(&raft_status.learners).copied();
    let mut numbers: Vec<u64> = registered.chain(configured).collect();
    numbers.sort_unstable();
    numbers.dedup();
    let peers = node.address_book.transport().map(Transport::peers).unwrap_or_default();
    let connection = |peer: &PeerStatus| Connection {
        connected: peer.connected,
        since_micros: peer.since_micros,
        last_error: peer.last_error.clone(),
        queued_bytes: peer.queued_bytes,
        dropped_messages: peer.dropped_messages,
    };
    let member = |number: u64| {
        let follower = raft_status.followers.iter().find(|follower| follower.node == number);
        let part = match number {
            _ if member_table.is_removed(number) => MemberState::Leaving,
            _ if raft_status.voters.contains(&number) => MemberState::Voter,
            _ if raft_status.learners.contains(&number) => MemberState::Learner,
            _ => MemberState::Pending,
        };
        Member {
            node: number,
            address: member_table.get(number).map(|row| row.address.clone()),
            part,
            replaces: member_table.get(number).and_then(|row| row.replaces),
            matched_index: follower.map(|follower| follower.matched),
            active: follower.map(|follower| follower.active),
            connection: peers.iter().find(|peer| peer.node == number).map(connection),
        }
    };
    numbers.into_iter().map(member).collect()
}

/// Lets a node go for good, see [`crate::Node::remove_member`].
///
/// # Errors
/// Those of [`crate::Node::remove_member`].
pub(crate) async fn remove(node: &Arc<RunningNode>, number: u64, deadline: Instant) -> Result<()> {
    node.leader.call_leader(&Request::Remove(number), deadline).await?;
    mark_removed(node, number, deadline).await?;
    while node.raft_status.load().has(number) {
        if now() + POLL_INTERVAL >= deadline {
            return Err(Error::DeadlineExceeded);
        }
        match node.progress.check() {
            // A node that learns that it was removed stops.
            Err(Error::Stopped(_)) if number == node.identity.node => return Ok(()),
            running => running?,
        }
        runtime::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
