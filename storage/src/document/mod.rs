//! Documents: fields by id, with an offset table so that one field can be read without decoding the others.
//!
//! `[format][0][count u16][schema u32][created u64] [id u16, end u24]* [value]* [crc32c u32]`, all little-endian. Bytes
//! are validated once, on opening; later reads trust them.

mod check;
mod column;
mod encode;
mod field_mask;
mod packed;
mod patch;
mod segment;
#[cfg(test)]
mod tests;
mod view;

use crate::cipher::Sealed;
use crate::value::DEPTH_MAX;
use crate::{Error, FieldId, Result, Value, ValueRef, Version};

pub use column::Column;
pub use field_mask::FieldMask;
pub(crate) use packed::Layout;
pub use patch::SegmentPatch;
pub use segment::{IdRange, Projection, Segment, SegmentBuilder};
pub use view::{EncodedValue, FieldTable, ListRef, MapRef, RecordRef};

/// The maximum document size. Offsets have 24 bits.
pub const DOCUMENT_BYTES_MAX: usize = 16 << 20;

/// The format of a plain document; 2 is that of a sealed one. Numbers are never reused.
pub(crate) const FORMAT: u8 = 1;
pub(crate) const HEADER_BYTES: usize = 16;
pub(crate) const CHECKSUM_BYTES: usize = 4;

// Value tags. Never reused.
const TAG_NULL: u8 = 0x01;
const TAG_FALSE: u8 = 0x02;
const TAG_TRUE: u8 = 0x03;
const TAG_INT: u8 = 0x04;
const TAG_FLOAT: u8 = 0x05;
const TAG_DECIMAL: u8 = 0x06;
const TAG_STRING: u8 = 0x07;
const TAG_BYTES: u8 = 0x08;
const TAG_DATE_TIME: u8 = 0x09;
const TAG_DATE: u8 = 0x0A;
const TAG_DURATION: u8 = 0x0B;
const TAG_UUID: u8 = 0x0C;
const TAG_LIST: u8 = 0x0D;
const TAG_RECORD: u8 = 0x0E;
const TAG_MAP: u8 = 0x0F;

/// The sign bit in a decimal's scale byte.
const DECIMAL_NEGATIVE: u8 = 0x80;

/// A validated document in its stored encoding.
#[derive(Clone, Copy, Debug)]
pub struct Document<'a> {
    bytes: &'a [u8],
}

impl<'a> Document<'a> {
    /// Verifies the checksum and structure of stored bytes, so that later reads cannot fail.
    ///
    /// # Errors
    /// [`crate::Error::Corrupt`] if the checksum or the structure is invalid.
    pub fn open(bytes: &'a [u8]) -> Result<Document<'a>> {
        check::document(bytes)?;
        Ok(Document { bytes })
    }
    /// As [`Document::open`], for bytes that may be sealed. Of those, only the checksum can be verified.
    pub(crate) fn check_stored(bytes: &[u8]) -> Result<()> {
        if Sealed::document(bytes).is_some() { check::sealed(bytes) } else { check::document(bytes) }
    }
    /// Wraps bytes already validated by [`Document::open`] or produced by [`DocumentBuilder::finish`]. Reading from
    /// other bytes may panic.
    #[inline]
    pub fn trusted(bytes: &'a [u8]) -> Document<'a> {
        Document { bytes }
    }
    /// The stored bytes.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }
    /// The value of a field; null when it is absent.
    #[inline]
    pub fn field(&self, field: FieldId) -> ValueRef<'a> {
        self.table().field(field)
    }
    /// The fields that are present, in ascending order of id.
    pub fn iter(&self) -> impl Iterator<Item = (FieldId, ValueRef<'a>)> + use<'a> {
        self.table().iter()
    }
    /// The version at which it was created; `None` if that equals its cell's version.
    pub fn created(&self) -> Option<Version> {
        let created = self.bytes[8..].first_chunk().expect("a checked document has a header");
        Some(Version(u64::from_le_bytes(*created))).filter(|created| created.0 != 0)
    }
    /// Its bytes for another cell than that of version `written`, with the same version of creation.
    pub fn copied_from(&self, written: Version) -> Vec<u8> {
        let mut bytes = self.bytes.to_vec();
        if self.created().is_none() {
            let (body, checksum) = bytes.split_at_mut(self.bytes.len() - CHECKSUM_BYTES);
            body[8..HEADER_BYTES].copy_from_slice(&written.0.to_le_bytes());
            checksum.copy_from_slice(&crc32c::crc32c(body).to_le_bytes());
        }
        bytes
    }
    /// Whether stored bytes are a sealed document.
    pub(crate) fn is_sealed(bytes: &[u8]) -> bool {
        Sealed::document(bytes).is_some()
    }
    /// Its bytes with those fields of `added` that it lacks. `None` if it lacks none, or has no room for them.
    pub(crate) fn with_missing(&self, added: Document<'_>) -> Option<Vec<u8>> {
        let own = self.table();
        let mut missing = added.table().encoded_fields().filter(|(id, _)| own.encoded(*id).0.is_empty()).peekable();
        missing.peek()?;
        let mut fields = Vec::from_iter(own.encoded_fields().chain(missing));
        fields.sort_by_key(|(id, _)| *id);

        let mut out = Vec::with_capacity(self.bytes.len() + added.bytes.len());
        out.extend_from_slice(&self.bytes[..HEADER_BYTES]);
        out[2..4].copy_from_slice(&u16::try_from(fields.len()).ok()?.to_le_bytes());
        let mut end = 0;
        for (id, value) in &fields {
            end += value.0.len();
            out.extend_from_slice(&id.0.to_le_bytes());
            out.extend_from_slice(&end.to_le_bytes()[..3]);
        }
        fields.iter().for_each(|(_, value)| out.extend_from_slice(value.0));

        let checksum = crc32c::crc32c(&out);
        out.extend_from_slice(&checksum.to_le_bytes());
        (out.len() <= DOCUMENT_BYTES_MAX).then_some(out)
    }
    /// The catalog version that it was written under.
    #[inline]
    pub fn schema(&self) -> u32 {
        u32::from_le_bytes(*self.bytes[4..].first_chunk().expect("a checked document has a header"))
    }
    /// Its fields, for reading several.
    #[inline]
    pub fn table(&self) -> FieldTable<'a> {
        let count = usize::from(u16::from_le_bytes([self.bytes[2], self.bytes[3]]));
        FieldTable::of(&self.bytes[HEADER_BYTES..self.bytes.len() - CHECKSUM_BYTES], count)
    }
}

/// Writes a document.
#[derive(Clone, Debug, Default)]
pub struct DocumentBuilder {
    /// In ascending order of id, without nulls.
    fields: Vec<(FieldId, Value)>,
}

impl DocumentBuilder {
    /// An empty document.
    pub fn new() -> DocumentBuilder {
        DocumentBuilder::default()
    }
    /// An empty document with room for so many fields.
    pub fn with_capacity(fields: usize) -> DocumentBuilder {
        DocumentBuilder { fields: Vec::with_capacity(fields) }
    }
    /// Starts from the fields of an existing document.
    pub fn from_document(document: Document<'_>) -> DocumentBuilder {
        DocumentBuilder { fields: document.iter().map(|(field, value)| (field, value.to_value())).collect() }
    }
    /// Sets a field, replacing any earlier value. Null removes it.
    pub fn set(&mut self, field: FieldId, value: Value) {
        let position = match self.fields.last() {
            Some((last, _)) if *last >= field => self.fields.binary_search_by_key(&field, |(id, _)| *id),
            _ => Err(self.fields.len()),
        };
        match (position, value) {
            (Ok(position), Value::Null) => drop(self.fields.remove(position)),
            (Err(_), Value::Null) => {}
            (Ok(position), value) => self.fields[position].1 = value,
            (Err(position), value) => self.fields.insert(position, (field, value)),
        }
    }
    /// A field's value, unless it is null.
    pub fn get(&self, field: FieldId) -> Option<&Value> {
        self.fields.iter().find(|(id, _)| *id == field).map(|(_, value)| value)
    }
    /// The stored bytes, checksum included. `created` is `None` for a new document.
    ///
    /// # Errors
    /// [`Error::DocumentTooLong`] past [`DOCUMENT_BYTES_MAX`], [`Error::ValueTooDeep`] past [`DEPTH_MAX`]. Both are
    /// input errors.
    pub fn finish(self, schema: u32, created: Option<Version>) -> Result<Vec<u8>> {
        let estimate = self.fields.iter().map(|(_, value)| encode::ROW_BYTES + encode::estimated_bytes(value));
        let mut out =
            Vec::with_capacity(HEADER_BYTES + estimate.sum::<usize>().min(DOCUMENT_BYTES_MAX) + CHECKSUM_BYTES);
        out.extend_from_slice(&[FORMAT, 0, 0, 0]);
        out.extend_from_slice(&schema.to_le_bytes());
        out.extend_from_slice(&created.map_or(0, |created| created.0).to_le_bytes());
        let count = encode::fields(&self.fields, 0, &mut out)?;
        crate::meter::build(out.len());
        out[2..4].copy_from_slice(&count.to_le_bytes());
        let checksum = crc32c::crc32c(&out);
        out.extend_from_slice(&checksum.to_le_bytes());
        if out.len() > DOCUMENT_BYTES_MAX {
            return Err(Error::DocumentTooLong { limit: DOCUMENT_BYTES_MAX });
        }
        debug_assert!(Document::open(&out).is_ok(), "an encoded document is valid");
        Ok(out)
    }
}
