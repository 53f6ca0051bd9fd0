//! A store with markers against one that gets each deletion and each default as a write of its own.

use super::caches::{DATABASE, FIELD, id};
use super::*;
use crate::engine::{ErasedRecord, KeyPrefix, added_defaults_key};
use crate::runtime::Runtime;
use crate::runtime::mutation_testing::{assert_killed, law_seeds};
use crate::{Document, IndexId, key};
use std::collections::BTreeSet;

const STEPS: u64 = 150;
const IDS: u64 = 8;
const COLLECTION: CollectionId = CollectionId(1);
const ADDED: FieldId = FieldId(2);

type Entry = BTreeMap<(Space, Key), Option<Box<[u8]>>>;

struct Pair {
    dir: std::path::PathBuf,
    marked: Store,
    plain: Store,
    /// The keys that `plain` has after the entries that were drawn so far.
    live: BTreeSet<(Space, Key)>,
    has_default: bool,
    version: u64,
    rng: Runtime,
}

fn prefixes() -> [KeyPrefix; 4] {
    let [one, other] = [COLLECTION, CollectionId(2)].map(|id| KeyPrefix::documents(DATABASE, id));
    [one, other, KeyPrefix::index(DATABASE, IndexId(1)), KeyPrefix::index(DATABASE, IndexId(2))]
}

fn key_in(prefix: KeyPrefix, number: u64) -> Key {
    [&prefix.bytes[..], &id(number).0].concat().into()
}

fn encoded(fields: &[(FieldId, i64)]) -> Box<[u8]> {
    let mut builder = DocumentBuilder::new();
    fields.iter().for_each(|(field, value)| builder.set(*field, Value::Int(*value)));
    builder.finish(1, None).unwrap().into()
}

fn mutations(entry: Entry) -> Vec<Mutation> {
    entry.into_iter().map(|((space, key), value)| Mutation { space, key, value }).collect()
}

fn apply_all(store: &Store, first: u64, entries: &[Vec<Mutation>]) {
    let position = |index| Position { index, term: 1, version: Version(index) };
    let applies = (first..).zip(entries).map(|(index, mutations)| Apply { position: position(index), mutations });
    store.apply(&Vec::from_iter(applies)).unwrap();
}

impl Pair {
    fn below(&self, end: u64) -> u64 {
        self.rng.random() % end
    }

    /// One commit, for the store with markers and for the plain one.
    fn draw_commit(&mut self) -> [Entry; 2] {
        let [mut marked, mut plain] = [Entry::new(), Entry::new()];
        if self.below(6) == 0 {
            let prefix = prefixes()[self.below(4) as usize];
            marked.insert((Space::Meta, prefix.retirement_key(self.rng.random())), Some(Box::default()));
            let retired = self.live.extract_if(.., |(space, key)| KeyPrefix::of(*space, key) == Some(prefix));
            plain.extend(retired.map(|key| (key, None)));
        }
        if !self.has_default && self.below(40) == 0 {
            self.has_default = true;
            marked.insert((Space::Meta, added_defaults_key(DATABASE, COLLECTION, ADDED)), Some(encoded(&[(ADDED, 7)])));
        }

        for _ in 0..self.below(6) {
            let prefix = prefixes()[self.below(4) as usize];
            let key = (prefix.space, key_in(prefix, self.below(IDS)));
            let own = (FIELD, self.rng.random() as i64);
            let [value, whole] = match self.below(4) {
                0 => [None, None],
                _ if prefix != prefixes()[0] => [(); 2].map(|()| Some(encoded(&[own]))),
                // A later document without the field has a null there.
                1 if self.has_default => [(); 2].map(|()| Some(encoded(&[own]))),
                _ if self.has_default => [(); 2].map(|()| Some(encoded(&[own, (ADDED, 1)]))),
                _ => [Some(encoded(&[own])), Some(encoded(&[own, (ADDED, 7)]))],
            };
            match whole {
                Some(_) => self.live.insert(key.clone()),
                None => self.live.remove(&key),
            };
            marked.insert(key.clone(), value);
            plain.insert(key, whole);
        }
        [marked, plain]
    }

    fn commit_batch(&mut self) {
        let (marked, plain): (Vec<_>, Vec<_>) =
            (0..=self.below(3)).map(|_| <(_, _)>::from(self.draw_commit().map(mutations))).unzip();
        apply_all(&self.marked, self.version + 1, &marked);
        apply_all(&self.plain, self.version + 1, &plain);
        self.version += marked.len() as u64;
    }

    fn step(mut self, step: u64) -> Pair {
        match self.below(14) {
            0 => {
                let watermark = Version(self.version.saturating_sub(self.below(10)));
                [&self.marked, &self.plain].iter().for_each(|store| store.set_watermark(watermark));
            }
            1 => drop(self.marked.compact()),
            2 => {
                self.marked.persist().unwrap();
                let dir = self.marked.dir().to_owned();
                drop(self.marked);
                self.marked = Store::open(&dir, options()).unwrap();
                self.plain.persist().unwrap();
                let dir = self.plain.dir().to_owned();
                drop(self.plain);
                self.plain = Store::open(&dir, options()).unwrap();
            }
            3 if self.below(3) == 0 => {
                // A watermark that is still to be written is not exported.
                self.commit_batch();
                let mut chunks = self.marked.snapshot().export();
                self.marked = Store::restore(&self.dir.join(format!("copy-{step}")), options(), &mut chunks).unwrap();
            }
            _ => self.commit_batch(),
        }
        self
    }

    /// All that the store shows of a prefix as of a version.
    fn reads(&self, snapshot: &Snapshot, prefix: KeyPrefix, at: Version) -> Vec<String> {
        let shown = |cell: &Cell| {
            let document = Document::open(&cell.value).unwrap();
            let added = self.has_default.then(|| document.field(ADDED).to_value());
            format!("{} {:?} {added:?}", cell.version, document.field(FIELD).to_value())
        };
        let keys = Vec::from_iter((0..IDS).map(|number| key_in(prefix, number)));
        let cells = snapshot.get_many(prefix.space, &keys, at).unwrap();
        let mut reads = Vec::from_iter(cells.iter().map(|cell| format!("{:?}", cell.as_ref().map(shown))));

        for reverse in [false, true] {
            let scan = Scan { range: prefix.range(), reverse, limit: 5 };
            let rows = snapshot.scan_many(prefix.space, std::slice::from_ref(&scan), at).unwrap().concat();
            reads.extend(rows.iter().map(|(key, cell)| format!("{key:?} {}", shown(cell))));
            snapshot.visit_keys(prefix.space, &scan, at, &mut |key| reads.push(format!("{key:?}"))).unwrap();
        }

        if prefix == prefixes()[0] {
            reads.push(format!(
                "{:?}",
                snapshot.changes((DATABASE, COLLECTION), at, snapshot.version(), 6).unwrap().commits
            ));
            reads.extend(keys.iter().map(|key| format!("{:?}", snapshot.versions(key, at, 4).unwrap())));
            let all = Scan { range: prefix.range(), reverse: false, limit: usize::MAX };
            let count = snapshot.scan(prefix.space, &all, snapshot.version()).unwrap().count() as u64;
            assert_eq!(snapshot.known_count(DATABASE, COLLECTION).unwrap_or(count), count);
            snapshot.cache_count(DATABASE, COLLECTION, count);
        }
        if prefix.space == Space::Index {
            let (writes, _) = snapshot.link_writes(&prefix.range(), at, snapshot.version()).unwrap();
            reads
                .push(format!("{:?}", BTreeSet::from_iter(writes.into_iter().map(|(version, key, _)| (version, key)))));
        }
        reads
    }
}

#[test]
fn a_marker_reads_like_a_write_of_each_row() {
    for seed in law_seeds(2, STEPS) {
        let dir = scratch();
        let [marked, plain] = ["marked", "plain"].map(|name| Store::open(&dir.path().join(name), options()).unwrap());
        let rng = Runtime::seeded(seed);
        let mut pair =
            Pair { dir: dir.path().into(), marked, plain, live: BTreeSet::new(), has_default: false, version: 0, rng };
        for step in 0..STEPS {
            pair = pair.step(step);

            let [marked, plain] = [&pair.marked, &pair.plain].map(Store::snapshot);
            let past = Version(pair.version.saturating_sub(pair.below(12))).max(marked.watermark());
            for (prefix, at) in prefixes().into_iter().flat_map(|prefix| [(prefix, past), (prefix, marked.version())]) {
                let place = format!("seed {seed}, step {step}, {prefix:?} at {at}");
                assert_eq!(pair.reads(&marked, prefix, at), pair.reads(&plain, prefix, at), "{place}");
            }
        }
    }
}

fn stored_documents(store: &Store) -> u64 {
    store.snapshot().verify().tables.iter().find(|table| table.name == "doc").unwrap().rows
}

/// A store whose second commit has retired the records of its first.
fn retired_store(dir: &Path, records: u64) -> Store {
    let store = Store::open(&dir.join("store"), StoreOptions { memtable_bytes: 1 << 20, ..options() }).unwrap();
    let value = || Some(encoded(&[(FIELD, 1)]));
    let rows = (0..records).map(|n| Mutation { space: Space::Document, key: key_in(prefixes()[0], n), value: value() });
    let marker = Mutation { space: Space::Meta, key: prefixes()[0].retirement_key(1), value: Some(Box::default()) };
    apply_all(&store, 1, &[rows.collect(), vec![marker]]);
    store
}

#[test]
fn retired_rows_leave_the_disk_by_themselves_once_the_watermark_has_passed() {
    let dir = scratch();
    let store = retired_store(dir.path(), 3_000);
    let settle = || (0..30).for_each(|_| _ = store.tick().unwrap());
    settle();
    assert_eq!(stored_documents(&store), 3_000);

    store.set_watermark(Version(2));
    apply_all(&store, 3, &[Vec::new()]);
    settle();
    assert_eq!(stored_documents(&store), 0);
}

#[test]
fn an_erasure_reaches_a_retired_record() {
    let dir = scratch();
    let store = retired_store(dir.path(), 2);
    let erased = ErasedRecord { database: DATABASE, collection: COLLECTION, id: id(0) };
    apply_all(&store, 3, &[vec![Mutation { space: Space::Meta, key: erased.marker(), value: Some(Box::default()) }]]);

    let snapshot = store.snapshot();
    let keys = [0, 1].map(|number| key::document(DATABASE, COLLECTION, id(number)));
    let cells = snapshot.get_many(Space::Document, &keys, Version(1)).unwrap();
    assert_eq!(Vec::from_iter(cells.iter().map(Option::is_some)), [false, true]);
    let all = Scan { range: prefixes()[0].range(), reverse: false, limit: 9 };
    assert_eq!(snapshot.scan(Space::Document, &all, Version(1)).unwrap().count(), 1);
    assert!(matches!(
        snapshot.changes((DATABASE, COLLECTION), Version(1), Version(3), 9),
        Err(Error::HistoryGone { .. })
    ));

    let copy = Store::restore(&dir.path().join("copy"), options(), &mut snapshot.export()).unwrap();
    assert_eq!(stored_documents(&copy), 1);
    drop(store.compact());
    assert_eq!(stored_documents(&store), 1);
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in ["retirement-hides-own-writes", "compaction-drops-retired-rows-early", "marked-rows-stay-cached"] {
        assert_killed(bug, "engine::tests::prefix_markers::a_marker_reads_like_a_write_of_each_row");
    }
}
