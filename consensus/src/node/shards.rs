//! The node's public calls about shards, and the task that runs their background work.

use super::Node;
use super::lifecycle::NodeLifecycle;
use crate::membership::cancel_drain;
use crate::rebalance::{self, Mover, NextRound, Planner, ShardStatus, advance_floor};
use crate::running_node::{RunningNode, Shortfall};
use crate::shard_rpc::ShardReport;
use crate::shards::{Replicas, ShardMap};
use crate::transaction::{ClusterSnapshot, update_shard_map};
use crate::{Error, Result};
use futures_util::future::join3;
use std::sync::{Arc, Weak};
use std::time::Duration;
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{BoxFuture, Instant, sleep};
use vivarium_storage::{KeyRange, Space, key};

/// The pause between rounds that find nothing to do.
const ROUND_INTERVAL: Duration = Duration::from_millis(200);

/// Rows that are measured between yields.
const MEASURED_AT_ONCE: usize = 1_000;

/// Whether shards move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moves {
    /// Running copies complete, but no new copy starts and no replica is removed.
    Paused,
    /// Shards follow the members and the number of replicas.
    Running,
}

impl Node {
    /// Sets the number of replicas of each shard. The shards then move in the background.
    ///
    /// # Errors
    /// `Refused` outside a cluster, and the first time while a member is unreachable or below the floor;
    /// transaction errors.
    pub fn set_replicas(&self, replicas: Replicas, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { rebalance::set_replicas(&self.running()?, replicas, deadline).await })
    }

    /// Pauses or resumes the moves of shards.
    ///
    /// # Errors
    /// `Refused` if the number of replicas was never set; transaction errors.
    pub fn set_moves(&self, moves: Moves, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let set = |map: &mut ShardMap| {
                map.is_paused = moves == Moves::Paused;
                Ok(())
            };
            update_shard_map(&self.running()?, deadline, set).await
        })
    }

    /// Cancels the removal of a member that is handing over its shards. It then gets its share back. Does nothing for a
    /// member that is not being removed.
    ///
    /// # Errors
    /// `Refused` if there is no such member, or it has handed over everything; transaction errors.
    pub fn cancel_removal(&self, id: u64, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { cancel_drain(&self.running()?, id, deadline).await })
    }

    /// What this node lacks before another one may be stopped: its vote, or shards. Asks no other node, so call it only
    /// after a strong read. Once it is `None`, it stays so until the node reopens.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`, storage errors.
    pub fn shortfall(&self) -> Result<Option<Shortfall>> {
        let node = self.running()?;
        node.readiness.shortfall(&node)
    }

    /// Collects every member's shard report. Needs no leader, and takes 1.5 seconds at most.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`, storage errors.
    pub fn shard_status(&self) -> BoxFuture<'_, Result<ShardStatus>> {
        Box::pin(async move { rebalance::status(&*self.running()?).await })
    }

    /// True if a number of replicas was ever set. False while the node reopens.
    pub fn is_sharded(&self) -> bool {
        self.running().is_ok_and(|node| node.address_book.shard_map().is_some())
    }

    /// The shards of this node alone.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`, storage errors.
    pub fn shard_report(&self) -> Result<ShardReport> {
        self.running()?.shards.report()
    }

    /// The number of shard requests that this node has sent since its store was opened.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`.
    pub fn shard_calls(&self) -> Result<u64> {
        Ok(self.running()?.shards.client.calls())
    }

    /// The rows of all shards as of the local store's version.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`.
    pub fn cluster_snapshot(&self) -> Result<ClusterSnapshot> {
        Ok(ClusterSnapshot::new(&*self.running()?))
    }

    /// The bytes of the keys and values in a range of records, index entries or pairs, before compression.
    ///
    /// # Errors
    /// As [`ClusterSnapshot::scan_many`].
    pub fn measure(&self, space: Space, range: KeyRange) -> BoxFuture<'_, Result<u64>> {
        Box::pin(async move {
            let (mut scan, mut total) = (Scan { range, reverse: false, limit: MEASURED_AT_ONCE }, 0);
            loop {
                // A new snapshot for each batch: a long-lived one would pin history.
                let (bytes, last) = self.cluster_snapshot()?.measure(space, &scan).await?;
                total += bytes;
                let Some(last) = last else { return Ok(total) };
                scan.range.start = key::successor(&last);
                tokio::task::yield_now().await;
            }
        })
    }
}

/// Runs until the node is closed or has stopped. It blocks on the store's disk, so it needs a thread of its own.
pub(super) async fn rebalance(lifecycle: Weak<NodeLifecycle>) {
    let (mut mover, mut planner) = (Mover::default(), Planner::default());
    let moves = async {
        while let Some(node) = next_round(&lifecycle).await {
            wait_for_round(mover.round(&node).await, node).await;
        }
    };
    let plans = async {
        while let Some(node) = next_round(&lifecycle).await {
            wait_for_round(planner.round(&node).await, node).await;
        }
    };
    let purges = async {
        while let Some(node) = next_round(&lifecycle).await {
            wait_for_round(advance_floor(&node).await, node).await;
        }
    };
    join3(moves, plans, purges).await;
}

/// The running node, once it is not reopening; `None` if it has stopped or closed.
async fn next_round(lifecycle: &Weak<NodeLifecycle>) -> Option<Arc<RunningNode>> {
    loop {
        let running = lifecycle.upgrade()?.running();
        match running.and_then(|node| node.progress.check().map(|()| node)) {
            Ok(node) => return Some(node),
            Err(Error::Reopened) => sleep(ROUND_INTERVAL).await,
            Err(_) => return None,
        }
    }
}

/// Releases the node, which may have to reopen, and waits for the next round.
async fn wait_for_round(round: Result<NextRound>, node: Arc<RunningNode>) {
    drop(node);
    match round.inspect_err(|error| tracing::debug!(%error, "shard work is postponed")) {
        Ok(NextRound::Now) => tokio::task::yield_now().await,
        Ok(NextRound::AfterPause) | Err(_) => sleep(ROUND_INTERVAL).await,
    }
}
