//! Makes this node's store follow the shard map: copies shards, reports them as held, releases and deletes others.
//!
//! Only this task cuts over and releases, one after the other, so it never releases a shard that it has just reported.

use super::{COMMIT_TIME_MAX, NextRound};
use crate::disk_health::DiskSpace;
use crate::membership::record_region;
use crate::running_node::RunningNode;
use crate::shard_rpc::{ReplicaPoll, ShardRequest, ShardResponse};
use crate::shards::{Assignment, ShardMap};
use crate::transaction::{Consistency, Transaction, update_shard_map};
use crate::{Error, Result};
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::engine::{ChunkOutcome, ShardSet};
use vivarium_storage::runtime::{DiskWriter, buggify, disk_latency, mutant, now, sometimes};

/// The timeout of one chunk, which may queue behind those of other copies and of snapshots.
const CHUNK_TIME_MAX: Duration = Duration::from_secs(10);
/// Bytes of rows that one deletion reads while the applier waits.
const DELETE_BYTES: usize = 256 << 10;

/// The task's state between rounds.
#[derive(Default)]
pub(crate) struct Mover {
    /// The node that the last chunk came from.
    source: Option<u64>,
}

impl Mover {
    /// Does the next piece of work.
    ///
    /// # Errors
    /// Transaction errors; storage errors, after which the node has stopped.
    pub async fn round(&mut self, node: &Arc<RunningNode>) -> Result<NextRound> {
        let Some(map) = node.address_book.shard_map() else { return Ok(NextRound::AfterPause) };
        let (id, holdings) = (node.identity.node, node.store.snapshot().holdings().clone());
        let Assignment { holds, copies, target } = map.assignment(id);
        if !holdings.released.is_empty() && !mutant("released-shard-rows-not-deleted") {
            disk_latency(DiskWriter::Store).await;
            let bytes_max = if buggify("buggify: a shard is deleted in tiny batches") { 512 } else { DELETE_BYTES };
            fatal(node, node.store.delete_released(bytes_max).map_err(Error::from))?;
            return Ok(NextRound::Now);
        }
        let is_registered = map.members.get(&id).is_some_and(|member| member.zone == node.shards.zone);
        if !(copies & holdings.held).is_empty() || !is_registered && !node.address_book.member_table().is_removed(id) {
            return report(node).await;
        }
        // A node that is leaving, or has no target yet, keeps its shards.
        let surplus = if target.is_empty() { ShardSet::EMPTY } else { holdings.held - holds - copies - target };
        let missing = (holds | copies) - holdings.held;
        if !(holdings.copying - missing).is_empty() {
            fatal(node, node.shards.assign(|holdings| holdings.held | (holdings.copying & missing)))?;
            return Ok(NextRound::Now);
        }
        // A release that must wait for other replicas does not delay a copy.
        let is_between_copies = holdings.copying.is_empty();
        if !surplus.is_empty()
            && is_between_copies
            && release(node).await.unwrap_or(NextRound::AfterPause) == NextRound::Now
        {
            return Ok(NextRound::Now);
        }
        // A copy waits for room, as other writes that add data do.
        if missing.is_empty() || node.leader.disks.own().space != DiskSpace::Enough {
            return Ok(NextRound::AfterPause);
        }
        match self.source.filter(|_| !is_between_copies) {
            Some(source) => self.copy_chunk(node, source).await,
            None => self.choose_source(node, if is_between_copies { missing } else { holdings.copying }).await,
        }
    }

    /// Finds the peer that has most of `shards`, in this region if there is one, and copies those.
    async fn choose_source(&mut self, node: &RunningNode, shards: ShardSet) -> Result<NextRound> {
        let (id, index) = (node.identity.node, node.progress.applied());
        let poll = node.shards.poll_replicas(index, Some(id), |_| false).await?;
        let offers = poll.0.iter().filter(|(_, report)| report.index >= index);
        let offers = offers.map(|(peer, report)| (*peer, report.held & shards)).filter(|(_, held)| !held.is_empty());
        let regions = node.address_book.regions();
        let is_near = |peer: u64| regions.of(peer) == regions.of(id);
        // Break ties so that different nodes choose different sources.
        let best = offers.max_by_key(|(peer, held)| (is_near(*peer), held.len(), id.wrapping_sub(*peer)));
        let Some((source, shards)) = best else { return Ok(NextRound::AfterPause) };
        tracing::info!(source, %shards, "copying shards");
        fatal(node, node.shards.assign(|holdings| holdings.held | shards))?;
        self.source = Some(source);
        Ok(NextRound::Now)
    }

    async fn copy_chunk(&mut self, node: &RunningNode, source: u64) -> Result<NextRound> {
        let Some(request) = fatal(node, node.store.request_chunk().map_err(Error::from))? else {
            return Ok(NextRound::Now);
        };
        let (shards, deadline) = (request.shards(), now() + CHUNK_TIME_MAX);
        let response = node.shards.client.call(source, &ShardRequest::Chunk(request), deadline).await;
        let Some(ShardResponse::Chunk(chunk)) = response else {
            sometimes("a copy loses its source");
            self.source = None;
            return Ok(NextRound::AfterPause);
        };
        loop {
            disk_latency(DiskWriter::Store).await;
            node.progress.check()?;
            match fatal(node, node.shards.import(&chunk))? {
                ChunkOutcome::TooNew(index) => node.progress.wait_for_index(index, deadline).await?,
                ChunkOutcome::Completed => {
                    sometimes("shards are copied");
                    tracing::info!(%shards, "finished copying shards");
                    return Ok(NextRound::Now);
                }
                ChunkOutcome::Imported | ChunkOutcome::Stale => return Ok(NextRound::Now),
            }
        }
    }
}

/// Records this node's zone and its completed copies in the map.
async fn report(node: &Arc<RunningNode>) -> Result<NextRound> {
    // Without its region, a new node would be given shards that must move again.
    record_region(node).await?;
    let id = node.identity.node;
    let record = |map: &mut ShardMap| {
        map.members.entry(id).or_default().zone.clone_from(&node.shards.zone);
        map.cut_over(id, node.store.snapshot().holdings().held);
        Ok(())
    };
    update_shard_map(node, now() + COMMIT_TIME_MAX, record).await.map(|()| NextRound::Now)
}

/// Releases the shards that the newest map does not assign to this node, and that a majority of their replicas serves.
async fn release(node: &Arc<RunningNode>) -> Result<NextRound> {
    let id = node.identity.node;
    // A node that replays its log sees maps that no longer apply.
    let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, now() + COMMIT_TIME_MAX).await?;
    let (index, Some(map)) = (transaction.index(), transaction.shard_map()?) else { return Ok(NextRound::AfterPause) };
    drop(transaction);
    let Assignment { holds, copies, target } = map.assignment(id);
    let surplus = node.store.snapshot().holdings().held - holds - copies - target;
    let is_enough = |poll: &ReplicaPoll| (surplus - poll.served_by_majority(&map, index)).is_empty();
    let shards = surplus & node.shards.poll_replicas(index, Some(id), is_enough).await?.served_by_majority(&map, index);
    if shards.is_empty() {
        return Ok(NextRound::AfterPause);
    }
    sometimes("shards are released");
    tracing::info!(%shards, "releasing shards");
    fatal(node, node.shards.assign(|holdings| holdings.held - shards)).map(|()| NextRound::Now)
}

/// Stops the node if its store has failed, as after a failed apply. A malformed chunk changes nothing.
fn fatal<T>(node: &RunningNode, result: Result<T>) -> Result<T> {
    result.inspect_err(|error| {
        let is_corrupt = matches!(error, Error::Storage(vivarium_storage::Error::Corrupt { .. }));
        if !node.store_repair.repair_if_corrupt(&node.store) && !is_corrupt {
            node.progress.stop(error.to_string());
            node.progress.wake_driver();
        }
    })
}
