//! Dead rows are passed once, their space comes back, and the journal is emptied without a loss.

use super::super::fjall::{TableOptions, Tables};
use super::super::journal_repair::journals;
use super::*;
use crate::disk::{AVAILABLE_BYTES, allocated_bytes};
use crate::runtime::Runtime;
use std::ops::Range;
use std::os::unix::fs::FileExt;

const PREFIX: [u8; 8] = [0, 0, 0, 1, 0, 0, 0, 7];

/// A store with memtables that only the compactor flushes.
fn open_at(dir: &Path, workers: usize) -> Store {
    Store::open(&dir.join("store"), StoreOptions { workers, memtable_bytes: 128 << 20, ..options() }).unwrap()
}

fn row_key(number: u32) -> Key {
    [&PREFIX[..], &number.to_be_bytes()].concat().into()
}

fn all_rows(limit: usize) -> Scan {
    Scan { range: KeyRange::prefix(&PREFIX), reverse: false, limit }
}

/// Applies one entry that gives all these rows a value, or removes them.
fn write(store: &Store, space: Space, numbers: Range<u32>, value: Option<&[u8]>) {
    let mutations: Vec<_> =
        numbers.map(|number| Mutation { space, key: row_key(number), value: value.map(Box::from) }).collect();
    let index = store.position().index + 1;
    let position = Position { index, term: 1, version: Version(index) };
    store.apply(&[Apply { position, mutations: &mutations }]).unwrap();
}

fn count(store: &Store, space: Space, limit: usize) -> usize {
    let snapshot = store.snapshot();
    snapshot.scan(space, &all_rows(limit), snapshot.version()).unwrap().map(Result::unwrap).count()
}

/// Bytes that cannot be compressed.
fn noise(bytes: usize) -> Vec<u8> {
    let runtime = Runtime::seeded(1);
    (0..bytes / 8).flat_map(|_| runtime.random().to_le_bytes()).collect()
}

/// The rows that a scan of all rows passes in the tables, dead ones included.
fn passed_rows(store: &Store, space: Space) -> usize {
    let (snapshot, mut rest, mut rows) = (store.snapshot(), Some(all_rows(1).range), 0);
    while let Some(range) = rest.take() {
        let ((start, end), beyond) = snapshot.gaps.split(space, (&range.start, &range.end), false);
        let span = KeyRange { start: start.into(), end: end.into() };
        rows += snapshot.engine.tables.stored_rows(space.newest(), &span, false, usize::MAX).unwrap().total();
        rest = beyond.map(|(start, end)| KeyRange { start: start.into(), end: end.into() });
    }
    rows
}

/// Lets the history of all commits end.
fn end_history(store: &Store) {
    store.set_watermark(store.position().version);
    write(store, Space::Index, 0..0, None);
}

fn tick(store: &Store, seconds: usize) -> Option<Shrunk> {
    (0..seconds).map(|_| store.tick().unwrap()).max().flatten()
}

#[test]
fn scans_seek_past_the_deleted_rows_of_a_queue() {
    let dir = scratch();
    let store = open_at(dir.path(), 0);
    write(&store, Space::Index, 1_000..3_000, Some(b""));
    write(&store, Space::Index, 1_000..2_000, None);
    for number in 2_000..2_200 {
        write(&store, Space::Index, number..number + 1, None);
    }
    assert!(passed_rows(&store, Space::Index) < 800 + 64, "{}", passed_rows(&store, Space::Index));
    // A job that jumps the queue does not make its successors slow.
    write(&store, Space::Index, 1_500..1_501, Some(b""));
    assert_eq!(count(&store, Space::Index, usize::MAX), 801);
    write(&store, Space::Index, 1_500..1_501, None);
    assert!(passed_rows(&store, Space::Index) < 800 + 64, "{}", passed_rows(&store, Space::Index));
    write(&store, Space::Index, 2_200..3_000, None);
    assert_eq!(passed_rows(&store, Space::Index), 0);
}

#[test]
fn gaps_hide_no_row_at_any_version() {
    let (dir, runtime) = (scratch(), Runtime::seeded(4));
    let (store, mut model) = (open_at(dir.path(), 0), Model::default());
    let below = |bound: u32| (runtime.random() % u64::from(bound)) as u32;
    let (mut with_gaps, mut held) = (0, store.snapshot());
    for round in 0..60 {
        let entry = |_| -> Writes {
            let (first, value) = (below(150), below(2).checked_sub(1).map(|_| below(200) as u8));
            let rows = if value.is_some() && below(2) == 0 { 1 } else { below(120) };
            (first..first + rows).map(|number| (Space::Index, row_key(number).into(), value)).collect()
        };
        apply(&store, &mut model, &(0..1 + below(2)).map(entry).collect::<Vec<_>>());
        let snapshot = store.snapshot();
        let whole = all_rows(1).range;
        let bounds = (&*whole.start, &*whole.end);
        with_gaps += usize::from(snapshot.gaps.split(Space::Index, bounds, false) != (bounds, None));
        for (back, reverse) in [(0, false), (0, true), (2, false), (4, true), (8, false)] {
            let part = KeyRange { start: row_key(below(130)), end: row_key(100 + below(170)) };
            let scan = Scan { range: if below(2) == 0 { whole.clone() } else { part }, reverse, limit: 1_000 };
            for snapshot in [&snapshot, &held] {
                check_scan(snapshot, &model, Space::Index, &scan, snapshot.version().0.saturating_sub(back));
            }
        }
        let scan =
            |first: u32| Scan { range: KeyRange { start: row_key(first), end: row_key(first + 9) }, ..all_rows(3) };
        check_scan_many(&store, &model, Space::Index, &[0, 10, 70, 140, 200].map(scan), model.version);
        if round % 20 == 10 {
            held = snapshot;
            drop(store.compact());
        }
    }
    assert!(with_gaps > 10, "{with_gaps}");
}

#[test]
fn a_snapshot_keeps_its_own_memtables_and_no_later_ones() {
    const ROUND_BYTES: u64 = 100 * 1_000;
    let dir = scratch();
    let store = open_at(dir.path(), 0);
    let tables = &store.snapshot().engine.clone().tables;
    let mut held = Vec::new();
    for round in 0..20 {
        write(&store, Space::KeyValue, 0..100, Some(&[round; 1_000]));
        if [0, 7, 8, 15].contains(&round) {
            held.push((round, store.snapshot()));
        }
        tables.seal(Table::KeyValue).unwrap();
        tables.flush(Table::KeyValue).unwrap();
        if round % 3 == 0 {
            tables.merge(Table::KeyValue).unwrap();
        }
        store.refresh_view();
        tables.release().unwrap();
        for (written, snapshot) in &held {
            let rows = snapshot.scan(Space::KeyValue, &all_rows(usize::MAX), snapshot.version()).unwrap();
            let values: Vec<u8> = rows.map(|row| row.unwrap().1.value[0]).collect();
            assert_eq!(values, [*written; 100], "in round {round}");
        }
    }
    let rounds_kept_later = |at: usize| held[at].1.memtable_bytes_kept_later() / ROUND_BYTES;
    // Each has its own memtable and the next, which was begun before the flush.
    assert_eq!([0, 1, 2, 3].map(rounds_kept_later), [6, 4, 2, 0]);
    held.clear();
    tables.release().unwrap();
    assert!(!tables.has_unreleased());
}

#[test]
fn old_versions_go_once_scans_have_paid_for_it() {
    let dir = scratch();
    let store = open_at(dir.path(), 0);
    (0..50).for_each(|value| write(&store, Space::KeyValue, 0..50, Some(&[value])));
    assert_eq!(count(&store, Space::KeyValue, usize::MAX), 50);
    tick(&store, 1);
    assert_eq!(passed_rows(&store, Space::KeyValue), 2_500, "one scan is cheaper than a flush");
    (0..30).for_each(|_| assert_eq!(count(&store, Space::KeyValue, usize::MAX), 50));
    tick(&store, 1);
    assert_eq!(passed_rows(&store, Space::KeyValue), 50);
    assert!(!store.snapshot().engine.tables.has_unreleased(), "readers are still at the old memtable");
}

#[test]
fn a_quiet_store_gives_space_back_once_history_has_ended() {
    for is_reopened in [false, true] {
        let dir = scratch();
        let (mut store, bytes) = (open_at(dir.path(), 0), || allocated_bytes(dir.path()));
        // One row to a block: they are equal, and would compress each other.
        write(&store, Space::Document, 0..25, Some(&noise(16_384)));
        assert_eq!(tick(&store, 20), Some(Shrunk::ByItself));
        let full = bytes();
        assert!((400_000..500_000).contains(&full), "the journal is emptied: {full}");
        write(&store, Space::Document, 0..25, None);
        if is_reopened {
            store.close().unwrap();
            drop(store);
            store = open_at(dir.path(), 0);
        }
        tick(&store, 20);
        let earlier = store.snapshot().scan(Space::Document, &all_rows(1_000), Version(1)).unwrap().count();
        assert!(earlier == 25 && bytes() < full + full / 4, "only history is left: {} of {full}", bytes());
        end_history(&store);
        assert_eq!(tick(&store, 20), Some(Shrunk::ByItself));
        assert!(bytes() < full / 10, "{} of {full}", bytes());
        assert_eq!(tick(&store, 20), None);
    }
}

#[test]
fn an_old_snapshot_keeps_its_rows_and_only_delays_the_rest() {
    let dir = scratch();
    let store = open_at(dir.path(), 0);
    write(&store, Space::KeyValue, 0..100, Some(&noise(4_096)));
    let backup = store.snapshot();
    write(&store, Space::KeyValue, 0..100, Some(&noise(4_104)));
    write(&store, Space::KeyValue, 0..100, None);
    tick(&store, 20);
    let held = allocated_bytes(dir.path());
    tick(&store, 40);
    assert_eq!(allocated_bytes(dir.path()), held, "no copies pile up");
    assert_eq!(backup.scan(Space::KeyValue, &all_rows(1_000), Version(1)).unwrap().map(Result::unwrap).count(), 100);
    drop(backup);
    tick(&store, 20);
    assert!(allocated_bytes(dir.path()) < 40_000, "{} of {held}", allocated_bytes(dir.path()));
}

#[tokio::test]
async fn a_compaction_needs_room_for_the_live_rows_only() {
    let dir = scratch();
    let store = open_at(dir.path(), 0);
    write(&store, Space::KeyValue, 0..100, Some(&noise(4_096)));
    assert!(store.compact().await.unwrap().is_complete);
    AVAILABLE_BYTES.set(Some(400_000));
    write(&store, Space::KeyValue, 0..50, None);
    let refused = store.compact().await.unwrap();
    assert!(!refused.is_complete && refused.bytes_after > 400_000, "{refused:?}");
    write(&store, Space::KeyValue, 50..90, None);
    let done = store.compact().await.unwrap();
    assert!(done.is_complete && done.bytes_before > 400_000 && done.bytes_after < 80_000, "{done:?}");
    assert_eq!((count(&store, Space::KeyValue, 1_000), store.tick().unwrap()), (10, Some(Shrunk::OnRequest)));
}

#[test]
fn a_clean_stop_leaves_nothing_to_replay() {
    for workers in [0, 1] {
        let dir = scratch();
        let store = open_at(dir.path(), workers);
        write(&store, Space::Document, 0..100, Some(&noise(4_096)));
        write(&store, Space::Index, 0..100, Some(b""));
        store.close().unwrap();
        drop(store);
        let store = open_at(dir.path(), workers);
        assert_eq!((store.usage().journal_bytes, store.position().index), (0, 2));
        assert_eq!([Space::Document, Space::Index].map(|space| count(&store, space, 1_000)), [100, 100]);
        // Later writes win over the flushed ones, also after a crash.
        write(&store, Space::Document, 0..40, None);
        drop(store);
        assert_eq!(count(&open_at(dir.path(), workers), Space::Document, 1_000), 60);
    }
}

#[test]
fn a_busy_store_with_small_memtables_empties_its_journal_without_a_loss() {
    for (memtable_bytes, is_emptied) in [(16 << 10, true), (128 << 20, false)] {
        let dir = scratch();
        let store = Store::open(&dir.path().join("store"), StoreOptions { memtable_bytes, ..options() }).unwrap();
        for second in 0..10 {
            write(&store, Space::Document, second * 20..(second + 1) * 20, Some(&noise(4_096)));
            store.tick().unwrap();
            assert_eq!(store.usage().journal_bytes == 0, is_emptied, "in second {second}");
        }
        write(&store, Space::Document, 180..200, Some(&noise(4_096)));
        // It does not fill a memtable, so only the journal has it.
        write(&store, Space::Document, 200..201, Some(b""));
        store.check_journal();
        let journal = std::fs::metadata(dir.path().join("store/0.jnl")).unwrap();
        assert_eq!(std::os::unix::fs::MetadataExt::blocks(&journal) < 100, is_emptied, "between two ticks");

        write(&store, Space::Document, 0..40, None);
        drop(store);
        assert_eq!(count(&open_at(dir.path(), 0), Space::Document, 1_000), 161);
    }
}

#[test]
fn a_quiet_store_frees_its_large_memtables() {
    let dir = scratch();
    let store = open_at(dir.path(), 0);
    // The journal compresses these values, so it stays too short to be emptied.
    write(&store, Space::Document, 0..32, Some(&[0; 64 << 10]));
    write(&store, Space::Index, 0..10, Some(b""));
    tick(&store, 19);
    assert!(store.memory().memtables > 2 << 20, "it was written in the last round");
    tick(&store, 2);
    assert!((1..4 << 10).contains(&store.memory().memtables), "{:?}", store.memory());
    assert_eq!([Space::Document, Space::Index].map(|space| count(&store, space, 100)), [32, 10]);
}

#[test]
fn a_merge_is_given_up_when_the_store_closes_or_its_last_handle_goes() {
    for is_closed in [true, false] {
        let dir = scratch();
        let store = open_at(dir.path(), 1);
        write(&store, Space::Document, 0..100, Some(b"kept"));
        write(&store, Space::Document, 0..40, None);
        let snapshot = store.snapshot();
        let tables = &snapshot.engine.tables;
        tables.seal(Table::Document).and_then(|()| tables.flush(Table::Document)).unwrap();
        let store = is_closed.then_some(store).inspect(|store| store.close().unwrap());
        assert!(matches!(tables.merge(Table::Document), Err(Error::Stopped(_))));
        tables.persist().unwrap();
        drop((store, snapshot));
        assert_eq!(count(&open_at(dir.path(), 1), Space::Document, 1_000), 60);
    }
}

#[test]
fn applies_go_on_while_the_journal_waits_for_the_workers() {
    let dir = scratch();
    let store = open_at(dir.path(), 1);
    write(&store, Space::Document, 0..100, Some(&noise(4_096)));
    // It looks like a journal that a worker is about to replace.
    let long = dir.path().join("store/999.jnl");
    std::fs::File::create(&long).unwrap().write_all_at(&[1], 65_000_000).unwrap();
    std::thread::scope(|scope| {
        let closing = scope.spawn(|| store.close().unwrap());
        while store.snapshot().engine.tables.extent(Table::Document).memtable_rows > 0 && !closing.is_finished() {
            std::thread::park_timeout(std::time::Duration::from_millis(1));
        }
        write(&store, Space::Index, 0..10, Some(b""));
        std::fs::rename(&long, dir.path().join("gone")).unwrap();
    });
    drop(store);
    let store = open_at(dir.path(), 1);
    assert_eq!(store.usage().journal_bytes, 0);
    assert_eq!([Space::Document, Space::Index].map(|space| count(&store, space, 1_000)), [100, 10]);
}

#[test]
fn an_emptied_journal_that_loses_synced_batches_is_corrupt() {
    let dir = scratch();
    let store = open_at(dir.path(), 0);
    write(&store, Space::Index, 0..10, Some(b""));
    drop(store.compact());
    write(&store, Space::Index, 10..20, Some(b""));
    let snapshot = store.snapshot();
    snapshot.engine.tables.seal(Table::Meta).and_then(|()| snapshot.engine.tables.flush(Table::Meta)).unwrap();
    drop((store, snapshot));
    let journal = &journals(&dir.path().join("store")).unwrap()[0];
    let mut bytes = std::fs::read(journal).unwrap();
    bytes[40] ^= 1;
    std::fs::write(journal, bytes).unwrap();
    assert!(matches!(Store::open(&dir.path().join("store"), options()), Err(Error::Corrupt { what: "journal", .. })));
}

/// Tables in a new folder, where fjall writes to a journal that it has created, as it does after every 64 MB.
fn new_tables(dir: &Path, cache_bytes: u64) -> Tables {
    let options =
        TableOptions { workers: 0, block_cache_bytes: cache_bytes, memtable_bytes: 128 << 20, files_max: 100 };
    Tables::open(dir, options).unwrap()
}

fn put_rows(tables: &Tables, numbers: Range<u32>, value: &[u8]) {
    let mut batch = tables.batch();
    numbers.for_each(|number| tables.put(&mut batch, Table::Index, &row_key(number), value));
    tables.commit(batch).unwrap();
}

#[test]
fn a_row_that_is_read_once_is_the_newest_and_stays_out_of_the_cache() {
    let dir = scratch();
    let tables = new_tables(dir.path(), 64 << 20);
    let flush = || tables.seal(Table::Index).and_then(|()| tables.flush(Table::Index)).unwrap();
    put_rows(&tables, 0..8, &noise(100_000));
    flush();
    put_rows(&tables, 2..4, b"in a later file");
    put_rows(&tables, 10..11, b"beyond a gap");
    let mut batch = tables.batch();
    tables.remove(&mut batch, Table::Index, &row_key(5));
    tables.commit(batch).unwrap();
    flush();
    put_rows(&tables, 3..5, b"in the memtable");

    let view = tables.view();
    let keys = Vec::from_iter((0..12).map(row_key));
    let found = Vec::from_iter(keys.iter().map(|key| tables.get_once(&view, Table::Index, key).unwrap()));
    assert!(tables.cached_block_bytes() < 100_000, "{}", tables.cached_block_bytes());
    let expected = Vec::from_iter(keys.iter().map(|key| tables.get(&view, Table::Index, key).unwrap()));
    assert!(tables.cached_block_bytes() > 100_000, "{}", tables.cached_block_bytes());
    assert!(found == expected, "the rows differ");
    assert_eq!(found.iter().flatten().count(), 8);
}

#[test]
fn a_journal_that_fjall_has_created_is_emptied_and_written_again() {
    let dir = scratch();
    let tables = new_tables(dir.path(), 1 << 20);
    for (numbers, value) in [(0..1, vec![]), (1..700, noise(4_096)), (700..701, vec![1])] {
        put_rows(&tables, numbers, &value);
        assert!(tables.empty_journal().unwrap() && tables.empty_journal().unwrap());
        assert_eq!(tables.journal_bytes(), 0);
    }
    put_rows(&tables, 701..710, b"only in the journal");
    assert!(tables.journal_bytes() < 100_000, "{}", tables.journal_bytes());
    drop(tables);
    let tables = new_tables(dir.path(), 1 << 20);
    assert_eq!(tables.all(&tables.view(), Table::Index).map(Result::unwrap).count(), 710);
    assert!(tables.journal_bytes() < 100_000, "the repair has kept the holes: {}", tables.journal_bytes());
}

#[tokio::test]
#[ignore = "make long"]
async fn long_rotated_journals_are_deleted_although_their_tables_are_empty() {
    let (dir, value) = (scratch(), noise(1 << 20));
    let store = Store::open(&dir.path().join("store"), StoreOptions::default()).unwrap();
    for round in 0..3 {
        (0..100).for_each(|number| write(&store, Space::Document, number..number + 1, Some(&value)));
        write(&store, Space::Document, 0..100, None);
        end_history(&store);
        let done = store.compact().await.unwrap();
        assert!(done.is_complete && done.bytes_after < 1 << 20, "{done:?}");
        write(&store, Space::Index, round..round + 1, Some(b""));
    }
    let position = store.position();
    drop(store);
    let store = open_at(dir.path(), 1);
    assert_eq!([Space::Document, Space::Index].map(|space| count(&store, space, 1_000)), [0, 3]);
    assert_eq!(store.position(), position);
}

#[test]
fn no_block_is_too_large_for_a_small_cache_also_in_an_earlier_folder() {
    let dir = scratch();
    let path = dir.path().join("store");
    let options = StoreOptions { cache_bytes: 256 << 10, memtable_bytes: 128 << 20, ..options() };
    let flush = |store: &Store, numbers: Range<u32>| {
        write(store, Space::Index, numbers, Some(b""));
        let snapshot = store.snapshot();
        let tables = &snapshot.engine.tables;
        tables.seal(Table::Index).and_then(|()| tables.flush(Table::Index)).unwrap();
        tables.has_oversized_blocks(Table::Index)
    };
    assert!(!flush(&Store::open(&path, options.clone()).unwrap(), 0..1_500));

    // Write as an earlier release does.
    super::super::fjall::options::store_policies(&path, &[1, 0]).unwrap();
    let earlier = ::fjall::Database::builder(&path).worker_threads_unchecked(0).open().unwrap();
    let keyspace = earlier.keyspace(Table::Index.name(), Default::default).unwrap();
    (1_500..3_000).for_each(|number| keyspace.insert(&*row_key(number), 1_u64.to_be_bytes().to_vec()).unwrap());
    ::fjall::AbstractTree::flush_active_memtable(&keyspace.tree, 0).unwrap();
    drop((keyspace, earlier));

    let store = Store::open(&path, options).unwrap();
    assert!(store.snapshot().engine.tables.has_oversized_blocks(Table::Index));
    tick(&store, 10);
    assert!(!flush(&store, 3_000..4_500));
    assert_eq!(count(&store, Space::Index, usize::MAX), 4_500);
}

#[test]
#[cfg(debug_assertions)]
#[ignore = "make mutants"]
fn the_planted_bugs_of_upkeep_are_detected() {
    let bug = "gap-hides-earlier-versions";
    let test = "gaps_hide_no_row_at_any_version";
    crate::runtime::mutation_testing::assert_killed(bug, &format!("engine::tests::upkeep::{test}"));
}
