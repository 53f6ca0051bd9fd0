//! Opening a log: reads every batch, distinguishes a torn tail from corruption, and rebuilds all positions.
//!
//! A batch is written only after the previous one was synced. A bad batch followed by a later one was therefore
//! acknowledged, and is corruption; a bad final batch is a write torn by a crash.

use super::group::{GroupLog, SegmentUsage};
use super::record::{BLOCK, BatchHeader, DecodedRecord, FlatRecord, Location, RECORD_HEADER, read_batch};
use super::segment::{self, SegmentHeader};
use super::segment_set::SegmentSet;
use super::sizing::Sizing;
use super::{GroupId, WalOptions};
use crate::disk::{io, sync_folder, sync_parent};
use crate::runtime::{Runtime, mutant, sometimes};
use crate::zeros::data_len;
use crate::{Error, Result};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A recovered log, ready for appends.
pub(super) struct RecoveredLog {
    pub groups: BTreeMap<GroupId, GroupLog>,
    pub durable: BTreeMap<GroupId, SegmentUsage>,
    /// The last segment is written to.
    pub segments: SegmentSet,
    pub log: u64,
    /// The offset of the next batch.
    pub offset: u64,
    /// The next batch's sequence, logical sequence and preceding checksum.
    pub sequence: u64,
    pub logical_sequence: u64,
    pub chain: u32,
    /// The last batch, when it has records and nothing proves that it was ever synced.
    pub unsynced_tail: Option<UnsyncedTail>,
}

/// The records of the last batch and how they are chained.
pub(super) struct UnsyncedTail {
    pub items: Vec<FlatRecord>,
    pub logical_sequence: u64,
    pub previous: u32,
}

/// Reads the log in `dir`, or creates a new one.
pub(super) fn open(dir: &Path, options: &WalOptions, runtime: &Runtime) -> Result<RecoveredLog> {
    if !dir.exists() {
        std::fs::create_dir_all(dir).map_err(io("create", dir))?;
    }
    sync_parent(dir)?;
    let numbers = segment::list(dir)?;
    // A killed process may have left unsynced folder entries; make them durable before relying on them.
    sync_folder(dir)?;
    if numbers.is_empty() {
        return create(dir, options, runtime);
    }
    let mut reader = Reader::new(dir, numbers[0]);
    for (nth, number) in numbers.iter().enumerate() {
        reader.read_segment(*number, numbers.get(nth + 1).copied())?;
    }
    reader.finish()
}

fn create(dir: &Path, options: &WalOptions, runtime: &Runtime) -> Result<RecoveredLog> {
    let header = SegmentHeader { log: runtime.random(), number: 1, sequence: 1, previous: 0 };
    let bytes = Sizing::new(options).segment_bytes(header.number);
    let mut segments = SegmentSet::default();
    segments.push(1, Arc::new(segment::create(dir, &header, bytes)?), bytes);
    Ok(RecoveredLog {
        groups: BTreeMap::new(),
        durable: BTreeMap::new(),
        segments,
        log: header.log,
        offset: BLOCK as u64,
        sequence: 1,
        logical_sequence: 1,
        chain: 0,
        unsynced_tail: None,
    })
}

/// The recovery state after the batches read so far.
struct Reader<'a> {
    dir: &'a Path,
    prefix_deleted: bool,
    groups: BTreeMap<GroupId, GroupLog>,
    durable: BTreeMap<GroupId, SegmentUsage>,
    segments: SegmentSet,
    log: Option<u64>,
    next: u64,
    chain: u32,
    offset: usize,
    /// The newest segment was created to rewrite the last batch.
    repeating: bool,
    last: Option<UnsyncedTail>,
}

/// A batch that passed all checks.
struct ValidBatch {
    header: BatchHeader,
    records: Vec<DecodedRecord>,
    chain: u32,
}

impl<'a> Reader<'a> {
    fn new(dir: &'a Path, first_segment: u32) -> Reader<'a> {
        Reader {
            dir,
            prefix_deleted: first_segment > 1,
            groups: BTreeMap::new(),
            durable: BTreeMap::new(),
            segments: SegmentSet::default(),
            log: None,
            next: 0,
            chain: 0,
            offset: 0,
            repeating: false,
            last: None,
        }
    }
    fn corrupt(&self, path: &Path, detail: String) -> Error {
        Error::Corrupt { what: "log record", path: path.into(), detail }
    }
    fn read_segment(&mut self, number: u32, following: Option<u32>) -> Result<()> {
        let path = segment::path(self.dir, number);
        let file = segment::open(&path)?;
        let bytes = std::fs::read(&path).map_err(io("read", &path))?;
        segment::forget_pages(&file);
        self.enter(&path, number, &bytes)?;
        self.segments.push(number, Arc::new(file), bytes.len() as u64);
        self.offset = BLOCK;
        loop {
            while let Some(good) = self.valid_batch(&bytes, self.offset) {
                self.apply_batch(&path, number, &bytes, self.offset, good)?;
            }
            // A later batch: either it rewrites the bad one, or it proves that the bad one was acknowledged.
            let Some((at, good)) = self.later_batch(&path, &bytes)? else { break };
            self.apply_batch(&path, number, &bytes, at, good)?;
        }
        if following.is_none() {
            self.cut(&path, number, &bytes)?;
        }
        Ok(())
    }
    /// Checks that a segment continues where the one before it ended.
    fn enter(&mut self, path: &Path, number: u32, bytes: &[u8]) -> Result<()> {
        let header = SegmentHeader::decode(bytes, path)?;
        if header.number != number || self.log.is_some_and(|log| log != header.log) {
            return Err(
                self.corrupt(path, format!("the header is that of segment {} of log {:x}", header.number, header.log))
            );
        }
        if let Some((before, _)) = self.segments.last() {
            if before + 1 != number {
                let missing = segment::path(self.dir, before + 1);
                return Err(self.corrupt(&missing, "the segment is missing".into()));
            }
            let follows = header.sequence == self.next && header.previous == self.chain;
            self.repeating = self
                .last
                .as_ref()
                .is_some_and(|last| header.sequence == last.logical_sequence && header.previous == last.previous);
            if !follows && !self.repeating {
                let before = segment::path(self.dir, before);
                let detail = format!(
                    "batch {} at offset {} is corrupt, but segment {number} begins after batch {}",
                    self.next,
                    self.offset,
                    header.sequence.saturating_sub(1)
                );
                return Err(self.corrupt(&before, detail));
            }
        } else {
            self.next = header.sequence;
            self.chain = header.previous;
        }
        self.log = Some(header.log);
        Ok(())
    }
    /// The batch at an offset, if it is intact and continues the batches read so far.
    fn valid_batch(&self, bytes: &[u8], at: usize) -> Option<ValidBatch> {
        let header = BatchHeader::read(self.log?, bytes.get(at..)?)?;
        let expected = if header.logical_sequence == self.next {
            // Either the next batch itself or, if that one is damaged, its rewrite.
            self.chain
        } else {
            self.last.as_ref().filter(|last| last.logical_sequence == header.logical_sequence)?.previous
        };
        if header.previous != expected
            || header.sequence < self.next
            || (header.span() > BLOCK && mutant("committed-entry-treated-as-torn"))
        {
            return None;
        }
        let (records, chain) = read_batch(bytes, at, &header)?;
        Some(ValidBatch { header, records, chain })
    }
    /// An intact rewrite of the damaged batch at the current offset, if there is one.
    ///
    /// # Errors
    /// [`Error::Corrupt`] when a later batch shows that the damaged one had been synced.
    fn later_batch(&self, path: &Path, bytes: &[u8]) -> Result<Option<(usize, ValidBatch)>> {
        for at in (self.offset..bytes.len()).step_by(BLOCK) {
            let Some(header) = self.log.and_then(|log| BatchHeader::read(log, &bytes[at..])) else { continue };
            // A batch is rewritten because it may not have been synced, so a rewrite proves nothing by itself.
            if header.logical_sequence > self.next {
                let detail = format!(
                    "batch {} at offset {} is corrupt, but batch {} at offset {at} was written after it was synced",
                    self.next, self.offset, header.sequence
                );
                return Err(self.corrupt(path, detail));
            }
            if let Some(good) = self.valid_batch(bytes, at) {
                return Ok(Some((at, good)));
            }
        }
        Ok(None)
    }
    fn apply_batch(&mut self, path: &Path, number: u32, bytes: &[u8], at: usize, good: ValidBatch) -> Result<()> {
        let repeats = |last: &UnsyncedTail| last.logical_sequence == good.header.logical_sequence;
        // The batch that stands for a seal has records of its own.
        let is_copy = self.last.as_ref().is_some_and(|last| repeats(last) && !last.items.is_empty());
        let mut items = Vec::with_capacity(good.records.len());
        for found in &good.records {
            let item = FlatRecord {
                group: found.group,
                kind: found.kind,
                term: found.term,
                index: found.index,
                payload: Arc::new(Bytes::copy_from_slice(found.payload(bytes))),
            };
            let location = Location {
                segment: number,
                offset: u32::try_from(found.span.start).expect("a segment is below 4 GiB"),
                bytes: found.span.len() as u32,
                previous: found.previous,
            };
            debug_assert!(found.span.len() >= RECORD_HEADER, "a record has a header");
            let prefix_deleted = self.prefix_deleted;
            let group = self.groups.entry(found.group).or_insert_with(if prefix_deleted {
                GroupLog::prefix_deleted
            } else {
                GroupLog::default
            });
            if is_copy {
                group.relocate(&item, location);
            } else if let Err(detail) = group.apply(&item, Some(location)) {
                let detail = format!("group {} at offset {}: {detail}", found.group.0, found.span.start);
                return Err(self.corrupt(path, detail));
            }
            self.durable.entry(found.group).or_default().note(&item, number);
            items.push(item);
        }
        self.offset = at + good.header.span();
        self.next = good.header.sequence + 1;
        self.chain = good.chain;
        self.last = Some(UnsyncedTail {
            items,
            logical_sequence: good.header.logical_sequence,
            previous: good.header.previous,
        });
        Ok(())
    }
    /// Zeroes everything after the last valid batch, so that the next one is not chained onto garbage.
    fn cut(&mut self, path: &Path, number: u32, bytes: &[u8]) -> Result<()> {
        let file = self.segments.file(number).expect("the newest segment is open");
        let torn = data_len(&bytes[self.offset..]);
        if torn > 0 {
            let end = (self.offset + torn).next_multiple_of(BLOCK).min(bytes.len());
            sometimes("a torn end of the log is cut");
            tracing::warn!(path = %path.display(), offset = self.offset, bytes = end - self.offset, "truncated the torn tail of the log");
            segment::fill(&file, path, self.offset as u64, end as u64)?;
        }
        file.sync_all().map_err(io("fsync", path))
    }
    fn finish(mut self) -> Result<RecoveredLog> {
        for (id, group) in &mut self.groups {
            group.finish_recovery().map_err(|detail| Error::Corrupt {
                what: "log",
                path: PathBuf::from(self.dir),
                detail: format!("group {}: {detail}", id.0),
            })?;
        }
        // A batch in an earlier segment was synced before the next segment was created, unless that was created to
        // rewrite it.
        let proven = self.offset == BLOCK && !self.repeating;
        let last = self.last.take().filter(|_| !proven);
        // A seal that was read back may not be durable either. It has no records to rewrite, so the next batch takes
        // over its logical sequence.
        let (logical_sequence, chain) = match &last {
            Some(seal) if seal.items.is_empty() => (seal.logical_sequence, seal.previous),
            _ => (self.next, self.chain),
        };
        Ok(RecoveredLog {
            groups: self.groups,
            durable: self.durable,
            segments: self.segments,
            log: self.log.expect("there is a segment"),
            offset: self.offset as u64,
            sequence: self.next,
            logical_sequence,
            chain,
            unsynced_tail: last.filter(|last| !last.items.is_empty()),
        })
    }
}
