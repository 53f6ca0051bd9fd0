//! Lists and removes members on behalf of an operator.

use super::changes::{REMOVED, mark_removed};
use crate::rpc::Request;
use crate::running_node::RunningNode;
use crate::shards::{Assignment, ShardMap};
use crate::transaction::update_shard_map;
use crate::transport::{PeerStatus, Transport};
use crate::{Error, Result};
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::runtime::{self, Instant, mutant, now};

/// A node of a cluster, as another one sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Member {
    /// The node id.
    pub node: u64,
    /// Its peer address; `None` for a node that was never clustered.
    pub address: Option<String>,
    /// Its membership state.
    #[serde(rename = "part")]
    pub state: MemberState,
    /// The node that it replaced after a log loss.
    pub replaces: Option<u64>,
    /// The last entry that the leader knows it to have on disk. Known only on the leader.
    pub matched_index: Option<u64>,
    /// Whether the leader heard from it recently. Known only on the leader.
    pub active: Option<bool>,
    /// This node's connection to it; `None` for this node itself.
    pub connection: Option<Connection>,
}

/// The state of the connection to a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Connection {
    /// Whether the connection is established.
    pub connected: bool,
    /// When `connected` last changed, in microseconds since 1970.
    pub since_micros: u64,
    /// Why the newest attempt failed, or the newest connection ended.
    pub last_error: Option<String>,
    /// Bytes queued for sending.
    pub queued_bytes: usize,
    /// Total Raft messages dropped locally; Raft retransmits them.
    pub dropped_messages: u64,
    /// The measured round trip; `None` before the first measurement.
    pub round_trip: Option<Duration>,
}

/// The stage of a node's membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MemberState {
    /// It has an id, but is not yet in the Raft configuration.
    Pending,
    /// It replicates the log without voting: it is catching up, or the cluster has enough voters.
    Learner,
    /// It votes.
    Voter,
    /// It is marked removed, but is still in the Raft configuration.
    Leaving,
}

/// How often a removal is polled for completion.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// All nodes of the cluster, in ascending order.
pub(crate) fn members(node: &RunningNode) -> Vec<Member> {
    let raft_status = node.raft_status.load();
    let member_table = node.address_book.member_table();
    let registered = member_table.present().map(|(id, _)| id);
    let configured = raft_status.voters.iter().chain(&raft_status.learners).copied();
    let mut ids: Vec<u64> = registered.chain(configured).collect();
    ids.sort_unstable();
    ids.dedup();
    let peers = node.address_book.transport().map(Transport::peers).unwrap_or_default();
    let connection = |peer: &PeerStatus| Connection {
        connected: peer.connected,
        since_micros: peer.since_micros,
        last_error: peer.last_error.clone(),
        queued_bytes: peer.queued_bytes,
        dropped_messages: peer.dropped_messages,
        round_trip: peer.round_trip,
    };
    let member = |id: u64| {
        let follower = raft_status.followers.iter().find(|follower| follower.node == id);
        let state = match id {
            _ if member_table.is_removed(id) => MemberState::Leaving,
            _ if raft_status.voters.contains(&id) => MemberState::Voter,
            _ if raft_status.learners.contains(&id) => MemberState::Learner,
            _ => MemberState::Pending,
        };
        Member {
            node: id,
            address: member_table.get(id).map(|row| row.address.clone()),
            state,
            replaces: member_table.get(id).and_then(|row| row.replaces),
            matched_index: follower.map(|follower| follower.matched),
            active: follower.map(|follower| follower.active),
            connection: peers.iter().find(|peer| peer.node == id).map(connection),
        }
    };
    ids.into_iter().map(member).collect()
}

/// See [`crate::Node::remove_member`].
///
/// # Errors
/// As [`crate::Node::remove_member`].
pub(crate) async fn remove(node: &Arc<RunningNode>, id: u64, deadline: Instant) -> Result<()> {
    node.leader.call_leader(&Request::Remove(id), deadline).await?;
    let is_draining = begin_drain(node, id, deadline).await?;
    if !is_draining {
        mark_removed(node, id, deadline).await?;
    }
    while node.raft_status.load().has(id) {
        if now() + POLL_INTERVAL >= deadline {
            return Err(Error::DeadlineExceeded);
        }
        match node.progress.check() {
            // A node that learns that it was removed stops.
            Err(Error::Stopped(_)) if id == node.identity.node && is_removed(node, id) => return Ok(()),
            running => running?,
        }
        // Last: at the deadline, or once the node reopens, its map may still lack the commit that began the drain.
        if let Some(map) = node.address_book.shard_map().filter(|_| is_draining) {
            map.check_still_leaving(id)?;
        }
        runtime::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// True if this node has learned of its own removal, from its log or from a peer.
fn is_removed(node: &RunningNode, id: u64) -> bool {
    node.address_book.member_table().is_removed(id)
        || node.progress.stop_reason().is_some_and(|reason| reason == REMOVED)
}

/// Asks the planner to move a member's shards away and then to remove it. False if it has none or cannot be reached.
async fn begin_drain(node: &Arc<RunningNode>, id: u64, deadline: Instant) -> Result<bool> {
    let has_shards = node.address_book.shard_map().is_some_and(|map| map.members.contains_key(&id));
    if !has_shards || !node.shards.poll_replicas(0, None, |poll| poll.0.contains_key(&id)).await?.0.contains_key(&id) {
        return Ok(false);
    }
    let mark_leaving = |map: &mut ShardMap| {
        if map.members.get(&id).is_none_or(|member| member.is_leaving) {
            return Ok(());
        }
        if map.is_paused {
            return Err(Error::Refused(format!(
                "node {id} must hand over its shards, and moves are paused: resume them"
            )));
        }
        if map.members.iter().all(|(other, member)| *other == id || member.is_leaving) {
            return Err(Error::Refused(format!("no node would stay to take the shards of node {id}")));
        }
        map.members.entry(id).and_modify(|member| member.is_leaving = true);
        Ok(())
    };
    update_shard_map(node, deadline, mark_leaving).await.map(|()| true)
}

/// See [`crate::Node::cancel_removal`].
///
/// # Errors
/// As [`crate::Node::cancel_removal`].
pub(crate) async fn cancel_drain(node: &Arc<RunningNode>, id: u64, deadline: Instant) -> Result<()> {
    let check_member = || match node.address_book.member_table().get(id) {
        None => Err(Error::Refused(format!("the cluster has no node {id}"))),
        Some(row) if row.removed => {
            Err(Error::Refused(format!("node {id} is already removed; join with a new directory")))
        }
        Some(_) => Ok(()),
    };
    let keep = |map: &mut ShardMap| {
        check_member()?;
        let is_drained = map.assignment(id) == Assignment::default();
        let Some(member) = map.members.get_mut(&id).filter(|member| member.is_leaving) else { return Ok(()) };
        // The planner removes a drained member without reading the map again.
        if is_drained {
            return Err(Error::Refused(format!("node {id} has handed over all its shards, and is being removed")));
        }
        // A planted bug: the cancellation is only acknowledged.
        member.is_leaving = mutant("cancelled-drain-goes-on");
        Ok(())
    };
    update_shard_map(node, deadline, keep).await?;
    // A member that stopped responding may have been removed meanwhile, without a drain.
    check_member()
}
