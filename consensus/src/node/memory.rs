//! What a node holds in memory for its store, its log and its commits.

use super::Node;
use crate::transport::Transport;
use crate::{BatchSizes, Result, RowLockCounts};
use std::sync::Arc;
use vivarium_storage::engine::StoreMemory;
use vivarium_storage::meter::ClaimSource;

/// The bytes of a node's caches and buffers, as each of them counts for its own limit.
#[derive(Clone, Copy, Debug, Default)]
pub struct NodeMemory {
    /// Those of its store.
    pub store: StoreMemory,
    /// The newest entries of the log.
    pub log_cache: usize,
    /// Entries that wait for the log's writer.
    pub log_queue: usize,
    /// Committed entries that wait for the applier.
    pub apply_queue: usize,
    /// Messages that wait for connections to other nodes.
    pub peer_queues: usize,
    /// The keys against which a leader checks commits.
    pub conflict_window: usize,
    /// The keys against which a new watch is checked.
    pub recent_writes: usize,
}

impl Node {
    /// Sets where its transactions claim memory while no request's claim is in scope.
    pub fn set_claim_source(&self, source: ClaimSource) {
        self.handle.claim_source.store(Some(Arc::new(source)));
    }

    /// Sets the memory of the conflict window. The leader summarises the writes that do not fit, so with less memory a
    /// transaction that runs beside many writes is retried more often.
    pub fn limit_conflict_window(&self, bytes_max: usize) {
        self.handle.lifecycle.window_limit().set(bytes_max);
    }

    /// The row locks of the whole cluster if this node leads, and otherwise none.
    pub fn row_locks(&self) -> RowLockCounts {
        self.running().map(|running| running.leader.locks.granted.counts()).unwrap_or_default()
    }

    /// How many entries this node has logged and sent together while it led. It starts again when the node reopens.
    pub fn batch_sizes(&self) -> BatchSizes {
        self.running().map(|running| running.raft_status.load().batch_sizes).unwrap_or_default()
    }

    /// Waits neither for a disk nor for the Raft loop.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped` when that failed.
    pub fn memory(&self) -> Result<NodeMemory> {
        let running = self.running()?;
        let peers = running.address_book.transport().map(Transport::peers).unwrap_or_default();
        Ok(NodeMemory {
            store: running.store.memory(),
            log_cache: running.wal.cached_bytes(),
            log_queue: running.wal.queued_bytes(),
            apply_queue: running.progress.queued_bytes(),
            peer_queues: peers.iter().map(|peer| peer.queued_bytes).sum(),
            conflict_window: running.progress.window_bytes(),
            recent_writes: running.watches.recent_bytes(),
        })
    }
}
