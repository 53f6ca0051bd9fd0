//! The log's writer, with group commit: drains the queue, writes once, syncs once and completes every append.
//!
//! A failed write or fsync is final: the state of the page cache is unknown, so it is never retried.

use super::GroupId;
use super::group::SegmentUsage;
use super::record::{BATCH_HEADER, BLOCK, BatchWriter, FlatRecord, Location};
use super::recovery::{RecoveredLog, UnsyncedTail};
use super::segment::{self, SegmentHeader};
use super::shared::{QueuedAppend, SharedLog};
use crate::disk::{io, sync_folder};
use crate::runtime::{mutant, sometimes};
use crate::{Error, Result};
use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The size at which a batch is closed: about 2 ms of writing to a slow disk.
const BATCH_BYTES_MAX: usize = 4 << 20;

/// Segments of at least this size are zero-filled in advance on a separate thread, since that takes 20 ms or more.
#[cfg(not(madsim))]
const PREALLOCATE_BYTES_MIN: u64 = 1 << 20;

pub(super) struct Writer {
    shared: Arc<SharedLog>,
    dir: PathBuf,
    log: u64,
    durable: BTreeMap<GroupId, SegmentUsage>,
    batch: BatchWriter,
    file: Arc<File>,
    number: u32,
    bytes: u64,
    offset: u64,
    /// The next batch's sequence, logical sequence and preceding checksum.
    sequence: u64,
    logical_sequence: u64,
    chain: u32,
    /// The last batch has records, and no later batch proves that it was synced.
    unsynced_tail: bool,
    #[cfg(not(madsim))]
    ahead: Option<Preallocation>,
}

/// The next segment, being preallocated.
#[cfg(not(madsim))]
struct Preallocation {
    bytes: u64,
    file: std::sync::mpsc::Receiver<Result<File>>,
}

/// The contents and sequence position of a batch.
struct PendingBatch<'a> {
    items: &'a [FlatRecord],
    logical_sequence: u64,
    previous: u32,
}

impl Writer {
    pub fn new(dir: PathBuf, opened: RecoveredLog, shared: Arc<SharedLog>) -> Writer {
        let (number, bytes) = opened.segments.last().expect("a log has a segment");
        Writer {
            shared,
            dir,
            log: opened.log,
            durable: opened.durable,
            batch: BatchWriter::new(),
            file: opened.segments.file(number).expect("the newest segment is open"),
            number,
            bytes,
            offset: opened.offset,
            sequence: opened.sequence,
            logical_sequence: opened.logical_sequence,
            chain: opened.chain,
            unsynced_tail: false,
            #[cfg(not(madsim))]
            ahead: None,
        }
    }

    /// Rewrites the last batch. Reading it back does not prove that it is durable: after a failed fsync, the page cache
    /// holds data that never reached the disk.
    pub fn repeat(&mut self, unsynced_tail: &UnsyncedTail) -> Result<()> {
        sometimes("the last batch is written again");
        let pending = PendingBatch {
            items: &unsynced_tail.items,
            logical_sequence: unsynced_tail.logical_sequence,
            previous: unsynced_tail.previous,
        };
        let locations = self.write(&pending)?;
        self.shared.set_locations(&unsynced_tail.items, &locations);
        Ok(())
    }

    /// Writes and syncs one batch, and runs its completions in order. A purge completes only after its segments are
    /// deleted, so that a failure is reported even if no further append follows.
    pub fn write_next_batch(&mut self) {
        let jobs = self.shared.drain(BATCH_BYTES_MAX);
        if jobs.is_empty() {
            return;
        }
        let _work = self.shared.activity.begin();
        let (mut items, rolls) = (Vec::new(), jobs.iter().any(|job| job.rolls));
        let mut completions = Vec::with_capacity(jobs.len());
        for QueuedAppend { items: mut some, done, rolls } in jobs {
            completions.push((rolls || some.iter().any(FlatRecord::purges), done));
            items.append(&mut some);
        }
        let mut outcome = match self.shared.stopped() {
            Some(reason) => Err(reason),
            None if rolls => self.commit_and_roll(&items).map_err(|error| self.shared.stop(&error)),
            None => self.commit(&items).map_err(|error| self.shared.stop(&error)),
        };
        for (purges, done) in completions {
            if purges && outcome.is_ok() {
                outcome = self.purge().map_err(|error| self.shared.stop(&error));
            }
            done(outcome.clone().map_err(Error::Stopped));
        }
        #[cfg(not(madsim))]
        self.preallocate();
    }

    /// Starts preallocating the next segment once the current one is half full.
    #[cfg(not(madsim))]
    fn preallocate(&mut self) {
        if self.offset <= self.bytes / 2 || self.ahead.is_some() || self.shared.stopped().is_some() {
            return;
        }
        let bytes = self.next_segment_bytes();
        if bytes >= PREALLOCATE_BYTES_MIN {
            let (dir, number) = (self.dir.clone(), self.number + 1);
            let (made, file) = std::sync::mpsc::channel();
            // The writer may have exited.
            crate::runtime::thread("log-ahead", move || drop(made.send(segment::prepare(&dir, number, bytes))));
            self.ahead = Some(Preallocation { bytes, file });
        }
    }

    /// The preallocated file for the next segment, and its size.
    #[cfg(not(madsim))]
    fn take_preallocated(&mut self) -> Option<(File, u64)> {
        let ahead = self.ahead.take()?;
        // On failure the segment is created synchronously, which reports the error.
        Some((ahead.file.recv().ok()?.ok()?, ahead.bytes))
    }

    /// The simulator does not preallocate.
    #[cfg(madsim)]
    fn take_preallocated(&mut self) -> Option<(File, u64)> {
        None
    }

    fn next_segment_bytes(&self) -> u64 {
        self.shared.with_sizing(|sizing, segments| sizing.sizes(segments).segment_bytes)
    }

    /// Seals the log: an empty batch proves that the one before it was synced. A full segment is left as it is.
    pub fn seal(&mut self) {
        let fits = self.offset + BLOCK as u64 <= self.bytes;
        let _work = self.shared.activity.begin();
        if self.unsynced_tail && fits && self.shared.stopped().is_none() {
            let pending = PendingBatch { items: &[], logical_sequence: self.logical_sequence, previous: self.chain };
            if let Err(error) = self.write(&pending) {
                self.shared.stop(&error);
            }
        }
        drop(self.take_preallocated());
    }

    fn commit(&mut self, items: &[FlatRecord]) -> Result<()> {
        let pending = PendingBatch { items, logical_sequence: self.logical_sequence, previous: self.chain };
        let locations = self.write(&pending)?;
        self.shared.set_locations(items, &locations);
        Ok(())
    }

    fn commit_and_roll(&mut self, items: &[FlatRecord]) -> Result<()> {
        if !items.is_empty() {
            self.commit(items)?;
        }
        if self.offset == BLOCK as u64 {
            return Ok(());
        }
        let next = PendingBatch { items: &[], logical_sequence: self.logical_sequence, previous: self.chain };
        self.roll(&next, BLOCK as u64)
    }

    fn write(&mut self, pending: &PendingBatch<'_>) -> Result<Vec<Location>> {
        self.batch.begin(pending.previous);
        let spots: Vec<_> = pending.items.iter().map(|item| self.batch.push(item)).collect();
        let span = self.batch.span() as u64;
        if self.offset + span > self.bytes {
            self.roll(pending, span)?;
        }
        let (bytes, chain) = self.batch.finish(self.log, self.sequence, pending.logical_sequence);
        let path = segment::path(&self.dir, self.number);
        self.file.write_all_at(bytes, self.offset).map_err(io("write", &path))?;
        let synced = self.shared.activity.sync(|| self.file.sync_data()).map_err(io("fsync", &path));
        self.shared.fsyncs.fetch_add(1, Ordering::Relaxed);
        if !mutant("fsync-error-ignored") {
            synced?;
        }
        let location = |(offset, bytes, previous): (usize, usize, u32)| Location {
            segment: self.number,
            offset: u32::try_from(self.offset + offset as u64).expect("a segment is below 4 GiB"),
            bytes: bytes as u32,
            previous,
        };
        let locations = spots.into_iter().map(location).collect();
        self.offset += span;
        self.sequence += 1;
        self.logical_sequence = self.sequence;
        self.chain = chain;
        self.unsynced_tail = !pending.items.is_empty();
        for item in pending.items {
            self.durable.entry(item.group).or_default().note(item, self.number);
        }
        Ok(locations)
    }

    /// Rolls over to a new segment, large enough for a batch of `span` bytes.
    fn roll(&mut self, pending: &PendingBatch<'_>, span: u64) -> Result<()> {
        let number = self.number.checked_add(1).expect("4 billion segments are 256 PiB");
        let header =
            SegmentHeader { log: self.log, number, sequence: pending.logical_sequence, previous: pending.previous };
        let bytes = self.next_segment_bytes().max(BLOCK as u64 + span);
        let ahead = self.take_preallocated().filter(|(_, prepared_bytes)| *prepared_bytes == bytes);
        let file = match ahead {
            Some((file, _)) => segment::finish(&self.dir, &header, &file).map(|()| file)?,
            None => segment::create(&self.dir, &header, bytes)?,
        };
        sometimes("the log goes on in another segment");
        self.shared.activity.advance();
        self.file = Arc::new(file);
        self.number = number;
        self.bytes = bytes;
        self.offset = BLOCK as u64;
        self.shared.add_segment(number, self.file.clone(), bytes);
        Ok(())
    }

    /// Deletes segments that no group needs, after rewriting the markers that they contain.
    fn purge(&mut self) -> Result<()> {
        let needed = self.durable.values().filter_map(SegmentUsage::first_segment).min().unwrap_or(self.number);
        let first = self.shared.first_segment();
        if first >= needed {
            return Ok(());
        }
        let carried: Vec<FlatRecord> =
            self.durable.values().flat_map(|group| group.markers_before(needed)).cloned().collect();
        if !carried.is_empty() {
            self.commit(&carried)?;
        }
        for number in first..needed {
            let path = segment::path(&self.dir, number);
            if mutant("purged-segments-stay-open") {
                std::mem::forget(File::open(&path).map_err(io("open", &path))?);
            }
            std::fs::remove_file(&path).map_err(io("delete", &path))?;
            // One by one and oldest first: a crash must not leave a gap.
            sync_folder(&self.dir)?;
            self.shared.remove_segment(number);
            self.shared.activity.advance();
        }
        Ok(())
    }
}

const _: () = assert!(BATCH_HEADER < BLOCK, "a header lies in one block");
