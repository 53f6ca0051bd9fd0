//! The caches against the tables, for readers at old and new snapshots.

use super::*;
use crate::document::{IdRange, Projection, Segment, SegmentBuilder};
use crate::key::Direction;
use crate::runtime::Runtime;
use crate::runtime::mutation_testing::{assert_killed, law_seeds};
use crate::{Document, DocumentId, IndexId, ValueRef, key};
use std::sync::Arc;

pub(super) const DATABASE: DatabaseId = DatabaseId(1);
pub(super) const FIELD: FieldId = FieldId(1);
const STEPS: u64 = 1_500;
const IDS: u64 = 120;

pub(super) type Collection = (DatabaseId, CollectionId);
type Rows = Vec<(DocumentId, Value)>;

pub(super) fn id(number: u64) -> DocumentId {
    DocumentId(u128::from(number).to_be_bytes())
}

fn entries_of(parent: u64) -> Vec<u8> {
    let mut prefix = key::index(DATABASE, IndexId(1));
    key::encode(ValueRef::String(&"p".repeat(parent as usize)), Direction::Ascending, &mut prefix);
    prefix
}

fn stored(snapshot: &Snapshot, space: Space, scan: &Scan) -> Vec<(Bytes, Cell)> {
    snapshot.scan(space, scan, snapshot.version()).unwrap().map(Result::unwrap).collect()
}

fn built(snapshot: &Snapshot, of: Collection, range: IdRange, rows_max: usize) -> Segment {
    let mut builder = SegmentBuilder::new(range, &[FIELD], rows_max);
    for (key, cell) in stored(snapshot, Space::Document, &Scan { range: range.keys(of), reverse: false, limit: 999 }) {
        builder.push(key::document_id(&key).unwrap(), Document::trusted(&cell.value));
    }
    builder.finish()
}

fn rows(segment: &Segment) -> Rows {
    let column = segment.column(FIELD);
    segment.ids().iter().copied().zip(column.codes().iter().map(|code| column.value(*code).to_value())).collect()
}

/// Gets a segment as a transaction does, and compares it with the tables. Returns whether it was cached.
fn check_segment(snapshot: &Snapshot, of: Collection, id: DocumentId) -> bool {
    let (cache, at) = (snapshot.segments(), snapshot.version());
    let lookup = cache.find(of, id, Projection::with_ids(&[FIELD]), at);
    let segment = match &lookup {
        SegmentLookup::Missing(range, _) => built(snapshot, of, *range, cache.segment_rows()),
        SegmentLookup::Cached(segment, stale) => {
            let keys = Vec::from_iter(stale.iter().map(|id| key::document(of.0, of.1, *id)));
            let cells = snapshot.get_many(Space::Document, &keys, at).unwrap();
            let documents = cells.iter().map(|cell| cell.as_ref().map(|cell| Document::trusted(&cell.value)));
            let mut patch = segment.patch();
            stale.iter().zip(documents).for_each(|(id, document)| patch.change(*id, document));
            patch.finish()
        }
    };
    assert_eq!(rows(&segment), rows(&built(snapshot, of, segment.range(), usize::MAX)));
    cache.add(of, &Arc::new(segment), at);
    matches!(lookup, SegmentLookup::Cached(..))
}

pub(super) fn write(store: &Store, mutations: &[Mutation]) {
    let index = store.position().index + 1;
    store.apply(&[Apply { position: Position { index, term: 1, version: Version(index) }, mutations }]).unwrap();
}

#[test]
fn cached_scans_and_segments_equal_the_tables() {
    for seed in law_seeds(2, STEPS) {
        let (dir, runtime) = (scratch(), Runtime::seeded(seed));
        let below = |end: u64| runtime.random() % end;
        let options = StoreOptions { cache_bytes: 256 << 10, memtable_bytes: 1 << 20, ..options() };
        let store = Store::open(&dir.path().join("store"), options).unwrap();
        let (mut older, mut scan_hits, mut segment_hits) = (store.snapshot(), 0, 0);
        for _ in 0..STEPS {
            let of = (DATABASE, CollectionId(1 + below(2) as u32));
            let snapshot = if below(3) == 0 { older.clone() } else { store.snapshot() };
            match below(16) {
                0 => older = store.snapshot(),
                1 => {
                    let key = [entries_of(below(3)), id(below(5)).0.to_vec()].concat().into();
                    write(&store, &[Mutation { space: Space::Index, key, value: (below(2) > 0).then(Box::default) }]);
                }
                2..8 => {
                    let value = (below(5) > 0).then(|| document(below(200) as u8).into());
                    write(
                        &store,
                        &[Mutation { space: Space::Document, key: key::document(of.0, of.1, id(below(IDS))), value }],
                    );
                }
                8..11 => segment_hits += u32::from(check_segment(&snapshot, of, id(below(IDS)))),
                _ => {
                    let prefix = if below(3) == 0 { key::index(DATABASE, IndexId(1)) } else { entries_of(below(3)) };
                    let scans =
                        [Scan { range: KeyRange::prefix(&prefix), reverse: below(2) == 0, limit: below(4) as usize }];
                    let at = snapshot.version();
                    scan_hits += u32::from(snapshot.cached_scans(Space::Index, &scans, at).missing().is_empty());
                    let found = snapshot.scan_many(Space::Index, &scans, at).unwrap();
                    assert_eq!(found, [stored(&snapshot, Space::Index, &scans[0])], "seed {seed}");
                }
            }
        }
        assert!(scan_hits > 20 && segment_hits > 20, "seed {seed}: {scan_hits} and {segment_hits} hits");
    }
}

#[test]
fn a_collection_beyond_the_cache_keeps_its_beginning_until_another_needs_the_room() {
    let dir = scratch();
    let store = Store::open(&dir.path().join("store"), StoreOptions { cache_bytes: 64 << 10, ..options() }).unwrap();
    let [first, second] = [1, 2].map(|collection| (DATABASE, CollectionId(collection)));
    let fill = |of: Collection| {
        let keys = (0..400).map(|number| key::document(of.0, of.1, id(number)));
        write(
            &store,
            &Vec::from_iter(keys.map(|key| Mutation { space: Space::Document, key, value: Some(document(1).into()) })),
        );
    };
    let hits = |of| {
        let snapshot = store.snapshot();
        let starts = (0..400).step_by(snapshot.segments().segment_rows());
        let hits = starts.filter(|start| check_segment(&snapshot, of, id(*start))).count();
        assert!(snapshot.segments().bytes() <= snapshot.segments().bytes_max());
        hits
    };
    [first, second].into_iter().for_each(fill);
    let [cold, warm, other_cold, other_warm] = [first, first, second, second].map(hits);
    assert!(cold + other_cold == 0 && (20..80).contains(&warm) && other_warm == warm, "{warm}, {other_warm}");
    fill(second);
    assert_eq!(store.snapshot().segments().bytes(), 0, "a load that nobody scans leaves nothing behind");
}

#[test]
fn a_dead_link_keeps_its_history_when_its_record_returns() {
    let put = |space, key: &[u8], value: &[u8]| Mutation { space, key: key.into(), value: Some(value.into()) };
    let link = [Key::from([entries_of(1), id(1).0.to_vec()].concat())];
    for reopens in [false, true] {
        let dir = scratch();
        let open = || Store::open(&dir.path().join("store"), options()).unwrap();
        let mut store = open();
        write(&store, &[put(Space::Index, &[0, 0, 0, 0, 1], b"tombstone"), put(Space::Index, &link[0], b"dead")]);
        if reopens {
            drop(store);
            store = open();
        }
        let record = put(Space::Document, &key::document(DATABASE, CollectionId(1), id(1)), &document(1));
        write(&store, &[record, put(Space::Index, &link[0], b"")]);
        let then = store.snapshot().get_many(Space::Index, &link, Version(1)).unwrap().remove(0);
        assert_eq!(&*then.unwrap().value, b"dead");
    }
}

#[test]
fn the_first_chunk_of_a_file_does_not_make_its_record_new() {
    let put = |space, key: &[u8], value: &[u8]| Mutation { space, key: key.into(), value: Some(value.into()) };
    let stored_in = |collection| put(Space::Document, &key::document(DATABASE, collection, id(1)), &document(1));
    let entry = [Key::from([entries_of(1), id(1).0.to_vec()].concat())];
    let dir = scratch();
    let store = Store::open(&dir.path().join("store"), options()).unwrap();
    write(&store, &[stored_in(CollectionId(1)), put(Space::Index, &entry[0], b"")]);
    write(&store, &[stored_in(CollectionId(1).of_chunks(FIELD, 0)), put(Space::Index, &entry[0], b"")]);
    assert!(store.snapshot().get_many(Space::Index, &entry, Version(1)).unwrap()[0].is_some());
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in [
        "row-cached-after-its-eviction",
        "index-page-stays-cached",
        "children-stay-cached",
        "cached-scan-serves-the-past",
        "segment-misses-writes",
        "segment-serves-older-snapshot",
        "segment-outlives-its-writes",
    ] {
        assert_killed(bug, "engine::tests::caches::cached_scans_and_segments_equal_the_tables");
    }
}
