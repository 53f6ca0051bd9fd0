//! Applying entries: determinism, deduplication and malformed input.

use super::command::{EncodedCommit, Write, watermark};
use super::*;
use crate::IdempotencyKey;
use proptest::prelude::*;
use vivarium_storage::engine::Scan;
use vivarium_storage::{Key, KeyRange, StoreOptions, Version};
const HOUR_MICROS: u64 = 3_600_000_000;

struct Fixture {
    _dir: tempfile::TempDir,
    machine: StateMachine,
}

fn fixture() -> Fixture {
    let dir = tempfile::TempDir::new().unwrap();
    let store = Store::open(&dir.path().join("store"), StoreOptions { workers: 0, ..StoreOptions::default() }).unwrap();
    Fixture { _dir: dir, machine: StateMachine::new(store) }
}

impl Fixture {
    fn apply(&mut self, batch: Vec<Entry>) -> Result<AppliedBatch> {
        self.machine.apply(batch)
    }

    /// Every row of the spaces that the cases write to.
    fn rows(&self) -> Vec<(Vec<u8>, Version, Vec<u8>)> {
        let snapshot = self.machine.store.snapshot();
        let mut rows = Vec::new();
        for space in [Space::Meta, Space::KeyValue] {
            let range = KeyRange { start: [1].into(), end: [255].into() };
            let scan = Scan { range, reverse: false, limit: usize::MAX };
            for row in snapshot.scan(space, &scan, snapshot.version()).unwrap() {
                let (key, cell) = row.unwrap();
                rows.push((key.to_vec(), cell.version, cell.value.to_vec()));
            }
        }
        rows
    }
}

/// Entries at 1, 2, ...: each a commit that writes its index, under an idempotency key or none.
fn entries(case: &[(Option<u8>, u8)]) -> Vec<Entry> {
    let mut version = 0;
    let mut log = Vec::new();
    for (nth, (key, hours)) in case.iter().enumerate() {
        version += 1 + u64::from(*hours) * HOUR_MICROS;
        let index = nth as u64 + 1;
        let value = index.to_le_bytes();
        let write = Write { space: Space::KeyValue, key: &[100 + key.unwrap_or(99)], value: Some(&value) };
        let key = key.map(|key| IdempotencyKey(vec![key]));
        let encoded = EncodedCommit::commit(Version(0), &[write], key.as_ref().map(|key| (key, &value[..])));
        let payload = Payload::Command(encoded.finish(Version(version)).into());
        log.push(Entry::without_waiter(index, 1, payload));
    }
    log
}

#[test]
fn a_sweep_spares_a_key_that_was_used_again() {
    for batch in [1, 4] {
        let (mut fixture, mut log) = (fixture(), entries(&[(Some(1), 0), (Some(2), 2), (Some(1), 23)]));
        let writes = [&[2, 1], &[2, 2]].map(|key| Write { space: Space::Meta, key, value: None });
        let sweep = EncodedCommit::commit(Version(0), &writes, None).finish(Version(27 * HOUR_MICROS));
        log.push(Entry::without_waiter(4, 1, Payload::Command(sweep.into())));
        while !log.is_empty() {
            fixture.apply(log.drain(..batch).collect()).unwrap();
        }
        assert_eq!(Vec::from_iter(fixture.rows().into_iter().map(|(key, ..)| key).filter(|key| key[0] == 2)), [[2, 1]]);
    }
}

#[test]
fn inserts_sweep_until_no_earlier_release_can_be_a_member() {
    for (level, kept) in [(FeatureLevel(8), &[3][..]), (FeatureLevel::PERIODIC_SWEEP, &[2, 3])] {
        for batch in [1, 2, 4] {
            let (mut fixture, mut log) = (fixture(), entries(&[(Some(1), 0), (Some(2), 25), (None, 1), (Some(3), 25)]));
            let (key, value) = (FeatureLevel::required_key(), level.encode());
            let raise = EncodedCommit::commit(
                Version(0),
                &[Write { space: Space::Meta, key: &key, value: Some(&value) }],
                None,
            );
            log[2].payload = Payload::Command(raise.finish(Version(26 * HOUR_MICROS)).into());
            while !log.is_empty() {
                fixture.apply(log.drain(..batch).collect()).unwrap();
            }
            let records = fixture.rows().into_iter().filter(|(key, ..)| key[0] == 2).map(|(key, ..)| key[1]);
            assert_eq!(Vec::from_iter(records), kept, "{level:?} in batches of {batch}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_state_is_independent_of_batch_boundaries(
        case in prop::collection::vec((prop::option::weighted(0.8, 0u8..12), 0u8..30), 1..40),
        sizes in prop::collection::vec(1usize..9, 40),
    ) {
        let (mut one_by_one, mut in_batches) = (fixture(), fixture());
        for entry in entries(&case) {
            one_by_one.apply(vec![entry]).unwrap();
        }
        let mut log = entries(&case).into_iter().peekable();
        for size in sizes {
            let batch: Vec<Entry> = log.by_ref().take(size).collect();
            if !batch.is_empty() {
                in_batches.apply(batch).unwrap();
            }
        }
        prop_assert!(log.peek().is_none());
        prop_assert_eq!(one_by_one.rows(), in_batches.rows());
        prop_assert_eq!(one_by_one.machine.store.position(), in_batches.machine.store.position());
    }

    #[test]
    fn a_duplicate_is_skipped_exactly_until_its_record_expires(
        case in prop::collection::vec((prop::option::weighted(0.9, 0u8..4), 0u8..16), 1..30),
    ) {
        let mut fixture = fixture();
        fixture.apply(entries(&case)).unwrap();
        let mut version = 0;
        let mut first: std::collections::BTreeMap<u8, (u64, u64)> = std::collections::BTreeMap::new();
        for (nth, (key, hours)) in case.iter().enumerate() {
            version += 1 + u64::from(*hours) * HOUR_MICROS;
            if let Some(key) = key
                && first.get(key).is_none_or(|(at, _)| at + 24 * HOUR_MICROS <= version)
            {
                first.insert(*key, (version, nth as u64 + 1));
            }
        }
        let snapshot = fixture.machine.store.snapshot();
        for (key, (at, index)) in first {
            let keys: [Key; 1] = [[100 + key].into()];
            let cell = snapshot.get_many(Space::KeyValue, &keys, snapshot.version()).unwrap().remove(0).unwrap();
            prop_assert_eq!((cell.version, &*cell.value), (Version(at), &index.to_le_bytes()[..]));
            if let Some(record) = idempotency::find(&snapshot, &IdempotencyKey(vec![key])).unwrap() {
                prop_assert_eq!(record.outcome, CommitOutcome { version: Version(at), answer: index.to_le_bytes().to_vec() });
            }
        }
    }
}

#[test]
fn a_watermark_moves_and_takes_no_version() {
    let mut fixture = fixture();
    fixture.apply(entries(&[(None, 0), (None, 0)])).unwrap();
    let payload = Payload::Command(watermark(Version(2), Version(2)).into());
    fixture.apply(vec![Entry::without_waiter(3, 1, payload)]).unwrap();
    let snapshot = fixture.machine.store.snapshot();
    assert_eq!((snapshot.version(), snapshot.watermark()), (Version(2), Version(2)));
    assert_eq!(fixture.machine.store.position(), Position { index: 3, term: 1, version: Version(2) });
}

#[test]
fn an_applied_configuration_is_stored() {
    let mut fixture = fixture();
    assert_eq!(stored_configuration(&fixture.machine.store.snapshot()).unwrap(), None);
    let payload = Payload::Configuration(vec![8, 1]);
    assert!(fixture.apply(vec![Entry::without_waiter(1, 1, payload)]).unwrap().membership_changed);
    let found = stored_configuration(&fixture.machine.store.snapshot()).unwrap();
    assert_eq!(found, Some(vec![8, 1]));
}

#[test]
fn a_malformed_entry_is_reported_with_its_index() {
    let mut fixture = fixture();
    let payload = Payload::Command(vec![1, 9, 0, 0, 0, 0, 0, 0, 0, 0].into());
    let error = fixture.apply(vec![Entry::without_waiter(1, 1, payload)]).unwrap_err();
    assert!(error.to_string().contains("log entry 1: a command of the unknown kind 9"), "{error}");
}
