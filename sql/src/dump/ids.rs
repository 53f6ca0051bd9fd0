//! The id of an imported record, derived from its table and primary key. This is a compatibility promise: the same row
//! has the same id in every run and every release.

use sha2::{Digest, Sha256};
use vivarium_storage::DocumentId;

/// A version 8 UUID that starts with a zero byte, so imported records sort before those created later. Records with a
/// single integer key sort in key order.
pub(super) fn derive<'k>(
    table: &'k str,
    key: impl Iterator<Item = Option<&'k str>>,
    number: Option<i64>,
) -> DocumentId {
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

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn of_number(number: i64) -> DocumentId {
        derive("t", [Some(number.to_string().as_str())].into_iter(), Some(number))
    }

    #[test]
    fn ids_are_on_record() {
        assert_eq!(of_number(258).to_string(), "00800000-0000-8000-8001-022c294c1e6a");
        assert_eq!(
            derive("t", [Some("a"), None].into_iter(), None).to_string(),
            "00855d8b-a9bb-8c1f-83b0-76b96367d3a5"
        );
    }

    #[test]
    fn the_parts_of_a_key_stay_apart() {
        let keys = [[Some("ab"), Some("")], [Some("a"), Some("b")], [Some("ab"), None], [None, Some("ab")]];
        let ids: std::collections::BTreeSet<_> =
            keys.iter().map(|key| derive("t", key.iter().copied(), None)).collect();
        assert_eq!(ids.len(), keys.len());
    }

    proptest! {
        #[test]
        fn ids_sort_as_their_integers(one: i64, distance in -70_000_i64..70_000, other: i64) {
            for other in [other, one.saturating_add(distance)] {
                prop_assert_eq!(of_number(one).cmp(&of_number(other)), one.cmp(&other));
            }
        }
    }
}
