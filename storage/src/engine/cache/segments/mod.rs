//! The segments of the collections that are scanned: in memory, and beyond that in files
//! (docs/decisions/queries.md#columns-on-disk).
//!
//! Invariant: a reader gets a segment with the ids in which it may be outdated. It fetches those, and caches the patched
//! segment. No file is read, written or deleted under the lock that the applier takes.

mod folder;
mod state;
mod tracked;

use crate::document::{IdRange, Projection, Segment};
use crate::engine::{ErasedRecord, StoreOptions, catalog_database};
use crate::{CollectionId, DatabaseId, DocumentId, FieldId, Snapshot, Version, key};
use folder::{ColumnFile, ColumnFolder};
use state::{Evicted, Found, State};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

type Collection = (DatabaseId, CollectionId);

/// The columns of one store.
pub struct SegmentCache {
    bytes_max: usize,
    state: Mutex<State>,
    folder: ColumnFolder,
}

/// How a reader gets the segment that covers an id.
pub enum SegmentLookup {
    /// From this one, which is current apart from the listed ids. They ascend.
    Cached(Arc<Segment>, Vec<DocumentId>),
    /// By reading these fields, which include the requested ones, from the start of the range.
    Missing(IdRange, Vec<FieldId>),
}

/// The files of a [`SegmentCache`].
#[derive(Clone, Copy, Debug, Default)]
pub struct ColumnFileUsage {
    /// Their disk space.
    pub bytes: u64,
    /// How often scans have read one since opening.
    pub reads: u64,
    /// How often one could not be written, read or deleted since opening.
    pub failures: u64,
}

impl Snapshot {
    /// The cached columns of its store.
    pub fn segments(&self) -> &SegmentCache {
        &self.engine.caches.segments
    }
}

impl SegmentCache {
    /// An empty cache of the store in `store_dir`, which is at `version`.
    pub(super) fn new(store_dir: &Path, options: &StoreOptions, bytes_max: usize, version: Version) -> SegmentCache {
        let state = Mutex::new(State::new(bytes_max, options.column_file_bytes_max, version));
        SegmentCache { bytes_max, state, folder: ColumnFolder::new(SegmentCache::dir(store_dir)) }
    }

    /// The folder with the files of the store in `store_dir`. Earlier releases ignore it, but know by its name that it
    /// may have erased values.
    pub fn dir(store_dir: &Path) -> PathBuf {
        store_dir.with_extension("columns")
    }

    /// The most rows of a new segment.
    pub fn segment_rows(&self) -> usize {
        state::segment_rows(self.bytes_max)
    }

    /// The limit of [`SegmentCache::bytes`].
    pub fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// The memory in use.
    pub fn bytes(&self) -> usize {
        self.state().bytes()
    }

    /// The size and the use of its files.
    pub fn files(&self) -> ColumnFileUsage {
        let bytes = self.state().usage.file_bytes;
        ColumnFileUsage { bytes, reads: self.folder.reads(), failures: self.folder.failures() }
    }

    /// Finds the segment of `id` for a snapshot at version `at`. From now on the collection is tracked.
    pub fn find(&self, of: Collection, id: DocumentId, wanted: Projection<'_>, at: Version) -> SegmentLookup {
        let found = self.state().find(prefix(of), id, wanted.fields, at);
        match found {
            Found::Memory(segment, stale) => SegmentLookup::Cached(segment, stale),
            Found::Missing(range, fields) => SegmentLookup::Missing(range, fields),
            Found::Disk(file, stale) if stale.is_empty() => {
                let has_ids = wanted.has_ids || id > file.layout.range().start;
                self.read(of, &file, Projection { has_ids, ..wanted }, stale)
            }
            // A segment that is cached again needs all its parts.
            Found::Disk(file, stale) | Found::Returning(file, stale) => {
                let fields = Vec::from_iter(file.layout.fields());
                let lookup = self.read(of, &file, Projection::with_ids(&fields), stale);
                if let SegmentLookup::Cached(segment, stale) = &lookup
                    && stale.is_empty()
                {
                    self.add(of, segment, at);
                }
                lookup
            }
        }
    }

    /// Caches a segment as of version `at` in place of those that it overlaps, if it is not older and fits. What memory
    /// has no room for goes to files.
    pub fn add(&self, of: Collection, segment: &Arc<Segment>, at: Version) {
        let mut evicted = self.state().add(prefix(of), segment, at);
        while let Some(next) = evicted.pop() {
            evicted.extend(self.folder.change(|| self.write(&next)));
        }
        self.delete_unused_files();
    }

    /// Tells it how much of the disk is free beyond the reserve. Its files take no more than they leave of that. If it
    /// returns true, [`SegmentCache::delete_unused_files`] frees space.
    pub fn set_spare_disk_bytes(&self, bytes: u64) -> bool {
        let mut state = self.state();
        state.set_spare_bytes(bytes);
        !state.usage.unused_files.is_empty()
    }

    /// Deletes the files that it has given up.
    pub fn delete_unused_files(&self) {
        if !self.state().usage.unused_files.is_empty() {
            self.folder.change(|| self.folder.delete(self.take_unused_files()));
        }
    }

    /// Call this once a second.
    pub(in crate::engine) fn tick(&self) {
        self.folder.resume();
        self.delete_unused_files();
    }

    /// Deletes all files. Later ones have only values that the store still has now. False if one could not be deleted.
    pub(in crate::engine) fn delete_files(&self) -> bool {
        self.folder.clear(|| {
            let mut state = self.state();
            state.drop_files(&[], Version::default());
            state.usage.unused_files.clear();
        })
    }

    /// Whether it can take columns that no scan needs yet.
    pub(super) fn has_room(&self) -> bool {
        self.state().has_room()
    }

    /// Takes the keys of the documents that the commits up to `version` wrote.
    pub(super) fn written(&self, keys: &[&[u8]], version: Version) {
        if !keys.is_empty() {
            self.state().written(keys, version);
        }
    }

    /// Takes a key of the metadata that the commits up to `version` wrote. An erasure ends the files of its collection.
    /// A change of a catalog, which may drop or encrypt fields, ends those of its database.
    pub(super) fn metadata_written(&self, key: &[u8], version: Version) {
        if let Some(record) = ErasedRecord::of_marker(key) {
            self.state().drop_files(&prefix((record.database, record.collection)), version);
        } else if let Some(database) = catalog_database(key) {
            self.state().drop_files(&database.0.to_be_bytes(), version);
        }
    }

    /// Ends the segments of a collection before the commit `version` is published.
    pub(super) fn forget(&self, prefix: state::Prefix, version: Version) {
        self.state().forget(prefix, version);
    }

    fn read(&self, of: Collection, file: &ColumnFile, wanted: Projection<'_>, stale: Vec<DocumentId>) -> SegmentLookup {
        match self.folder.read(file, wanted) {
            Ok(segment) => SegmentLookup::Cached(Arc::new(segment), stale),
            Err(error) => {
                let was_cached = self.state().discard(prefix(of), file);
                if was_cached {
                    self.folder.report_unreadable(file, &error);
                }
                SegmentLookup::Missing(file.layout.range(), file.layout.fields().collect())
            }
        }
    }

    /// Gives a segment a file if it may have one. Returns the segments that this evicts from memory.
    fn write(&self, evicted: &Evicted) -> Vec<Evicted> {
        if self.folder.is_paused() || !self.state().takes_files() {
            return Vec::new();
        }
        let (file, bytes) = self.folder.pack(&evicted.segment);
        if !self.state().admits(evicted, &file) {
            return Vec::new();
        }
        self.folder.delete(self.take_unused_files());
        if self.folder.write(&file, bytes) { self.state().add_file(evicted, file) } else { Vec::new() }
    }

    fn take_unused_files(&self) -> Vec<u64> {
        std::mem::take(&mut self.state().usage.unused_files)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nothing panics while it holds a cache lock")
    }
}

fn prefix((database, collection): Collection) -> state::Prefix {
    key::pair(database.0, collection.0)
}
