//! Stores that gain and lose shards under writes, against a store that has all of them.

mod chunks;
mod homes;
mod moves;
mod past;

use super::row::restrict_row;
use super::*;
use crate::disk::scratch;
use crate::engine::fjall::Table;
use crate::engine::tests::{open, options};
use crate::engine::{Apply, Export, Mutation, Position, Retention, Scan};
use crate::key::{self, Direction};
use crate::runtime::Runtime;
use crate::{CollectionId, DatabaseId, DocumentBuilder, DocumentId, FieldId, IndexId, Key, KeyRange};
use crate::{Space, Store, Value, Version};
use std::collections::BTreeMap;

const DATABASE: DatabaseId = DatabaseId(1);
const COLLECTION: CollectionId = CollectionId(1);
const RECORDS: u64 = 10;
const ORDINARY: IndexId = IndexId(1);
const UNIQUE: IndexId = IndexId(2);
const LINKS: IndexId = IndexId(3);
/// How far the watermark lags behind the newest version.
const HISTORY: u64 = 12;

fn id(number: u64) -> DocumentId {
    DocumentId(Runtime::seeded(number).random().to_be_bytes().repeat(2).try_into().unwrap())
}

fn entry(index: IndexId, elements: &[Value], id: Option<DocumentId>) -> Key {
    let mut bytes = key::index(DATABASE, index);
    elements.iter().for_each(|element| key::encode_value(element, Direction::Ascending, &mut bytes));
    id.into_iter().for_each(|id| key::push_id(&mut bytes, id));
    bytes.into()
}

fn document(number: u64) -> Box<[u8]> {
    let mut document = DocumentBuilder::new();
    document.set(FieldId(1), Value::Int(number as i64));
    document.finish(1, None).unwrap().into()
}

fn bytes_of(export: Export) -> Vec<Vec<u8>> {
    export.collect::<crate::Result<_>>().unwrap()
}

/// The log that all stores apply: entry `n` has version `n`.
struct Log {
    entries: Vec<Vec<Mutation>>,
    /// Every key that is ever written.
    keys: Vec<(Space, Key)>,
}

impl Log {
    /// A log whose first entry retains the history of the collection.
    fn new() -> Log {
        let retention = Retention { retain_micros: 20, indexes: vec![ORDINARY, LINKS] }.encode(None).unwrap();
        let key = Retention::key(DATABASE, COLLECTION);
        let of_record = |number: u64| {
            let (id, name) = (id(number), format!("b\0{number}"));
            [
                (Space::Document, key::document(DATABASE, COLLECTION, id)),
                (Space::Document, key::document(DATABASE, CollectionId(2), id)),
                (Space::Index, entry(ORDINARY, &[Value::Int(number as i64 % 3)], Some(id))),
                (Space::Index, entry(UNIQUE, &[Value::Int(number as i64)], None)),
                (Space::Index, entry(LINKS, &[Value::Uuid(self::id(number % 3))], Some(id))),
                (Space::KeyValue, [&[0, 0, 0, 1], name.as_bytes()].concat().into()),
            ]
        };
        let tombstone = (Space::Index, [&[0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 3], &id(0).0[..]].concat().into());
        let keys = (0..RECORDS).flat_map(of_record).chain([tombstone, (Space::Meta, [9].into())]).collect();
        Log { entries: vec![vec![Mutation { space: Space::Meta, key, value: Some(retention.into()) }]], keys }
    }

    fn last(&self) -> u64 {
        self.entries.len() as u64
    }

    fn append_random(&mut self, runtime: &Runtime) {
        let write = |_| {
            let (space, key) = self.keys[runtime.random() as usize % self.keys.len()].clone();
            // Index entries are often rewritten with the same value.
            let value = if space == Space::Index { id(runtime.random() % 2).0.into() } else { document(self.last()) };
            ((space, key), (!runtime.random().is_multiple_of(4)).then_some(value))
        };
        let writes: BTreeMap<_, _> = (0..runtime.random() % 16).map(write).collect();
        self.entries.push(writes.into_iter().map(|((space, key), value)| Mutation { space, key, value }).collect());
    }

    /// Applies the entries up to `index` in one batch.
    fn apply(&self, store: &Store, index: u64) {
        let entry = |index: u64| Apply {
            position: Position { index, term: 1, version: Version(index) },
            mutations: &self.entries[index as usize - 1],
        };
        store.set_watermark(Version(index.saturating_sub(HISTORY)));
        store.apply(&(store.position().index + 1..=index).map(entry).collect::<Vec<_>>()).unwrap();
    }
}

struct Replica {
    store: Store,
    dir: tempfile::TempDir,
}

impl Replica {
    /// A store with all shards.
    fn new() -> Replica {
        let dir = scratch();
        Replica { store: open(dir.path()), dir }
    }

    fn restored(mut export: Export) -> Replica {
        let dir = scratch();
        Replica { store: Store::restore(&dir.path().join("store"), options(), &mut export).unwrap(), dir }
    }

    fn reopened(self) -> Replica {
        drop(self.store);
        Replica { store: open(self.dir.path()), dir: self.dir }
    }

    fn holdings(&self) -> Holdings {
        self.store.snapshot().holdings().clone()
    }

    /// Deletes and copies until it holds exactly `wanted`. `source` is at the same position.
    fn settle(&self, wanted: ShardSet, source: &Store) {
        for _ in 0..3 {
            self.store.assign_shards(wanted).unwrap();
            while !self.store.delete_released(1 << 20).unwrap() {}
            while let Some(request) = self.store.request_chunk().unwrap() {
                let chunk = source.snapshot().export_chunk(&request, 1 << 20).unwrap().unwrap();
                let outcome = self.store.import_chunk(&chunk).unwrap();
                assert!(matches!(outcome, ChunkOutcome::Imported | ChunkOutcome::Completed), "{outcome:?}");
            }
        }
        assert_eq!(self.holdings(), Holdings::only(wanted));
    }

    /// Fails if it has a row of a shard that it does not hold, copy or delete.
    fn assert_no_leftovers(&self) {
        let (snapshot, Holdings { held, copying, released, .. }) = (self.store.snapshot(), self.holdings());
        for table in Table::ALL {
            for (key, value) in snapshot.engine.tables.all(&snapshot.view, table).map(Result::unwrap) {
                let kept = restrict_row(table, &key, value.clone(), held | copying | released).unwrap();
                assert_eq!(kept, Some(value), "{table:?} {key:?}");
            }
        }
    }
}

fn everything(range: KeyRange) -> Scan {
    Scan { range, reverse: false, limit: usize::MAX }
}
