//! The counts of how often indexes are read.

use vivarium_schema::internals::{INDEXES_MAX, IndexUsage};
use vivarium_storage::IndexId;

const INDEX: IndexId = IndexId(7);
const MINUTES: usize = 60;
const MINUTE_MICROS: u64 = 60_000_000;

/// The minutes, oldest first, in which an index was used.
fn minutes(uses: &IndexUsage, now: u64) -> Vec<(usize, u32)> {
    let used = uses.of(INDEX, now * MINUTE_MICROS);
    assert_eq!(used.per_minute.len(), MINUTES);
    used.per_minute.into_iter().enumerate().filter(|(_, count)| *count > 0).collect()
}

#[test]
fn uses_are_told_by_the_minute_and_for_an_hour() {
    let uses = IndexUsage::default();
    assert_eq!(uses.of(INDEX, 0).operations, 0);
    for minute in [100, 100, 103] {
        uses.note(&[INDEX, IndexId(8)], minute * MINUTE_MICROS + 5);
    }
    assert_eq!(minutes(&uses, 103), [(56, 2), (59, 1)]);
    assert_eq!(minutes(&uses, 159), [(0, 2), (3, 1)]);
    assert_eq!(minutes(&uses, 160), [(2, 1)]);
    assert_eq!(minutes(&uses, 1_000_000), []);
    let used = uses.of(INDEX, 0);
    assert_eq!((used.operations, used.last_micros), (3, Some(103 * MINUTE_MICROS + 5)));
}

#[test]
fn a_clock_that_is_set_back_empties_nothing() {
    let uses = IndexUsage::default();
    uses.note(&[INDEX], 100 * MINUTE_MICROS);
    uses.note(&[INDEX], 40 * MINUTE_MICROS);
    assert_eq!(minutes(&uses, 40), [(59, 2)]);
    assert_eq!(uses.of(INDEX, 0).last_micros, Some(100 * MINUTE_MICROS));
}

#[test]
fn no_more_are_remembered_than_there_is_room_for() {
    let uses = IndexUsage::default();
    for index in 0..=INDEXES_MAX as u32 {
        uses.note(&[IndexId(index)], u64::from(index));
    }
    let remembered = (0..=INDEXES_MAX as u32).filter(|index| uses.of(IndexId(*index), 0).operations > 0);
    assert_eq!(remembered.count(), INDEXES_MAX);
    assert_eq!(uses.of(IndexId(0), 0).operations, 0, "the one that was used longest ago made room");
    assert_eq!(uses.of(IndexId(1), 0).operations, 1);
}
