//! Columns beyond the memory of the cache: their files change no answer, stay in their bounds, and keep no value too long.

use super::caches::{Collection, DATABASE, FIELD, id, write};
use super::*;
use crate::disk::AVAILABLE_BYTES;
use crate::document::{Projection, SegmentBuilder};
use crate::runtime::Runtime;
use crate::runtime::mutation_testing::{assert_killed, law_seeds};
use crate::{Document, DocumentId, key};
use std::path::PathBuf;
use std::sync::Arc;

const STEPS: u64 = 60;
/// With texts of this length, memory has room for about half of a collection.
const ROWS: u64 = 160;
const TEXT_BYTES: usize = 500;
const FIRST: Collection = (DATABASE, CollectionId(1));
const SECOND: Collection = (DATABASE, CollectionId(2));

fn filled(dir: &Path, column_file_bytes_max: u64) -> Store {
    let options = StoreOptions { cache_bytes: 256 << 10, column_file_bytes_max, memtable_bytes: 1 << 20, ..options() };
    let store = Store::open(&dir.join("store"), options).unwrap();
    for of in [FIRST, SECOND] {
        write(&store, &Vec::from_iter((0..ROWS).map(|row| put(of, row, Some(&format!("<{}.{row}>", of.1.0))))));
    }
    store
}

fn put(of: Collection, row: u64, text: Option<&str>) -> Mutation {
    let value = text.map(|text| {
        let mut document = DocumentBuilder::new();
        document.set(FIELD, Value::String(format!("{text:TEXT_BYTES$}")));
        document.finish(1, None).unwrap().into()
    });
    Mutation { space: Space::Document, key: key::document(of.0, of.1, id(row)), value }
}

/// Reads a collection as a transaction does, and compares it with the tables. Returns the segments that it had to build.
fn scan(snapshot: &Snapshot, of: Collection) -> usize {
    let (cache, at) = (snapshot.segments(), snapshot.version());
    let stored = |range, limit| snapshot.scan(Space::Document, &Scan { range, reverse: false, limit }, at).unwrap();
    let (mut next, mut values, mut built) = (Some(DocumentId::MIN), Vec::new(), 0);
    while let Some(from) = next {
        let segment = match cache.find(of, from, Projection { fields: &[FIELD], has_ids: false }, at) {
            SegmentLookup::Cached(segment, stale) if stale.is_empty() => segment,
            lookup => {
                let segment = Arc::new(match lookup {
                    SegmentLookup::Cached(segment, stale) => {
                        let mut patch = segment.patch();
                        for id in stale {
                            let cell = snapshot.get(Space::Document, &key::document(of.0, of.1, id), at).unwrap();
                            patch.change(id, cell.as_ref().map(|cell| Document::trusted(&cell.value)));
                        }
                        patch.finish()
                    }
                    SegmentLookup::Missing(range, fields) => {
                        let mut builder = SegmentBuilder::new(range, &fields, cache.segment_rows());
                        builder.push_rows(stored(range.keys(of), usize::MAX), usize::MAX).unwrap();
                        built += 1;
                        builder.finish()
                    }
                });
                cache.add(of, &segment, at);
                segment
            }
        };
        // One that has grown may end before `from`.
        if segment.range().covers(from) {
            let column = segment.column(FIELD);
            values.extend(column.codes()[segment.rows_before(from)..].iter().map(|it| column.value(*it).to_value()));
            next = segment.range().end;
        }
    }
    let rows = stored(key::documents(of.0, of.1), usize::MAX).map(Result::unwrap);
    assert!(rows.map(|(_, cell)| Document::trusted(&cell.value).field(FIELD).to_value()).eq(values));
    assert!(cache.bytes() <= cache.bytes_max());
    built
}

fn files(store: &Store) -> Vec<PathBuf> {
    let listed = std::fs::read_dir(SegmentCache::dir(store.dir())).into_iter().flatten();
    let mut files = Vec::from_iter(listed.map(|entry| entry.unwrap().path()));
    files.sort();
    files
}

fn disk_bytes(store: &Store) -> u64 {
    files(store).iter().map(|path| path.metadata().unwrap().len().next_multiple_of(4_096)).sum()
}

fn is_on_disk(store: &Store, text: &str) -> bool {
    files(store).iter().any(|path| String::from_utf8_lossy(&std::fs::read(path).unwrap()).contains(text))
}

#[test]
fn files_change_no_answer_whatever_happens_to_them() {
    const BYTES_MAX: u64 = 150 << 10;
    for seed in law_seeds(1, STEPS) {
        let (dir, runtime) = (scratch(), Runtime::seeded(seed));
        let below = |end: u64| runtime.random() % end;
        let store = filled(dir.path(), BYTES_MAX);
        let mut older = store.snapshot();
        for step in 0..STEPS {
            let of = if below(3) == 0 { SECOND } else { FIRST };
            let text = format!("<{step}>");
            (0..below(6)).for_each(|_| write(&store, &[put(of, below(ROWS + 20), (below(3) > 0).then_some(&text))]));
            let files = files(&store);
            match (below(8), files.get(below(files.len() as u64 + 1) as usize)) {
                (0, _) => older = store.snapshot(),
                (1, Some(path)) => std::fs::remove_file(path).unwrap(),
                (2, Some(path)) => std::fs::write(path, b"short").unwrap(),
                (3 | 4, Some(path)) => {
                    let mut bytes = std::fs::read(path).unwrap();
                    let at = below(bytes.len() as u64) as usize;
                    bytes[at] ^= 1 << below(8);
                    std::fs::write(path, bytes).unwrap();
                }
                _ => {}
            }
            let snapshot = if below(4) == 0 { older.clone() } else { store.snapshot() };
            scan(&snapshot, of);
            assert!(disk_bytes(&store) <= BYTES_MAX, "seed {seed}");
        }
        let usage = store.snapshot().segments().files();
        assert!(usage.reads > STEPS && usage.failures > 0, "seed {seed}: {usage:?}");
    }
}

#[test]
fn no_record_is_read_twice_and_memory_goes_to_the_collection_in_use() {
    let dir = scratch();
    let store = filled(dir.path(), 1 << 20);
    let snapshot = store.snapshot();
    let reads = |of| {
        let before = snapshot.segments().files().reads;
        assert_eq!(scan(&snapshot, of), 0);
        snapshot.segments().files().reads - before
    };
    assert_eq!([FIRST, SECOND].map(|of| scan(&snapshot, of)), [10, 10]);
    let written = files(&store);
    let [_, beyond, _] = [FIRST, SECOND, FIRST].map(reads);
    assert!((5..=6).contains(&beyond), "{beyond}");
    assert_eq!(files(&store), written, "collections that are read in turns stay where they are");
    assert_eq!([FIRST, FIRST].map(reads), [10, beyond]);
    assert_eq!(snapshot.segments().files().bytes, disk_bytes(&store));
}

/// Deletes a record whose text is in a file, and calls `then`. No file has it afterwards, whoever scans.
fn check_gone(then: impl FnOnce(&Store)) {
    let (dir, text) = (scratch(), "<1.150>");
    let store = filled(dir.path(), 1 << 20);
    let older = store.snapshot();
    scan(&older, FIRST);
    assert!(is_on_disk(&store, text) && !is_on_disk(&store, "<1.0>"));
    write(&store, &[put(FIRST, 0, None), put(FIRST, 150, None)]);
    then(&store);
    assert!(!is_on_disk(&store, text));
    // The other collection evicts the outdated beginning from memory.
    for (snapshot, of) in [(older, FIRST), (store.snapshot(), SECOND), (store.snapshot(), FIRST)] {
        scan(&snapshot, of);
        assert_eq!([text, "<1.0>"].map(|text| is_on_disk(&store, text)), [false; 2]);
    }
    assert!(is_on_disk(&store, "<1."), "newer segments get files again");
}

fn write_metadata(store: &Store, key: Key) {
    write(store, &[Mutation { space: Space::Meta, key, value: Some(Box::default()) }]);
    store.tick().unwrap();
}

#[test]
fn an_erasure_ends_the_files_of_its_collection() {
    let record = ErasedRecord { database: DATABASE, collection: FIRST.1, id: id(150) };
    check_gone(|store| write_metadata(store, record.marker()));
}

#[test]
fn a_change_of_the_catalog_ends_the_files_of_its_database() {
    check_gone(|store| write_metadata(store, catalog_key(DATABASE)));
}

#[test]
fn a_compaction_ends_all_files() {
    check_gone(|store| drop(store.compact()));
}

#[test]
fn no_file_outlives_its_store() {
    let dir = scratch();
    let store = filled(dir.path(), 1 << 20);
    scan(&store.snapshot(), FIRST);
    assert!(!files(&store).is_empty() && crate::DataFolder::other_copies(dir.path()).unwrap().is_empty());
    drop(store);
    let store = filled(dir.path(), 1 << 20);
    assert!(files(&store).is_empty());
    scan(&store.snapshot(), FIRST);
    store.close().unwrap();
    assert!(!SegmentCache::dir(store.dir()).exists());
}

#[test]
fn files_give_way_as_the_disk_fills() {
    let dir = scratch();
    let store = filled(dir.path(), 1 << 20);
    let snapshot = store.snapshot();
    let bytes_with = |spare_bytes| {
        if snapshot.segments().set_spare_disk_bytes(spare_bytes) {
            snapshot.segments().delete_unused_files();
        }
        let left = disk_bytes(&store);
        scan(&snapshot, FIRST);
        [left, disk_bytes(&store)].map(|bytes| bytes >> 10)
    };
    // A file takes 12 KiB.
    assert_eq!([1 << 20, 72 << 10, 24 << 10, 0].map(bytes_with), [[0, 60], [60, 60], [36, 36], [0, 0]]);
    assert_eq!(bytes_with(1 << 20), [0, 60]);
    drop(snapshot);
    for text in [Some("a"), Some("b"), None] {
        write(&store, &Vec::from_iter((0..ROWS).map(|row| put(SECOND, row, text))));
    }
    AVAILABLE_BYTES.set(Some(100_000));
    for _ in 0..20 {
        store.tick().unwrap();
    }
    AVAILABLE_BYTES.set(None);
    assert_eq!(disk_bytes(&store), 0, "a merge needs the room");
}

#[test]
fn a_folder_that_takes_no_file_only_costs_time() {
    let dir = scratch();
    let store = filled(dir.path(), 1 << 20);
    let (snapshot, folder) = (store.snapshot(), SegmentCache::dir(store.dir()));
    std::fs::write(&folder, "").unwrap();
    assert_eq!([scan(&snapshot, FIRST), scan(&snapshot, FIRST)], [10, 5]);
    std::fs::remove_file(&folder).unwrap();
    store.tick().unwrap();
    assert_eq!([scan(&snapshot, FIRST), scan(&snapshot, FIRST)], [5, 0]);
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    let bug = "column-file-is-not-checked";
    let test = "files_change_no_answer_whatever_happens_to_them";
    assert_killed(bug, &format!("engine::tests::column_files::{test}"));
}
