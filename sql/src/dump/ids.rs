//! The id of an imported record, derived from its table and primary key. This is a compatibility promise: the same row
//! has the same id in every run and every release.

use sha2::{Digest, Sha256};
use vivarium_storage::DocumentId;

/// A version 8 UUID that starts with a zero byte, so imported records sort before those created later. Records with a
/// single integer key sort in key order.
pub fn derive<'k>(table: &'k str, key: impl Iterator<Item = Option<&'k str>>, number: Option<i64>) -> DocumentId {
    let mut hasher = Sha256::new();
    for part in std::iter::once(Some(table)).chain(key) {
        hasher.update(part.map_or(u64::MAX, |text| text.len() as u64).to_be_bytes());
        hasher.update(part.unwrap_or_default());
    }
    let mut id: [u8; 16] = hasher.finalize()[..16].try_into().expect("sixteen bytes of thirty-two");
    if let Some(number) = number {
        let [a, b, c, d, e, f, g, h] = (number.cast_unsigned() ^ 1 << 63).to_be_bytes();
        id[1..11].copy_from_slice(&[a, b, c, d, e, 0, f, 0, g, h]);
    }
    (id[0], id[6], id[8]) = (0, 0x80 | id[6] & 0x0f, 0x80 | id[8] & 0x3f);
    DocumentId(id)
}

/// No imported record has a greater id, and no record whose id was generated here has a smaller one.
pub const IMPORTED_ID_MAX: DocumentId = {
    let mut id = [u8::MAX; 16];
    id[0] = 0;
    DocumentId(id)
};
