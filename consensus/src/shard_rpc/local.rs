//! This node's shards: the state that its tasks share, and the handlers for other nodes' requests.

use super::client::ShardClient;
use super::hint::ReadHint;
use super::message::{ShardRequest, ShardResponse};
use super::pins::Pins;
use super::read::{ReadPage, ReadResult, ShardRead};
use super::replica_poll::{REPORT_WAIT_MAX, ShardReport};
use crate::log_holds::LogHolds;
use crate::progress::RETRY_WHEN_FULL;
use crate::shards::ShardMap;
use crate::state_machine::PrepareLog;
use crate::{Error, Result};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_storage::engine::{ChunkOutcome, Holdings, ShardChunk, ShardRefusal, ShardSet};
use vivarium_storage::runtime::{Instant, buggify, mutant, now};
use vivarium_storage::{Store, Version};

/// Bytes of rows that are read for one chunk of a copy.
const CHUNK_BYTES: usize = 1 << 20;

/// The shards of an open node.
pub(crate) struct LocalShards {
    pub client: Arc<ShardClient>,
    pub parts: Arc<PrepareLog>,
    pub pins: Pins,
    /// The node's failure domain.
    pub zone: String,
    pub(super) store: Store,
    log_holds: Arc<LogHolds>,
    /// Held while the set of shards changes, and while the applier relies on having the parts of all of them.
    assignment: Mutex<()>,
    /// Shards whose last chunk may be visible before it is durable.
    importing: AtomicU64,
    copied_bytes: AtomicU64,
    /// Shards whose replicas have kept the log from being purged until it reached its limit.
    stalled: AtomicU64,
}

impl LocalShards {
    pub fn new(client: ShardClient, store: Store, parts: PrepareLog, log_holds: Arc<LogHolds>, zone: String) -> Self {
        LocalShards {
            client: Arc::new(client),
            parts: Arc::new(parts),
            pins: Pins::default(),
            zone,
            store,
            log_holds,
            assignment: Mutex::default(),
            importing: AtomicU64::default(),
            copied_bytes: AtomicU64::default(),
            stalled: AtomicU64::default(),
        }
    }

    /// Prevents changes to the store's set of shards.
    pub fn lock_assignment(&self) -> MutexGuard<'_, ()> {
        self.assignment.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// As [`Store::assign_shards`], with the shards that `wanted` derives from the current ones.
    ///
    /// # Errors
    /// Only fatal errors.
    pub fn assign(&self, wanted: impl FnOnce(&Holdings) -> ShardSet) -> Result<()> {
        let _assignment = self.lock_assignment();
        let snapshot = self.store.snapshot();
        if snapshot.holdings().copying.is_empty() {
            self.copied_bytes.store(0, Ordering::Relaxed);
        }
        Ok(self.store.assign_shards(wanted(snapshot.holdings()))?)
    }

    /// As [`Store::import_chunk`].
    ///
    /// # Errors
    /// As [`Store::import_chunk`].
    pub fn import(&self, chunk: &ShardChunk) -> Result<ChunkOutcome> {
        self.importing.store(self.store.snapshot().holdings().copying.0, Ordering::SeqCst);
        let outcome = self.store.import_chunk(chunk)?;
        self.importing.store(0, Ordering::SeqCst);
        if matches!(outcome, ChunkOutcome::Imported | ChunkOutcome::Completed) {
            self.copied_bytes.fetch_add(chunk.bytes() as u64, Ordering::Relaxed);
        }
        Ok(outcome)
    }

    /// The shards whose lagging replicas block writes.
    pub fn stalled(&self) -> ShardSet {
        ShardSet(self.stalled.load(Ordering::Relaxed))
    }

    pub fn set_stalled(&self, shards: ShardSet) {
        self.stalled.store(shards.0, Ordering::Relaxed);
    }

    /// The state of this node's shards.
    ///
    /// # Errors
    /// Storage errors.
    pub fn report(&self) -> Result<ShardReport> {
        let (snapshot, usage, node) = (self.store.snapshot(), self.store.usage(), self.client.node);
        let (holdings, member_table) = (snapshot.holdings(), self.client.address_book.member_table());
        let held = holdings.held - ShardSet(self.importing.load(Ordering::SeqCst));
        let assigned = ShardMap::read(&snapshot)?.map_or(ShardSet::ALL, |map| map.assignment(node).holds);
        Ok(ShardReport {
            index: snapshot.position().index,
            held,
            served: if member_table.is_removed(node) { ShardSet::EMPTY } else { held & assigned },
            copying: holdings.copying,
            released: holdings.released,
            copied_bytes: self.copied_bytes.load(Ordering::Relaxed),
            store_bytes: usage.disk_bytes,
            written_rows: usage.written_rows,
            zone: self.zone.clone(),
            backup_index: self.log_holds.oldest_index(0),
            members: member_table.present().map(|(node, row)| (node, row.address.clone())).collect(),
        })
    }

    /// As [`ShardClient::call`], for any node. The local node may have gained a shard since a reader's snapshot was
    /// taken.
    pub async fn call(&self, node: u64, request: &ShardRequest, deadline: Instant) -> Option<ShardResponse> {
        match node == self.client.node {
            true => self.respond(request.clone(), deadline).await.ok(),
            false => self.client.call(node, request, deadline).await,
        }
    }

    /// Serves a peer's request.
    ///
    /// # Errors
    /// Storage errors; `Unavailable`, `DeadlineExceeded`, `Reopened`, `Stopped`.
    pub async fn respond(&self, request: ShardRequest, deadline: Instant) -> Result<ShardResponse> {
        let progress = &self.client.progress;
        progress.check()?;
        match request {
            ShardRequest::Report { index } => {
                // On a timeout, the report shows the index that was reached.
                let _ = progress.wait_for_index(index, deadline.min(now() + REPORT_WAIT_MAX)).await;
                Ok(ShardResponse::Report(self.report()?))
            }
            ShardRequest::Read { shards, at, read } => self.serve_read(shards, (at, at), &read, None, deadline).await,
            ShardRequest::HintedRead { shards, at, read, hint } => {
                self.serve_read(shards, (at, at), &read, Some(&hint), deadline).await
            }
            ShardRequest::ErasingRead { shards, at, read, hint, erased } => {
                self.serve_read(shards, (at, erased), &read, hint.as_ref(), deadline).await
            }
            ShardRequest::Chunk(request) => {
                progress.wait_for_index(request.index(), deadline).await?;
                let bytes_max = if buggify("buggify: a chunk of a shard is tiny") { 512 } else { CHUNK_BYTES };
                let chunk = self.store.snapshot().export_chunk(&request, bytes_max)?;
                Ok(chunk.map_or_else(ShardResponse::Refused, ShardResponse::Chunk))
            }
            ShardRequest::Prepare(part) if !self.parts.has_room(&part) => {
                Err(Error::Unavailable { retry_after: RETRY_WHEN_FULL })
            }
            ShardRequest::Prepare(part) => self.parts.store(&part).await.map(|()| ShardResponse::Done),
            ShardRequest::Part { prepared, shards } => Ok(ShardResponse::Part(self.parts.find(prepared, shards)?)),
            ShardRequest::Page { pin, cursor } => {
                let pinned = self.pins.get(pin).ok_or_else(|| Error::Refused("the pin has expired".to_owned()))?;
                Ok(ShardResponse::Page(pinned.page(&cursor)?))
            }
            ShardRequest::Unpin(pin) => {
                self.pins.remove(pin);
                Ok(ShardResponse::Done)
            }
        }
    }

    /// The read obeys exactly the erasures up to `erased`, which is not before `at`.
    async fn serve_read(
        &self,
        shards: ShardSet,
        (at, erased): (Version, Version),
        read: &ShardRead,
        hint: Option<&ReadHint>,
        deadline: Instant,
    ) -> Result<ShardResponse> {
        if !mutant("replica-reads-before-applying") {
            // After a short wait the reader is told `Behind`: its requests must not pile up here.
            match self.client.progress.wait_for_version(erased, deadline.min(now() + REPORT_WAIT_MAX)).await {
                Ok(()) | Err(Error::DeadlineExceeded) => {}
                Err(error) => return Err(error),
            }
        }
        match self.answer(shards, (at, erased), read, hint) {
            Err(vivarium_storage::Error::HistoryGone { watermark, .. }) => {
                Ok(ShardResponse::Gone { oldest: watermark })
            }
            response => Ok(response?),
        }
    }

    fn answer(
        &self,
        shards: ShardSet,
        (at, erased): (Version, Version),
        read: &ShardRead,
        hint: Option<&ReadHint>,
    ) -> vivarium_storage::Result<ShardResponse> {
        let snapshot = self.store.snapshot();
        if erased > at.max(snapshot.version()) {
            return Ok(ShardResponse::Refused(ShardRefusal::Behind));
        }
        let last = snapshot.last_erasure();
        let Some(snapshot) = snapshot.with_erasures_through(erased) else { return Ok(ShardResponse::Erased { last }) };
        let answer = match read {
            ShardRead::Pin { id } => snapshot.pin_shards(shards, at)?.map(|pinned| {
                let pin = self.pins.insert(id ^ shards.0, pinned);
                Ok(ReadPage { found: ReadResult::Pin(pin), rest: None })
            }),
            read => snapshot.read_shards(shards, at).map(|reader| {
                let page = read.only(shards).run(&reader)?;
                let Some(hint) = hint else { return Ok(page) };
                Ok(ReadPage { found: hint.apply(page.found, &snapshot, at)?, ..page })
            }),
        };
        answer.map_or_else(|refusal| Ok(ShardResponse::Refused(refusal)), |answer| answer.map(ShardResponse::Answer))
    }
}
