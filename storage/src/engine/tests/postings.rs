//! Cached posting lists against the tables, for readers at old and new snapshots.

use super::caches::{DATABASE, id, write};
use super::*;
use crate::engine::{ErasedRecord, PostingList, PostingListBuilder, PostingLookup};
use crate::runtime::Runtime;
use crate::runtime::mutation_testing::{assert_killed, law_seeds};
use crate::{DocumentId, IndexId, key};
use std::sync::Arc;

const STEPS: u64 = 600;
const WORDS: [&str; 4] = ["wave.", "waves.", "wing.", "x."];
const PREFIXES: [&str; 6] = ["w", "wave", "wave.", "waves.", "wing.", "x."];

fn range(prefix: &str) -> KeyRange {
    KeyRange::prefix(&[&key::index(DATABASE, IndexId(1)), prefix.as_bytes()].concat())
}

fn entry(word: &str, count: u8, record: u64, is_present: bool) -> Mutation {
    let key = [&range(word).start[..], &[count], &id(record).0].concat().into();
    Mutation { space: Space::Index, key, value: is_present.then(Box::default) }
}

fn open(dir: &std::path::Path, cache_bytes: u64) -> Store {
    Store::open(&dir.join("store"), StoreOptions { cache_bytes, memtable_bytes: 1 << 20, ..options() }).unwrap()
}

fn built(snapshot: &Snapshot, range: &KeyRange) -> PostingList {
    let (mut builder, scan) =
        (PostingListBuilder::default(), Scan { range: range.clone(), reverse: false, limit: 9_999 });
    let mut push = |key: &[u8]| assert!(builder.push(&key[range.start.len()..]));
    snapshot.visit_keys(Space::Index, &scan, snapshot.version(), &mut push).unwrap();
    builder.finish()
}

fn entries(list: &PostingList) -> Vec<(DocumentId, &[u8])> {
    let mut all = Vec::new();
    list.for_each(|id, head| all.push((id, &*list.heads()[head])));
    assert!(all.len() == list.count() && all.is_sorted_by_key(|(id, _)| *id));
    all.sort_unstable();
    all
}

/// Gets a list as a transaction does, and compares it with the tables. Returns it, and whether it was cached.
fn checked(snapshot: &Snapshot, range: &KeyRange) -> Option<(Arc<PostingList>, bool)> {
    let (stored, at) = (built(snapshot, range), snapshot.version());
    let (list, stale) = match snapshot.postings().find(range, at, usize::MAX) {
        PostingLookup::Unavailable => return None,
        PostingLookup::Missing(_) => return Some((Arc::new(stored), false)),
        PostingLookup::Cached(list, stale) => (list, stale),
    };
    let cells = snapshot.get_many(Space::Index, &stale, at).unwrap();
    let changes =
        Vec::from_iter(stale.iter().zip(cells).map(|(key, cell)| (&key[range.start.len()..], cell.is_some())));
    let list = list.patched(&changes).unwrap();
    assert_eq!(entries(&list), entries(&stored));
    let (mut all, mut some) = (Vec::new(), Vec::from_iter((0..400).step_by(7).map(id)));
    list.append_ids(usize::MAX, &mut all);
    let expected = Vec::from_iter(some.iter().copied().filter(|id| all.binary_search(id).is_ok()));
    list.intersect(&mut some);
    assert_eq!((some, all.len()), (expected, stored.count()));
    Some((Arc::new(list), true))
}

#[test]
fn cached_lists_equal_the_tables() {
    for seed in law_seeds(1, STEPS) {
        let (dir, runtime) = (scratch(), Runtime::seeded(seed));
        let (store, below) = (open(dir.path(), 4 << 20), |end: u64| runtime.random() % end);
        let (mut older, mut late, mut hits) = (store.snapshot(), None, 0);
        for _ in 0..STEPS {
            match below(16) {
                0 => older = store.snapshot(),
                1..6 => {
                    let (word, count, is_present) = (WORDS[below(4) as usize], below(3) as u8, below(3) > 0);
                    let (first, records) = (below(300), if below(8) == 0 { 100 } else { 1 });
                    write(&store, &Vec::from_iter((0..records).map(|n| entry(word, count, first + n, is_present))));
                }
                6 if below(4) == 0 => {
                    let marker = ErasedRecord { database: DATABASE, collection: CollectionId(1), id: id(999) }.marker();
                    write(&store, &[Mutation { space: Space::Meta, key: marker, value: Some(Box::default()) }]);
                    assert_eq!(store.snapshot().postings().bytes(), 0, "an erasure leaves no word behind");
                }
                _ => {
                    let snapshot = if below(4) == 0 { older.clone() } else { store.snapshot() };
                    let range = range(PREFIXES[below(6) as usize]);
                    let Some((list, is_cached)) = checked(&snapshot, &range) else { continue };
                    hits += u32::from(is_cached);
                    let newest = store.snapshot();
                    if let Some(count) = newest.postings().count(&range, 50) {
                        assert_eq!(count, built(&newest, &range).count().min(50));
                    }
                    // Some readers are slow, and cache their list after later writes and reads.
                    let read = Some((range, list, snapshot.version()));
                    if let Some((range, list, at)) =
                        if below(4) == 0 { std::mem::replace(&mut late, read) } else { read }
                    {
                        newest.postings().add(&range, &list, at);
                    }
                }
            }
        }
        assert!(hits > 50, "seed {seed}: {hits} hits");
    }
}

#[test]
fn the_cache_keeps_its_size_and_its_recent_lists() {
    let dir = scratch();
    let (store, words) = (open(dir.path(), 1 << 20), Vec::from_iter((0..40).map(|word| format!("w{word}."))));
    for word in &words {
        write(&store, &Vec::from_iter((0..200).map(|record| entry(word, 0, record, true))));
    }
    let snapshot = store.snapshot();
    let is_cached = |word: &str| {
        let (list, is_cached) = checked(&snapshot, &range(word)).unwrap();
        snapshot.postings().add(&range(word), &list, snapshot.version());
        assert!(snapshot.postings().bytes() <= (1 << 20) / 16);
        is_cached
    };
    assert!(!is_cached(&words[0]));
    assert!(words[1..].iter().all(|word| !is_cached(word) && is_cached(&words[0])));
    assert!(!is_cached(&words[1]) && !is_cached("absent.") && !is_cached("absent."));
}

#[test]
fn a_long_list_is_read_once_its_readers_have_paid_for_it() {
    let dir = scratch();
    let (store, range) = (open(dir.path(), 1 << 20), range("wave."));
    let (snapshot, mut attempts) = (store.snapshot(), Vec::new());
    for _ in 0..30 {
        if let PostingLookup::Missing(entries_max) = snapshot.postings().find(&range, snapshot.version(), 100) {
            snapshot.postings().note_too_long(&range, entries_max);
            attempts.push(entries_max);
        }
    }
    assert_eq!(attempts, [100, 200, 400, 780], "the last is the most that a list of this cache may have");
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in [
        "posting-list-misses-writes",
        "posting-list-of-a-prefix-misses-writes",
        "posting-list-serves-older-snapshot",
        "late-posting-list-is-cached",
        "posting-list-outlives-erasure",
    ] {
        assert_killed(bug, "engine::tests::postings::cached_lists_equal_the_tables");
    }
}
