//! Compacts the store and the log of this node on request.

use super::Node;
use crate::Result;
use std::time::Duration;
use vivarium_storage::engine::Compaction;
use vivarium_storage::runtime::{BoxFuture, now, sleep};

/// How long a purge may take. The applier asks for it within a second; a backup or a lagging shard can hold it up.
const PURGE_TIME_MAX: Duration = Duration::from_secs(5);
const PURGE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The result of [`Node::compact`].
#[derive(Clone, Copy, Debug)]
pub struct NodeCompaction {
    /// What became of the store.
    pub store: Compaction,
    /// The size of the log before.
    pub log_bytes_before: u64,
    /// Its size afterwards.
    pub log_bytes_after: u64,
}

impl Node {
    /// Removes dead rows and ended history from this node's store, and purges its log down to the segments that are
    /// always kept. Reads and writes go on meanwhile.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`, `Storage`.
    pub fn compact(&self) -> BoxFuture<'_, Result<NodeCompaction>> {
        Box::pin(async move {
            let log_bytes = || self.running().map(|running| running.wal.disk_bytes());
            let log_bytes_before = log_bytes()?;
            // Holding the running node meanwhile would block reopening.
            let compaction = self.running()?.store.compact();
            let store = compaction.await?;
            let wal = &self.handle.lifecycle.options.wal;
            let kept_bytes = u64::from(wal.segments_kept.max(1)) * wal.segment_bytes;
            let deadline = now() + PURGE_TIME_MAX;
            while log_bytes()? > kept_bytes && now() < deadline {
                sleep(PURGE_POLL_INTERVAL).await;
            }
            Ok(NodeCompaction { store, log_bytes_before, log_bytes_after: log_bytes()? })
        })
    }
}
