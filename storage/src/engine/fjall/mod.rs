//! The only module that calls fjall: seven keyspaces, batches, snapshots, flushes. Its parts, `journal_repair` and
//! `keyspaces` rely on fjall's private file formats and internals, which is why its version is pinned.
//!
//! A batch is atomic but not durable until [`Tables::persist`]; a table is never flushed ahead of the journal.

mod compaction;
mod filter;
mod journal;
mod lookups;
pub(super) mod options;
mod sources;
mod views;
mod walk;

pub(super) use compaction::closed;
pub(super) use lookups::BATCH_KEYS_MIN;
pub(super) use views::View;
pub(super) use walk::RowVisitor;

use super::corruption::CorruptionFlag;
use super::erasure::Erasures;
use super::prefix_markers::PrefixMarkers;
use super::retention::Retained;
use super::{journal_repair, keyspaces};
use crate::runtime::{buggify, mutant, sometimes};
use crate::{DiskActivity, Error, Result, Version};
use compaction::{Traffic, TrafficCounters};
use filter::{Droppable, Filters};
use fjall::compaction::filter::Factory;
use fjall::{AbstractTree, Database, Keyspace, OwnedWriteBatch, PersistMode, Readable};
use journal::JournalState;
use sources::FlushedCommits;
use std::io::{ErrorKind, Read};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use views::OpenViews;

/// Rotations that fjall can queue without workers before it blocks; see [`Tables::maintain`].
const ROTATIONS_MAX: u64 = 900;
/// Bounds the sealed journals, which a start after a crash replays.
const JOURNAL_BYTES_MAX: u64 = 128 << 20;
/// The minimum number of open files that fjall requires.
const FILES_MIN: usize = 10;
/// The number of first-level runs that triggers a full merge when there are no workers.
const RUNS_MAX: usize = 4;

/// Bytes that share memory with the store's own buffers.
#[derive(Clone, Default)]
pub struct Bytes {
    slice: fjall::Slice,
    start: usize,
}

impl Bytes {
    /// A copy of `value` that is preceded in memory by `prefix`, for [`Tables::put_prefixed`].
    pub(super) fn with_prefix(prefix: &[u8], value: &[u8]) -> Bytes {
        Bytes { start: prefix.len(), ..Bytes::concat(prefix, value) }
    }
    /// A copy of both parts in one allocation.
    pub(super) fn concat(first: &[u8], second: &[u8]) -> Bytes {
        let slice = fjall::Slice::from_reader(&mut first.chain(second), first.len() + second.len());
        slice.expect("reading from memory cannot fail").into()
    }
    /// The same memory without its first `bytes`.
    pub(super) fn skip(&self, bytes: usize) -> Bytes {
        Bytes { slice: self.slice.clone(), start: self.start + bytes }
    }
}

impl std::ops::Deref for Bytes {
    type Target = [u8];
    #[inline]
    fn deref(&self) -> &[u8] {
        &self.slice[self.start..]
    }
}

impl AsRef<[u8]> for Bytes {
    #[inline]
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl serde::Serialize for Bytes {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self)
    }
}

impl<'de> serde::Deserialize<'de> for Bytes {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> std::result::Result<Bytes, D::Error> {
        <&[u8]>::deserialize(deserializer).map(Bytes::from)
    }
}

impl From<&[u8]> for Bytes {
    fn from(bytes: &[u8]) -> Bytes {
        Bytes { slice: bytes.into(), start: 0 }
    }
}

impl From<fjall::Slice> for Bytes {
    fn from(slice: fjall::Slice) -> Bytes {
        Bytes { slice, start: 0 }
    }
}

impl PartialEq for Bytes {
    fn eq(&self, other: &Bytes) -> bool {
        **self == **other
    }
}

impl Eq for Bytes {}

impl std::fmt::Debug for Bytes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "b\"{}\"", self.escape_ascii())
    }
}

/// One of the seven keyspaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Table {
    Meta = 0,
    Document = 1,
    DocumentHistory = 2,
    Index = 3,
    IndexHistory = 4,
    KeyValue = 5,
    /// A second copy of the history of collections with a retention.
    Past = 6,
}

impl Table {
    pub const ALL: [Table; 7] = [
        Table::Meta,
        Table::Document,
        Table::DocumentHistory,
        Table::Index,
        Table::IndexHistory,
        Table::KeyValue,
        Table::Past,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Table::Meta => "meta",
            Table::Document => "doc",
            Table::DocumentHistory => "hist",
            Table::Index => "idx",
            Table::IndexHistory => "hidx",
            Table::KeyValue => "kv",
            Table::Past => "past",
        }
    }
    /// The table's tag in checkpoints. Part of the format: docs/internals/format.md.
    pub fn tag(self) -> u8 {
        self as u8 + 1
    }
    pub fn holds_history(self) -> bool {
        matches!(self, Table::DocumentHistory | Table::IndexHistory | Table::Past)
    }
}

/// How tables are opened.
#[derive(Clone, Copy, Debug)]
pub(super) struct TableOptions {
    pub workers: usize,
    pub block_cache_bytes: u64,
    pub memtable_bytes: u64,
    pub files_max: usize,
}

pub(super) struct Tables {
    /// Corruption found by reads.
    pub corruption: CorruptionFlag,
    pub activity: Arc<DiskActivity>,
    /// Once it is set, a running merge is given up.
    pub is_closing: Arc<AtomicBool>,
    dir: Arc<Path>,
    keyspaces: Vec<Keyspace>,
    database: Database,
    options: TableOptions,
    rotations: AtomicU64,
    /// fjall's count of compactions once its workers have done those that follow the flushes so far.
    compactions_due: AtomicUsize,
    droppable: Arc<Mutex<Droppable>>,
    traffic: [TrafficCounters; Table::ALL.len()],
    journal: Mutex<JournalState>,
    views: OpenViews,
    flushed_commits: FlushedCommits,
}

/// Writes that become visible together.
pub(super) struct Batch(OwnedWriteBatch, [Traffic; Table::ALL.len()]);

/// A double-ended iterator over the rows of a range.
pub(super) struct Rows {
    rows: fjall::Iter,
    corruption: CorruptionFlag,
    dir: Arc<Path>,
}

impl Tables {
    /// Opens or creates the tables in `dir`.
    pub fn open(dir: &Path, options: TableOptions) -> Result<Tables> {
        super::foreign_files::move_aside(dir)?;
        let keyspaces = keyspaces::sync_folders(dir)?;
        let journal = if mutant("journal-repair-skipped") {
            journal_repair::Journal::default()
        } else {
            journal_repair::repair(dir)?
        };
        keyspaces::check(&keyspaces)?;
        options::upgrade(dir)?;
        let journal_state = JournalState::before_opening(dir)?;
        let kept = journal.last_sequence.or(journal_state.emptied_at(dir)?);
        let droppable = Arc::new(Mutex::new(Droppable::default()));
        let is_closing = Arc::new(AtomicBool::new(false));
        let shared = (droppable.clone(), is_closing.clone());
        let database = Database::builder(dir)
            .worker_threads_unchecked(options.workers)
            .cache_size(options.block_cache_bytes)
            .max_journaling_size(JOURNAL_BYTES_MAX)
            .max_cached_files(Some(options.files_max.max(FILES_MIN)))
            .with_compaction_filter_factories(Arc::new(move |name| {
                let table = Table::ALL.into_iter().find(|table| table.name() == name)?;
                let (droppable, is_closing) = shared.clone();
                Some(Arc::new(Filters { table, droppable, is_closing }) as Arc<dyn Factory>)
            }))
            .open()
            .map_err(|error| translate(error, dir))?;
        let open = |table: &Table| {
            database.keyspace(table.name(), || options::of(*table, &options)).map_err(|error| translate(error, dir))
        };
        let is_upgraded = !keyspaces.is_empty() && !database.keyspace_exists(Table::Past.name());
        let keyspaces = Table::ALL.iter().map(open).collect::<Result<Vec<_>>>()?;
        // fjall does not sync the folder of a new keyspace.
        if is_upgraded {
            keyspaces::sync_folders(dir)?;
        }
        // Each flush and merge raises it. On a slow disk, one commit may wait for several of them.
        let sequence = database.supervisor.seqno.clone();
        let tables = Tables {
            corruption: CorruptionFlag::none(),
            activity: Arc::new(DiskActivity::with_background(Box::new(move || sequence.get()))),
            is_closing,
            dir: dir.into(),
            keyspaces,
            database,
            options,
            rotations: AtomicU64::new(0),
            compactions_due: AtomicUsize::new(0),
            droppable,
            traffic: Default::default(),
            journal: Mutex::new(journal_state),
            views: OpenViews::default(),
            flushed_commits: FlushedCommits::default(),
        };
        if let (Some(flushed), Some(kept)) = (tables.flushed_sequence(), kept)
            && flushed > kept
        {
            let detail = format!("batches up to {flushed} are in tables, but the journal ends at {kept}");
            return Err(Error::Corrupt { what: "journal", path: dir.into(), detail });
        }
        tables.estimate_traffic();
        Ok(tables)
    }
    fn keyspace(&self, table: Table) -> &Keyspace {
        &self.keyspaces[table as usize]
    }
    pub fn get(&self, view: &View, table: Table, key: &[u8]) -> Result<Option<Bytes>> {
        let found = view.0.get(self.keyspace(table), key);
        // A planted bug: an unreadable row is treated as absent.
        if found.is_err() && mutant("corrupt-row-treated-as-absent") {
            return Ok(None);
        }
        Ok(found.map_err(|error| self.translate(error))?.map(Bytes::from))
    }
    /// Rows from `start` (included) to `end` (excluded).
    pub fn range(&self, view: &View, table: Table, start: &[u8], end: &[u8]) -> Rows {
        // A range that ends before it begins would panic.
        let end = end.max(start);
        self.rows(view.0.range(self.keyspace(table), start..end))
    }
    /// Rows from `start` (included) to the end of the table.
    pub fn range_from(&self, view: &View, table: Table, start: &[u8]) -> Rows {
        self.rows(view.0.range(self.keyspace(table), start..))
    }
    pub fn all(&self, view: &View, table: Table) -> Rows {
        self.rows(view.0.iter(self.keyspace(table)))
    }
    fn rows(&self, rows: fjall::Iter) -> Rows {
        Rows { rows, corruption: self.corruption.clone(), dir: self.dir.clone() }
    }
    fn translate(&self, error: fjall::Error) -> Error {
        let error = translate(error, &self.dir);
        self.corruption.record(&error);
        error
    }
    pub fn batch(&self) -> Batch {
        Batch(self.database.batch().durability(Some(PersistMode::Buffer)), Default::default())
    }
    pub fn put(&self, batch: &mut Batch, table: Table, key: &[u8], value: &[u8]) {
        batch.1[table as usize].add_row(key.len() + value.len());
        batch.0.insert(self.keyspace(table), key, value);
    }
    /// Writes a value of [`Bytes::with_prefix`], prefix included, without copying it.
    pub fn put_prefixed(&self, batch: &mut Batch, table: Table, key: &[u8], value: &Bytes) {
        batch.1[table as usize].add_row(key.len() + value.len());
        batch.0.insert(self.keyspace(table), key, value.slice.clone());
    }
    pub fn remove(&self, batch: &mut Batch, table: Table, key: &[u8]) {
        batch.1[table as usize].add_row(key.len());
        batch.supersede(table, key.len());
        batch.0.remove(self.keyspace(table), key);
    }
    /// Makes a batch visible. It is durable after the next [`Tables::persist`].
    pub fn commit(&self, batch: Batch) -> Result<()> {
        for table in Table::ALL.into_iter().filter(|table| batch.1[*table as usize].bytes > 0) {
            self.wait_for_flush(table);
        }
        self.fill_journal()?;
        self.flushed_commits.begin_commit();
        batch.0.commit().map_err(|error| self.translate(error))?;
        self.flushed_commits.end_commit(self.newest_view());
        for (counters, traffic) in self.traffic.iter().zip(batch.1).filter(|(_, traffic)| traffic.bytes > 0) {
            counters.add(traffic);
        }
        self.rotate_full_memtables()
    }
    /// Rotates memtables at the configured size. fjall's own limit is fixed when a keyspace is created.
    fn rotate_full_memtables(&self) -> Result<()> {
        if self.options.workers == 0 {
            return Ok(());
        }
        for keyspace in &self.keyspaces {
            if keyspace.tree.active_memtable().size() > self.options.memtable_bytes {
                self.rotate(keyspace)?;
            }
        }
        Ok(())
    }
    /// Hands a memtable to the workers, which flush it and then try one compaction each. The caller excludes commits.
    fn rotate(&self, keyspace: &Keyspace) -> Result<()> {
        let due = self.compactions_due.load(Ordering::Relaxed).max(self.database.compactions_completed());
        if keyspace.rotate_memtable().map_err(|error| self.translate(error))? {
            self.compactions_due.store(due + self.options.workers, Ordering::Relaxed);
            if let Err(error) = self.drop_unread() {
                tracing::warn!(%error, "could not delete a replaced list of tables; the next start deletes it");
            }
        }
        Ok(())
    }
    pub fn persist(&self) -> Result<()> {
        self.activity.sync(|| self.database.persist(PersistMode::SyncAll)).map_err(|error| self.translate(error))
    }
    /// Allows history below `watermark` to be dropped, unless it is `retained`, and the rows of released `erasures`. The
    /// caller has made all three durable.
    pub fn allow_dropping(
        &self,
        watermark: Version,
        retained: Arc<Retained>,
        erasures: &Erasures,
        markers: PrefixMarkers,
    ) {
        let mut droppable = self.droppable.lock().unwrap_or_else(PoisonError::into_inner);
        // The applier's sync may end after a later one of the compactor.
        let erasures = std::cmp::max_by_key(droppable.erasures.clone(), erasures.released(), |each| each.through);
        *droppable = Droppable { watermark, retained, erasures, markers };
    }
    /// Runs due flushes and compactions on the caller's thread. Only for tables without workers.
    pub fn maintain(&self) -> Result<()> {
        if self.options.workers > 0 {
            return Ok(());
        }
        for keyspace in &self.keyspaces {
            let full = keyspace.tree.active_memtable().size() >= self.options.memtable_bytes;
            // Every rotation queues a message that no worker consumes; the queue blocks when it is full.
            if full && self.rotations.fetch_add(1, Ordering::Relaxed) < ROTATIONS_MAX {
                // Sync first: a table must never hold writes that the journal may lose.
                self.persist()?;
                keyspace.rotate_memtable().map_err(|error| self.translate(error))?;
            }
            if keyspace.tree.sealed_memtable_count() > 0 {
                sometimes("a memtable is flushed");
                let lock = keyspace.tree.get_flush_lock();
                keyspace.tree.flush(&lock, 0).map_err(|error| self.translate(error.into()))?;
            }
            let runs = keyspace.tree.l0_run_count();
            if runs >= RUNS_MAX || runs > 1 && buggify("buggify: tables are merged early") {
                sometimes("tables are merged");
                keyspace.major_compact().map_err(|error| self.translate(error))?;
            }
        }
        Ok(())
    }
    /// Ingests rows with ascending keys, all greater than the existing ones. They become visible and durable
    /// atomically.
    pub fn fill(&self, table: Table, rows: &mut dyn Iterator<Item = (Vec<u8>, Vec<u8>)>) -> Result<()> {
        let translate = |error| self.translate(error);
        let mut ingestion = self.keyspace(table).start_ingestion().map_err(translate)?;
        for (key, value) in rows {
            ingestion.write(key, value).map_err(translate)?;
        }
        ingestion.finish().map_err(translate)
    }
    /// The size of the current files, without the journals.
    pub fn file_bytes(&self) -> u64 {
        self.keyspaces.iter().map(Keyspace::disk_space).sum()
    }
    /// The size at which a memtable is flushed.
    pub fn memtable_bytes(&self) -> u64 {
        self.options.memtable_bytes
    }
    /// The size of all memtables, also of the flushed ones that views still read. May wait for the fsync of a flush.
    pub fn held_memtable_bytes(&self) -> usize {
        self.keyspaces.iter().map(|keyspace| keyspace.tree.version_memtable_size_sum() as usize).sum()
    }
    /// The size of the files' filters and indexes that are kept outside the block cache.
    pub fn pinned_bytes(&self) -> usize {
        let trees = self.keyspaces.iter().map(|keyspace| &keyspace.tree);
        trees.map(|tree| tree.pinned_filter_size() + tree.pinned_block_index_size()).sum()
    }
    pub fn cached_block_bytes(&self) -> usize {
        self.database.cache_size() as usize
    }
    pub fn approximate_rows(&self, table: Table) -> u64 {
        self.keyspace(table).approximate_len() as u64
    }
}

impl Batch {
    /// Counts a row of `bytes` as dead once the batch is committed.
    pub fn supersede(&mut self, table: Table, bytes: usize) {
        self.1[table as usize].add_dead_row(bytes);
    }
}

impl Rows {
    fn read(&self, guard: fjall::Guard) -> Result<(Bytes, Bytes)> {
        let (key, value) = guard.into_inner().map_err(|error| self.translate(error))?;
        Ok((key.into(), value.into()))
    }
    fn translate(&self, error: fjall::Error) -> Error {
        let error = translate(error, &self.dir);
        self.corruption.record(&error);
        error
    }
}

impl Iterator for Rows {
    type Item = Result<(Bytes, Bytes)>;
    fn next(&mut self) -> Option<Self::Item> {
        let guard = self.rows.next()?;
        Some(self.read(guard))
    }
}

impl DoubleEndedIterator for Rows {
    fn next_back(&mut self) -> Option<Self::Item> {
        let guard = self.rows.next_back()?;
        Some(self.read(guard))
    }
}

fn translate(error: fjall::Error, dir: &Path) -> Error {
    let corrupt = |what, detail| Error::Corrupt { what, path: dir.into(), detail };
    match error {
        fjall::Error::Io(source) | fjall::Error::Storage(fjall::LsmError::Io(source))
            if matches!(source.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData)
                // A planted bug: running out of file descriptors (EMFILE) counts as corruption.
                || source.raw_os_error() == Some(24) && crate::runtime::mutant("fd-exhaustion-treated-as-corruption") =>
        {
            corrupt("table", format!("it is truncated or malformed: {source}"))
        }
        fjall::Error::Io(source) | fjall::Error::Storage(fjall::LsmError::Io(source)) => {
            Error::Io { action: "use", path: dir.into(), source }
        }
        fjall::Error::Poisoned => {
            Error::Stopped("an earlier write of the store failed; see the earlier log lines for the cause".into())
        }
        fjall::Error::Locked => Error::Locked { path: dir.into() },
        fjall::Error::InvalidVersion(_) => {
            Error::Foreign { path: dir.into(), detail: "its tables are of another version".into() }
        }
        fjall::Error::Storage(error) => corrupt("table", format!("{error:?}")),
        fjall::Error::JournalRecovery(error) => corrupt("journal", format!("{error:?}")),
        error => corrupt("store", format!("{error:?}")),
    }
}
