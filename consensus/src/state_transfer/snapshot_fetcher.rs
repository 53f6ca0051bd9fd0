//! The receiving side of state transfer: pulls a snapshot and builds a durable store next to the current one.
//!
//! Failures are retried a bounded number of times; after that, the leader's next notice starts a new fetch.

use super::chunk_pipeline::ChunkPipeline;
use super::wire::{TransferRequest, TransferResponse, TransferStatus};
use crate::raft::{SnapshotMeta, SnapshotRequired};
use crate::transport::RequestError;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use vivarium_storage::engine::Restore;
use vivarium_storage::runtime::{Instant, now, sleep, sometimes};
use vivarium_storage::{DataFolder, Error, Store, StoreOptions};

/// The timeout of one request: a chunk is usually 256 KiB, and may queue behind several others.
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(10);
/// Consecutive failures before a fetch is abandoned.
const FAILURES_MAX: u32 = 10;
/// The same before the transfer has begun, when there is no progress to lose.
const BEGIN_FAILURES_MAX: u32 = 3;
/// The cache size of a store that is being received. It is only written, apart from a small validation read.
const CACHE_BYTES: u64 = 1 << 20;
/// Consecutive corrupt chunks that are tolerated.
const DAMAGED_MAX: u32 = 5;
/// The bounds of the exponential backoff.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// A response in flight.
pub(crate) type PendingResponse = Pin<Box<dyn Future<Output = Result<Vec<u8>, RequestError>> + Send>>;

/// Sends a transfer request: maps (peer, body, deadline) to the response.
#[derive(Clone)]
pub(crate) struct SnapshotClient(Arc<dyn Fn(u64, Vec<u8>, Instant) -> PendingResponse + Send + Sync>);

impl SnapshotClient {
    /// Wraps a request function.
    pub fn new(client: impl Fn(u64, Vec<u8>, Instant) -> PendingResponse + Send + Sync + 'static) -> SnapshotClient {
        SnapshotClient(Arc::new(client))
    }
}

/// Fetches snapshots from peers.
#[derive(Clone)]
pub(crate) struct SnapshotFetcher {
    /// Sends the requests.
    pub client: SnapshotClient,
    /// The destination folder.
    pub folder: Arc<DataFolder>,
    /// How its store is opened.
    pub options: StoreOptions,
    /// This node's id.
    pub node: u64,
}

/// A snapshot that is complete and durable in the `incoming` folder.
#[derive(Clone, Debug)]
pub(crate) struct FetchedSnapshot {
    /// The Raft metadata of a snapshot.
    pub meta: SnapshotMeta,
    /// The term in which the sender knew all of the snapshot to be committed.
    pub term: u64,
}

/// A partly received snapshot.
struct PartialSnapshot {
    transfer_id: u64,
    fetched: FetchedSnapshot,
    restore: Restore,
}

/// Why an attempt failed.
enum FetchError {
    /// A retry may succeed.
    Transient(String),
    /// A retry cannot succeed.
    Permanent(String),
}

impl SnapshotFetcher {
    /// Pulls a snapshot from the leader that sent `required`. `newest` is the sender of the latest notice; once that
    /// differs, the first failure ends the fetch.
    ///
    /// # Errors
    /// Why the fetch was abandoned.
    pub async fn fetch(&self, required: SnapshotRequired, newest: &AtomicU64) -> Result<FetchedSnapshot, String> {
        let fetched = self.fetch_with_retries(required, newest).await;
        if fetched.is_err()
            && let Err(error) = self.folder.remove_leftovers()
        {
            // The next start removes the leftovers.
            tracing::warn!(%error, "could not remove a partial checkpoint");
        }
        fetched
    }

    async fn fetch_with_retries(
        &self,
        required: SnapshotRequired,
        newest: &AtomicU64,
    ) -> Result<FetchedSnapshot, String> {
        tracing::info!(from = required.from, at_least = required.at_least, "fetching a checkpoint");
        let (mut part, mut failures, mut pause) = (None, 0, PAUSE_MIN);
        loop {
            let chunks = part.as_ref().map_or(0, |part: &PartialSnapshot| part.restore.next_number());
            match self.attempt(required, &mut part).await {
                Ok(fetched) => return Ok(fetched),
                Err(FetchError::Permanent(reason)) => return Err(reason),
                Err(FetchError::Transient(reason)) => {
                    tracing::debug!(%reason, from = required.from, "a checkpoint transfer was interrupted");
                    if part.as_ref().is_some_and(|part| part.restore.next_number() > chunks) {
                        (failures, pause) = (0, PAUSE_MIN);
                    }
                    failures += 1;
                    let failures_max = if part.is_some() { FAILURES_MAX } else { BEGIN_FAILURES_MAX };
                    if failures >= failures_max || newest.load(Ordering::Acquire) != required.from {
                        return Err(format!("after {failures} attempts: {reason}"));
                    }
                }
            }
            sleep(pause).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }

    /// Begins or resumes a transfer, and pulls until it completes or fails.
    async fn attempt(
        &self,
        required: SnapshotRequired,
        part: &mut Option<PartialSnapshot>,
    ) -> Result<FetchedSnapshot, FetchError> {
        let resume = part.as_ref().map(|part| (part.transfer_id, part.restore.next_number()));
        let begin = TransferRequest::Begin { node: self.node, at_least: required.at_least, resume };
        match self.call(required.from, begin).await? {
            TransferResponse::Status(TransferStatus::Begun { transfer_id, next, .. })
                if resume == Some((transfer_id, next)) =>
            {
                if next > 0 {
                    sometimes("a checkpoint is resumed");
                }
            }
            TransferResponse::Status(TransferStatus::Begun { transfer_id, meta, next: 0, term }) => {
                // Drop the earlier partial store first: both use the same folder.
                *part = None;
                let fetched = FetchedSnapshot { meta, term };
                *part = Some(PartialSnapshot { transfer_id, fetched, restore: self.restore()? });
            }
            TransferResponse::Status(status) => {
                return Err(FetchError::Transient(format!("the peer responded with {status:?}")));
            }
            TransferResponse::Chunk(_) => {
                return Err(FetchError::Transient("the peer sent an unexpected chunk".to_owned()));
            }
        }
        self.pull(required.from, part).await
    }

    async fn pull(&self, from: u64, slot: &mut Option<PartialSnapshot>) -> Result<FetchedSnapshot, FetchError> {
        let mut damaged = 0;
        // Returning cancels the outstanding requests.
        let mut pipeline = ChunkPipeline::new();
        loop {
            let part = slot.as_mut().expect("the transfer has begun");
            if part.restore.is_complete() {
                break;
            }
            let next = part.restore.next_number();
            let chunk =
                |number: u32| self.start_call(from, TransferRequest::Chunk { transfer_id: part.transfer_id, number });
            while pipeline.has_capacity() {
                pipeline.push(chunk(next + u32::try_from(pipeline.len()).expect("few requests are in flight")));
            }
            let body = pipeline.first().await.map_err(|error| FetchError::Transient(error.to_string()))?;
            let received = match TransferResponse::decode(&body) {
                TransferResponse::Chunk(received) => received,
                TransferResponse::Status(status) => {
                    // The sender has released the snapshot, so the transfer cannot be resumed.
                    *slot = None;
                    return Err(FetchError::Transient(format!("the peer responded with {status:?}")));
                }
            };
            match part.restore.take(&received) {
                Ok(()) => {
                    damaged = 0;
                    pipeline.grow_window();
                }
                Err(error @ Error::Corrupt { .. }) => {
                    damaged += 1;
                    tracing::warn!(%error, from, "received a corrupt chunk");
                    if damaged > DAMAGED_MAX {
                        return Err(FetchError::Permanent(error.to_string()));
                    }
                    pipeline.retry(chunk(next));
                }
                Err(error) => return Err(FetchError::Permanent(error.to_string())),
            }
        }
        let PartialSnapshot { fetched, restore, .. } = slot.take().expect("the snapshot is complete");
        match restore.finish() {
            Ok(position) if position == fetched.meta.position => Ok(fetched),
            Ok(position) => {
                let reason = format!("it was announced to end at {:?} but ends at {position:?}", fetched.meta.position);
                Err(FetchError::Permanent(reason))
            }
            Err(error) => Err(FetchError::Permanent(error.to_string())),
        }
    }

    fn restore(&self) -> Result<Restore, FetchError> {
        let options = StoreOptions { cache_bytes: CACHE_BYTES, ..self.options.clone() };
        // Delete an earlier snapshot that was never installed.
        self.folder
            .discard()
            .and_then(|()| Store::begin_restore(&self.folder.incoming(), &options))
            .map_err(|error| FetchError::Permanent(error.to_string()))
    }

    fn start_call(&self, peer: u64, request: TransferRequest) -> PendingResponse {
        (self.client.0)(peer, request.encode(), now() + RESPONSE_TIME_MAX)
    }

    async fn call(&self, peer: u64, request: TransferRequest) -> Result<TransferResponse, FetchError> {
        let answer = self.start_call(peer, request).await;
        answer.map(|body| TransferResponse::decode(&body)).map_err(|error| FetchError::Transient(error.to_string()))
    }
}
