//! The watch table against a direct comparison of reads and writes, and its cost.

use super::*;
use futures_util::future::{join, join_all};
use vivarium_storage::runtime::{Runtime, now};
use vivarium_storage::{CollectionId, DatabaseId, FieldId, KeyRange, key};

fn table() -> Arc<WatchTable> {
    Arc::new(WatchTable::new(Version(0)))
}

fn write(version: u64, key: Key) -> WrittenKey {
    WrittenKey { version: Version(version), space: Space::Index, key, fields: FieldMask::ALL }
}

fn numbered(number: u64) -> Key {
    number.to_be_bytes().into()
}

fn reading(numbers: impl IntoIterator<Item = u64>) -> ReadSet {
    let mut reads = ReadSet::default();
    numbers.into_iter().for_each(|number| reads.key(Space::Index, &numbered(number)));
    reads
}

fn has_fired(watch: &Watch) -> bool {
    watch.probe.quiet_through().is_none()
}

/// Does the work of the applier and of the matcher.
fn commit(table: &WatchTable, written: Vec<WrittenKey>) {
    let version = written[0].version;
    table.publish(written, version);
    table.match_backlog();
}

/// More watches of the key 0 than the applier matches.
fn crowd(table: &Arc<WatchTable>) -> Vec<Watch> {
    (0..100).map(|_| table.clone().watch(reading([0]), Version(0))).collect()
}

#[test]
fn a_watch_fires_exactly_when_a_later_commit_writes_what_it_read() {
    let (table, runtime) = (table(), Runtime::seeded(1));
    let below = |bound: usize| runtime.random() as usize % bound;
    // Keys that differ before, at and after the truncation, and in trailing zeros.
    let key = || -> Key {
        let stem = vec![7; [1, 36, 37, 60][below(4)]];
        stem.into_iter().chain((0..below(4)).map(|_| [0, 7, 255][below(3)])).collect()
    };
    let space = || [Space::Index, Space::KeyValue][below(2)];
    let (mut log, mut watches) = (Vec::new(), Vec::new());
    for version in 4..2_000 {
        let (read_space, read, range) = (space(), key(), KeyRange { start: key(), end: key() });
        let mut reads = ReadSet::default();
        reads.key(read_space, &read);
        reads.range(read_space, range.clone());
        // A snapshot is published before its writes are, so `since` may be ahead of the table.
        let since = version - below(4) as u64;
        let concerns = move |space, key: &Key| space == read_space && (*key == read || range.covers(key));
        watches.push((table.clone().watch(reads, Version(since)), since, concerns));
        let written = WrittenKey { space: space(), ..write(version, key()) };
        log.push((version, written.space, written.key.clone()));
        commit(&table, vec![written]);
        watches.retain(|(watch, since, concerns)| {
            let mut later = log.iter().rev().take_while(|(version, ..)| version > since);
            let expected = later.any(|(_, space, key)| concerns(*space, key));
            assert_eq!(has_fired(watch), expected, "at {version} since {since}");
            !expected && below(50) > 0
        });
        assert_eq!(table.count(), watches.len());
    }
}

#[test]
#[cfg(all(not(madsim), debug_assertions))]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in ["watch-misses-commit-before-register", "ranges-not-watched", "watched-range-end-truncated"] {
        let test = "watch::tests::a_watch_fires_exactly_when_a_later_commit_writes_what_it_read";
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
    }
}

#[test]
fn a_watch_from_before_the_recent_writes_fires_at_once() {
    let table = table();
    commit(&table, (0..50_000).map(|number| write(1, numbered(number))).collect());
    assert!(table.state().recent_bytes <= RECENT_BYTES_MAX);
    assert!(has_fired(&table.clone().watch(reading([0]), Version(0))));
    assert!(!has_fired(&table.watch(reading([0]), Version(1))));
}

#[tokio::test]
async fn the_matcher_wakes_a_crowd_in_place_of_the_applier() {
    let table = table();
    let mut watches = crowd(&table);
    let other = table.clone().watch(reading([1]), Version(0));
    table.publish(vec![write(1, numbered(0))], Version(1));
    watches.push(table.clone().watch(reading([0]), Version(0)));
    assert!(watches.iter().all(|watch| watch.probe.quiet_through() == Some(Version(0))));
    let woken = async {
        table.wake_matcher();
        join_all(watches.into_iter().map(Watch::fired)).await;
        assert_eq!(other.probe.quiet_through(), Some(Version(1)));
        table.close();
    };
    join(woken, table.clone().run_matcher()).await;
    assert!(has_fired(&other));
}

#[test]
fn a_backlog_that_overflows_fires_all_watches() {
    let table = table();
    let watches = crowd(&table);
    for version in 1..=17 {
        table.publish(vec![write(version, vec![9; 1 << 20].into())], Version(version));
    }
    assert!(table.recent_bytes() < 2 << 20 && !watches.iter().any(has_fired));
    assert_eq!(table.recent_links(&KeyRange::prefix(&[8]), Version(0), Version(17)), None);
    assert!(watches.iter().all(has_fired));
    assert!(has_fired(&table.clone().watch(reading([0]), Version(15))));
    assert!(!has_fired(&table.watch(reading([0]), Version(17))));
}

#[test]
fn a_retirement_fires_the_watches_of_its_rows() {
    let table = table();
    let watch = table.clone().watch(reading([5]), Version(0));
    let prefix = vivarium_storage::engine::KeyPrefix::of(Space::Index, &numbered(5)).unwrap();
    commit(&table, vec![WrittenKey { space: Space::Meta, ..write(1, prefix.retirement_key(7)) }]);

    assert!(has_fired(&watch));
    assert!(has_fired(&table.clone().watch(reading([5]), Version(0))));
    assert!(!has_fired(&table.watch(reading([5]), Version(1))));
}

#[test]
fn an_update_fires_only_the_watches_of_its_fields() {
    let table = table();
    let database = DatabaseId(1);
    let second = FieldMask::EXISTENCE.with(FieldId(2));
    let document = |fields: &[(u16, i64)]| {
        let mut builder = vivarium_storage::DocumentBuilder::new();
        fields.iter().for_each(|(id, value)| builder.set(FieldId(*id), vivarium_storage::Value::Int(*value)));
        builder.finish(1, None).unwrap()
    };
    let old = document(&[(1, 0), (2, 0), (4, 0)]);
    let cases = [
        (1, document(&[(1, 1_000), (2, 0), (3, 0)]), false),
        (1, document(&[(1, 0), (2, 1), (4, 0)]), true),
        (1, document(&[(1, 0), (4, 0)]), true),
        (1, old[..20].to_vec(), true),
        (2, document(&[(1, 1), (2, 0), (4, 0)]), true),
    ];
    for (version, (collection, new, fires)) in (1..).zip(cases) {
        let key = key::document(database, CollectionId(collection), DocumentId([0; 16]));
        let mut reads = ReadSet::default();
        reads.key(Space::Document, &key);
        reads.watch_only(database, |collection| if collection.0 == 1 { second } else { FieldMask::ALL });
        let early = table.clone().watch(reads.clone(), Version(version - 1));
        let fields = FieldMask::between(&old, &new);
        commit(&table, vec![WrittenKey { space: Space::Document, fields, ..write(version, key) }]);
        let late = table.clone().watch(reads, Version(version - 1));
        assert_eq!([has_fired(&early), has_fired(&late)], [fires; 2], "{version}");
    }
}

#[test]
fn a_large_read_set_is_bounded_and_misses_nothing() {
    let (table, mut reads) = (table(), reading((1..=30_000).map(|number| number * 2)));
    reads.coarsen();
    assert!(reads.bytes() < 256 << 10, "{} bytes", reads.bytes());
    for (version, (number, fires)) in
        (0..).zip([(1, false), (2, true), (33_334, true), (60_000, true), (60_001, false)])
    {
        let watch = table.clone().watch(reads.clone(), Version(version));
        commit(&table, vec![write(version + 1, numbered(number))]);
        assert_eq!(has_fired(&watch), fires, "{number}");
    }
}

/// 10,000 watches of 20 keys and 3 ranges each, beside commits of 8 keys that lie between them.
#[test]
#[ignore = "a measurement"]
fn watch_costs() {
    const WATCHES: u32 = 10_000;
    const COMMITS: u32 = 50_000;
    let (table, runtime) = (table(), Runtime::seeded(1));
    let key = || -> Key { [1, runtime.random(), runtime.random()].map(u64::to_be_bytes).concat().into() };
    let reads = |_| {
        let mut reads = reading([0]);
        (0..20).for_each(|_| reads.key(Space::Index, &key()));
        (0..3).for_each(|_| reads.range(Space::Index, KeyRange::prefix(&key())));
        reads
    };
    let publish = |version| {
        let commits: Vec<Vec<_>> = (0..COMMITS).map(|_| (0..8).map(|_| write(version, key())).collect()).collect();
        let began = now();
        commits.into_iter().for_each(|written| commit(&table, written));
        let each = began.elapsed() / COMMITS;
        let percent = each.as_secs_f64() * 5_000.0 * 100.0;
        println!("commit beside {} watches: {each:?}, {percent:.1} % of a core at 5,000/s", table.count());
    };
    publish(1);
    let all: Vec<ReadSet> = (0..WATCHES).map(reads).collect();
    println!("estimated memory: {} MB", all.iter().map(ReadSet::bytes).sum::<usize>() / 1_000_000);
    let began = now();
    let watches: Vec<_> = all.into_iter().map(|reads| table.clone().watch(reads, Version(1))).collect();
    println!("registration: {:?}", began.elapsed() / WATCHES);
    publish(2);
    let began = now();
    commit(&table, vec![write(3, numbered(0))]);
    println!("commit that fires all: {:?}", began.elapsed());
    assert!(watches.iter().all(has_fired));
}
