//! Opaque cursors: a position in one order, and optionally a snapshot version. See docs/internals/format.md for the layout.

use super::order::{EnumKeys, Order};
use crate::{ApiError, Code};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use vivarium_storage::Version;

/// The first byte of a cursor. Never reused.
const FORMAT: u8 = 1;
/// The first byte of a cursor whose header is followed by a signature.
const SIGNED_FORMAT: u8 = 2;
const HEADER_BYTES: usize = 17;
/// Maximum characters in a cursor: sort keys are field values, which may be long.
const CURSOR_CHARS_MAX: usize = 128 << 10;

/// Proves that the server gave a cursor's version to this caller.
pub(crate) type Signature = [u8; 16];

/// A position in an order.
#[derive(Clone, Debug)]
pub struct Cursor {
    /// The snapshot that the next page must read, or 0.
    pub(crate) version: Version,
    pub(crate) signature: Option<Signature>,
    /// The sort key of its record.
    pub(crate) position: Vec<u8>,
    /// What follows the sort key: the statistics of a search's first page, or nothing.
    pub(crate) carried: Vec<u8>,
}

impl Cursor {
    /// Appends the text of a cursor.
    pub(crate) fn write(
        order: &Order,
        version: Version,
        signature: Option<Signature>,
        position: &[u8],
        out: &mut Vec<u8>,
    ) {
        let mut bytes = Vec::with_capacity(HEADER_BYTES + position.len());
        bytes.push(if signature.is_some() { SIGNED_FORMAT } else { FORMAT });
        bytes.extend_from_slice(&order.hash().to_be_bytes());
        bytes.extend_from_slice(&version.0.to_be_bytes());
        bytes.extend(signature.iter().flatten());
        let stored = order.has_ranks().then(|| order.with_enums_as(position, EnumKeys::Numbers)).flatten();
        bytes.extend_from_slice(stored.as_deref().unwrap_or(position));
        let start = out.len();
        out.resize(start + bytes.len().div_ceil(3) * 4, 0);
        let written =
            URL_SAFE_NO_PAD.encode_slice(&bytes, &mut out[start..]).expect("four characters hold three bytes");
        out.truncate(start + written);
    }

    /// Parses a cursor that belongs to `order`.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if it is malformed or belongs to another order.
    pub(crate) fn parse(order: &Order, text: &str) -> Result<Cursor, ApiError> {
        let invalid = |message: &str| ApiError::new(Code::InvalidCursor, message);
        if text.len() > CURSOR_CHARS_MAX {
            return Err(invalid("This is not a cursor of this server: use one returned with a page."));
        }
        let bytes = URL_SAFE_NO_PAD.decode(text).unwrap_or_default();
        let (Some(&(FORMAT | SIGNED_FORMAT)), Some(header)) = (bytes.first(), bytes.first_chunk::<HEADER_BYTES>())
        else {
            return Err(invalid("This is not a cursor of this server: use one returned with a page."));
        };
        let number = |at: usize| u64::from_be_bytes(*header[at..].first_chunk().expect("a header has 17 bytes"));
        if number(1) != order.hash() {
            return Err(invalid("The cursor belongs to another orderBy or search: start again from the first page."));
        }
        let (signature, mut position) = match bytes[HEADER_BYTES..].split_first_chunk() {
            Some((signature, position)) if header[0] == SIGNED_FORMAT => (Some(*signature), position.to_vec()),
            _ => (None, bytes[HEADER_BYTES..].to_vec()),
        };
        let Some(length) = order.key_length(&position).filter(|length| order.is_of_search || *length == position.len())
        else {
            return Err(invalid("The cursor is malformed: start again from the first page."));
        };
        let carried = position.split_off(length);
        let position = if order.has_ranks() { order.with_enums_as(&position, EnumKeys::Ranks) } else { Some(position) };
        let position = position.ok_or_else(|| {
            invalid("The cursor is at an enum value that was removed: start again from the first page.")
        })?;
        Ok(Cursor { version: Version(number(9)), signature, position, carried })
    }
}
