//! Homes: rows that belong together share a shard, typical keys spread evenly, and the function never changes.

use super::*;
use crate::value::sample;
use proptest::prelude::*;

fn shard(space: Space, key: &[u8]) -> Shard {
    Shard::of_key(space, key).unwrap()
}

fn direction() -> impl Strategy<Value = Direction> {
    prop::sample::select(vec![Direction::Ascending, Direction::Descending])
}

#[test]
fn homes_are_stable() {
    let mut named = [0; 16];
    (named[6], named[14]) = (0x80, 0xA8);
    let shards = [
        shard(Space::Document, &key::document(DATABASE, COLLECTION, DocumentId([0; 16]))),
        shard(Space::Document, &key::document(DATABASE, COLLECTION, DocumentId(named))),
        shard(Space::Index, &entry(UNIQUE, &[Value::String("a".into())], None)),
        shard(Space::KeyValue, b"\0\0\0\x01123456789"),
    ];
    // The last is the check value of CRC-32C, 0xE3069283.
    assert_eq!(shards.map(Shard::number), [16, 42, 24, 0xE3 >> 2]);
}

#[test]
fn every_node_has_metadata_and_link_tombstones() {
    let tombstones = key::index(DatabaseId(0), IndexId(DATABASE.0));
    for (space, key) in [(Space::Meta, vec![1, 0, 0, 0, 1]), (Space::Index, [&tombstones[..], &[7; 20]].concat())] {
        assert_eq!(Shard::of_key(space, &key), None);
        assert_eq!(ShardSet::of_range(space, &KeyRange::prefix(&key[..4])), ShardSet::EMPTY);
    }
    assert_eq!(ShardSet::of_range(Space::Index, &KeyRange::prefix(&[0, 0, 0])), ShardSet::ALL);
}

#[test]
fn a_row_of_the_expiry_queue_lies_with_its_pair() {
    for name in (0..100).map(|number| format!("carts\0{number}")) {
        let pair = [&[0, 0, 0, 1], name.as_bytes()].concat();
        let queued = [&[0, 0, 0, 1, 0], &258_i64.to_be_bytes()[..], name.as_bytes()].concat();
        assert_eq!(shard(Space::KeyValue, &queued), shard(Space::KeyValue, &pair));
    }
}

#[test]
fn typical_keys_spread_evenly() {
    const EACH: i64 = 200;
    let runtime = Runtime::frozen_at(1_800_000_000_000_000, 1);
    let text = |text: String| Value::String(text);
    let kinds: [&dyn Fn(i64) -> (Space, Key); 6] = [
        &|_| (Space::Document, key::document(DATABASE, COLLECTION, runtime.document_id())),
        &|_| (Space::Index, entry(ORDINARY, &[Value::Bool(true)], Some(runtime.document_id()))),
        &|_| (Space::Index, entry(ORDINARY, &[Value::Null], Some(runtime.document_id()))),
        &|number| (Space::Index, entry(UNIQUE, &[Value::Int(number)], None)),
        &|number| (Space::Index, entry(UNIQUE, &[text(format!("{number}@a-long-domain.example.org"))], None)),
        &|number| (Space::KeyValue, format!("\0\0\0\x01carts\0user:{number}").into_bytes().into()),
    ];
    for (nth, kind) in kinds.into_iter().enumerate() {
        let mut counts = [0; Shard::COUNT];
        for (space, key) in (0..EACH * Shard::COUNT as i64).map(kind) {
            counts[usize::from(shard(space, &key).number())] += 1;
        }
        assert!(counts.iter().all(|count| (EACH * 7 / 10..EACH * 13 / 10).contains(count)), "kind {nth}: {counts:?}");
    }
}

proptest! {
    #[test]
    fn an_entry_lies_with_the_record_that_it_refers_to_or_else_with_its_own(
        parent in prop::option::of(any::<[u8; 16]>()),
        values in prop::collection::vec((sample::value(), direction()), 1..4),
        first_direction in direction(),
        own: [u8; 16],
    ) {
        let mut bytes = key::index(DATABASE, ORDINARY);
        let elements: Vec<_> = parent.map(|id| (Value::Uuid(DocumentId(id)), first_direction)).into_iter().chain(values).collect();
        elements.iter().for_each(|(value, direction)| key::encode_value(value, *direction, &mut bytes));
        key::push_id(&mut bytes, DocumentId(own));
        let children = ShardSet::of_range(Space::Index, &KeyRange::prefix(&bytes[..25]));
        if let Value::Uuid(parent) = elements[0].0 {
            prop_assert_eq!(shard(Space::Index, &bytes), Shard::of_record(parent));
            prop_assert_eq!(children, Shard::of_record(parent).into());
        } else {
            let document = key::document(DATABASE, COLLECTION, DocumentId(own));
            prop_assert_eq!(shard(Space::Index, &bytes), shard(Space::Document, &document));
            prop_assert_eq!(children, ShardSet::ALL);
        }
    }

    #[test]
    fn the_shards_of_a_range_include_those_of_its_keys(
        tails in prop::array::uniform3(prop::collection::vec(prop::sample::select(vec![0u8, 1, 0xFE, 0xFF]), 0..4)),
        head in prop::sample::select(vec![vec![0, 0, 0], [&[0, 0, 0, 1, 0, 0, 0, 1, 0x48][..], &[7; 14]].concat()]),
    ) {
        let mut keys = tails.map(|tail| [&head[..], &tail].concat());
        keys.sort();
        let [start, key, end] = keys;
        for range in [KeyRange::prefix(&start), KeyRange { start: start.into(), end: end.into() }] {
            if let Some(shard) = Shard::of_key(Space::Index, &key).filter(|_| range.covers(&key)) {
                prop_assert!(ShardSet::of_range(Space::Index, &range).contains(shard));
            }
        }
    }

    #[test]
    fn any_bytes_have_a_shard_or_none(key: Vec<u8>) {
        prop_assert!(Shard::of_key(Space::Document, &key).is_some() && Shard::of_key(Space::KeyValue, &key).is_some());
        prop_assert_eq!(Shard::of_key(Space::Index, &key).is_none(), key.starts_with(&[0; 4]));
    }
}
