//! Edge cases of a copy: refusals, malformed chunks, bounds, and golden encodings.

use super::*;
use crate::Error;
use crate::engine::cell::Cell;
use proptest::prelude::*;

const HALF: ShardSet = ShardSet(0xFFFF_FFFF);

/// A source with all shards, and a target at the same position that holds `HALF` and begins to copy the rest.
fn copying() -> (Log, Replica, Replica) {
    let (mut log, source, runtime) = (Log::new(), Replica::new(), Runtime::seeded(1));
    (0..30).for_each(|_| log.append_random(&runtime));
    log.apply(&source.store, log.last());
    let target = Replica::restored(source.store.snapshot().export().only_shards(HALF));
    assert_eq!(target.holdings(), Holdings::only(HALF));
    target.store.assign_shards(ShardSet::ALL).unwrap();
    (log, source, target)
}

fn next_chunk(source: &Replica, target: &Replica) -> ShardChunk {
    let request = target.store.request_chunk().unwrap().unwrap();
    source.store.snapshot().export_chunk(&request, 1 << 20).unwrap().unwrap()
}

#[test]
fn a_source_that_lacks_a_shard_or_lags_refuses() {
    let (_, _source, target) = copying();
    let request = target.store.request_chunk().unwrap().unwrap();
    let answer = |source: &Replica| source.store.snapshot().export_chunk(&request, 1).unwrap();
    assert_eq!(answer(&target), Err(ShardRefusal::NotHeld(request.shards())));
    assert_eq!(answer(&Replica::new()), Err(ShardRefusal::Behind));
}

#[test]
fn a_malformed_chunk_changes_nothing() {
    let (log, source, target) = copying();
    let (chunk, before) = (next_chunk(&source, &target), target.holdings());
    let is_foreign =
        |(space, key): &&(Space, Key)| Shard::of_key(*space, key).is_some_and(|shard| HALF.contains(shard));
    let foreign = log.keys.iter().filter(|(space, _)| *space == Space::Document).find(is_foreign).unwrap().1.to_vec();
    let damages: [&dyn Fn(&mut ShardChunk); 5] = [
        &|chunk| chunk.rows.reverse(),
        &|chunk| chunk.rows[0].1[20] ^= 1,
        &|chunk| chunk.rows[0].1.truncate(5),
        &|chunk| chunk.rows[0].0.clear(),
        &|chunk| chunk.rows = vec![(foreign.clone(), chunk.rows[0].1.clone())],
    ];
    for damage in damages {
        let mut damaged = chunk.clone();
        damage(&mut damaged);
        assert!(matches!(target.store.import_chunk(&damaged), Err(Error::Corrupt { .. })));
        assert_eq!((target.holdings(), target.store.damage()), (before.clone(), None));
    }
    assert_eq!(target.store.import_chunk(&chunk).unwrap(), ChunkOutcome::Imported);
    assert_eq!(target.store.import_chunk(&chunk).unwrap(), ChunkOutcome::Stale);
}

#[test]
fn a_chunk_is_stale_when_more_was_written_meanwhile_than_is_kept() {
    let (mut log, source, target) = copying();
    target.store.rewrite(|_, skipped, _| Ok(std::mem::replace(&mut skipped.bytes_max, 500))).unwrap();
    let (chunk, runtime) = (next_chunk(&source, &target), Runtime::seeded(2));
    (0..30).for_each(|_| log.append_random(&runtime));
    [&source, &target].iter().for_each(|replica| log.apply(&replica.store, log.last()));
    assert_eq!(target.store.import_chunk(&chunk).unwrap(), ChunkOutcome::Stale);
    target.settle(ShardSet::ALL, &source.store);
    assert!(bytes_of(target.store.snapshot().export()) == bytes_of(source.store.snapshot().export()));
}

#[test]
fn a_chunk_that_outlives_a_restart_is_stale() {
    let (mut log, source, target) = copying();
    let (chunk, runtime) = (next_chunk(&source, &target), Runtime::seeded(2));
    (0..5).for_each(|_| log.append_random(&runtime));
    [&source, &target].iter().for_each(|replica| log.apply(&replica.store, log.last()));
    let target = target.reopened();
    target.store.import_chunk(&chunk).unwrap();
    target.settle(ShardSet::ALL, &source.store);
    assert!(bytes_of(target.store.snapshot().export()) == bytes_of(source.store.snapshot().export()));
}

#[test]
fn an_entry_that_is_rewritten_during_its_chunk_keeps_its_version() {
    let (mut log, source, target) = copying();
    target.store.import_chunk(&next_chunk(&source, &target)).unwrap();
    let entries = log.keys.iter().filter(|(space, _)| *space == Space::Index);
    let writes: Vec<_> =
        entries.map(|(space, key)| Mutation { space: *space, key: key.clone(), value: Some([].into()) }).collect();
    log.entries.push(writes.clone());
    log.apply(&source.store, log.last());
    let chunk = next_chunk(&source, &target);
    assert_eq!(target.store.import_chunk(&chunk).unwrap(), ChunkOutcome::TooNew(log.last()));
    log.entries.push(writes);
    [&source, &target].iter().for_each(|replica| log.apply(&replica.store, log.last()));
    assert_eq!(target.store.import_chunk(&chunk).unwrap(), ChunkOutcome::Imported);
    target.settle(ShardSet::ALL, &source.store);
    assert!(bytes_of(target.store.snapshot().export()) == bytes_of(source.store.snapshot().export()));
}

#[test]
fn a_snapshot_keeps_the_shards_that_its_store_deletes() {
    let (log, source, _target) = copying();
    let before = source.store.snapshot();
    let read = |snapshot: &crate::Snapshot| -> Vec<Vec<Option<Cell>>> {
        let get = |(space, key): &(Space, Key)| snapshot.get_many(*space, std::slice::from_ref(key), before.version());
        log.keys.iter().map(|key| get(key).unwrap()).collect()
    };
    let expected = read(&before);
    source.settle(ShardSet::EMPTY, &source.store);
    assert_eq!(read(&before), expected);
    for (((space, key), left), was) in log.keys.iter().zip(read(&source.store.snapshot())).zip(expected) {
        assert_eq!(left, if Shard::of_key(*space, key).is_none() { was } else { vec![None] }, "{space:?} {key:?}");
    }
}

#[test]
fn counts_are_unknown_while_shards_are_missing_and_exact_afterwards() {
    let (mut log, source, _target) = copying();
    let node = Replica::restored(source.store.snapshot().export());
    let counted = |store: &Store| {
        let (snapshot, all) = (store.snapshot(), everything(key::documents(DATABASE, COLLECTION)));
        snapshot.scan(Space::Document, &all, snapshot.version()).unwrap().count() as u64
    };
    node.store.snapshot().cache_count(DATABASE, COLLECTION, counted(&node.store));
    node.settle(HALF, &source.store);
    assert!(counted(&node.store) < counted(&source.store));
    node.store.snapshot().cache_count(DATABASE, COLLECTION, 1_000);
    assert_eq!(node.store.snapshot().known_count(DATABASE, COLLECTION), None);
    let runtime = Runtime::seeded(3);
    (0..10).for_each(|_| log.append_random(&runtime));
    [&source, &node].iter().for_each(|replica| log.apply(&replica.store, log.last()));
    node.settle(ShardSet::ALL, &source.store);
    assert_eq!(node.store.snapshot().known_count(DATABASE, COLLECTION), Some(counted(&source.store)));
}

#[test]
fn a_copy_from_a_store_without_early_change_rows_refuses_early_tokens() {
    let (log, source, target) = copying();
    // A release without change rows leaves no record of their coverage.
    let tables = &source.store.snapshot().engine.clone();
    let mut batch = tables.tables.batch();
    tables.tables.remove(&mut batch, Table::Meta, crate::engine::header::KEY_CHANGE_COVERAGE);
    tables.tables.commit(batch).unwrap();
    // Any change of the holdings publishes a snapshot that sees this.
    source.store.assign_shards(ShardSet::ALL - ShardSet(1)).unwrap();
    let source = Replica::restored(source.store.snapshot().export());
    let changes = |replica: &Replica| {
        replica.store.snapshot().changes((DATABASE, COLLECTION), Version(log.last() - 1), Version(log.last()), 9)
    };
    changes(&target).unwrap();
    target.settle(ShardSet::ALL, &source.store);
    assert!(matches!(changes(&target.reopened()), Err(Error::HistoryGone { .. })));
}

#[test]
fn only_a_store_that_lacks_shards_has_a_row_about_them() {
    let (_, source, target) = copying();
    let row = |replica: &Replica| {
        let snapshot = replica.store.snapshot();
        snapshot.engine.tables.get(&snapshot.view, Table::Meta, &[0, 5]).unwrap().map(|row| row.to_vec())
    };
    target.store.import_chunk(&next_chunk(&source, &target)).unwrap();
    target.store.assign_shards(ShardSet::ALL - ShardSet(1)).unwrap();
    let sets = [0xFFFF_FFFE_u64, 0xFFFF_FFFF_0000_0000, 1].map(u64::to_be_bytes).concat();
    assert_eq!(row(&target), Some([&sets[..], &[4, 0, 0], &[2, 0, 0]].concat()));
    target.settle(ShardSet::ALL, &source.store);
    source.store.assign_shards(ShardSet::ALL).unwrap();
    assert_eq!([row(&target), row(&source)], [None, None]);
}

proptest! {
    #[test]
    fn holdings_round_trip_or_are_refused(sets: [u64; 3], key: Vec<u8>, tail in prop::collection::vec(0u8..8, 0..12)) {
        let [held, copying, released] = [sets[0], sets[1] & !sets[0], sets[2] & !sets[1] & !sets[0]].map(ShardSet);
        let mut holdings = Holdings { copying, released, ..Holdings::only(held) };
        holdings.copied.key = key;
        let row = holdings.encode();
        prop_assert_eq!(Holdings::decode(&row), Some(holdings));
        let other = [&row[..24], &tail].concat();
        prop_assert!(Holdings::decode(&other).is_none_or(|decoded| decoded.encode() == other));
        prop_assert_eq!(Holdings::decode(&[&[1; 24], &row[24..]].concat()), None);
    }
}
