//! Sets of fields in one word: those that a write has changed, and those that a watch or a transaction has read.
//!
//! Invariant: a mask may hold too many fields, but never too few.

use super::encode::ROW_BYTES;
use super::view::{end, id};
use super::{FORMAT, HEADER_BYTES};
use crate::FieldId;

/// A set of the fields of a document. Fields whose ids differ by 64 share a bit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FieldMask(u64);

impl FieldMask {
    /// What a creation or a deletion changes, and a write whose fields are unknown.
    pub const ALL: FieldMask = FieldMask(u64::MAX);
    /// What an update changes that writes the same values again.
    pub const NONE: FieldMask = FieldMask(0);
    /// What a reader of no field depends on. Field ids begin at 1.
    pub const EXISTENCE: FieldMask = FieldMask(1);

    /// The fields in which two stored documents differ; all, if one is sealed or malformed.
    pub fn between(old: &[u8], new: &[u8]) -> FieldMask {
        differing(old, new).unwrap_or(FieldMask::ALL)
    }

    /// The same with one more field.
    pub fn with(self, field: FieldId) -> FieldMask {
        FieldMask(self.0 | 1 << (field.0 % 64))
    }

    /// Whether the two may have a field in common.
    pub fn meets(self, other: FieldMask) -> bool {
        self.0 & other.0 != 0
    }
}

/// The remaining fields of bytes that have not been validated.
struct Fields<'a> {
    rows: &'a [[u8; ROW_BYTES]],
    values: &'a [u8],
    start: usize,
}

impl<'a> Fields<'a> {
    fn of(bytes: &'a [u8]) -> Option<Fields<'a>> {
        let &[FORMAT, _, low, high, ..] = bytes else { return None };
        let count = usize::from(u16::from_le_bytes([low, high]));
        let (rows, values) = bytes.get(HEADER_BYTES..)?.split_at_checked(count * ROW_BYTES)?;
        Some(Fields { rows: rows.as_chunks().0, values, start: 0 })
    }

    fn next_id(&self) -> Option<FieldId> {
        self.rows.first().map(id)
    }

    /// Takes the encoded value of a field, which is empty unless that field comes next. `None` if it is malformed.
    fn take(&mut self, field: FieldId) -> Option<&'a [u8]> {
        let Some((row, later)) = self.rows.split_first().filter(|(row, _)| id(row) == field) else { return Some(&[]) };
        let value = self.values.get(self.start..end(row));
        self.rows = later;
        self.start = end(row);
        value
    }
}

fn differing(old: &[u8], new: &[u8]) -> Option<FieldMask> {
    let mut old = Fields::of(old)?;
    let mut new = Fields::of(new)?;
    let mut mask = FieldMask::NONE;
    while let Some(field) = old.next_id().into_iter().chain(new.next_id()).min() {
        if old.take(field)? != new.take(field)? {
            mask = mask.with(field);
        }
    }
    Some(mask)
}
