//! Replicas that are ahead of their reader: pairs as of its version, and exports that are gathered from several stores.

use super::*;
use crate::engine::REQUIRED_LEVEL_KEY;
use crate::{Cell, Error, Snapshot};
use std::sync::Arc;

/// A log whose stores keep the history of pairs.
fn sharded_log() -> Log {
    let mut log = Log::new();
    log.entries[0].push(Mutation { space: Space::Meta, key: REQUIRED_LEVEL_KEY.into(), value: Some([1, 4].into()) });
    log
}

fn pairs(reader: &ShardReader<'_>, reverse: bool) -> crate::Result<Vec<(crate::engine::Bytes, Cell)>> {
    let scan = Scan { reverse, ..everything(KeyRange::prefix(&[0, 0, 0, 1])) };
    Ok(reader.scan(Space::KeyValue, &scan, usize::MAX)?.rows)
}

#[test]
fn pairs_are_read_as_of_an_earlier_version_until_the_store_reopens() {
    let (runtime, mut log, replica) = (Runtime::seeded(1), sharded_log(), Replica::new());
    let mut snapshots: Vec<Arc<Snapshot>> = Vec::new();
    for _ in 0..HISTORY {
        log.apply(&replica.store, log.last());
        snapshots.push(replica.store.snapshot());
        log.append_random(&runtime);
    }
    let keys: Vec<Key> = log.keys.iter().filter(|key| key.0 == Space::KeyValue).map(|key| key.1.clone()).collect();
    let newest = replica.store.snapshot();
    for then in snapshots {
        let [then, now] = [&then, &newest].map(|snapshot| snapshot.read_shards(ShardSet::ALL, then.version()).unwrap());
        assert_eq!(now.get_many(Space::KeyValue, &keys).unwrap(), then.get_many(Space::KeyValue, &keys).unwrap());
        for reverse in [false, true] {
            assert_eq!(pairs(&now, reverse).unwrap(), pairs(&then, reverse).unwrap());
        }
    }
    drop(newest);
    let replica = replica.reopened();
    let snapshot = replica.store.snapshot();
    let gone = pairs(&snapshot.read_shards(ShardSet::ALL, Version(HISTORY - 1)).unwrap(), false);
    assert!(matches!(gone, Err(Error::HistoryGone { .. })), "{gone:?}");
    assert!(!pairs(&snapshot.read_shards(ShardSet::ALL, Version(HISTORY)).unwrap(), false).unwrap().is_empty());
}

#[test]
fn a_store_without_a_history_of_pairs_refuses_their_earlier_versions() {
    let (runtime, mut log, replica) = (Runtime::seeded(1), sharded_log(), Replica::new());
    replica.store.disable_pair_history();
    log.apply(&replica.store, log.last());
    let first = replica.store.position().version;
    for _ in 1..HISTORY {
        log.append_random(&runtime);
        log.apply(&replica.store, log.last());
    }

    assert_eq!(replica.store.memory().pair_history, 0);
    let snapshot = replica.store.snapshot();
    let gone = pairs(&snapshot.read_shards(ShardSet::ALL, first).unwrap(), false);
    assert!(matches!(gone, Err(Error::HistoryGone { .. })), "{gone:?}");
    assert!(!pairs(&snapshot.read_shards(ShardSet::ALL, snapshot.version()).unwrap(), false).unwrap().is_empty());
}

#[test]
fn a_gathered_export_equals_that_of_a_store_with_all_shards() {
    for seed in 0..4 {
        let (runtime, mut log, whole) = (Runtime::seeded(seed), sharded_log(), Replica::new());
        let own = [ShardSet(runtime.random()), ShardSet::EMPTY][seed as usize % 2];
        let first = ShardSet(runtime.random()) - own;
        let parts = [own, first, ShardSet::ALL - own - first];
        let stores = parts.map(|part| {
            let replica = Replica::new();
            log.apply(&replica.store, 1);
            // The others have more shards than they are asked for.
            replica.settle(if part == own { own } else { part | ShardSet(runtime.random()) }, &whole.store);
            replica
        });
        (0..40).for_each(|_| log.append_random(&runtime));
        let at = log.last();
        [&whole, &stores[0]].into_iter().for_each(|replica| log.apply(&replica.store, at));
        (0..5).for_each(|_| log.append_random(&runtime));
        let pin = |nth: usize| {
            log.apply(&stores[nth].store, log.last());
            stores[nth].store.snapshot().pin_shards(parts[nth], Version(at)).unwrap().unwrap()
        };
        let (pins, mut chunks) = ([pin(1), pin(2)], Vec::new());
        let mut export = GatheringExport::new(stores[0].store.snapshot().export_newest());
        while !export.is_over() {
            let pages = export.wanted().map(|cursor| pins.iter().map(|pin| pin.page(&cursor).unwrap()).collect());
            chunks.extend(export.step(pages.unwrap_or_default()).unwrap());
        }
        assert!(chunks == bytes_of(whole.store.snapshot().export_newest()), "seed {seed}");
    }
}

#[test]
fn a_scan_of_the_past_finds_its_row_in_a_long_history() {
    let (replica, keys) = (Replica::new(), [1, 2, 3].map(|number| entry(UNIQUE, &[Value::Int(number)], None)));
    for version in 1..=200_u64 {
        // The middle key is written by every commit, and is absent after every tenth.
        let written = if version == 1 { &keys[..] } else { &keys[1..2] };
        let value = (version % 10 != 0).then(|| version.to_be_bytes().into());
        let write = |key: &Key| Mutation { space: Space::Index, key: key.clone(), value: value.clone() };
        let position = Position { index: version, term: 1, version: Version(version) };
        replica.store.apply(&[Apply { position, mutations: &written.iter().map(write).collect::<Vec<_>>() }]).unwrap();
    }
    let snapshot = replica.store.snapshot();
    for (at, reverse) in (1..200).flat_map(|at| [(at, false), (at, true)]) {
        let scan = Scan { reverse, ..everything(KeyRange::prefix(&key::index(DATABASE, UNIQUE))) };
        let rows = snapshot.scan(Space::Index, &scan, Version(at)).unwrap();
        let versions: Vec<u64> = rows.map(|row| row.unwrap().1.version.0).collect();
        assert_eq!(versions, if at % 10 == 0 { vec![1, 1] } else { vec![1, at, 1] }, "at {at}");
    }
}

#[test]
fn a_page_ends_among_deleted_rows_and_among_history() {
    const KEYS: i64 = 1_000;
    let (replica, name) = (Replica::new(), |number| entry(UNIQUE, &[Value::Int(number)], None));
    let commit = |version: u64, numbers: &mut dyn Iterator<Item = i64>, value: Option<&[u8]>| {
        let write = |number| Mutation { space: Space::Index, key: name(number), value: value.map(Into::into) };
        let position = Position { index: version, term: 1, version: Version(version) };
        replica.store.apply(&[Apply { position, mutations: &numbers.map(write).collect::<Vec<_>>() }]).unwrap();
    };
    commit(1, &mut (0..KEYS).step_by(100), Some(b"old"));
    commit(2, &mut (0..KEYS).filter(|number| number % 100 != 0), Some(b"new"));
    commit(3, &mut (0..KEYS).filter(|number| number % 100 != 0), None);
    let snapshot = replica.store.snapshot();
    // At the newest version there are only tombstones to skip; at the first there is history too.
    for (at, reverse) in [(1, false), (1, true), (3, false), (3, true)] {
        let all = Scan { reverse, ..everything(KeyRange::prefix(&key::index(DATABASE, UNIQUE))) };
        let reader = snapshot.read_shards(ShardSet::ALL, Version(at)).unwrap();
        let (mut rest, mut rows, mut pages) = (Some(all.clone()), Vec::new(), 0);
        while let Some(scan) = rest {
            let page = reader.scan(Space::Index, &scan, 6_400).unwrap();
            rows.extend(page.rows);
            (rest, pages) = (page.rest, pages + 1);
        }
        let expected = snapshot.scan(Space::Index, &all, Version(at)).unwrap().map(Result::unwrap);
        assert_eq!((rows.len(), &rows), (10, &expected.collect::<Vec<_>>()));
        assert!((8..=40).contains(&pages), "{pages} pages at {at}, reverse: {reverse}");
    }
}

#[test]
fn a_retained_index_that_is_one_gap_is_read_below_the_watermark() {
    let replica = Replica::new();
    let commit = |version: u64, mutations: &[Mutation]| {
        let position = Position { index: version, term: 1, version: Version(version) };
        replica.store.apply(&[Apply { position, mutations }]).unwrap();
    };
    let entries = |value: Option<&[u8]>| -> Vec<Mutation> {
        let name = |number| entry(UNIQUE, &[Value::Int(number)], None);
        (0..100)
            .map(|number| Mutation { space: Space::Index, key: name(number), value: value.map(Into::into) })
            .collect()
    };
    let retention = Retention { retain_micros: 1_000, indexes: vec![UNIQUE] }.encode(None).unwrap();
    commit(
        1,
        &[Mutation { space: Space::Meta, key: Retention::key(DATABASE, COLLECTION), value: Some(retention.into()) }],
    );
    commit(2, &entries(Some(b"old")));
    commit(3, &entries(None));
    replica.store.set_watermark(Version(4));
    commit(4, &[]);
    let (snapshot, all) = (replica.store.snapshot(), everything(KeyRange::prefix(&key::index(DATABASE, UNIQUE))));
    for (at, rows) in [(2, 100), (3, 0)] {
        let reader = snapshot.read_shards(ShardSet::ALL, Version(at)).unwrap();
        assert_eq!(reader.scan(Space::Index, &all, usize::MAX).unwrap().rows.len(), rows, "at {at}");
    }
}

#[test]
fn a_set_of_shards_reads_as_ranges() {
    let texts = [0, 0b1000, 0b1011_0111, u64::MAX].map(|bits| ShardSet(bits).to_string());
    assert_eq!(texts, ["no shard", "shard 3", "shards 0-2, 4-5, 7", "shards 0-63"]);
}
