//! Encodes a value with postcard behind a prefix, such as the number of its format.

use serde::Serialize;

/// Returns `prefix`, followed by the encoding of `value`.
pub(crate) fn append(mut prefix: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, &mut prefix).expect("bytes in memory can always be encoded");
    prefix
}
