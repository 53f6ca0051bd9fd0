//! The encoding of records and batches. A batch is the unit of one write and one fsync.
//!
//! A batch is valid only as a whole: header, every record of the checksum chain, and zeros up to the next block.

use super::{GroupId, Record};
use crate::runtime::mutant;
use crate::zeros::is_zero;
use bytes::Bytes;
use std::ops::Range;
use std::sync::Arc;

/// Batches are aligned to this size, so that no write touches a sector that is already synced.
pub(super) const BLOCK: usize = 4096;
/// Bytes of a batch's header.
pub(super) const BATCH_HEADER: usize = 40;
/// Bytes in front of a record's payload.
pub(super) const RECORD_HEADER: usize = 29;
const BATCH_MAGIC: [u8; 4] = *b"VLBT";

/// Record tags. Never reused: docs/internals/format.md.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordKind {
    Entry = 1,
    HardState = 2,
    TruncateSuffix = 3,
    PurgePrefix = 4,
    Checkpoint = 5,
}

impl RecordKind {
    fn from_tag(tag: u8) -> Option<RecordKind> {
        Some(match tag {
            1 => RecordKind::Entry,
            2 => RecordKind::HardState,
            3 => RecordKind::TruncateSuffix,
            4 => RecordKind::PurgePrefix,
            5 => RecordKind::Checkpoint,
            _ => return None,
        })
    }
}

/// A record in the uniform shape that it has on disk. Its payload is shared with the cache.
#[derive(Clone, Debug)]
pub(super) struct FlatRecord {
    pub group: GroupId,
    pub kind: RecordKind,
    pub term: u64,
    pub index: u64,
    /// The `Arc` identifies this append, which even an empty payload needs: its index may be overwritten while it is written.
    pub payload: Arc<Bytes>,
}

impl FlatRecord {
    pub fn new(group: GroupId, record: Record) -> FlatRecord {
        let (kind, term, index, payload) = match record {
            Record::Entry { term, index, payload } => (RecordKind::Entry, term, index, payload),
            Record::HardState { payload } => (RecordKind::HardState, 0, 0, payload.into()),
            Record::TruncateSuffix { index } => (RecordKind::TruncateSuffix, 0, index, Bytes::new()),
            Record::PurgePrefix { index, term } => (RecordKind::PurgePrefix, term, index, Bytes::new()),
            Record::Checkpoint { index, term, payload } => (RecordKind::Checkpoint, term, index, payload.into()),
        };
        FlatRecord { group, kind, term, index, payload: Arc::new(payload) }
    }
    /// True if this record may allow segments to be deleted.
    pub fn purges(&self) -> bool {
        matches!(self.kind, RecordKind::PurgePrefix | RecordKind::Checkpoint)
    }
    /// Its encoded size in a batch.
    pub fn bytes(&self) -> usize {
        RECORD_HEADER + self.payload.len()
    }
}

/// The location of a record, and the preceding checksum in its chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub segment: u32,
    pub offset: u32,
    pub bytes: u32,
    pub previous: u32,
}

/// The first bytes of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BatchHeader {
    /// The previous batch's sequence plus one.
    pub sequence: u64,
    /// The batch that this one represents: less than `sequence` if it rewrites, and so replaces, an earlier batch.
    pub logical_sequence: u64,
    /// The checksum chain before the first record.
    pub previous: u32,
    pub count: u32,
    /// Bytes of records, without header and padding.
    pub bytes: u32,
}

impl BatchHeader {
    pub fn write(&self, log: u64, out: &mut [u8]) {
        out[0..4].copy_from_slice(&BATCH_MAGIC);
        out[8..16].copy_from_slice(&self.sequence.to_le_bytes());
        out[16..24].copy_from_slice(&self.logical_sequence.to_le_bytes());
        out[24..28].copy_from_slice(&self.previous.to_le_bytes());
        out[28..32].copy_from_slice(&self.count.to_le_bytes());
        out[32..36].copy_from_slice(&self.bytes.to_le_bytes());
        out[36..40].fill(0);
        let crc = header_crc(log, &out[8..BATCH_HEADER]);
        out[4..8].copy_from_slice(&crc.to_le_bytes());
    }
    /// Decodes the header at the front of `bytes`, if it is valid for this log.
    pub fn read(log: u64, bytes: &[u8]) -> Option<BatchHeader> {
        let bytes = bytes.get(..BATCH_HEADER)?;
        if bytes[0..4] != BATCH_MAGIC || u32_at(bytes, 4) != header_crc(log, &bytes[8..]) {
            return None;
        }
        Some(BatchHeader {
            sequence: u64_at(bytes, 8),
            logical_sequence: u64_at(bytes, 16),
            previous: u32_at(bytes, 24),
            count: u32_at(bytes, 28),
            bytes: u32_at(bytes, 32),
        })
    }
    /// Bytes of the whole batch, padding included.
    pub fn span(&self) -> usize {
        (BATCH_HEADER + self.bytes as usize).next_multiple_of(BLOCK)
    }
}

// The checksum includes the log's random id, so that no payload can be mistaken for a header.
fn header_crc(log: u64, bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&log.to_le_bytes()), bytes)
}

/// Assembles batches in a reused buffer.
pub(super) struct BatchWriter {
    buffer: Vec<u8>,
    count: u32,
    previous: u32,
    chain: u32,
}

impl BatchWriter {
    pub fn new() -> BatchWriter {
        BatchWriter { buffer: Vec::new(), count: 0, previous: 0, chain: 0 }
    }
    pub fn begin(&mut self, chain: u32) {
        self.buffer.clear();
        self.buffer.resize(BATCH_HEADER, 0);
        self.count = 0;
        self.previous = chain;
        self.chain = chain;
    }
    /// Appends a record and returns its location in the batch: (offset, bytes, preceding checksum).
    pub fn push(&mut self, item: &FlatRecord) -> (usize, usize, u32) {
        let start = self.buffer.len();
        let previous = self.chain;
        let payload_bytes = u32::try_from(item.payload.len()).expect("the queue's bound is below 4 GiB");
        self.buffer.extend_from_slice(&payload_bytes.to_le_bytes());
        self.buffer.extend_from_slice(&[0; 4]);
        self.buffer.extend_from_slice(&item.group.0.to_le_bytes());
        self.buffer.push(item.kind as u8);
        self.buffer.extend_from_slice(&item.term.to_le_bytes());
        self.buffer.extend_from_slice(&item.index.to_le_bytes());
        self.buffer.extend_from_slice(&item.payload);
        self.chain = record_crc(previous, &self.buffer[start..]);
        self.buffer[start + 4..start + 8].copy_from_slice(&self.chain.to_le_bytes());
        self.count += 1;
        (start, self.buffer.len() - start, previous)
    }
    /// Bytes that the finished batch will have.
    pub fn span(&self) -> usize {
        self.buffer.len().next_multiple_of(BLOCK)
    }
    /// Completes the batch and returns its bytes and the chain after it.
    pub fn finish(&mut self, log: u64, sequence: u64, logical_sequence: u64) -> (&[u8], u32) {
        let header = BatchHeader {
            sequence,
            logical_sequence,
            previous: self.previous,
            count: self.count,
            bytes: u32::try_from(self.buffer.len() - BATCH_HEADER).expect("the queue's bound is below 4 GiB"),
        };
        header.write(log, &mut self.buffer[..BATCH_HEADER]);
        let span = self.span();
        self.buffer.resize(span, 0);
        (&self.buffer, self.chain)
    }
}

fn record_crc(previous: u32, record: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c_append(previous, &record[..4]), &record[8..])
}

/// A record decoded from a buffer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DecodedRecord {
    pub group: GroupId,
    pub kind: RecordKind,
    pub term: u64,
    pub index: u64,
    /// The record's range in that buffer.
    pub span: Range<usize>,
    pub previous: u32,
}

impl DecodedRecord {
    /// Reads the record that begins at `start` and is chained to `previous`.
    pub fn read(bytes: &[u8], start: usize, previous: u32) -> Option<(DecodedRecord, u32)> {
        let header = bytes.get(start..start.checked_add(RECORD_HEADER)?)?;
        let end = (start + RECORD_HEADER).checked_add(u32_at(header, 0) as usize)?;
        let record = bytes.get(start..end)?;
        let chain = record_crc(previous, record);
        if chain != u32_at(header, 4) && !mutant("log-checksum-not-verified") {
            return None;
        }
        let found = DecodedRecord {
            group: GroupId(u32_at(header, 8)),
            kind: RecordKind::from_tag(header[12])?,
            term: u64_at(header, 13),
            index: u64_at(header, 21),
            span: start..end,
            previous,
        };
        Some((found, chain))
    }
    pub fn payload<'a>(&self, bytes: &'a [u8]) -> &'a [u8] {
        &bytes[self.span.start + RECORD_HEADER..self.span.end]
    }
}

/// Reads all records of the batch at `start`; `None` if any byte is damaged.
pub(super) fn read_batch(bytes: &[u8], start: usize, header: &BatchHeader) -> Option<(Vec<DecodedRecord>, u32)> {
    let records_end = start.checked_add(BATCH_HEADER)?.checked_add(header.bytes as usize)?;
    let whole = bytes.get(..records_end)?;
    let padding = bytes.get(records_end..start.checked_add(header.span())?)?;
    if !is_zero(padding) {
        return None;
    }
    let mut found = Vec::new();
    let (mut at, mut chain) = (start + BATCH_HEADER, header.previous);
    while at < records_end {
        let (record, next) = DecodedRecord::read(whole, at, chain)?;
        at = record.span.end;
        chain = next;
        found.push(record);
    }
    (found.len() == header.count as usize).then_some((found, chain))
}

pub(super) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

pub(super) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}
