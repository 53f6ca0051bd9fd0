//! The harness's shard requests to a simulated node.

use super::handle::NodeRequest;
use super::{AdminResult, CHANGE_TIME_MAX, NodeHandle};
use crate::check::shards::StoreDump;
use tokio::sync::oneshot;
use vivarium_consensus::shards::Replicas;
use vivarium_consensus::{Consistency, Moves, Node, ShardStatus};
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::now;

/// One request.
pub(super) enum ShardRequest {
    Replicas(Replicas, oneshot::Sender<AdminResult>),
    Moves(Moves, oneshot::Sender<AdminResult>),
    CancelRemoval(u64, oneshot::Sender<AdminResult>),
    Ready(oneshot::Sender<bool>),
    Held(oneshot::Sender<Option<ShardSet>>),
    Status(oneshot::Sender<Option<ShardStatus>>),
    Dump(oneshot::Sender<Option<StoreDump>>),
}

/// Answers a request. Its receiver is dropped when the run ends.
pub(super) async fn respond(node: &Node, request: ShardRequest) {
    let deadline = now() + CHANGE_TIME_MAX;
    match request {
        ShardRequest::Replicas(replicas, answer) => {
            drop(answer.send(AdminResult::of(node.set_replicas(replicas, deadline).await)));
        }
        ShardRequest::Moves(moves, answer) => drop(answer.send(AdminResult::of(node.set_moves(moves, deadline).await))),
        ShardRequest::CancelRemoval(number, answer) => {
            drop(answer.send(AdminResult::of(node.cancel_removal(number, deadline).await)));
        }
        ShardRequest::Ready(answer) => {
            let is_current = node.begin(Consistency::Strong, deadline).await.is_ok();
            let _ = answer.send(is_current && matches!(node.shortfall(), Ok(None)));
        }
        ShardRequest::Held(answer) => {
            let _ = answer.send(node.shard_report().ok().map(|report| report.held));
        }
        ShardRequest::Status(answer) => drop(answer.send(node.shard_status().await.ok())),
        ShardRequest::Dump(answer) => drop(answer.send(StoreDump::of(node).ok())),
    }
}

impl NodeHandle {
    /// Sets the replicas of each shard; 0 for one on every node.
    pub async fn set_replicas(&self, replicas: u8) -> AdminResult {
        let replicas = replicas.to_string().parse().unwrap_or(Replicas::All);
        let request = |answer| NodeRequest::Shards(ShardRequest::Replicas(replicas, answer));
        self.ask(request).await.unwrap_or(AdminResult::Unknown)
    }

    /// Pauses or resumes the moves of shards.
    pub async fn set_moves(&self, moves: Moves) -> AdminResult {
        self.ask(|answer| NodeRequest::Shards(ShardRequest::Moves(moves, answer))).await.unwrap_or(AdminResult::Unknown)
    }

    /// Cancels the removal of a node that hands over its shards.
    pub async fn cancel_removal(&self, number: u64) -> AdminResult {
        let request = |answer| NodeRequest::Shards(ShardRequest::CancelRemoval(number, answer));
        self.ask(request).await.unwrap_or(AdminResult::Unknown)
    }

    /// True if it has caught up with a leader and lacks nothing, as `/health/ready` requires.
    pub async fn is_ready(&self) -> bool {
        self.ask(|answer| NodeRequest::Shards(ShardRequest::Ready(answer))).await.unwrap_or(false)
    }

    /// The shards that are complete in its own store. `None` when the node could not tell.
    pub async fn held_shards(&self) -> Option<ShardSet> {
        self.ask(|answer| NodeRequest::Shards(ShardRequest::Held(answer))).await?
    }

    /// Where the shards are. `None` when the node could not tell.
    pub async fn shard_status(&self) -> Option<ShardStatus> {
        self.ask(|answer| NodeRequest::Shards(ShardRequest::Status(answer))).await?
    }

    /// The cells in its own store. `None` when they could not be read.
    pub async fn dump_store(&self) -> Option<StoreDump> {
        self.ask(|answer| NodeRequest::Shards(ShardRequest::Dump(answer))).await?
    }
}
