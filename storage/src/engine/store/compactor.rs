//! Decides when to flush and to merge beyond what fjall does, which goes by the volume of writes alone:
//! docs/decisions/storage.md#compaction. It counts ticks and rows, never time, so it is deterministic without workers.
//!
//! Invariant: a merge is paid for, by the dead bytes that it frees or by the dead rows that scans have already passed.

use super::Store;
use super::upkeep::{Compaction, JOURNAL_BYTES_MIN};
use crate::disk::allocated_bytes;
use crate::engine::fjall::{Table, Tables};
use crate::engine::live_rows::Sample;
use crate::engine::{LOADED_MARKERS_MAX, SegmentCache};
use crate::runtime::{buggify, mutant, sometimes};
use crate::{Result, Version};
use std::collections::VecDeque;

/// The ticks between two looks at disk space.
const ROUND_TICKS: u64 = 10;
/// A store that was written less in a round is quiet.
const QUIET_BYTES_MAX: u64 = 64 << 10;
/// A quiet store flushes a memtable of this size. A smaller one is not worth a file.
const QUIET_MEMTABLE_BYTES_MIN: u64 = 1 << 20;
/// The least garbage for which a quiet store is merged. A busy one waits for a memtable's worth.
const GARBAGE_BYTES_MIN: u64 = 128 << 10;
/// The fixed cost of a flush or a merge, mostly fsyncs, in steps of an iterator.
const FIXED_STEPS: u64 = 50_000;
/// The bytes that cost a merge as much as one row.
const STEP_BYTES: u64 = 256;
/// What a flush adds at most to fjall's later compactions: a quarter of its first level, in steps.
const FLUSH_DEBT_STEPS_MAX: u64 = 250_000;
/// The stored rows that are counted for one sample.
const COUNTED_ROWS_MAX: usize = 32_768;
/// A scan that passes fewer dead rows costs no more than opening it.
const WASTED_ROWS_MIN: u64 = 16;
/// A merge keeps fjall from compacting that table, and writes halt after 30 flushes. So a large table is merged only
/// if, at this many bytes in a round, it receives at most that many memtables meanwhile.
const MERGED_BYTES_PER_ROUND: u64 = 200 << 20;
const MEMTABLES_DURING_MERGE_MAX: u64 = 4;
/// More journals than this are stuck: fjall flushes what holds the oldest of three.
const JOURNALS_MAX: usize = 4;
/// A busy store empties a journal of this many memtables, because a start after a crash replays all of it.
const JOURNAL_MEMTABLES_MAX: u64 = 2;
/// It does so only with memtables up to this size, because commits wait for a part of their flush.
const SMALL_MEMTABLE_BYTES_MAX: u64 = 8 << 20;
/// The ticks before a table is tried again, if it found no room or could not be read.
const PAUSE_TICKS: u64 = 60;
/// The ticks between two compactions for the sake of markers, each of which rewrites the whole store.
const UNLOAD_PAUSE_TICKS: u64 = 3_600;
/// The versions at which the size of a history table is remembered.
const MARKS_MAX: usize = 128;
/// The memtables by which a history table may exceed twice its size after the last merge.
const SWEEP_MEMTABLES_MAX: u64 = 8;
/// How far the watermark may move before a history table is merged, whatever was written to it: one day.
const SWEEP_MICROS_MAX: u64 = 24 * 3_600 * 1_000_000;
/// A retired prefix that begins with this many live rows has been merged before the store was opened.
const RETIRED_PROBE_ROWS: usize = 4_096;
/// What a flush writes beyond its rows: an index, a filter and a list of files.
const FLUSH_BYTES: u64 = 8 << 10;
/// The free space that a merge leaves: three quarters of it, or this much if that is less.
const ROOM_BYTES_KEPT: u64 = 1 << 30;

/// The state of the decisions.
#[derive(Default)]
pub(super) struct Compactor {
    ticks: u64,
    is_quiet: bool,
    /// The sequence number of the views at the last tick.
    recent_view: u64,
    unload_paused_until: u64,
    /// The retirements up to this version count towards `retired_bytes`.
    measured_through: Version,
    tables: [TableState; Table::ALL.len()],
}

#[derive(Default)]
struct TableState {
    /// The bytes written until the last round, and in it.
    written_bytes: u64,
    round_bytes: u64,
    /// The dead rows that scans have passed in the memtable since the last flush, and anywhere since the last merge.
    wasted_in_memtable: u64,
    wasted: u64,
    /// The bytes of retired rows that a merge would drop.
    retired_bytes: u64,
    /// The sequence number after the last merge. Its input stays on disk while there are older views.
    merged_view: u64,
    /// The last merge had to keep versions for an old view.
    is_unfinished: bool,
    paused_until: u64,
    history: History,
}

/// How much of a history table has ended.
#[derive(Default)]
struct History {
    /// Versions, each with the bytes that were written up to it; ascending.
    marks: VecDeque<(Version, u64)>,
    /// The bytes that were written up to the watermark, and up to that of the last merge.
    ended_bytes: u64,
    dropped_bytes: u64,
    /// The size of the table after the last merge.
    kept_bytes: Option<u64>,
    /// Its size at the first look.
    first_bytes: Option<u64>,
    /// The watermark of the last merge, or of the first look.
    swept: Option<Version>,
}

impl Compactor {
    /// Does the work that is due after one more second. True if the store has become smaller.
    pub fn tick(&mut self, store: &Store) -> Result<bool> {
        if buggify("buggify: the whole store is compacted") {
            return self.compact_all(store).map(|_| true);
        }
        self.ticks += 1;
        store.refresh_view();
        columns(store).tick();
        for table in Table::ALL.into_iter().filter(|table| !table.holds_history()) {
            self.remove_waste(store, table)?;
        }
        let is_smaller = self.ticks.is_multiple_of(ROUND_TICKS)
            && (self.reclaim(store)? | self.unload_markers(store, LOADED_MARKERS_MAX)?);
        shorten_journal(store)?;
        self.recent_view = tables(store).newest_view();
        Ok(is_smaller)
    }

    /// Merges the history tables in which enough has ended. True if there was one.
    pub fn sweep_history(&mut self, store: &Store) -> Result<bool> {
        let (tables, mut is_smaller) = (tables(store), false);
        let watermark = tables.durable_watermark();
        for table in Table::ALL.into_iter().filter(|table| table.holds_history()) {
            let history = &mut self.tables[table as usize].history;
            // In this order, and between two applies: none of the bytes is newer than the version.
            let (bytes, version) = store.exclusively(|| Ok((tables.traffic(table).bytes, store.position().version)))?;
            history.record(version, bytes, watermark);
            let moved = watermark.0.saturating_sub(history.swept.get_or_insert(watermark).0);
            let (ended, size) = (history.ended_bytes - history.dropped_bytes, tables.extent(table).bytes);
            // The marks know neither the overhead of files, nor when a retention ends.
            let doubled = |bytes: u64| 2 * bytes + SWEEP_MEMTABLES_MAX.saturating_mul(tables.memtable_bytes());
            let bytes_max = if moved < SWEEP_MICROS_MAX { doubled(history.kept_bytes.unwrap_or(0)) } else { 0 };
            // Writes may never slow down, and the table must not fill the disk while it waits for that.
            let first_bytes = *history.first_bytes.get_or_insert(size);
            let is_urgent = size > doubled(history.kept_bytes.unwrap_or(first_bytes));
            let is_due = moved > 0 && size > bytes_max || self.is_worth_merging(tables, ended, size);
            if is_due && (is_urgent || self.keeps_up(tables, table)) {
                is_smaller |= self.merge_if_possible(store, table)?;
            }
        }
        Ok(is_smaller)
    }

    /// Empties the journal and merges every table that has room. It does not ask [`Compactor::keeps_up`], which would
    /// refuse just after the large delete for which an operator calls this.
    pub fn compact_all(&mut self, store: &Store) -> Result<Compaction> {
        let (tables, bytes_before) = (tables(store), allocated_bytes(store.dir()));
        let (erasures, may_unload) = {
            let snapshot = store.snapshot();
            (snapshot.erasures.clone(), !snapshot.erasures.is_empty() && !snapshot.may_gain_erased_rows())
        };
        erasures.release();
        let has_old_columns = !columns(store).delete_files();
        store.sync()?;
        // A merge keeps the versions that an older snapshot reads: of an erased record, or of a keyring.
        let begun = tables.newest_view();
        let is_free = release_until(store, &|| tables.oldest_view() >= begun)?;
        let mut is_complete = mutant("compact-keeps-journal") || empty_journal(store)?;
        // Each merge makes room for the next. Those with the least to write are not known, so failures get a second try.
        let mut left = Table::ALL.to_vec();
        for _attempt in 0..2 {
            for table in std::mem::take(&mut left) {
                if !self.merge(store, table)? {
                    left.push(table);
                }
            }
        }
        is_complete &= left.is_empty();
        // Running queries still read the old files.
        let merged = tables.newest_view();
        let is_held =
            !(is_free && release_until(store, &|| !tables.has_unreleased() || tables.oldest_view() > merged)?);
        if may_unload && is_complete && !is_held {
            store.exclusively(|| erasures.unload(tables))?;
        }
        let bytes_after = allocated_bytes(store.dir());
        Ok(Compaction {
            bytes_before,
            bytes_after,
            is_complete,
            last_erasure: erasures.through,
            is_held,
            has_old_columns,
        })
    }

    /// Compacts everything if `markers_max` markers are in memory, and that can remove them. True if it did.
    fn unload_markers(&mut self, store: &Store, markers_max: usize) -> Result<bool> {
        let is_due = store.snapshot().loaded_markers() >= markers_max
            && self.ticks >= self.unload_paused_until
            && Table::ALL.into_iter().all(|table| self.keeps_up(tables(store), table))
            && !store.snapshot().may_gain_erased_rows();
        if is_due {
            self.unload_paused_until = self.ticks + UNLOAD_PAUSE_TICKS;
            self.compact_all(store)?;
        }
        Ok(is_due)
    }

    /// Flushes or merges a table once its scans have wasted as many steps as that takes.
    fn remove_waste(&mut self, store: &Store, table: Table) -> Result<()> {
        let (tables, state) = (tables(store), &mut self.tables[table as usize]);
        let (scans, samples) = store.inner.engine.scan_samples.take(table);
        if samples.is_empty() {
            return Ok(());
        }
        let weight = (scans / samples.len() as u64).max(1);
        for sample in &samples {
            let (in_memtable, anywhere) = wasted_rows(tables, table, sample)?;
            state.wasted_in_memtable = state.wasted_in_memtable.saturating_add(weight.saturating_mul(in_memtable));
            state.wasted = state.wasted.saturating_add(weight.saturating_mul(anywhere));
        }
        let extent = tables.extent(table);
        let merge_steps = FIXED_STEPS + extent.rows + extent.bytes / STEP_BYTES;
        let flush_steps = FIXED_STEPS + extent.memtable_rows + (merge_steps / 4).min(FLUSH_DEBT_STEPS_MAX);
        let is_merge_due = state.wasted >= merge_steps;
        let is_flush_due = state.wasted_in_memtable >= flush_steps
            || extent.memtable_rows > 0 && buggify("buggify: a scanned memtable is flushed early");
        let is_merged = is_merge_due && self.keeps_up(tables, table) && self.merge_if_possible(store, table)?;
        if is_flush_due && !is_merged && extent.memtable_bytes + FLUSH_BYTES <= store.room() {
            sometimes("a memtable is flushed for its dead rows");
            release(store)?;
            flush(store, table)?;
            release(store)?;
            // Only what a flush does not remove counts towards a merge.
            let state = &mut self.tables[table as usize];
            state.wasted = state.wasted.saturating_sub(std::mem::take(&mut state.wasted_in_memtable));
        }
        Ok(())
    }

    /// Gives back the space of dead rows, of ended history and of the journal, and the memory of a quiet store. True
    /// if it has become smaller.
    fn reclaim(&mut self, store: &Store) -> Result<bool> {
        let tables = tables(store);
        for (table, state) in Table::ALL.into_iter().zip(&mut self.tables) {
            let bytes = tables.traffic(table).bytes;
            state.round_bytes = bytes - std::mem::replace(&mut state.written_bytes, bytes);
        }
        self.is_quiet = self.tables.iter().map(|state| state.round_bytes).sum::<u64>() <= QUIET_BYTES_MAX;
        if tables.has_unreleased() {
            release(store)?;
        }
        if store.snapshot().watermark() > tables.durable_watermark() {
            store.sync()?;
        }
        let size = || Table::ALL.into_iter().map(|table| tables.extent(table).bytes).sum::<u64>();
        let bytes_before = size();
        let mut is_smaller = self.sweep_history(store)?;
        self.measure_retired(store)?;
        for table in Table::ALL.into_iter().filter(|table| !table.holds_history()) {
            let (traffic, extent) = (tables.traffic(table), tables.extent(table));
            // The sizes of rows that died before the store was opened are unknown.
            let by_rows = extent.bytes / extent.rows.max(1) * traffic.dead_rows.min(extent.rows);
            let garbage_bytes = traffic.dead_bytes.max(by_rows) + self.tables[table as usize].retired_bytes;
            let is_due =
                self.is_worth_merging(tables, garbage_bytes, extent.bytes) || tables.has_oversized_blocks(table);
            if is_due && self.keeps_up(tables, table) {
                is_smaller |= self.merge_if_possible(store, table)?;
            }
        }
        let (bytes, journal_bytes) = (size(), tables.journal_bytes());
        let has_halved = bytes_before.saturating_sub(bytes) >= bytes.max(tables.memtable_bytes());
        let is_long = journal_bytes >= JOURNAL_BYTES_MIN.max(bytes / 8);
        if is_long && (self.is_quiet || has_halved) || tables.journal_count() > JOURNALS_MAX {
            is_smaller |= empty_journal(store)?;
            release(store)?;
        }
        if self.is_quiet {
            free_memtables(store)?;
        }
        Ok(is_smaller)
    }

    /// Counts the rows of the retirements that the watermark has passed since the last call, or since opening.
    fn measure_retired(&mut self, store: &Store) -> Result<()> {
        let watermark = tables(store).durable_watermark();
        let snapshot = store.snapshot();
        for prefix in snapshot.markers.retired_between(self.measured_through, watermark) {
            let table = prefix.space.newest();
            let range = prefix.range();
            let mut bytes = 0;
            for (nth, row) in tables(store).range(&snapshot.view, table, &range.start, &range.end).enumerate() {
                let (key, row) = row?;
                tables(store).check_open()?;
                if snapshot.markers.hides(&snapshot.erasures, prefix.space, &key, &row, watermark) {
                    bytes += (key.len() + row.len()) as u64;
                } else if bytes == 0 && nth >= RETIRED_PROBE_ROWS {
                    break;
                }
            }
            self.tables[table as usize].retired_bytes += bytes;
        }
        self.measured_through = watermark;
        Ok(())
    }

    /// A busy table may be half garbage, and a quiet one a quarter.
    fn is_worth_merging(&self, tables: &Tables, garbage_bytes: u64, bytes: u64) -> bool {
        let bytes_min = if self.is_quiet { bytes / 4 } else { (bytes / 2).max(tables.memtable_bytes()) };
        garbage_bytes >= bytes_min.max(GARBAGE_BYTES_MIN)
    }

    /// Whether a merge would end before the writes to its table have to wait for it.
    fn keeps_up(&self, tables: &Tables, table: Table) -> bool {
        tables.extent(table).bytes.saturating_mul(self.tables[table as usize].round_bytes) / MERGED_BYTES_PER_ROUND
            <= MEMTABLES_DURING_MERGE_MAX.saturating_mul(tables.memtable_bytes())
    }

    /// As [`Compactor::merge`], unless it failed lately, or a backup still holds the input of the last one.
    fn merge_if_possible(&mut self, store: &Store, table: Table) -> Result<bool> {
        let (tables, state) = (tables(store), &self.tables[table as usize]);
        if self.ticks < state.paused_until {
            return Ok(false);
        }
        if tables.oldest_view() < state.merged_view {
            release(store)?;
        }
        if tables.oldest_view() < state.merged_view {
            return Ok(false);
        }
        let merged = self.merge(store, table);
        if !matches!(merged, Ok(true)) {
            self.tables[table as usize].paused_until = self.ticks + PAUSE_TICKS;
        }
        merged
    }

    /// Rewrites a table without its garbage. False if the disk has no room for that.
    fn merge(&mut self, store: &Store, table: Table) -> Result<bool> {
        tables(store).check_open()?;
        let (tables, state) = (tables(store), &mut self.tables[table as usize]);
        let (traffic, extent, watermark) = (tables.traffic(table), tables.extent(table), tables.durable_watermark());
        release(store)?;
        let is_held = tables.oldest_view() < self.recent_view;
        if columns(store).files().bytes > 0 && store.room() < extent.bytes + extent.memtable_bytes + FLUSH_BYTES {
            columns(store).delete_files();
        }
        // Versions that an old view holds are copied too, so the live rows are no bound then.
        let fits = match store.room().checked_sub(extent.memtable_bytes + FLUSH_BYTES) {
            Some(room) if extent.bytes <= room => true,
            Some(room) if !is_held => tables.live_rows_fit(&store.snapshot().view, table, room)?,
            _ => false,
        };
        if !fits {
            tracing::warn!(table = table.name(), bytes = extent.bytes, "the disk has no free space to compact a table");
            return Ok(false);
        }
        sometimes("a table is merged for its dead rows");
        flush(store, table)?;
        tables.merge(table)?;
        state.merged_view = tables.newest_view();
        release(store)?;
        // A second merge, after that view, finishes the work. It forgets the rows even if there is another old view.
        state.is_unfinished = is_held && !state.is_unfinished;
        if !state.is_unfinished {
            tables.forget_dead_rows(table, traffic);
        }
        (state.wasted, state.wasted_in_memtable) = (0, 0);
        state.retired_bytes = 0;
        state.history.kept_bytes = Some(tables.extent(table).bytes);
        (state.history.dropped_bytes, state.history.swept) = (state.history.ended_bytes, Some(watermark));
        Ok(true)
    }
}

impl History {
    fn record(&mut self, version: Version, written_bytes: u64, watermark: Version) {
        if written_bytes > self.marks.back().map_or(self.ended_bytes, |(_, bytes)| *bytes) {
            if self.marks.len() == MARKS_MAX {
                self.marks = self.marks.iter().copied().skip(1).step_by(2).collect();
            }
            self.marks.push_back((version, written_bytes));
        }
        while let Some(&(_, bytes)) = self.marks.front().filter(|(version, _)| *version <= watermark) {
            self.ended_bytes = bytes;
            self.marks.pop_front();
        }
    }
}

impl Store {
    /// Whether all memtables may be written to files.
    pub(super) fn has_room_to_flush(&self) -> bool {
        Table::ALL.into_iter().map(|table| tables(self).extent(table).memtable_bytes + FLUSH_BYTES).sum::<u64>()
            <= self.room()
    }

    /// The bytes that a compaction may write.
    pub fn room(&self) -> u64 {
        let available = crate::disk::available_bytes(self.dir());
        (available / 4).max(available.saturating_sub(ROOM_BYTES_KEPT))
    }
}

fn tables(store: &Store) -> &Tables {
    &store.inner.engine.tables
}

fn columns(store: &Store) -> &SegmentCache {
    &store.inner.engine.caches.segments
}

/// The dead rows that a scan like this one passes: in the memtable, and in all. None if they are less than half as many
/// as its live rows.
fn wasted_rows(tables: &Tables, table: Table, sample: &Sample) -> Result<(u64, u64)> {
    let stored = tables.stored_rows(table, &sample.range, false, COUNTED_ROWS_MAX)?;
    let [in_memtable, anywhere] =
        [stored.in_memtable, stored.total()].map(|rows| (rows as u64).saturating_sub(sample.rows));
    if anywhere < WASTED_ROWS_MIN + sample.rows / 2 {
        return Ok((0, 0));
    }
    let scale = sample.returned.max(1) / sample.rows.max(1);
    Ok((in_memtable * scale, anywhere * scale))
}

fn flush(store: &Store, table: Table) -> Result<()> {
    store.exclusively(|| tables(store).seal(table))?;
    tables(store).flush(table)
}

/// Flushes the large memtables, which no further write may ever fill.
fn free_memtables(store: &Store) -> Result<()> {
    for table in Table::ALL {
        let bytes = tables(store).extent(table).memtable_bytes;
        if bytes >= QUIET_MEMTABLE_BYTES_MIN && bytes + FLUSH_BYTES <= store.room() {
            flush(store, table)?;
            release(store)?;
        }
    }
    Ok(())
}

/// Moves readers to the newest files, and deletes those that nobody reads.
fn release(store: &Store) -> Result<()> {
    store.refresh_view();
    tables(store).release()
}

/// Repeats [`release`] for a few seconds at most. False if that did not bring about `is_done`.
fn release_until(store: &Store, is_done: &dyn Fn() -> bool) -> Result<bool> {
    tables(store).wait_until(&mut || release(store).map(|()| is_done() || tables(store).check_open().is_err()))?;
    Ok(is_done())
}

/// Empties the journal of a store with small memtables once it is twice their size.
pub(super) fn shorten_journal(store: &Store) -> Result<()> {
    let memtable_bytes = tables(store).memtable_bytes();
    if memtable_bytes <= SMALL_MEMTABLE_BYTES_MAX
        && tables(store).journal_bytes() >= JOURNAL_MEMTABLES_MAX * memtable_bytes
    {
        empty_journal(store)?;
        release(store)?;
    }
    Ok(())
}

/// False if the journal stays.
fn empty_journal(store: &Store) -> Result<bool> {
    if !store.has_room_to_flush() {
        return Ok(false);
    }
    release(store)?;
    // Commits then wait only for the flush of what they write meanwhile.
    Table::ALL.into_iter().try_for_each(|table| flush(store, table))?;
    store.empty_journal()
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;
    use crate::disk::scratch;
    use crate::engine::{Apply, ErasedRecord, Mutation, Position};
    use crate::{CollectionId, DatabaseId, DocumentId, Key, MetaKind, Space, StoreOptions};

    #[test]
    fn a_store_with_too_many_markers_compacts_itself_and_then_reads_them_from_disk() {
        let dir = scratch();
        let open = || Store::open(&dir.path().join("store"), StoreOptions { workers: 0, ..StoreOptions::default() });
        let record =
            |id| ErasedRecord { database: DatabaseId(1), collection: CollectionId(1), id: DocumentId([id; 16]) };
        let write = |store: &Store, key: Key, is_put: bool| {
            let index = store.position().index + 1;
            let mutations = &[Mutation { space: Space::Meta, key, value: is_put.then(Default::default) }];
            store
                .apply(&[Apply { position: Position { index, term: 1, version: Version(index) }, mutations }])
                .unwrap();
        };
        let (store, mut compactor) = (open().unwrap(), Compactor::default());
        let pending = Key::from([MetaKind::PendingChange as u8, 0, 0, 0, 1]);
        write(&store, record(1).marker(), true);
        assert!(!compactor.unload_markers(&store, 2).unwrap());
        write(&store, record(2).marker(), true);
        write(&store, pending.clone(), true);
        assert!(!compactor.unload_markers(&store, 2).unwrap(), "a dropped index may still have entries");
        write(&store, pending, false);
        assert!(compactor.unload_markers(&store, 2).unwrap());
        write(&store, record(3).marker(), true);
        let check = |store: Store| {
            let snapshot = store.snapshot();
            let erased = [1, 2, 3, 4].map(|id| snapshot.erased_at(record(id)).unwrap().map(|version| version.0));
            assert_eq!((snapshot.loaded_markers(), erased), (1, [Some(1), Some(2), Some(5), None]));
        };
        check(store);
        check(open().unwrap());
    }

    #[test]
    fn history_waits_for_fewer_writes_until_it_has_doubled() {
        let dir = scratch();
        let options = StoreOptions { workers: 0, memtable_bytes: 1 << 10, ..StoreOptions::default() };
        let store = Store::open(&dir.path().join("store"), options).unwrap();
        let (tables, table, mut compactor) = (tables(&store), Table::DocumentHistory, Compactor::default());
        // Keys without a version, which no merge drops.
        let write = |keys: std::ops::Range<u8>| {
            let mut batch = tables.batch();
            keys.for_each(|key| tables.put(&mut batch, table, &[key], &[0; 4_096]));
            tables.commit(batch).unwrap();
        };
        let mut sweep = |round_bytes: u64| {
            let state = &mut compactor.tables[table as usize];
            state.round_bytes = round_bytes;
            (state.history.ended_bytes, state.history.dropped_bytes) = (tables.traffic(table).bytes, 0);
            compactor.sweep_history(&store).unwrap()
        };
        write(0..50);
        assert!(!sweep(1 << 30), "writes would pile up");
        assert!(sweep(1 << 10));
        write(50..200);
        assert!(sweep(1 << 30), "it has doubled");
    }
}
