//! What the tables really store, dead rows included, and the steps that remove those: seal, flush, merge, release.
//!
//! A view reads the files and memtables of the moment when it was opened. A step therefore helps only later views, and
//! its input stays on disk until the earlier ones are closed.

use super::filter::IS_MERGING;
use super::{Bytes, Droppable, Table, Tables, View};
use crate::disk::allocated_bytes;
use crate::{Error, KeyRange, Result, Version};
use fjall::{AbstractTree, SeqNo, Slice};
use std::io::ErrorKind;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// What a row takes in a memtable beyond its key and value.
const ROW_BYTES: u64 = 64;
/// The size of the files that a merge writes; fjall's own.
const FILE_BYTES: u64 = 64 << 20;
/// fjall looks for its oldest open snapshot whenever this many were closed, and offers no call for that.
const CLOSES_PER_COLLECTION: usize = 10_000;
/// The cache is divided by the number of cores, and keeps no block that exceeds a part. This many suit 16 cores.
const CACHE_PARTS: u64 = 64;
/// How often, and for how long, a caller looks whether other threads have finished.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const POLLS_MAX: usize = 1_000;
/// fjall halts a commit while one of its tables has this many sealed memtables, and looks again after that time.
const SEALED_MEMTABLES_MAX: usize = 4;
const HALT_INTERVAL: Duration = Duration::from_millis(100);
/// After this many looks without progress the wait is left to fjall, which knows whether a worker has failed.
const HALT_POLLS_MAX: usize = 100;

/// What was written to a table.
#[derive(Clone, Copy, Default)]
pub(in crate::engine) struct Traffic {
    /// Bytes since opening.
    pub bytes: u64,
    /// Tombstones and overwritten rows since the last merge. Flushes and fjall's compactions may have removed some.
    pub dead_rows: u64,
    /// Their uncompressed size.
    pub dead_bytes: u64,
}

/// A shared [`Traffic`].
#[derive(Default)]
pub(super) struct TrafficCounters {
    bytes: AtomicU64,
    dead_rows: AtomicU64,
    dead_bytes: AtomicU64,
}

/// The size of a table, dead rows included.
#[derive(Clone, Copy)]
pub(in crate::engine) struct Extent {
    pub rows: u64,
    /// In files and in the active memtable.
    pub bytes: u64,
    pub memtable_rows: u64,
    pub memtable_bytes: u64,
}

/// The rows that an iterator passes in a range: every version of a key, and tombstones.
#[derive(Default)]
pub(in crate::engine) struct StoredRows {
    pub in_memtable: usize,
    pub in_files: usize,
    /// The key at which counting stopped, if it reached its limit.
    pub last: Option<Bytes>,
}

impl Traffic {
    pub(super) fn add_row(&mut self, bytes: usize) {
        self.bytes += bytes as u64 + ROW_BYTES;
    }
    pub(super) fn add_dead_row(&mut self, bytes: usize) {
        self.dead_rows += 1;
        self.dead_bytes += bytes as u64 + ROW_BYTES;
    }
}

impl TrafficCounters {
    pub(super) fn add(&self, traffic: Traffic) {
        self.bytes.fetch_add(traffic.bytes, Ordering::Relaxed);
        self.dead_rows.fetch_add(traffic.dead_rows, Ordering::Relaxed);
        self.dead_bytes.fetch_add(traffic.dead_bytes, Ordering::Relaxed);
    }
}

impl StoredRows {
    pub fn total(&self) -> usize {
        self.in_memtable + self.in_files
    }
    /// Counts the keys of one source, up to `limit`.
    fn count(
        &mut self,
        keys: &mut dyn Iterator<Item = lsm_tree::Result<Slice>>,
        limit: usize,
    ) -> lsm_tree::Result<usize> {
        let mut count = 0;
        for key in keys.take(limit) {
            let key = key?;
            count += 1;
            if count == limit {
                self.last = Some(key.into());
            }
        }
        Ok(count)
    }
}

impl Tables {
    /// Estimates the dead rows of tables that were just opened. Recent history is a copy of what was overwritten.
    pub(super) fn estimate_traffic(&self) {
        for table in Table::ALL {
            let extent = self.extent(table);
            let dead_rows = 2 * self.keyspace(table).tree.tombstone_count() + extent.memtable_rows;
            let overwritten = match table {
                Table::Document => self.extent(Table::DocumentHistory).bytes,
                Table::Index => self.extent(Table::IndexHistory).bytes,
                _ => 0,
            };
            let dead_bytes = dead_rows * ROW_BYTES + overwritten;
            self.traffic[table as usize].add(Traffic { bytes: extent.bytes, dead_rows, dead_bytes });
        }
    }
    pub fn traffic(&self, table: Table) -> Traffic {
        let TrafficCounters { bytes, dead_rows, dead_bytes } = &self.traffic[table as usize];
        let [bytes, dead_rows, dead_bytes] = [bytes, dead_rows, dead_bytes].map(|count| count.load(Ordering::Relaxed));
        Traffic { bytes, dead_rows, dead_bytes }
    }
    /// Forgets the dead rows that [`Tables::traffic`] reported before a merge.
    pub fn forget_dead_rows(&self, table: Table, merged: Traffic) {
        let counters = &self.traffic[table as usize];
        counters.dead_rows.fetch_sub(merged.dead_rows, Ordering::Relaxed);
        counters.dead_bytes.fetch_sub(merged.dead_bytes, Ordering::Relaxed);
    }
    pub fn extent(&self, table: Table) -> Extent {
        let tree = &self.keyspace(table).tree;
        let memtable = tree.active_memtable();
        Extent {
            rows: tree.approximate_len() as u64,
            bytes: tree.disk_space() + memtable.size(),
            memtable_rows: memtable.len() as u64,
            memtable_bytes: memtable.size(),
        }
    }
    /// Counts from one end of a range, and stops where a memtable or a file has given `limit` rows. Sealed memtables are
    /// left out: they are about to be flushed.
    pub fn stored_rows(&self, table: Table, range: &KeyRange, reverse: bool, limit: usize) -> Result<StoredRows> {
        let (tree, mut stored) = (&self.keyspace(table).tree, StoredRows::default());
        if range.is_empty() {
            return Ok(stored);
        }
        let failed = |error: lsm_tree::Error| self.translate(error.into());
        let (mut start, mut end) = (Slice::from(&*range.start), Slice::from(&*range.end));
        let memtable = tree.active_memtable();
        // The type of these keys is private, so the bounds are made from one of them.
        if let Some(mut low) = memtable.items.front().map(|entry| entry.key().clone()) {
            low.seqno = SeqNo::MAX;
            let mut high = low.clone();
            (low.user_key, high.user_key) = (start.clone(), end.clone());
            let mut keys =
                memtable.items.range(low..high).map(|entry| lsm_tree::Result::Ok(entry.key().user_key.clone()));
            let count = if reverse { stored.count(&mut keys.rev(), limit) } else { stored.count(&mut keys, limit) };
            stored.in_memtable = count.map_err(failed)?;
        }
        let version = tree.current_version();
        let mut files: Vec<_> = version.iter_tables().collect();
        if reverse {
            files.reverse();
        }
        for file in files {
            if let Some(last) = &stored.last {
                *(if reverse { &mut start } else { &mut end }) = Slice::from(&**last);
            }
            let covered = &file.metadata.key_range;
            if start[..] < end[..] && covered.min()[..] < end[..] && start[..] <= covered.max()[..] {
                let mut keys = file.range(start.clone()..end.clone()).map(|row| row.map(|row| row.key.user_key));
                let count = if reverse { stored.count(&mut keys.rev(), limit) } else { stored.count(&mut keys, limit) };
                stored.in_files += count.map_err(failed)?;
            }
        }
        Ok(stored)
    }
    /// Whether the rows that a merge would keep take at most `bytes_max`, without compression. Reads them.
    pub fn live_rows_fit(&self, view: &View, table: Table, bytes_max: u64) -> Result<bool> {
        let (droppable, mut bytes) = (Droppable::current(&self.droppable), 0);
        for row in self.all(view, table) {
            let (key, value) = row?;
            self.check_open()?;
            if !droppable.allows(table, &key) && !droppable.is_retired(table, &key, &value) {
                bytes += (key.len() + value.len()) as u64 + ROW_BYTES;
            }
            if bytes > bytes_max {
                return Ok(false);
            }
        }
        Ok(true)
    }
    /// Whether a file of an earlier release has a filter or an index in one block that is too large for the cache.
    pub fn has_oversized_blocks(&self, table: Table) -> bool {
        let is_oversized = |bytes: u32| u64::from(bytes) > self.options.block_cache_bytes / CACHE_PARTS;
        let version = self.keyspace(table).tree.current_version();
        version.iter_tables().any(|file| {
            file.regions.filter_tli.is_none() && is_oversized(file.filter_size())
                || file.regions.index.is_none() && is_oversized(file.regions.tli.size())
        })
    }
    /// The watermark below which a merge drops history.
    pub fn durable_watermark(&self) -> Version {
        Droppable::current(&self.droppable).watermark
    }
    /// Begins a new memtable. The caller excludes commits.
    pub fn seal(&self, table: Table) -> Result<()> {
        let keyspace = self.keyspace(table);
        if self.options.workers == 0 {
            keyspace.tree.rotate_memtable();
            return Ok(());
        }
        // A worker then also deletes the journals that the flush makes obsolete.
        self.rotate(keyspace)
    }
    /// Writes the sealed memtables to files, or waits for the worker that does.
    pub fn flush(&self, table: Table) -> Result<()> {
        let tree = &self.keyspace(table).tree;
        let lock = tree.get_flush_lock();
        // A file must never hold writes that the journal may lose. Backpressure bounds the sealed memtables.
        let mut synced = 0;
        while synced < tree.sealed_memtable_count() {
            synced = tree.sealed_memtable_count();
            self.persist()?;
        }
        if synced > 0 {
            tree.flush(&lock, self.oldest_view()).map_err(|error| self.translate(error.into()))?;
        }
        Ok(())
    }
    /// Waits where fjall would halt a commit, but counts the growth of the table's files as progress: a flush that
    /// lacks a processor is no stall. A sole worker may be compacting instead of flushing, so its files do not count.
    pub(super) fn wait_for_flush(&self, table: Table) {
        let (keyspace, mut bytes, mut idle_polls) = (self.keyspace(table), 0, 0);
        while self.options.workers > 1
            && keyspace.tree.sealed_memtable_count() >= SEALED_MEMTABLES_MAX
            && idle_polls < HALT_POLLS_MAX
        {
            let before = std::mem::replace(&mut bytes, allocated_bytes(keyspace.path()));
            idle_polls = if bytes == before { idle_polls + 1 } else { 0 };
            if idle_polls == 0 {
                self.activity.advance();
            }
            std::thread::park_timeout(HALT_INTERVAL);
        }
    }
    /// Rewrites all files of a table without tombstones, ended history and the versions that no view reads. If the
    /// store closes meanwhile, the table stays as it was, and the next start deletes the unfinished files.
    pub fn merge(&self, table: Table) -> Result<()> {
        let tree = &self.keyspace(table).tree;
        if tree.table_count() == 0 {
            return Ok(());
        }
        // A worker that tries to compact this table blocks until the merge ends. The first worker only passes such
        // requests on, and spins for as long as nobody takes them.
        let due = self.compactions_due.load(Ordering::Relaxed);
        self.wait_until(&mut || Ok(self.database.compactions_completed() >= due || self.check_open().is_err()))?;
        IS_MERGING.set(true);
        let merged = tree.major_compact(FILE_BYTES, self.oldest_view());
        IS_MERGING.set(false);
        if matches!(&merged, Err(lsm_tree::Error::Io(error)) if error.kind() == ErrorKind::Interrupted) {
            self.check_open()?;
        }
        merged.map_err(|error| self.translate(error.into()))
    }
    /// Ends a compaction once the store closes.
    pub fn check_open(&self) -> Result<()> {
        if self.is_closing.load(Ordering::Relaxed) { Err(closed()) } else { Ok(()) }
    }
    /// The sequence number of a view that is opened now. Commits, flushes and merges raise it.
    pub fn newest_view(&self) -> u64 {
        self.database.visible_seqno()
    }
    /// No open view had a lower sequence number at the last [`Tables::release`].
    pub fn oldest_view(&self) -> u64 {
        self.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc() + 1
    }
    /// Whether replaced files or memtables are still kept.
    pub fn has_unreleased(&self) -> bool {
        self.keyspaces.iter().any(|keyspace| keyspace.tree.version_free_list_len() > 0)
    }
    /// Deletes the replaced files and memtables that no view reads. fjall does that only when it seals a memtable.
    pub fn release(&self) -> Result<()> {
        if self.oldest_view() < self.newest_view() {
            (0..CLOSES_PER_COLLECTION).for_each(|_| drop(self.database.snapshot()));
        }
        self.drop_unread()
    }
    /// Waits a few seconds at most for what other threads bring about. Without workers it does not wait.
    pub fn wait_until(&self, is_done: &mut dyn FnMut() -> Result<bool>) -> Result<bool> {
        for _ in 0..if self.options.workers > 0 { POLLS_MAX } else { 0 } {
            if is_done()? {
                return Ok(true);
            }
            std::thread::park_timeout(POLL_INTERVAL);
            // A stop's wait is bounded, so it is no stall. At other times this would hide one of the applier.
            if self.is_closing.load(Ordering::Relaxed) {
                self.activity.advance();
            }
        }
        is_done()
    }
}

/// The error of a compaction that closing has ended.
pub(in crate::engine) fn closed() -> Error {
    Error::Stopped("the store was closed during the compaction".to_owned())
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::super::TableOptions;
    use super::*;
    use crate::disk::scratch;

    fn open(dir: &std::path::Path) -> Tables {
        let options = TableOptions { workers: 2, block_cache_bytes: 1 << 20, memtable_bytes: 1 << 20, files_max: 100 };
        Tables::open(dir, options).unwrap()
    }

    fn write(tables: &Tables, key: u8) {
        let mut batch = tables.batch();
        tables.put(&mut batch, Table::Index, &[key], b"");
        tables.commit(batch).unwrap();
    }

    #[test]
    fn a_commit_that_waits_for_a_flush_advances_only_while_its_file_grows() {
        let dir = scratch();
        let tables = open(dir.path());
        let keyspace = tables.keyspace(Table::Index);
        for key in 0..SEALED_MEMTABLES_MAX {
            write(&tables, key as u8);
            // No worker is told, so this test is the flush.
            keyspace.tree.rotate_memtable();
        }
        let _work = tables.activity.begin();
        let advances = |step: Option<u64>, polls: usize| {
            (0..polls).any(|_| {
                std::thread::park_timeout(POLL_INTERVAL);
                tables.activity.step() != step
            })
        };
        let (first, unfinished) = (tables.activity.step(), keyspace.path().join("unfinished"));
        let seen = std::thread::scope(|scope| {
            scope.spawn(|| write(&tables, 9));
            let has_begun = advances(first, POLLS_MAX);
            let step = tables.activity.step();
            let without_growth = advances(step, 60);
            std::fs::write(&unfinished, [1; 4_096]).unwrap();
            let with_growth = has_begun && advances(step, POLLS_MAX);
            tables.flush(Table::Index).unwrap();
            (without_growth, with_growth)
        });
        assert_eq!(seen, (false, true));
    }

    #[test]
    fn a_merge_leaves_no_request_for_a_worker_to_spin_on() {
        let dir = scratch();
        let tables = open(dir.path());
        for round in 1..=5 {
            write(&tables, round);
            tables.seal(Table::Index).and_then(|()| tables.flush(Table::Index)).unwrap();
            tables.merge(Table::Index).unwrap();
            assert_eq!(tables.database.compactions_completed(), 2 * usize::from(round));
        }
    }
}
