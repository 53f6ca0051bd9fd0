//! The task that feeds committed entries to the state machine in batches, and publishes the results.
//!
//! It blocks on the store's disk, so it has a dedicated thread.

use super::message::{DriverHandle, DriverMessage};
use super::proposal::CommitResponder;
use crate::address_book::AddressBook;
use crate::progress::{PanicGuard, Progress};
use crate::raft::Payload;
use crate::shard_rpc::LocalShards;
use crate::state_machine::{Decision, Entry, StateMachine, command};
use crate::store_repair::StoreRepair;
use crate::watch::WatchTable;
use crate::{Error, Result};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use vivarium_storage::engine::Shrunk;
use vivarium_storage::runtime::{DiskWriter, Instant, buggify, disk_latency, mutant, now, sleep, timeout};
use vivarium_storage::wal::GROUP;
use vivarium_storage::{Store, Wal};

/// Bytes of entries per store batch, which is one write to the store's journal.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// Full log segments by which the durable store may lag.
const LOG_SEGMENTS_MAX: u64 = 4;
/// The delay of a simulated slow applier: a few heartbeats.
const SLOW_APPLY: Duration = Duration::from_millis(200);
/// The interval of [`Store::tick`].
const TICK_EVERY: Duration = Duration::from_secs(1);
/// An import writes many journals' worth between two ticks, so the journal is also checked after this many bytes of entries.
const JOURNAL_CHECK_BYTES: usize = 1 << 20;

/// A committed entry queued for the applier.
pub(crate) struct ApplyTask {
    pub entry: Entry,
    pub responder: Option<CommitResponder>,
}

impl ApplyTask {
    /// Its size, for queue accounting.
    pub fn bytes(&self) -> usize {
        size_of::<ApplyTask>()
            + match &self.entry.payload {
                Payload::Nothing => 0,
                Payload::Command(bytes) => bytes.len(),
                Payload::Configuration(bytes) => bytes.len(),
            }
    }
}

/// The dependencies of an [`Applier`].
pub(crate) struct ApplierConfig {
    pub store: Store,
    pub wal: Wal,
    pub progress: Arc<Progress>,
    pub watches: Arc<WatchTable>,
    pub driver_handle: DriverHandle,
    pub address_book: Arc<AddressBook>,
    pub store_repair: Arc<StoreRepair>,
    pub shards: Arc<LocalShards>,
    pub queue: mpsc::UnboundedReceiver<Vec<ApplyTask>>,
    pub segments_kept: u32,
    /// True if the store has no workers, so that the applier must flush and compact it.
    pub maintains: bool,
}

/// The apply task.
pub(crate) struct Applier {
    config: ApplierConfig,
    state_machine: StateMachine,
    bytes_since_checkpoint: u64,
    bytes_since_journal_check: usize,
    /// The log's newest segment at the last checkpoint.
    checkpoint_segment: u32,
    /// When to call [`Store::tick`] next.
    tick_at: Instant,
}

impl Applier {
    /// An applier that resumes at the store's position.
    pub fn new(config: ApplierConfig) -> Applier {
        let state_machine = StateMachine::new(config.store.clone()).with_parts(config.shards.parts.clone());
        let applier = Applier {
            config,
            state_machine,
            // Check after the first batch whether the log is already too long.
            bytes_since_checkpoint: u64::MAX,
            bytes_since_journal_check: 0,
            checkpoint_segment: 0,
            tick_at: now() + TICK_EVERY,
        };
        applier.fit_log();
        applier
    }

    /// Runs until the driver has ended and the queue is drained, or until an apply fails.
    pub async fn run(mut self) {
        let panic_guard = PanicGuard::new(self.config.progress.clone(), "applier");
        while let Some(first) = self.next().await {
            let mut batch = first;
            let mut bytes: usize = batch.iter().map(ApplyTask::bytes).sum();
            while bytes < BATCH_BYTES_MAX
                && let Ok(more) = self.config.queue.try_recv()
            {
                bytes += more.iter().map(ApplyTask::bytes).sum::<usize>();
                batch.extend(more);
            }
            // A planted bug: watches fire before the snapshot is published.
            if mutant("watch-fires-before-publish") {
                batch.iter().for_each(|task| self.config.watches.fire_early(&task.entry.written_keys()));
            }
            if buggify("buggify: the applier is slow") {
                sleep(SLOW_APPLY).await;
            }
            let work = self.config.store.activity().begin();
            disk_latency(DiskWriter::Store).await;
            // Waiting for the parts of other nodes is no stall.
            drop(work);
            let decisions = decisions(&batch);
            let applied = match decisions.is_empty() {
                true => self.apply(batch, bytes),
                false => Box::pin(self.apply_with_parts(batch, bytes, &decisions)).await,
            };
            if let Err(error) = applied {
                self.stop(&error);
                break;
            }
        }
        panic_guard.disarm();
    }

    fn stop(&self, error: &Error) {
        // The entries stay in the log, and the next start fetches their parts.
        let is_interrupted = matches!(error, Error::Stopped(_)) && self.config.progress.check().is_err();
        if !is_interrupted && !self.config.store_repair.repair_if_corrupt(&self.config.store) {
            self.config.progress.stop(error.to_string());
            self.config.progress.wake_driver();
        }
    }

    /// Waits for the next entries, ticking the store meanwhile; `None` once the driver has exited or the store has failed.
    async fn next(&mut self) -> Option<Vec<ApplyTask>> {
        loop {
            let left = self.tick_at.saturating_duration_since(now());
            if left.is_zero() {
                let _work = self.config.store.activity().begin();
                self.tick().inspect_err(|error| self.stop(error)).ok()?;
                self.tick_at = now() + TICK_EVERY;
            } else if let Ok(next) = timeout(left, self.config.queue.recv()).await {
                return next;
            }
        }
    }

    /// Drives the store's compactions. After one, the log is purged too if it dwarfs the store, or if it was requested.
    /// Otherwise it stays as long as usual, since a complete log can rebuild a damaged store.
    fn tick(&mut self) -> Result<()> {
        self.purge_retired()?;
        self.fit_log();
        let Some(shrunk) = self.config.store.tick()? else { return Ok(()) };
        let kept_bytes = self.config.wal.kept_bytes();
        let bytes_max = match shrunk {
            Shrunk::ByItself => kept_bytes.max(2 * self.config.store.usage().disk_bytes),
            Shrunk::OnRequest => kept_bytes,
        };
        if self.config.wal.disk_bytes() > bytes_max { self.checkpoint() } else { Ok(()) }
    }

    /// Lets the log's segments grow with the store. In a cluster they have their full size, for nodes that lag.
    fn fit_log(&self) {
        let usage = self.config.store.usage();
        let is_clustered = self.config.address_book.transport().is_some();
        let is_full = is_clustered || buggify("buggify: a small store gets a full segment of the log");
        self.config.wal.fit_to_store(if is_full { u64::MAX } else { usage.disk_bytes - usage.journal_bytes });
    }

    /// Asks again and again for the purge of retired segments, which backups and lagging shards hold up.
    fn purge_retired(&mut self) -> Result<()> {
        let Some(retired) = self.config.wal.retired_index(GROUP) else { return Ok(()) };
        let (index, version) = self.config.progress.checkpoint_with_version();
        if index < retired || version < self.config.shards.parts.retired_expiry() {
            return self.checkpoint();
        }
        self.request_purge();
        Ok(())
    }

    /// Applies a batch once this node has the parts of its decisions, for the shards that it has at that moment.
    async fn apply_with_parts(
        &mut self,
        batch: Vec<ApplyTask>,
        bytes: usize,
        decisions: &[(u64, Decision)],
    ) -> Result<()> {
        let shards = self.config.shards.clone();
        loop {
            shards.obtain_parts(decisions).await?;
            let _work = self.config.store.activity().begin();
            shards.cancel_copies_without_parts(decisions)?;
            let _assignment = shards.lock_assignment();
            if decisions.iter().all(|(_, decision)| shards.missing_parts(decision).is_empty()) {
                // Parts fill the log too.
                self.bytes_since_checkpoint = self.bytes_since_checkpoint.saturating_add(shards.parts.take_bytes());
                return self.apply(batch, bytes);
            }
        }
    }

    fn apply(&mut self, batch: Vec<ApplyTask>, bytes: usize) -> Result<()> {
        let _work = self.config.store.activity().begin();
        let (entries, responders): (Vec<_>, Vec<_>) =
            batch.into_iter().map(|task| (task.entry, task.responder)).unzip();
        let applied = self.state_machine.apply(entries)?;
        if applied.membership_changed {
            self.config.address_book.refresh(&self.config.store.snapshot())?;
            // A sole leader does not tick, so it must be woken when a member joins.
            self.config.progress.wake_driver();
        }
        self.config.progress.dequeue(bytes);
        let driver_waits = self.config.progress.advance(applied.position);
        self.config.watches.publish(applied.written, applied.position.version);
        for pair in responders.into_iter().zip(applied.outcomes) {
            if let (Some(responder), Some(outcome)) = pair {
                responder.respond(Ok(outcome));
            }
        }
        // Only now, so that the writers are not queued behind the watchers.
        self.config.watches.wake_matcher();
        if driver_waits {
            self.config.progress.wake_driver();
        }
        if self.config.maintains {
            self.config.store.maintain()?;
        }
        self.bytes_since_journal_check += bytes;
        if self.bytes_since_journal_check >= JOURNAL_CHECK_BYTES {
            self.bytes_since_journal_check = 0;
            self.config.store.check_journal();
        }
        self.checkpoint_if_due(bytes as u64)
    }

    /// Once the log is long, makes the store durable and requests a log purge.
    fn checkpoint_if_due(&mut self, bytes: u64) -> Result<()> {
        self.bytes_since_checkpoint = self.bytes_since_checkpoint.saturating_add(bytes);
        if !self.is_checkpoint_due() && !buggify("buggify: the store is made durable early") {
            return Ok(());
        }
        self.checkpoint()
    }

    /// Only whole segments are deleted, so the log may stay long after a purge: the next waits for another segment.
    fn is_checkpoint_due(&self) -> bool {
        let sizes = self.config.wal.sizes();
        let is_as_long_as = |segments: u64| self.config.wal.disk_bytes() >= segments * sizes.segment_bytes;
        let segments_min = u64::from(self.config.segments_kept) + 2;
        if sizes.is_short {
            // Each batch is padded to a block, so small commits fill a segment long before their own bytes would.
            return sizes.newest_segment > self.checkpoint_segment && is_as_long_as(segments_min);
        }
        self.bytes_since_checkpoint >= sizes.segment_bytes && is_as_long_as(segments_min.max(LOG_SEGMENTS_MAX + 1))
    }

    fn checkpoint(&mut self) -> Result<()> {
        let durable = if mutant("log-purged-before-store-sync") {
            self.config.store.position()
        } else {
            self.config.store.persist()?
        };
        self.bytes_since_checkpoint = 0;
        self.checkpoint_segment = self.config.wal.sizes().newest_segment;
        self.config.progress.checkpointed(durable);
        self.request_purge();
        Ok(())
    }

    fn request_purge(&self) {
        let (index, version) = self.config.progress.checkpoint_with_version();
        // Without a floor, parts are left over from a larger cluster.
        if !self.config.address_book.has_floor() {
            self.config.shards.parts.purge(version);
        }
        self.config.driver_handle.notify(DriverMessage::Purge(index));
    }
}

/// The decisions in a batch, with their indexes.
fn decisions(batch: &[ApplyTask]) -> Vec<(u64, Decision)> {
    let decision = |ApplyTask { entry, .. }: &ApplyTask| match &entry.payload {
        Payload::Command(bytes) => Some((entry.index, command::decision(bytes)?)),
        Payload::Nothing | Payload::Configuration(_) => None,
    };
    batch.iter().filter_map(decision).collect()
}

impl Drop for Applier {
    fn drop(&mut self) {
        self.config.watches.close();
    }
}
