//! The store's write path: applies committed entries, publishes snapshots and tracks the exact log position.

mod commit_counts;
mod compactor;
mod memory;
mod upkeep;

pub use commit_counts::CommitCounts;
pub use memory::StoreMemory;
pub use upkeep::{Compaction, Shrunk};

use super::cache::Caches;
use super::catalog_versions::CatalogVersions;
use super::corruption;
use super::counts::{BaseCounts, CountDeltas};
use super::erasure::Erasures;
use super::fjall::{Table, TableOptions, Tables};
use super::gaps::{Committed, GapFinder, Gaps};
use super::header::{Header, put_position, write_format};
use super::live_rows::ScanSamples;
use super::new_records::TombstonesSeen;
use super::pending::{PendingWrites, Update};
use super::prefix_markers::PrefixMarkers;
use super::retention::Retained;
use super::shards::{Holdings, PairHistory, Rewrite, SkippedWrites};
use super::snapshot::{Engine, Snapshot};
use super::{Apply, Position, Space, StoreOptions, StoreUsage};
use crate::disk::{io, set_aside, sync_folder, sync_parent};
use crate::runtime::mutant;
use crate::{DiskActivity, Error, Result, Version};
use commit_counts::CommitCounters;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::sync::watch;
use upkeep::{Upkeep, UpkeepThread};

/// The store of one node. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    /// Declared first, so that it has ended when the last handle closes the tables.
    thread: Option<Arc<UpkeepThread>>,
    inner: Arc<Inner>,
}

crate::thread_safe!(Store: thread, inner);

struct Inner {
    dir: PathBuf,
    engine: Arc<Engine>,
    applier: Mutex<ApplyState>,
    published: Mutex<Arc<Snapshot>>,
    size: Mutex<Size>,
    written_rows: AtomicU64,
    commits: CommitCounters,
    upkeep: Upkeep,
}

/// Cached sizes: measuring may wait for an fsync.
#[derive(Clone, Copy)]
struct Size {
    disk_bytes: u64,
    journal_bytes: u64,
    documents: u64,
    held_memtable_bytes: usize,
    pinned_bytes: usize,
    skipped_bytes: usize,
}

/// The write path's state; its lock serializes applies.
struct ApplyState {
    /// The watermark that the next apply writes.
    watermark_next: Version,
    skipped: SkippedWrites,
    gap_finder: GapFinder,
    stopped: Option<String>,
}

impl Store {
    /// Opens or creates the store in `dir`: syncs directories, repairs the journal, validates keyspaces, reads the
    /// position.
    ///
    /// # Errors
    /// [`Error::Corrupt`] when the journal is corrupt before its tail, or the store is quarantined: move it with
    /// [`Store::set_aside`] and rebuild it from a checkpoint and the log.
    pub fn open(dir: &Path, options: StoreOptions) -> Result<Store> {
        corruption::check_quarantine(dir)?;
        let tables = open_tables(dir, &options)?;
        let header = Header::load(dir, &tables)?;
        let view = tables.view();
        let retained = Retained::load(&tables, &view)?;
        let erasures = Erasures::load(&tables, &view)?;
        let markers = PrefixMarkers::load(&tables, &view)?;
        let catalogs = CatalogVersions::load(&tables, &view)?;
        let holdings = Arc::new(Holdings::load(&tables, &view).map_err(|error| error.within(dir))?);
        let skipped = SkippedWrites::new(header.position.index);
        // The journal of a killed process may have been read from the page cache, and not be durable yet.
        tables.persist()?;
        tables.allow_dropping(header.watermark, retained.clone(), &erasures, markers.clone());
        let size = Size::of(&tables, skipped.bytes());
        let engine = Arc::new(Engine {
            tombstones_seen: TombstonesSeen::load(&tables, &view),
            tables,
            caches: Caches::new(dir, &options, header.position.version),
            base_counts: BaseCounts::default(),
            pair_history: PairHistory::new(header.position.version, options.cache_bytes),
            scan_samples: ScanSamples::default(),
            closed: watch::Sender::new(()),
        });
        let snapshot = Snapshot {
            engine: engine.clone(),
            view,
            header,
            catalogs,
            retained,
            erasures,
            markers,
            count_deltas: CountDeltas::default(),
            holdings,
            gaps: Gaps::default(),
        };
        let applier =
            ApplyState { watermark_next: header.watermark, skipped, gap_finder: GapFinder::default(), stopped: None };
        let inner = Arc::new(Inner {
            dir: dir.into(),
            engine,
            applier: Mutex::new(applier),
            published: Mutex::new(Arc::new(snapshot)),
            size: Mutex::new(size),
            written_rows: AtomicU64::new(0),
            commits: CommitCounters::default(),
            upkeep: Upkeep::default(),
        });
        let store = Store { thread: None, inner };
        Ok(Store { thread: if options.workers > 0 { UpkeepThread::start(store.clone()) } else { None }, ..store })
    }
    /// Renames a store that cannot be opened to a sibling and returns the new path.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn set_aside(dir: &Path) -> Result<PathBuf> {
        set_aside(dir)
    }
    /// Quarantines the store in `dir`, which may be open: later opens fail as corrupt, with `reason`.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn mark_corrupt(dir: &Path, reason: &str) -> Result<()> {
        corruption::mark_corrupt(dir, reason)
    }
    /// The first corruption that a read has found since opening.
    pub fn damage(&self) -> Option<String> {
        self.inner.engine.tables.corruption.found()
    }
    /// Resolves on the first corruption, or to `None` if the store closes first. Does not keep the store open.
    pub fn damaged(&self) -> impl Future<Output = Option<String>> + Send + use<> {
        self.inner.engine.tables.corruption.wait()
    }
    /// The applied position.
    pub fn position(&self) -> Position {
        self.snapshot().position()
    }
    /// Applies entries in order, in one batch, without fsync: after a crash the store is at the end of
    /// some earlier entry and the log replays the rest. Entries at or below [`Store::position`] are
    /// skipped. Then publishes a new [`Store::snapshot`].
    ///
    /// # Errors
    /// Only fatal errors: the process must stop.
    ///
    /// # Panics
    /// If a commit is not newer than a cell that it overwrites, or a key of [`Space::Meta`] begins with 0.
    pub fn apply(&self, entries: &[Apply<'_>]) -> Result<()> {
        self.apply_and_compare(entries).map(drop)
    }
    /// As [`Store::apply`], and returns the writes that have replaced a record, in their order.
    ///
    /// # Errors
    /// As [`Store::apply`].
    pub fn apply_and_compare(&self, entries: &[Apply<'_>]) -> Result<Vec<Update>> {
        let mut applier = self.applier();
        if let Some(reason) = &applier.stopped {
            return Err(Error::Stopped(reason.clone()));
        }
        let before = self.snapshot();
        let fresh: Vec<_> = entries.iter().filter(|entry| entry.position.index > before.position().index).collect();
        let Some(last) = fresh.last() else { return Ok(Vec::new()) };
        applier.skipped.record(&before.holdings, &fresh);
        let outcome = self.apply_fresh(&mut applier, &before, &fresh, last.position);
        outcome.inspect_err(|error| applier.stopped = Some(error.to_string()))
    }
    fn apply_fresh(
        &self,
        applier: &mut ApplyState,
        before: &Snapshot,
        entries: &[&Apply<'_>],
        position: Position,
    ) -> Result<Vec<Update>> {
        let engine = &self.inner.engine;
        let mut pending = PendingWrites::new(before, entries);
        for entry in entries {
            pending.add(entry.mutations, entry.position.version)?;
            self.inner.commits.add(entry.mutations);
        }
        let newest = pending.finish(position.version);
        let updates = std::mem::take(&mut pending.updates);
        let PendingWrites {
            mut batch,
            count_deltas,
            catalogs,
            retained,
            erasures,
            markers,
            format,
            replaced_pairs,
            ..
        } = pending;
        // A planted bug: the position is written before the cells, whose write may fail on a full disk.
        if mutant("full-disk-applies-half-a-batch") {
            put_position(&engine.tables, position, before.watermark())?;
        }
        let header = Header { format, position, watermark: applier.watermark_next, ..before.header };
        debug_assert!(position.version.0 >= before.header.position.version.0, "the store's version never decreases");
        debug_assert!(header.watermark.0 >= before.header.watermark.0, "the watermark never decreases");
        header.write(&before.header, &engine.tables, &mut batch);
        engine.tables.commit(batch)?;
        // After a power failure, an older release would otherwise open the store and replay this entry from the log.
        if format > before.header.format {
            engine.tables.persist()?;
            engine.pair_history.restart(position.version);
        } else {
            engine.pair_history.record(replaced_pairs);
        }
        let rows = newest.iter().filter(|((space, _), _)| *space != Space::Meta).count();
        self.inner.written_rows.fetch_add(rows as u64, Ordering::Relaxed);
        let view = engine.tables.view();
        let committed = Committed { tables: &engine.tables, view: &view, version: position.version };
        let gaps = applier.gap_finder.update(&before.gaps, &newest, committed);
        let holdings = before.holdings.clone();
        let elsewhere = entries.iter().flat_map(|entry| entry.mutations).map(|write| (write.space, &*write.key));
        // A planted bug: rows of other shards stay cached when they are written.
        let elsewhere =
            elsewhere.filter(|(space, key)| !holdings.holds(*space, key) && !mutant("remote-row-not-evicted"));
        engine.caches.written(newest.into_iter().chain(elsewhere.map(|key| (key, None))), position.version);
        let snapshot = Snapshot {
            engine: engine.clone(),
            view,
            header,
            catalogs,
            retained,
            erasures,
            markers,
            count_deltas,
            holdings,
            gaps,
        };
        *self.published() = Arc::new(snapshot);
        Ok(updates)
    }
    /// Runs `prepare` between two applies. If it succeeds and changes the holdings, commits its batch and publishes a
    /// snapshot. Every rewrite that writes rows moves a cursor of the holdings.
    pub(super) fn rewrite<T>(
        &self,
        prepare: impl FnOnce(&Snapshot, &mut SkippedWrites, &mut Rewrite) -> Result<T>,
    ) -> Result<T> {
        let mut applier = self.applier();
        if let Some(reason) = &applier.stopped {
            return Err(Error::Stopped(reason.clone()));
        }
        let before = self.snapshot();
        let mut rewrite = Rewrite::new(&before);
        let prepared = prepare(&before, &mut applier.skipped, &mut rewrite)?;
        if rewrite.holdings != *before.holdings {
            let committed = rewrite.commit(&before, &mut applier.skipped);
            *self.published() = Arc::new(committed.inspect_err(|error| applier.stopped = Some(error.to_string()))?);
        }
        Ok(prepared)
    }
    /// A view of all applied entries. Only clones a pointer.
    pub fn snapshot(&self) -> Arc<Snapshot> {
        self.published().clone()
    }
    /// The number of live snapshots, including the newest. Each pins history.
    pub fn snapshots_held(&self) -> usize {
        // Each holds the engine, and so does the store itself.
        Arc::strong_count(&self.inner.engine) - 1
    }
    /// Syncs applied entries and returns the durable position.
    ///
    /// # Errors
    /// Only fatal errors.
    pub fn persist(&self) -> Result<Position> {
        let position = self.sync()?;
        if self.thread.is_some() {
            self.sweep_history();
        }
        Ok(position)
    }
    fn sync(&self) -> Result<Position> {
        let (header, retained, erasures, markers) = {
            let applier = self.applier();
            if let Some(reason) = &applier.stopped {
                return Err(Error::Stopped(reason.clone()));
            }
            let snapshot = self.snapshot();
            (snapshot.header, snapshot.retained.clone(), snapshot.erasures.clone(), snapshot.markers.clone())
        };
        let engine = &self.inner.engine;
        engine.tables.persist().inspect_err(|error| self.applier().stopped = Some(error.to_string()))?;
        if erasures.through <= header.watermark {
            erasures.release();
        }
        // Only after the sync: a crash must not restore a watermark that allows reads of dropped history.
        engine.tables.allow_dropping(header.watermark, retained, &erasures, markers);
        Ok(header.position)
    }
    /// With 0 workers: runs due flushes and compactions, deterministically.
    ///
    /// # Errors
    /// Only fatal errors.
    pub fn maintain(&self) -> Result<()> {
        self.exclusively(|| self.inner.engine.tables.maintain())?;
        self.sweep_history();
        self.exclusively(|| Ok(()))
    }
    /// Allows versions that ended at or before `version` to be dropped, and refuses reads below it. Called by the
    /// applier for a replicated watermark entry; takes effect, and becomes durable, with the next apply. Lowering the
    /// watermark has no effect.
    pub fn set_watermark(&self, version: Version) {
        let mut applier = self.applier();
        applier.watermark_next = applier.watermark_next.max(version);
    }
    /// Refreshes the sizes of [`Store::usage`]. May block on an fsync.
    fn measure(&self) {
        let skipped_bytes = self.applier().skipped.bytes();
        let size = Size::of(&self.inner.engine.tables, skipped_bytes);
        *self.size() = size;
    }
    /// The last measured disk usage and entry counts, for status and metrics. Never blocks on the disk.
    pub fn usage(&self) -> StoreUsage {
        let engine = &self.inner.engine;
        let Size { disk_bytes, journal_bytes, documents, .. } = *self.size();
        StoreUsage {
            disk_bytes,
            journal_bytes,
            documents,
            written_rows: self.inner.written_rows.load(Ordering::Relaxed),
            cache_hits: engine.caches.documents.hits(),
            cache_misses: engine.caches.documents.misses(),
        }
    }
    /// What has been applied since opening.
    pub fn commit_counts(&self) -> CommitCounts {
        self.inner.commits.get()
    }
    /// Resolves when the last handle and the last snapshot are dropped, and nothing uses the store's files any
    /// more. Does not keep the store open itself.
    pub fn closed(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut closed = self.inner.engine.closed.subscribe();
        async move { while closed.changed().await.is_ok() {} }
    }
    /// The progress of applies, and the durations of [`Store::persist`]. Callers mark their work on it.
    pub fn activity(&self) -> &Arc<DiskActivity> {
        &self.inner.engine.tables.activity
    }
    /// The store's folder.
    pub fn dir(&self) -> &Path {
        &self.inner.dir
    }
    fn applier(&self) -> MutexGuard<'_, ApplyState> {
        self.inner.applier.lock().expect("an apply that panicked has stopped the node")
    }
    fn published(&self) -> MutexGuard<'_, Arc<Snapshot>> {
        self.inner.published.lock().expect("nothing panics while it publishes")
    }
    fn size(&self) -> MutexGuard<'_, Size> {
        self.inner.size.lock().expect("only numbers are copied under it")
    }
}

impl Size {
    fn of(tables: &Tables, skipped_bytes: usize) -> Size {
        let journal_bytes = tables.journal_bytes();
        Size {
            disk_bytes: tables.file_bytes() + journal_bytes,
            journal_bytes,
            documents: tables.approximate_rows(Table::Document),
            held_memtable_bytes: tables.held_memtable_bytes(),
            pinned_bytes: tables.pinned_bytes(),
            skipped_bytes,
        }
    }
}

/// Tables under construction in a sibling folder.
pub(super) struct StagedTables {
    unfinished: PathBuf,
    pub tables: Tables,
}

impl StagedTables {
    /// Starts from scratch, deleting the leftovers of an earlier attempt.
    pub fn begin(dir: &Path, options: &StoreOptions) -> Result<StagedTables> {
        let unfinished = dir.with_extension("new");
        if unfinished.exists() {
            std::fs::remove_dir_all(&unfinished).map_err(io("delete", &unfinished))?;
        }
        std::fs::create_dir_all(&unfinished).map_err(io("create", &unfinished))?;
        let tables = Tables::open(&unfinished, table_options(options))?;
        Ok(StagedTables { unfinished, tables })
    }
    /// Syncs the tables and moves them into place.
    pub fn finish(self, dir: &Path) -> Result<()> {
        let StagedTables { unfinished, tables } = self;
        write_format(&tables)?;
        tables.persist()?;
        drop(tables);
        // fjall syncs neither folder: under strict POSIX semantics, whole keyspaces could vanish.
        sync_folder(&unfinished.join("keyspaces"))?;
        sync_folder(&unfinished)?;
        std::fs::rename(&unfinished, dir).map_err(io("rename", &unfinished))?;
        sync_parent(dir)
    }
}

fn table_options(options: &StoreOptions) -> TableOptions {
    TableOptions {
        workers: options.workers,
        block_cache_bytes: Caches::block_bytes(options.cache_bytes),
        memtable_bytes: options.memtable_bytes,
        files_max: options.files_max,
    }
}

/// Opens the tables in `dir`. New tables are built in a sibling folder and moved into place when complete.
fn open_tables(dir: &Path, options: &StoreOptions) -> Result<Tables> {
    if !dir.exists() {
        StagedTables::begin(dir, options)?.finish(dir)?;
    }
    sync_parent(dir)?;
    Tables::open(dir, table_options(options))
}
