//! The ids of imported records.

use proptest::prelude::*;
use vivarium_sql::internals::derive_id;
use vivarium_storage::DocumentId;

fn of_number(number: i64) -> DocumentId {
    derive_id("t", [Some(number.to_string().as_str())].into_iter(), Some(number))
}

#[test]
fn ids_are_on_record() {
    assert_eq!(of_number(258).to_string(), "00800000-0000-8000-8001-022c294c1e6a");
    assert_eq!(derive_id("t", [Some("a"), None].into_iter(), None).to_string(), "00855d8b-a9bb-8c1f-83b0-76b96367d3a5");
}

#[test]
fn the_parts_of_a_key_stay_apart() {
    let keys = [[Some("ab"), Some("")], [Some("a"), Some("b")], [Some("ab"), None], [None, Some("ab")]];
    let ids: std::collections::BTreeSet<_> = keys.iter().map(|key| derive_id("t", key.iter().copied(), None)).collect();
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
