//! The sending side of state transfer: pins a store snapshot for a lagging node and serves it in chunks.
//!
//! All chunks of a transfer come from one snapshot. At most two transfers are active, and idle ones expire.

use super::CHUNKS_IN_FLIGHT_MAX;
use super::wire::{TransferRequest, TransferResponse, TransferStatus};
use crate::Result;
use crate::raft::SnapshotMeta;
use crate::shards::ShardMap;
use crate::state_machine::stored_configuration;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::Snapshot;
use vivarium_storage::engine::{Export, ShardSet};
use vivarium_storage::runtime::{Instant, Runtime, now};

/// Concurrent transfers: each keeps old store files on disk.
const PINS_MAX: usize = 2;
/// How long an idle transfer is kept: longer than a node takes to restart.
pub(super) const IDLE_TIME_MAX: Duration = Duration::from_secs(60);

/// Serves snapshots to lagging peers.
pub(crate) struct SnapshotSender {
    initial_voters: Vec<u8>,
    runtime: Runtime,
    /// The Raft term in which all of the store's entries were known to be committed.
    term: AtomicU64,
    pins: Mutex<BTreeMap<u64, PinnedSnapshot>>,
}

/// A snapshot that a peer is pulling.
struct PinnedSnapshot {
    node: u64,
    meta: SnapshotMeta,
    term: u64,
    used: Instant,
    /// Locked separately, so that reading a chunk blocks no other transfer.
    stream: Arc<Mutex<ChunkStream>>,
}

/// Produces the chunks of a snapshot on demand.
struct ChunkStream {
    /// The chunks not yet read; `None` after the last one.
    export: Option<Export>,
    next: u32,
    /// The most recent chunks, for retried or reordered requests.
    kept: VecDeque<Vec<u8>>,
}

impl SnapshotSender {
    /// `initial_voters` is the configuration that applies while the store holds none.
    pub fn new(initial_voters: Vec<u8>, term: u64, runtime: Runtime) -> SnapshotSender {
        SnapshotSender { initial_voters, runtime, term: AtomicU64::new(term), pins: Mutex::default() }
    }

    /// Records the term in which the entries about to be applied are known to be committed.
    pub fn observe_term(&self, term: u64) {
        self.term.store(term, Ordering::Release);
    }

    /// The node that an encoded request begins or resumes a transfer for, if it does.
    pub fn requester(body: &[u8]) -> Option<u64> {
        if let Some(TransferRequest::Begin { node, .. }) = TransferRequest::decode(body) { Some(node) } else { None }
    }

    /// Serves one encoded transfer request. A new transfer sends `snapshot`, reduced to the requester's shards.
    pub fn answer(&self, snapshot: Arc<Snapshot>, body: &[u8]) -> Vec<u8> {
        let answer = match TransferRequest::decode(body) {
            None => Ok(TransferResponse::Status(TransferStatus::Unknown)),
            Some(TransferRequest::Begin { node, at_least, resume }) => {
                self.begin(snapshot, node, at_least, resume).map(TransferResponse::Status)
            }
            Some(TransferRequest::Chunk { transfer_id, number }) => self.chunk(transfer_id, number),
        };
        let answer = answer.unwrap_or_else(|error| {
            tracing::error!(%error, "a checkpoint cannot be read");
            TransferResponse::Status(TransferStatus::Gone)
        });
        answer.encode()
    }

    /// Releases idle transfers.
    pub fn expire(&self) {
        let now = now();
        self.pins().retain(|_, pin| now.saturating_duration_since(pin.used) < IDLE_TIME_MAX);
    }

    /// The index of the oldest current or recent transfer. Its receiver will need the log from there.
    pub fn oldest_pinned_index(&self) -> Option<u64> {
        self.pins().values().map(|pin| pin.meta.position.index).min()
    }

    fn begin(
        &self,
        snapshot: Arc<Snapshot>,
        node: u64,
        at_least: u64,
        resume: Option<(u64, u32)>,
    ) -> Result<TransferStatus> {
        self.expire();
        if let Some(begun) = resume.and_then(|(transfer_id, next)| self.resume(node, transfer_id, next)) {
            return Ok(begun);
        }
        // Read the store before locking the pins: the driver locks them too, and must not block.
        let assigned = ShardMap::read(&snapshot)?.map(|map| map.assignment(node));
        let shards = assigned.map_or(ShardSet::ALL, |assigned| assigned.holds | assigned.copies | assigned.target);
        let configuration = stored_configuration(&snapshot)?.unwrap_or_else(|| self.initial_voters.clone());
        let meta = SnapshotMeta { position: snapshot.position(), configuration };
        let mut pins = self.pins();
        pins.retain(|_, pin| pin.node != node);
        // A completed transfer pins no store files, so it does not count against the limit.
        if pins.values().filter(|pin| pin.is_active()).count() >= PINS_MAX {
            return Ok(TransferStatus::Busy);
        }
        if snapshot.position().index < at_least {
            return Ok(TransferStatus::Behind);
        }
        // Read after the snapshot was taken: its entries were committed in this term or an earlier one.
        let term = self.term.load(Ordering::Acquire);
        let transfer_id = self.runtime.random();
        tracing::info!(node, index = meta.position.index, "sending a checkpoint");
        let stream =
            ChunkStream { export: Some(snapshot.export().only_shards(shards)), next: 0, kept: VecDeque::new() };
        let stream = Arc::new(Mutex::new(stream));
        pins.insert(transfer_id, PinnedSnapshot { node, meta: meta.clone(), term, used: now(), stream });
        Ok(TransferStatus::Begun { transfer_id, meta, next: 0, term })
    }

    /// Resumes a transfer at chunk `next`, if that chunk is still available.
    fn resume(&self, node: u64, transfer_id: u64, next: u32) -> Option<TransferStatus> {
        let stream = self.pins().get(&transfer_id).filter(|pin| pin.node == node)?.stream.clone();
        // This lock may be held during a read, so the pins are unlocked meanwhile.
        if !locked(&stream).has(next) {
            return None;
        }
        let mut pins = self.pins();
        let pin = pins.get_mut(&transfer_id)?;
        pin.used = now();
        Some(TransferStatus::Begun { transfer_id, meta: pin.meta.clone(), next, term: pin.term })
    }

    fn chunk(&self, transfer_id: u64, number: u32) -> Result<TransferResponse> {
        let stream = {
            let mut pins = self.pins();
            let Some(pin) = pins.get_mut(&transfer_id) else {
                return Ok(TransferResponse::Status(TransferStatus::Gone));
            };
            pin.used = now();
            pin.stream.clone()
        };
        // Unlock the stream before locking the pins: `begin` locks them in the other order.
        let chunk = locked(&stream).chunk(number);
        let chunk = chunk.inspect_err(|_| drop(self.pins().remove(&transfer_id)))?;
        Ok(chunk.map_or(TransferResponse::Status(TransferStatus::Gone), TransferResponse::Chunk))
    }

    fn pins(&self) -> MutexGuard<'_, BTreeMap<u64, PinnedSnapshot>> {
        locked(&self.pins)
    }
}

impl PinnedSnapshot {
    /// False once all chunks were read. Does not block: a locked stream counts as active.
    fn is_active(&self) -> bool {
        self.stream.try_lock().map_or(true, |stream| stream.export.is_some())
    }
}

impl ChunkStream {
    /// True if a transfer can resume at this chunk.
    fn has(&self, number: u32) -> bool {
        number <= self.next && self.back(number) <= self.kept.len()
    }

    /// How many chunks before the next one a chunk is.
    fn back(&self, number: u32) -> usize {
        self.next.saturating_sub(number) as usize
    }

    /// Returns a retained chunk, or reads ahead within the window and retains the skipped chunks for their pending
    /// requests. `None` outside the window or past the end.
    fn chunk(&mut self, number: u32) -> Result<Option<Vec<u8>>> {
        let ahead = number.saturating_sub(self.next) as usize;
        if ahead >= CHUNKS_IN_FLIGHT_MAX {
            return Ok(None);
        }
        while self.next <= number {
            let Some(export) = &mut self.export else { return Ok(None) };
            let chunk = export.next().transpose()?;
            if export.is_over() {
                // Release the snapshot; only the last chunks stay, for retries.
                self.export = None;
            }
            let Some(chunk) = chunk else { return Ok(None) };
            self.next += 1;
            self.kept.push_back(chunk);
            if self.kept.len() > CHUNKS_IN_FLIGHT_MAX {
                self.kept.pop_front();
            }
        }
        let place = self.kept.len().checked_sub(self.back(number));
        Ok(place.and_then(|place| self.kept.get(place)).cloned())
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Poisoning is harmless: every update is a single call.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
