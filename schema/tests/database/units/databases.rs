//! The cell of a copy, and the patterns of a listing.

use vivarium_schema::internals::{CopyJob, copy_job_key, name_matches};
use vivarium_storage::DatabaseId;
use vivarium_storage::engine::HistoryHold;

#[test]
fn the_format_of_a_job_is_stable() {
    assert_eq!(*copy_job_key(DatabaseId(2)), [9, 0, 0, 0, 2, 0, 0, 0, 0, 4]);
    assert_eq!(*HistoryHold::key(DatabaseId(2)), [0x11, 0, 0, 0, 2]);
    for stage in [r#"{"Pairs":{"next":[1]}}"#, r#""Moment""#, r#"{"Records":{"part":1,"next":[]}}"#, r#""Finish""#] {
        let cell = format!(
            r#"{{"source":1,"version":2,"is_chosen":true,"is_schema_only":false,"actor":"a","restarts":0,"step":3,"stage":{stage},"copied_bytes":4,"total_bytes":5}}"#
        );
        assert_eq!(serde_json::to_string(&serde_json::from_str::<CopyJob>(&cell).unwrap()).unwrap(), cell);
    }
}

#[test]
fn a_star_stands_for_any_text_and_the_rest_for_itself() {
    for pattern in ["aba", "*", "**", "a*", "*a", "a*a", "ab*a", "*b*", "*a*a*", "aba*"] {
        assert!(name_matches(pattern, "aba"), "{pattern}");
    }
    for pattern in ["ab", "b*", "*b", "ab*ba", "*b*b*", "a*a*a"] {
        assert!(!name_matches(pattern, "aba"), "{pattern}");
    }
}
