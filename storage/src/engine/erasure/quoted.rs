//! The records whose values a stored answer may contain. Their list follows the answer, which stays opaque.

use crate::{DatabaseId, DocumentId, MetaKind};
use std::collections::BTreeSet;

/// The first byte of the keys of idempotency records in the meta space.
pub const OUTCOME_PREFIX: u8 = MetaKind::Outcome as u8;
/// The bytes of such a record before its answer. They outlast an erasure, so that a retry still writes nothing.
pub const OUTCOME_HEADER_BYTES: usize = 17;
/// Ends the list. No text has these bytes.
const MAGIC: &[u8] = b"\xffquoted\xff";
/// A longer list is not worth its space.
const RECORDS_MAX: usize = 1_000;

/// What an answer shows of one database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Quoted {
    /// Values of these records.
    Records(BTreeSet<DocumentId>),
    /// Values of unknown records: any erasure removes the answer.
    Any,
}

impl Quoted {
    /// An answer without values.
    pub const NOTHING: Quoted = Quoted::Records(BTreeSet::new());

    /// Adds a record.
    #[inline]
    pub fn add(&mut self, id: DocumentId) {
        if let Quoted::Records(ids) = self
            && ids.insert(id)
            && ids.len() > RECORDS_MAX
        {
            *self = Quoted::Any;
        }
    }

    /// Appends `[id]*[ids u32][database u32][magic]` to an answer that quotes anything.
    pub fn append(&self, database: DatabaseId, answer: &mut Vec<u8>) {
        let ids = match self {
            Quoted::Records(ids) if ids.is_empty() => return,
            Quoted::Records(ids) => ids,
            Quoted::Any => &BTreeSet::new(),
        };
        answer.extend(ids.iter().flat_map(|id| id.0));
        answer.extend([ids.len() as u32, database.0].into_iter().flat_map(u32::to_le_bytes));
        answer.extend_from_slice(MAGIC);
    }

    /// Removes what [`Quoted::append`] has added.
    pub fn strip(answer: &mut Vec<u8>) {
        if let Some((bytes, ..)) = split(answer) {
            answer.truncate(bytes);
        }
    }
}

/// The length of the answer itself, its database and its ids; none for [`Quoted::Any`].
pub(super) fn split(stored: &[u8]) -> Option<(usize, DatabaseId, &[[u8; 16]])> {
    let (rest, database) = stored.strip_suffix(MAGIC)?.split_last_chunk()?;
    let (rest, count) = rest.split_last_chunk()?;
    let bytes = rest.len().checked_sub((u32::from_le_bytes(*count) as usize).checked_mul(size_of::<DocumentId>())?)?;
    Some((bytes, DatabaseId(u32::from_le_bytes(*database)), rest[bytes..].as_chunks().0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_is_stable() {
        let list = |records: u128| {
            let (mut quoted, mut answer) = (Quoted::NOTHING, b"yes".to_vec());
            (0..records).for_each(|nth| quoted.add(DocumentId(nth.to_be_bytes())));
            quoted.append(DatabaseId(2), &mut answer);
            let list = answer[3..].to_vec();
            Quoted::strip(&mut answer);
            assert_eq!(answer, b"yes");
            list
        };
        assert_eq!(list(0), b"");
        assert_eq!(list(1), [&[0; 16][..], b"\x01\0\0\0\x02\0\0\0\xffquoted\xff"].concat());
        assert_eq!(list(1_001), b"\0\0\0\0\x02\0\0\0\xffquoted\xff");
    }
}
