//! Reads the intact parts of a damaged log, and bounds what is missing. Read-only.
//!
//! Each batch stores the preceding checksum, so batches after a damaged one can still be verified.

use super::group::GroupLog;
use super::record::{BLOCK, BatchHeader, DecodedRecord, FlatRecord, Location, RecordKind, read_batch};
use super::segment::{self, SegmentHeader};
use super::segment_set::SegmentSet;
use super::shared::SharedLog;
use super::{GroupId, RecoveredGroup, WalOptions};
use crate::disk::io;
use crate::zeros::is_zero;
use crate::{Error, Result};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The readable remainder of one group in a possibly damaged log.
pub struct Salvage {
    /// Contiguous runs of entries, oldest first. There is at least one, possibly empty.
    runs: Vec<SharedLog>,
    group: GroupId,
    damage: Vec<String>,
    last_max: Option<u64>,
}

impl Salvage {
    /// Reads the log in `dir`.
    ///
    /// # Errors
    /// [`Error::Newer`], [`Error::Foreign`], [`Error::Io`]; damage is not an error.
    pub(super) fn read(dir: &Path, group: GroupId) -> Result<Salvage> {
        let numbers = segment::list_read_only(dir)?;
        let mut reader = Reader::new(dir, group);
        for number in &numbers {
            reader.read_header(*number)?;
        }
        for number in numbers {
            reader.read_segment(number)?;
        }
        let Reader { mut runs, entries, segments, damage, last_max, .. } = reader;
        runs.push(entries);
        let run = |entries| {
            let groups = BTreeMap::from([(group, entries)]);
            SharedLog::new(dir.into(), &WalOptions::default(), groups, segments.clone())
        };
        Ok(Salvage { runs: runs.into_iter().map(run).collect(), group, damage, last_max })
    }

    /// Describes the damage, one sentence per location; empty if everything that was synced is readable.
    pub fn damage(&self) -> &[String] {
        &self.damage
    }

    /// The state of the last run: entries after `first` are complete, earlier ones are purged or have gaps.
    pub fn recovered(&self) -> RecoveredGroup {
        self.runs.last().expect("there is one").recovered(self.group)
    }

    /// An upper bound on the last entry that the log held before the damage; `None` if unknown.
    pub fn last_max(&self) -> Option<u64> {
        self.last_max
    }

    /// The last entry of the gapless run after `index`; `index` itself if none follows.
    pub fn last_contiguous_after(&self, index: u64) -> u64 {
        self.run(index).map_or(index, |run| run.recovered(self.group).last.0)
    }

    /// The term of a surviving entry.
    pub fn term(&self, index: u64) -> Option<u64> {
        self.run(index)?.term(self.group, index)
    }

    /// The surviving entries, in the form of [`super::Wal::entries`].
    ///
    /// # Errors
    /// [`Error::Io`]; [`Error::Corrupt`] if a record has changed since it was scanned.
    pub fn entries(&self, range: Range<u64>, bytes_max: u64) -> Result<Vec<(u64, u64, Bytes)>> {
        self.run(range.start).map_or(Ok(Vec::new()), |run| run.entries(self.group, range, bytes_max))
    }

    /// The run that contains `index` or starts right after it.
    fn run(&self, index: u64) -> Option<&SharedLog> {
        self.runs.iter().find(|run| {
            let RecoveredGroup { first, last, .. } = run.recovered(self.group);
            (first.0..=last.0).contains(&index)
        })
    }
}

/// An unreadable batch that no later batch has classified yet.
struct UnreadableBatch {
    path: PathBuf,
    at: usize,
    header: Option<BatchHeader>,
}

struct Reader<'a> {
    dir: &'a Path,
    group: GroupId,
    /// Entries before the last gap.
    runs: Vec<GroupLog>,
    entries: GroupLog,
    segments: SegmentSet,
    damage: Vec<String>,
    last_max: Option<u64>,
    /// The log's id, from the first valid segment header.
    log: Option<u64>,
    /// The number of the next batch; `None` before the first.
    next: Option<u64>,
    /// The logical sequence of the last intact batch that has records.
    last_taken: Option<u64>,
    unreadable: Vec<UnreadableBatch>,
}

impl<'a> Reader<'a> {
    fn new(dir: &'a Path, group: GroupId) -> Reader<'a> {
        Reader {
            dir,
            group,
            runs: Vec::new(),
            entries: GroupLog::prefix_deleted(),
            segments: SegmentSet::default(),
            damage: Vec::new(),
            last_max: None,
            log: None,
            next: None,
            last_taken: None,
            unreadable: Vec::new(),
        }
    }

    /// Opens a segment, and reads the log's id from its header.
    fn read_header(&mut self, number: u32) -> Result<()> {
        let path = segment::path(self.dir, number);
        let bytes = path.metadata().map_err(io("read", &path))?.len();
        let file = File::open(&path).map_err(io("open", &path))?;
        let mut block = Vec::with_capacity(BLOCK);
        std::io::Read::read_to_end(&mut std::io::Read::take(&file, BLOCK as u64), &mut block)
            .map_err(io("read", &path))?;
        match SegmentHeader::decode(&block, &path) {
            Ok(header) => {
                self.log.get_or_insert(header.log);
                if self.segments.last().is_none() {
                    self.next = Some(header.sequence);
                }
            }
            Err(error @ Error::Corrupt { .. }) => self.damage.push(error.to_string()),
            Err(error) => return Err(error),
        }
        if let Some((before, _)) = self.segments.last()
            && before + 1 != number
        {
            let missing = segment::path(self.dir, before + 1);
            self.damage.push(format!("the log segment {} is missing", missing.display()));
        }
        self.segments.push(number, Arc::new(file), bytes);
        Ok(())
    }

    fn read_segment(&mut self, number: u32) -> Result<()> {
        let path = segment::path(self.dir, number);
        let bytes = std::fs::read(&path).map_err(io("read", &path))?;
        let Some(log) = self.log else { return Ok(()) };
        let mut at = BLOCK;
        while at < bytes.len() {
            let header = BatchHeader::read(log, &bytes[at..]);
            let whole = header.as_ref().and_then(|header| read_batch(&bytes, at, header));
            match (header, whole) {
                (Some(header), Some((records, _))) => {
                    self.classify_unreadable(&header);
                    let is_copy = self.last_taken == Some(header.logical_sequence);
                    for found in &records {
                        self.take(number, &bytes, found, is_copy);
                        self.last_taken = Some(header.logical_sequence);
                    }
                    self.next = Some(header.sequence + 1);
                    at += header.span();
                }
                (Some(header), None) => {
                    let span = header.span();
                    self.unreadable.push(UnreadableBatch { path: path.clone(), at, header: Some(header) });
                    at += span;
                }
                (None, _) => {
                    // Zeros are unused space, or left by a torn write.
                    if !is_zero(&bytes[at..bytes.len().min(at + BLOCK)]) {
                        self.unreadable.push(UnreadableBatch { path: path.clone(), at, header: None });
                    }
                    at += BLOCK;
                }
            }
        }
        Ok(())
    }

    /// Uses a valid batch to classify the unreadable ones before it: a torn write that it rewrites, or damage.
    fn classify_unreadable(&mut self, good: &BatchHeader) {
        let unreadable = std::mem::take(&mut self.unreadable);
        let Some(next) = self.next.filter(|next| good.logical_sequence > *next) else { return };
        let lost: Vec<(&UnreadableBatch, &BatchHeader)> = unreadable
            .iter()
            .filter_map(|unreadable| Some((unreadable, unreadable.header.as_ref()?)))
            .filter(|(_, header)| header.logical_sequence < good.logical_sequence)
            .collect();
        for (unreadable, header) in &lost {
            let detail = format!("batch {} at offset {} is corrupt", header.sequence, unreadable.at);
            self.damage.push(format!("corrupt log record in {}: {detail}", unreadable.path.display()));
        }
        let named: Vec<u64> = lost.iter().map(|(_, header)| header.sequence).collect();
        if (next..good.logical_sequence).all(|sequence| named.contains(&sequence)) {
            // Each record may have been an entry.
            let records: u64 = lost.iter().map(|(_, header)| u64::from(header.count)).sum();
            self.last_max = self.last_max.map(|last| last + records);
            return;
        }
        self.last_max = None;
        let location = unreadable.first().map_or(String::new(), |unreadable| {
            format!(" in {} from offset {} on", unreadable.path.display(), unreadable.at)
        });
        self.damage
            .push(format!("corrupt log record{location}: batches {next} to {} are corrupt", good.logical_sequence - 1));
    }

    fn take(&mut self, number: u32, bytes: &[u8], found: &DecodedRecord, is_copy: bool) {
        if found.group != self.group {
            return;
        }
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
            bytes: u32::try_from(found.span.len()).expect("a record is below 4 GiB"),
            previous: found.previous,
        };
        if is_copy {
            return self.entries.relocate(&item, location);
        }
        if found.kind == RecordKind::Entry && found.index > self.entries.last_index() + 1 {
            self.begin_run();
        }
        if let Err(detail) = self.entries.apply(&item, Some(location)) {
            // The record truncates entries that were lost.
            self.damage.push(format!("log entry {}: {detail}", item.index));
            return;
        }
        match found.kind {
            RecordKind::Entry => self.last_max = Some(found.index),
            // The log continues after this index.
            RecordKind::PurgePrefix | RecordKind::Checkpoint => {
                self.last_max = Some(self.last_max.unwrap_or_default().max(found.index));
            }
            RecordKind::HardState | RecordKind::TruncateSuffix => {}
        }
    }

    /// Starts a new run after a gap.
    fn begin_run(&mut self) {
        let mut entries = GroupLog::prefix_deleted();
        entries.hard_state.clone_from(&self.entries.hard_state);
        entries.checkpoint.clone_from(&self.entries.checkpoint);
        self.runs.push(std::mem::replace(&mut self.entries, entries));
    }
}
