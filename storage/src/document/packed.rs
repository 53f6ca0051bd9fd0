//! A segment as the bytes of a file: its ids, and each column with codes of one, two or four bytes.
//!
//! Invariant: the places and checksums of the parts stay in memory, and nothing is decoded unless it matches them. So
//! the bytes need no header and no validation, and only the process that wrote them can read them.

use super::column::{Column, EncodedValues, Unit, Values};
use super::segment::{IdRange, Projection, Segment};
use crate::runtime::mutant;
use crate::{DocumentId, FieldId};
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// What a reader must know about the bytes of a packed segment.
pub(crate) struct Layout {
    range: IdRange,
    rows: usize,
    ids: Part,
    columns: Box<[(FieldId, Part)]>,
}

#[derive(Clone, Copy)]
struct Part {
    start: u32,
    end: u32,
    checksum: u64,
}

/// The beginning of a packed column. The codes follow, and then the values.
#[derive(Serialize, Deserialize)]
struct Head {
    kind: Kind,
    code_count: u32,
}

/// As [`Values`].
#[derive(Serialize, Deserialize)]
enum Kind {
    Span(Unit, i64),
    Sorted(Unit),
    Encoded,
}

impl Segment {
    /// Its bytes, and what reads them.
    pub(crate) fn pack(&self) -> (Layout, Vec<u8>) {
        let mut bytes = Vec::with_capacity(self.bytes());
        let ids = Part::append(&mut bytes, |out| self.ids().iter().for_each(|id| out.extend_from_slice(&id.0)));
        let columns = self.columns.iter().map(|(field, it)| (*field, Part::append(&mut bytes, |out| it.pack(out))));
        (Layout { range: self.range, rows: self.rows, ids, columns: columns.collect() }, bytes)
    }
}

impl Layout {
    pub fn range(&self) -> IdRange {
        self.range
    }

    pub fn rows(&self) -> usize {
        self.rows
    }

    pub fn fields(&self) -> impl Iterator<Item = FieldId> {
        self.columns.iter().map(|(field, _)| *field)
    }

    /// Its memory on the heap.
    pub fn heap_bytes(&self) -> usize {
        size_of_val(&*self.columns)
    }

    /// A segment with only the wanted parts. `read_at` fills a buffer with the bytes at an offset.
    ///
    /// # Errors
    /// Those of `read_at`; `InvalidData` if a part is not as it was written.
    pub fn unpack(
        &self,
        wanted: Projection<'_>,
        read_at: impl Fn(&mut [u8], u64) -> io::Result<()>,
    ) -> io::Result<Segment> {
        let read = |part: Part| {
            let mut bytes = vec![0; (part.end - part.start) as usize];
            read_at(&mut bytes, part.start.into())?;
            if xxh3_64(&bytes) != part.checksum && !mutant("column-file-is-not-checked") {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "its checksum does not match"));
            }
            Ok(bytes)
        };
        let ids = wanted.has_ids.then(|| read(self.ids)).transpose()?;
        let ids = ids.map(|bytes| bytes.as_chunks().0.iter().map(|id| DocumentId(*id)).collect());
        let mut columns = Vec::with_capacity(wanted.fields.len());
        for (field, part) in self.columns.iter().filter(|(field, _)| wanted.fields.contains(field)) {
            columns.push((*field, Arc::new(Column::unpack(&read(*part)?, self.rows))));
        }
        Ok(Segment { range: self.range, rows: self.rows, ids, columns })
    }
}

impl Part {
    fn append(bytes: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) -> Part {
        let start = bytes.len();
        write(bytes);
        let offset = |at: usize| u32::try_from(at).expect("a segment ends after a few megabytes");
        Part { start: offset(start), end: offset(bytes.len()), checksum: xxh3_64(&bytes[start..]) }
    }
}

impl Column {
    fn pack(&self, out: &mut Vec<u8>) {
        let kind = match self.values {
            Values::Span { unit, first, .. } => Kind::Span(unit, first),
            Values::Sorted(unit, _) => Kind::Sorted(unit),
            Values::Encoded(_) => Kind::Encoded,
        };
        let head = Head { kind, code_count: self.code_count() };
        postcard::to_extend(&head, out).expect("bytes in memory can always be encoded");
        match head.code_bytes() {
            1 => out.extend(self.codes.iter().map(|code| *code as u8)),
            2 => out.extend(self.codes.iter().flat_map(|code| (*code as u16).to_le_bytes())),
            _ => out.extend(self.codes.iter().flat_map(|code| code.to_le_bytes())),
        }
        match &self.values {
            Values::Span { .. } => {}
            Values::Sorted(_, integers) => out.extend(integers.iter().flat_map(|integer| integer.to_le_bytes())),
            Values::Encoded(values) => {
                out.extend(values.ends.iter().flat_map(|end| end.to_le_bytes()));
                out.extend_from_slice(&values.bytes);
            }
        }
    }

    fn unpack(bytes: &[u8], rows: usize) -> Column {
        let (head, rest) = postcard::take_from_bytes::<Head>(bytes).expect("the bytes are those that were packed");
        let (codes, rest) = rest.split_at(rows * head.code_bytes());
        let codes = match head.code_bytes() {
            1 => codes.iter().map(|code| u32::from(*code)).collect(),
            2 => numbers(codes, |code| u32::from(u16::from_le_bytes(code))),
            _ => numbers(codes, u32::from_le_bytes),
        };
        let count = head.code_count - 1;
        let values = match head.kind {
            Kind::Span(unit, first) => Values::Span { unit, first, count },
            Kind::Sorted(unit) => Values::Sorted(unit, numbers(rest, i64::from_le_bytes)),
            Kind::Encoded => {
                let (ends, bytes) = rest.split_at(count as usize * size_of::<u32>());
                Values::Encoded(EncodedValues { bytes: bytes.to_vec(), ends: numbers(ends, u32::from_le_bytes) })
            }
        };
        Column { codes, values }
    }
}

impl Head {
    /// Whole bytes, which the compiler unpacks in vectorised loops.
    fn code_bytes(&self) -> usize {
        match self.code_count {
            ..=0x100 => 1,
            0x101..=0x1_0000 => 2,
            _ => 4,
        }
    }
}

fn numbers<const BYTES: usize, T>(bytes: &[u8], decode: impl Fn([u8; BYTES]) -> T) -> Vec<T> {
    bytes.as_chunks().0.iter().map(|number| decode(*number)).collect()
}
