//! Decodes a checkpoint stream. Each chunk is fully validated before it changes any state.
//!
//! Invariant: the accepted chunks are a gapless prefix of one stream, with ascending keys in each table.

use super::fjall::Table;
use super::header::{FORMAT_MAX, FORMAT_MIN, decode_position};
use super::{Position, Space};
use crate::{Error, Result, Version};
use std::path::{Path, PathBuf};

/// The maximum accepted chunk size: the last row may exceed the usual size by one maximum-size document.
const CHUNK_BYTES_MAX: usize = 32 << 20;
/// `[bytes u32][crc32c u32][number u32][kind u8]`
pub(super) const HEADER: usize = 13;
pub(super) const KIND_BEGIN: u8 = 1;
pub(super) const KIND_ROWS: u8 = 2;
pub(super) const KIND_END: u8 = 3;
/// Bytes of a cell before its value.
const VERSION: usize = 8;

pub(super) type Row = (Vec<u8>, Vec<u8>);

/// Validates the chunks of an [`super::Export`] in sequence.
pub struct Chunks {
    /// The source path, for error messages.
    place: PathBuf,
    number: u32,
    chain: u32,
    count: u64,
    position: Option<Position>,
    ended: bool,
    last_key: Option<(u8, Vec<u8>)>,
}

/// A decoded chunk.
pub enum Chunk {
    /// The first chunk.
    Begin {
        /// The stream's log position.
        position: Position,
        /// The oldest version that can be read.
        watermark: Version,
    },
    /// Rows of one table.
    Rows(TableRows),
    /// The last chunk: the stream is complete.
    End,
}

/// Rows of one table, in the order of their keys.
pub struct TableRows {
    pub(super) table: Table,
    pub(super) rows: Vec<Row>,
}

impl TableRows {
    /// The space whose newest cells these are; `None` for history.
    pub fn newest(&self) -> Option<Space> {
        Space::of_newest(self.table)
    }
    /// The version of each of [`TableRows::cells`].
    pub fn versions(&self) -> impl Iterator<Item = Version> {
        self.rows.iter().map(|(_, cell)| Version(cell.first_chunk().copied().map_or(0, u64::from_be_bytes)))
    }
    /// Keys and values, without versions.
    pub fn cells(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.rows.iter().map(|(key, cell)| (&key[..], cell.get(VERSION..).unwrap_or_default()))
    }
}

impl Chunks {
    /// A decoder at the start of a stream. Errors name `place`.
    pub fn new(place: &Path) -> Chunks {
        Chunks { place: place.into(), number: 0, chain: 0, count: 0, position: None, ended: false, last_key: None }
    }
    /// The number of the next expected chunk.
    pub fn next_number(&self) -> u32 {
        self.number
    }
    /// The stream's log position, known after the first chunk.
    pub fn position(&self) -> Option<Position> {
        self.position
    }
    /// True once the last chunk has been accepted.
    pub fn is_complete(&self) -> bool {
        self.ended
    }
    /// Validates and decodes the next chunk.
    ///
    /// # Errors
    /// [`Error::Corrupt`] for a damaged or out-of-order chunk: nothing has changed, and the caller may retry with the
    /// correct one. [`Error::Foreign`] for a stream of another release.
    pub fn take(&mut self, chunk: &[u8]) -> Result<Chunk> {
        let taken = self.check(chunk)?;
        match &taken {
            Chunk::Begin { position, .. } => self.position = Some(*position),
            Chunk::Rows(TableRows { table, rows }) => {
                self.count += rows.len() as u64;
                self.last_key = rows.last().map(|(key, _)| (table.tag(), key.clone()));
            }
            Chunk::End => self.ended = true,
        }
        self.chain = number(chunk, 4);
        self.number += 1;
        Ok(taken)
    }
    pub(super) fn corrupt(&self, detail: &str) -> Error {
        let detail = format!("chunk {}: {detail}", self.number);
        Error::Corrupt { what: "checkpoint", path: self.place.clone(), detail }
    }
    /// Decodes a chunk if it is intact and next in sequence.
    fn check(&self, chunk: &[u8]) -> Result<Chunk> {
        let whole = chunk.len() >= HEADER && chunk.len() <= CHUNK_BYTES_MAX && number(chunk, 0) as usize == chunk.len();
        if !whole || number(chunk, 4) != chunk_crc(self.chain, chunk) {
            return Err(self.corrupt("fails its checksum"));
        }
        if self.ended {
            return Err(self.corrupt("the stream continues after its end"));
        }
        if number(chunk, 8) != self.number {
            return Err(self.corrupt("out of order"));
        }
        let body = &chunk[HEADER..];
        match chunk[12] {
            KIND_BEGIN if self.number == 0 => self.begin(body),
            KIND_ROWS if self.number > 0 => {
                let table = Table::ALL.into_iter().find(|table| body.first() == Some(&table.tag()));
                let table = table.ok_or_else(|| self.corrupt("rows of an unknown table"))?;
                Ok(Chunk::Rows(TableRows { table, rows: self.parse(table, body)? }))
            }
            KIND_END if self.number > 0 && body == self.count.to_le_bytes() => Ok(Chunk::End),
            KIND_END => Err(self.corrupt("the stream does not end with the number of its rows")),
            _ => Err(self.corrupt("the stream does not begin with a checkpoint header")),
        }
    }
    fn begin(&self, body: &[u8]) -> Result<Chunk> {
        let malformed = || self.corrupt("the stream does not begin with a checkpoint header");
        if body.len() != 4 + 24 + 8 {
            return Err(malformed());
        }
        let format = u32::from_le_bytes(body[..4].try_into().expect("four bytes"));
        if !(FORMAT_MIN..=FORMAT_MAX).contains(&format) {
            let detail = format!("checkpoint format {format}, this release reads {FORMAT_MAX}");
            return Err(Error::Foreign { path: self.place.clone(), detail });
        }
        let position = decode_position(&body[4..28]).ok_or_else(malformed)?;
        let watermark = u64::from_be_bytes(body[28..36].try_into().expect("eight bytes"));
        Ok(Chunk::Begin { position, watermark: Version(watermark) })
    }
    fn parse(&self, table: Table, body: &[u8]) -> Result<Vec<Row>> {
        let (mut rows, mut rest) = (Vec::new(), &body[1..]);
        let mut last = self.last_key.as_ref().map(|(tag, key)| (*tag, &key[..]));
        while !rest.is_empty() {
            let (key, value, after) = split_row(rest).ok_or_else(|| self.corrupt("a row is truncated"))?;
            if last.is_some_and(|last| (table.tag(), key) <= last) {
                return Err(self.corrupt("its keys do not ascend"));
            }
            last = Some((table.tag(), key));
            rows.push((key.to_vec(), value.to_vec()));
            rest = after;
        }
        Ok(rows)
    }
}

/// A chunk's checksum, chained to the previous one.
pub(super) fn chunk_crc(previous: u32, chunk: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c_append(previous, &chunk[..4]), &chunk[8..])
}

/// The first row's key and value, and the remaining bytes.
fn split_row(rows: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let header = rows.get(..6)?;
    let key_bytes = u16::from_le_bytes([header[0], header[1]]) as usize;
    let value_bytes = number(header, 2) as usize;
    let value_at = 6 + key_bytes;
    let end = value_at.checked_add(value_bytes)?;
    Some((rows.get(6..value_at)?, rows.get(value_at..end)?, &rows[end..]))
}

fn number(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}
