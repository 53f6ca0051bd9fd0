//! The watch table against a direct comparison of reads and writes, and its cost.

use super::*;
use tokio::sync::oneshot::error::TryRecvError;
use vivarium_storage::KeyRange;
use vivarium_storage::runtime::{Runtime, now};

fn table() -> Arc<WatchTable> {
    Arc::new(WatchTable::new(Version(0)))
}

fn write(version: u64, key: Key) -> WrittenKey {
    WrittenKey { version: Version(version), space: Space::Index, key }
}

fn numbered(number: u64) -> Key {
    number.to_be_bytes().into()
}

fn reading(numbers: impl IntoIterator<Item = u64>) -> ReadSet {
    let mut reads = ReadSet::default();
    numbers.into_iter().for_each(|number| reads.key(Space::Index, &numbered(number)));
    reads
}

fn has_fired(watch: &mut Option<Watch>) -> bool {
    watch.as_mut().is_none_or(|watch| watch.fired.try_recv() == Err(TryRecvError::Closed))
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
        table.publish(vec![written]);
        watches.retain_mut(|(watch, since, concerns)| {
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
#[ignore = "make planted"]
fn planted_bugs_are_detected() {
    for bug in ["watch-misses-commit-before-register", "ranges-not-watched", "watched-range-end-truncated"] {
        let test = "watch::tests::a_watch_fires_exactly_when_a_later_commit_writes_what_it_read";
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
    }
}

#[test]
fn a_watch_from_before_the_recent_writes_fires_at_once() {
    let table = table();
    table.publish((0..50_000).map(|number| write(1, numbered(number))).collect());
    assert!(table.state().recent_bytes <= RECENT_BYTES_MAX);
    assert!(has_fired(&mut table.clone().watch(reading([0]), Version(0))));
    assert!(!has_fired(&mut table.watch(reading([0]), Version(1))));
}

#[test]
fn a_large_read_set_is_bounded_and_misses_nothing() {
    let (table, mut reads) = (table(), reading((1..=30_000).map(|number| number * 2)));
    reads.coarsen();
    assert!(reads.bytes() < 256 << 10, "{} bytes", reads.bytes());
    for (version, (number, fires)) in
        (0..).zip([(1, false), (2, true), (33_334, true), (60_000, true), (60_001, false)])
    {
        let mut watch = table.clone().watch(reads.clone(), Version(version));
        table.publish(vec![write(version + 1, numbered(number))]);
        assert_eq!(has_fired(&mut watch), fires, "{number}");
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
        commits.into_iter().for_each(|commit| table.publish(commit));
        let each = began.elapsed() / COMMITS;
        let percent = each.as_secs_f64() * 5_000.0 * 100.0;
        println!("commit beside {} watches: {each:?}, {percent:.1} % of a core at 5,000/s", table.count());
    };
    publish(1);
    let all: Vec<ReadSet> = (0..WATCHES).map(reads).collect();
    println!("estimated memory: {} MB", all.iter().map(ReadSet::bytes).sum::<usize>() / 1_000_000);
    let began = now();
    let mut watches: Vec<_> = all.into_iter().map(|reads| table.clone().watch(reads, Version(1))).collect();
    println!("registration: {:?}", began.elapsed() / WATCHES);
    publish(2);
    let began = now();
    table.publish(vec![write(3, numbered(0))]);
    println!("commit that fires all: {:?}", began.elapsed());
    assert!(watches.iter_mut().all(has_fired));
}
