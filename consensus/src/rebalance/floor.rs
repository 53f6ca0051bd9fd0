//! The floor: the last entry that, for every shard, a majority of its replicas has applied. The log is not purged beyond
//! it, because the nodes that have an entry need not be those that hold its shards.

use super::NextRound;
use crate::Result;
use crate::raft_loop::DriverMessage;
use crate::running_node::RunningNode;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::wal::PARTS;

/// The size of the log from which writes are refused while the floor does not move.
const LOG_BYTES_MAX: u64 = 8 << 30;
/// The size of the log up to which parts are kept for the continuous backups of other nodes.
const HELD_LOG_BYTES_MAX: u64 = 1 << 30;

/// Raises the floor towards the local checkpoint, and purges the entries below both.
///
/// # Errors
/// Storage errors.
pub(crate) async fn advance_floor(node: &RunningNode) -> Result<NextRound> {
    node.shards.pins.expire();
    let (checkpoint, version) = node.progress.checkpoint_with_version();
    let is_due = checkpoint > node.log_holds.floor() || node.wal.retired_index(PARTS).is_some();
    let Some(map) = node.address_book.shard_map().filter(|_| is_due) else {
        return Ok(NextRound::AfterPause);
    };
    let poll = node.shards.poll_replicas(checkpoint, None, |_| false).await?;
    let (floor, log_bytes) = (poll.floor(&map).min(checkpoint), node.wal.disk_bytes());
    if node.log_holds.raise_floor(floor) {
        node.notify(DriverMessage::Purge(checkpoint));
    }
    let lagging = ShardSet::ALL - poll.served_by_majority(&map, checkpoint);
    node.shards.set_stalled(if log_bytes >= LOG_BYTES_MAX { lagging } else { ShardSet::EMPTY });
    let mut backups = poll.0.values().filter_map(|report| report.backup_index);
    if !lagging.is_empty() {
        sometimes("the floor holds the log");
    } else if log_bytes >= HELD_LOG_BYTES_MAX || backups.all(|index| index >= checkpoint) {
        node.shards.parts.purge(version);
    }
    Ok(NextRound::AfterPause)
}
