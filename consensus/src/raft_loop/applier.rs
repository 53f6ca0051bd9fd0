//! The task that feeds committed entries to the state machine in batches, and publishes the results.
//!
//! It blocks on the store's disk, so it has a dedicated thread.

use super::message::{DriverHandle, DriverMessage};
use super::proposal::CommitResponder;
use crate::Result;
use crate::address_book::AddressBook;
use crate::conflict_check::WriteSet;
use crate::progress::{PanicGuard, Progress};
use crate::raft::Payload;
use crate::state_machine::{
    CONFIGURATION_KEY, Command, Commit, Deduplication, MEMBER_PREFIX, Outcome, configuration_mutation, idempotency,
};
use crate::store_repair::StoreRepair;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use vivarium_storage::engine::{Apply, Position};
use vivarium_storage::runtime::{DiskWriter, Instant, buggify, disk_latency, mutant, now, sleep, sometimes, timeout};
use vivarium_storage::{Error, Mutation, Snapshot, Space, Store, Wal};

/// Bytes of entries per store batch, which is one write to the store's journal.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// Full log segments by which the durable store may lag.
const LOG_SEGMENTS_MAX: u64 = 4;
/// The delay of a simulated slow applier: a few heartbeats.
const SLOW_APPLY: Duration = Duration::from_millis(200);
/// How often the reported store size is refreshed.
const MEASURE_EVERY: Duration = Duration::from_secs(1);

/// A committed entry queued for the applier.
pub(crate) struct ApplyTask {
    pub index: u64,
    pub term: u64,
    /// For a configuration change, the resulting configuration.
    pub payload: Payload,
    pub responder: Option<CommitResponder>,
}

impl ApplyTask {
    /// Its size, for queue accounting.
    pub fn bytes(&self) -> usize {
        size_of::<ApplyTask>()
            + match &self.payload {
                Payload::Nothing => 0,
                Payload::Command(bytes) | Payload::Configuration(bytes) => bytes.len(),
            }
    }
}

/// The dependencies of an [`Applier`].
pub(crate) struct ApplierConfig {
    pub store: Store,
    pub wal: Wal,
    pub progress: Arc<Progress>,
    pub driver_handle: DriverHandle,
    pub address_book: Arc<AddressBook>,
    pub store_repair: Arc<StoreRepair>,
    pub queue: mpsc::UnboundedReceiver<Vec<ApplyTask>>,
    /// Bytes of a segment of the log.
    pub segment_bytes: u64,
    pub segments_kept: u32,
    /// True when nothing but the applier flushes and compacts the store.
    pub maintains: bool,
}

/// The apply task.
pub(crate) struct Applier {
    config: ApplierConfig,
    position: Position,
    bytes_since_checkpoint: u64,
    /// When the store is to be measured again.
    measure_at: Instant,
}

/// An entry that is ready for the store.
struct Prepared {
    position: Position,
    mutations: Vec<Mutation>,
    answer: Option<(CommitResponder, Outcome)>,
}

impl Applier {
    /// An applier that resumes at the store's position.
    pub fn new(config: ApplierConfig) -> Applier {
        let position = config.store.position();
        // Check after the first batch whether the log is already too long.
        Applier { config, position, bytes_since_checkpoint: u64::MAX, measure_at: now() + MEASURE_EVERY }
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
            if buggify("buggify: the applier is slow") {
                sleep(SLOW_APPLY).await;
            }
            disk_latency(DiskWriter::Store).await;
            if let Err(error) = self.apply(batch, bytes) {
                if !self.config.store_repair.repair_if_corrupt(&self.config.store) {
                    self.config.progress.stop(error.to_string());
                    self.config.driver_handle.notify(DriverMessage::Applied);
                }
                break;
            }
        }
        panic_guard.disarm();
    }

    /// The next entries, once there are some; `None` when the driver has ended. Measures the store in between.
    async fn next(&mut self) -> Option<Vec<ApplyTask>> {
        loop {
            let left = self.measure_at.saturating_duration_since(now());
            if left.is_zero() {
                self.config.store.measure();
                self.measure_at = now() + MEASURE_EVERY;
            } else if let Ok(next) = timeout(left, self.config.queue.recv()).await {
                return next;
            }
        }
    }

    /// Applies entries that no driver handed over.
    ///
    /// # Errors
    /// Storage errors; `Corrupt` for an entry that is no command.
    pub fn replay(mut self, tasks: Vec<ApplyTask>) -> Result<()> {
        let bytes = tasks.iter().map(ApplyTask::bytes).sum();
        self.config.progress.queue(bytes);
        self.apply(tasks, bytes)
    }

    fn apply(&mut self, batch: Vec<ApplyTask>, bytes: usize) -> Result<()> {
        let snapshot = self.config.store.snapshot();
        let mut outcomes = WriteSet::default();
        let mut prepared = Vec::with_capacity(batch.len());
        for task in batch {
            let entry = self.prepare(task, &snapshot, &mut outcomes)?;
            self.position = entry.position;
            prepared.push(entry);
        }
        drop(snapshot);
        let applies: Vec<Apply<'_>> =
            prepared.iter().map(|entry| Apply { position: entry.position, mutations: &entry.mutations }).collect();
        if applies.len() > 1 {
            sometimes("entries are applied together");
        }
        self.config.store.apply(&applies)?;
        if prepared.iter().flat_map(|entry| &entry.mutations).any(changes_members) {
            self.config.address_book.refresh(&self.config.store.snapshot())?;
            // A sole leader does not tick, so it must be woken when a member joins.
            self.config.driver_handle.notify(DriverMessage::Applied);
        }
        self.config.progress.dequeue(bytes);
        let driver_waits = self.config.progress.advance(self.position);
        for (responder, outcome) in prepared.into_iter().filter_map(|entry| entry.answer) {
            responder.respond(Ok(outcome));
        }
        if driver_waits {
            self.config.driver_handle.notify(DriverMessage::Applied);
        }
        if self.config.maintains {
            self.config.store.maintain()?;
        }
        self.checkpoint_if_due(bytes as u64)
    }

    fn prepare(&self, task: ApplyTask, snapshot: &Snapshot, outcomes: &mut WriteSet) -> Result<Prepared> {
        let ApplyTask { index, term, payload, responder } = task;
        assert!(index == self.position.index + 1, "entry {index} follows {}", self.position.index);
        let mut position = Position { index, term, version: self.position.version };
        let (mutations, outcome) = match payload {
            // A planted bug: a leader change erases all idempotency records.
            Payload::Nothing if mutant("txn-07") => (idempotency::forget_all(snapshot, outcomes)?, None),
            Payload::Nothing => (Vec::new(), None),
            Payload::Configuration(voters) => (vec![configuration_mutation(&voters)], None),
            Payload::Command(bytes) => match Command::decode(&bytes).map_err(|detail| corrupt(index, detail))? {
                Command::Watermark { oldest, .. } => {
                    self.config.store.set_watermark(oldest);
                    (Vec::new(), None)
                }
                // A planted bug: replayed commits are skipped.
                Command::Commit(commit) if responder.is_none() && has_documents(&commit) && mutant("disk-08") => {
                    (Vec::new(), None)
                }
                Command::Commit(mut commit) => {
                    // A planted bug: the store is assumed to contain replayed commits already.
                    if responder.is_none() && mutant("disk-07") {
                        commit.mutations.retain(|mutation| mutation.space == Space::Meta);
                    }
                    assert!(
                        commit.version > position.version || mutant("time-01") || mutant("txn-08"),
                        "versions ascend with the log"
                    );
                    position.version = commit.version;
                    let (mutations, outcome) = commit_mutations(commit, snapshot, outcomes)?;
                    (mutations, Some(outcome))
                }
            },
        };
        Ok(Prepared { position, mutations, answer: responder.zip(outcome) })
    }

    /// Once the log is long, makes the store durable and requests a log purge.
    fn checkpoint_if_due(&mut self, bytes: u64) -> Result<()> {
        self.bytes_since_checkpoint = self.bytes_since_checkpoint.saturating_add(bytes);
        let long = (LOG_SEGMENTS_MAX + 1).max(u64::from(self.config.segments_kept) + 2) * self.config.segment_bytes;
        // Only whole segments are deleted, so the log may stay long after a purge: wait for another segment of entries.
        let is_due = self.bytes_since_checkpoint >= self.config.segment_bytes && self.config.wal.disk_bytes() >= long;
        if !is_due && !buggify("buggify: the store is made durable early") {
            return Ok(());
        }
        let durable = if mutant("disk-06") { self.position } else { self.config.store.persist()? };
        self.bytes_since_checkpoint = 0;
        self.config.progress.checkpointed(durable.index);
        self.config.driver_handle.notify(DriverMessage::Purge(durable.index));
        Ok(())
    }
}

/// The writes of a commit, including its idempotency record; none for a duplicate.
fn commit_mutations(commit: Commit, snapshot: &Snapshot, outcomes: &mut WriteSet) -> Result<(Vec<Mutation>, Outcome)> {
    let Commit { version, mut mutations, idempotency, .. } = commit;
    let Some((key, answer)) = idempotency else { return Ok((mutations, Outcome { version, answer: Vec::new() })) };
    let outcome = Outcome { version, answer };
    match idempotency::deduplicate(snapshot, outcomes, &key, outcome.clone())? {
        Deduplication::First(more) => {
            mutations.extend(more);
            Ok((mutations, outcome))
        }
        Deduplication::Duplicate(_) if mutant("txn-06") => Ok((mutations, outcome)),
        Deduplication::Duplicate(first) => {
            sometimes("a repeated mutation is left out");
            Ok((Vec::new(), first))
        }
    }
}

/// Restricts a planted bug to document writes: without its schema a database would not open at all.
fn has_documents(commit: &Commit) -> bool {
    commit.mutations.iter().any(|mutation| mutation.space == Space::Document)
}

fn changes_members(mutation: &Mutation) -> bool {
    mutation.space == Space::Meta && matches!(mutation.key.first(), Some(&(MEMBER_PREFIX | CONFIGURATION_KEY)))
}

fn corrupt(index: u64, detail: String) -> crate::Error {
    Error::Corrupt { what: "log entry", path: PathBuf::from(format!("log entry {index}")), detail }.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::IdempotencyKey;
    use crate::raft_loop::driver_channel;
    use crate::state_machine::command::{EncodedCommit, Write, watermark};
    use crate::state_machine::stored_configuration;
    use proptest::prelude::*;
    use vivarium_storage::Key;
    use vivarium_storage::engine::Scan;
    use vivarium_storage::runtime::Runtime;
    use vivarium_storage::{KeyRange, StoreOptions, Version, WalOptions};

    const HOUR_MICROS: u64 = 3_600_000_000;

    struct Fixture {
        _dir: tempfile::TempDir,
        applier: Applier,
    }

    fn fixture() -> Fixture {
        let dir = tempfile::TempDir::new().unwrap();
        let store =
            Store::open(&dir.path().join("store"), StoreOptions { workers: 0, ..StoreOptions::default() }).unwrap();
        let options = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
        let wal = Wal::open(&dir.path().join("log"), options, &Runtime::seeded(1)).unwrap();
        let progress = Arc::new(Progress::new(store.position()));
        let (driver_handle, _inbox) = driver_channel();
        let (_work, queue) = mpsc::unbounded_channel();
        let address_book = Arc::new(AddressBook::alone());
        let store_repair = StoreRepair::new(
            store.dir().into(),
            address_book.clone(),
            progress.clone(),
            driver_handle.clone(),
            wal.clone(),
        );
        let config = ApplierConfig {
            store,
            wal,
            progress,
            driver_handle,
            address_book,
            store_repair: Arc::new(store_repair),
            queue,
            segment_bytes: 1 << 20,
            segments_kept: 0,
            maintains: true,
        };
        Fixture { _dir: dir, applier: Applier::new(config) }
    }

    impl Fixture {
        fn apply(&mut self, batch: Vec<ApplyTask>) -> Result<()> {
            let bytes = batch.iter().map(ApplyTask::bytes).sum();
            self.applier.config.progress.queue(bytes);
            self.applier.apply(batch, bytes)
        }

        /// Every row of the spaces that the cases write to.
        fn rows(&self) -> Vec<(Vec<u8>, Version, Vec<u8>)> {
            let snapshot = self.applier.config.store.snapshot();
            let mut rows = Vec::new();
            for space in [Space::Meta, Space::KeyValue] {
                let range = KeyRange { start: [1].into(), end: [255].into() };
                let scan = Scan { range, reverse: false, limit: usize::MAX };
                for row in snapshot.scan(space, &scan, snapshot.version()).unwrap() {
                    let (key, cell) = row.unwrap();
                    rows.push((key.to_vec(), cell.version, cell.value.to_vec()));
                }
            }
            rows
        }
    }

    /// Entries at 1, 2, ...: each a commit that writes its index, under an idempotency key or none.
    fn entries(case: &[(Option<u8>, u8)]) -> Vec<ApplyTask> {
        let mut version = 0;
        let mut tasks = Vec::new();
        for (nth, (key, hours)) in case.iter().enumerate() {
            version += 1 + u64::from(*hours) * HOUR_MICROS;
            let index = nth as u64 + 1;
            let value = index.to_le_bytes();
            let write = Write { space: Space::KeyValue, key: &[100 + key.unwrap_or(99)], value: Some(&value) };
            let key = key.map(|key| IdempotencyKey(vec![key]));
            let encoded = EncodedCommit::commit(Version(0), &[write], key.as_ref().map(|key| (key, &value[..])));
            let payload = Payload::Command(encoded.finish(Version(version)));
            tasks.push(ApplyTask { index, term: 1, payload, responder: None });
        }
        tasks
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn the_state_is_independent_of_batch_boundaries(
            case in prop::collection::vec((prop::option::weighted(0.8, 0u8..12), 0u8..30), 1..40),
            sizes in prop::collection::vec(1usize..9, 40),
        ) {
            let (mut one_by_one, mut in_batches) = (fixture(), fixture());
            for task in entries(&case) {
                one_by_one.apply(vec![task]).unwrap();
            }
            let mut tasks = entries(&case).into_iter().peekable();
            for size in sizes {
                let batch: Vec<ApplyTask> = tasks.by_ref().take(size).collect();
                if !batch.is_empty() {
                    in_batches.apply(batch).unwrap();
                }
            }
            prop_assert!(tasks.peek().is_none());
            prop_assert_eq!(one_by_one.rows(), in_batches.rows());
            prop_assert_eq!(one_by_one.applier.config.store.position(), in_batches.applier.config.store.position());
        }

        #[test]
        fn a_duplicate_is_skipped_exactly_until_its_record_expires(
            case in prop::collection::vec((prop::option::weighted(0.9, 0u8..4), 0u8..16), 1..30),
        ) {
            let mut fixture = fixture();
            fixture.apply(entries(&case)).unwrap();
            let mut version = 0;
            let mut first: std::collections::BTreeMap<u8, (u64, u64)> = std::collections::BTreeMap::new();
            for (nth, (key, hours)) in case.iter().enumerate() {
                version += 1 + u64::from(*hours) * HOUR_MICROS;
                if let Some(key) = key
                    && first.get(key).is_none_or(|(at, _)| at + 24 * HOUR_MICROS <= version)
                {
                    first.insert(*key, (version, nth as u64 + 1));
                }
            }
            let snapshot = fixture.applier.config.store.snapshot();
            for (key, (at, index)) in first {
                let keys: [Key; 1] = [[100 + key].into()];
                let cell = snapshot.get_many(Space::KeyValue, &keys, snapshot.version()).unwrap().remove(0).unwrap();
                prop_assert_eq!((cell.version, &*cell.value), (Version(at), &index.to_le_bytes()[..]));
                if let Some(record) = idempotency::find(&snapshot, &IdempotencyKey(vec![key])).unwrap() {
                    prop_assert_eq!(record.outcome, Outcome { version: Version(at), answer: index.to_le_bytes().to_vec() });
                }
            }
        }
    }

    #[test]
    fn a_watermark_moves_and_takes_no_version() {
        let mut fixture = fixture();
        fixture.apply(entries(&[(None, 0), (None, 0)])).unwrap();
        let payload = Payload::Command(watermark(Version(2), Version(2)));
        fixture.apply(vec![ApplyTask { index: 3, term: 1, payload, responder: None }]).unwrap();
        let snapshot = fixture.applier.config.store.snapshot();
        assert_eq!((snapshot.version(), snapshot.watermark()), (Version(2), Version(2)));
        assert_eq!(fixture.applier.config.store.position(), Position { index: 3, term: 1, version: Version(2) });
    }

    #[test]
    fn an_applied_configuration_is_stored() {
        let mut fixture = fixture();
        assert_eq!(stored_configuration(&fixture.applier.config.store.snapshot()).unwrap(), None);
        let payload = Payload::Configuration(vec![8, 1]);
        fixture.apply(vec![ApplyTask { index: 1, term: 1, payload, responder: None }]).unwrap();
        let found = stored_configuration(&fixture.applier.config.store.snapshot()).unwrap();
        assert_eq!(found, Some(vec![8, 1]));
    }

    #[test]
    fn a_malformed_entry_is_reported_with_its_index() {
        let mut fixture = fixture();
        let payload = Payload::Command(vec![1, 9, 0, 0, 0, 0, 0, 0, 0, 0]);
        let error = fixture.apply(vec![ApplyTask { index: 1, term: 1, payload, responder: None }]).unwrap_err();
        assert!(error.to_string().contains("log entry 1: a command of the unknown kind 9"), "{error}");
    }
}
