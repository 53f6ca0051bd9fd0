//! Reads below fjall's merge against reads through it, in every state of a table, and under damage.

use super::super::fjall::{Table, Tables, View};
use super::*;
use crate::document::{IdRange, SegmentBuilder};
use crate::runtime::Runtime;
use crate::runtime::mutation_testing::{assert_killed, law_seeds};
use crate::{DocumentId, key};
use std::ops::ControlFlow;

const KEYS: u64 = 300;
const COLLECTION: (DatabaseId, CollectionId) = (DatabaseId(1), CollectionId(1));

/// Keys share prefixes, and some are prefixes of others.
fn numbered(number: u64) -> Vec<u8> {
    let mut key = vec![9, 9, 9, (number / 3) as u8];
    key.resize(key.len() + number as usize % 3, 0);
    key
}

/// Ascending from a random key, with random gaps. Keys may repeat and wrap around.
fn drawn_keys(runtime: &Runtime) -> Vec<Vec<u8>> {
    let gap_max = [2, 3, 40][runtime.random() as usize % 3];
    let mut number = runtime.random() % KEYS;
    let next = |_| {
        number += runtime.random() % gap_max;
        numbered(number % KEYS)
    };
    (0..runtime.random() % 60).map(next).collect()
}

fn write(tables: &Tables, table: Table, runtime: &Runtime) {
    let mut batch = tables.batch();
    for key in std::collections::BTreeSet::from_iter(drawn_keys(runtime)) {
        match runtime.random() {
            number if number.is_multiple_of(4) => tables.remove(&mut batch, table, &key),
            number => tables.put(&mut batch, table, &key, &number.to_be_bytes().repeat(number as usize % 200)),
        }
    }
    tables.commit(batch).unwrap();
}

fn compare(tables: &Tables, view: &View, table: Table, runtime: &Runtime) {
    let keys = drawn_keys(runtime);
    let keys = Vec::from_iter(keys.iter().map(Vec::as_slice));
    let singly = Vec::from_iter(keys.iter().map(|key| tables.get(view, table, key).unwrap()));
    assert!(tables.get_many(view, table, &keys, usize::MAX).unwrap() == Some(singly), "{keys:?}");

    let (start, end) = (numbered(runtime.random() % KEYS / 2), numbered(runtime.random() % (KEYS + 30)));
    let limit = [1, 20, usize::MAX][runtime.random() as usize % 3];
    let mut walked = Vec::new();
    let flow = tables.walk(view, table, (&start, &end), &mut |key, value| {
        walked.push((Bytes::from(key), Bytes::from(value)));
        if walked.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    let merged = Vec::from_iter(tables.range(view, table, &start, &end).take(limit).map(Result::unwrap));
    assert!(walked == merged, "{start:?} to {end:?}");
    assert_eq!(flow.unwrap().is_break(), merged.len() == limit);
}

#[test]
fn reads_below_the_merge_equal_those_through_it() {
    for seed in law_seeds(4, 1) {
        let (dir, runtime) = (scratch(), Runtime::seeded(seed));
        let store = open(dir.path());
        let snapshot = store.snapshot();
        // Their blocks differ in size, and in having a hash index.
        let (tables, table) = (&snapshot.engine.tables, [Table::Document, Table::Index][seed as usize % 2]);
        let mut views = Vec::new();
        for _ in 0..50 {
            match runtime.random() % 16 {
                0 => tables.seal(table).unwrap(),
                1..=3 => tables.seal(table).and_then(|()| tables.flush(table)).unwrap(),
                4 => tables.merge(table).unwrap(),
                _ => write(tables, table, &runtime),
            }
            views.push(tables.view());
            for view in views.iter().rev().take(3) {
                compare(tables, view, table, &runtime);
            }
        }
    }
}

fn document_key(number: u128) -> Key {
    key::document(COLLECTION.0, COLLECTION.1, DocumentId(number.to_be_bytes()))
}

/// A store whose documents are all in one file.
fn flushed(dir: &Path, documents: impl Iterator<Item = Vec<u8>>) -> Store {
    let store = open(dir);
    let put = |(number, document): (u128, Vec<u8>)| Mutation {
        space: Space::Document,
        key: document_key(number),
        value: Some(document.into()),
    };
    let mutations = Vec::from_iter((0..).zip(documents).map(put));
    let position = Position { index: 1, term: 1, version: Version(1) };
    store.apply(&[Apply { position, mutations: &mutations }]).unwrap();
    store.maintain().unwrap();
    store
}

/// The number of rows that the column of the first field gets.
fn build_column(snapshot: &Snapshot) -> crate::Result<usize> {
    let range = IdRange { start: DocumentId([0; 16]), end: None };
    let mut builder = SegmentBuilder::new(range, &[FieldId(1)], usize::MAX);
    builder.push_range(snapshot, &range.keys(COLLECTION), usize::MAX)?;
    Ok(builder.finish().ids().len())
}

#[test]
fn a_damaged_field_is_reported_by_a_scan_that_does_not_use_it() {
    let dir = scratch();
    let mut damaged = document(30);
    let last_letter = damaged.len() - 5;
    damaged[last_letter] ^= 1;
    let store = flushed(dir.path(), (0..50).map(document).chain([damaged]));
    assert!(matches!(build_column(&store.snapshot()), Err(Error::Corrupt { what: "document", .. })));
    let found = store.snapshot().get_many(Space::Document, &Vec::from_iter((40..=50).map(document_key)), Version(1));
    assert!(matches!(found, Err(Error::Corrupt { what: "document", .. })));
}

#[test]
fn a_damaged_block_is_reported_below_the_merge() {
    type Read<'a> = dyn Fn(&Snapshot) -> crate::Result<usize> + 'a;
    let keys = Vec::from_iter((0..1_000).map(document_key));
    let reads: [&Read<'_>; 2] = [&build_column, &|snapshot| {
        Ok(snapshot.get_many(Space::Document, &keys, Version(1))?.iter().flatten().count())
    }];
    for read in reads {
        let (intact, dir) = (scratch(), scratch());
        let documents = || (0..=249).cycle().take(keys.len()).map(document);
        assert_eq!(read(&flushed(intact.path(), documents()).snapshot()).unwrap(), keys.len());
        let store = flushed(dir.path(), documents());
        let mut all = Vec::new();
        files(dir.path(), &mut all);
        let tables = all.iter().filter(|path| path.parent().is_some_and(|folder| folder.ends_with("tables")));
        let largest = tables.max_by_key(|path| path.metadata().unwrap().len()).unwrap();
        let mut bytes = std::fs::read(largest).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(largest, bytes).unwrap();
        assert!(matches!(read(&store.snapshot()), Err(Error::Corrupt { what: "table", .. })));
        assert!(store.damage().is_some());
    }
}

#[test]
fn large_commits_keep_the_history_of_every_key() {
    for seed in law_seeds(2, 1) {
        let (dir, runtime) = (scratch(), Runtime::seeded(seed));
        let (store, mut model) = (open(dir.path()), Model::default());
        let entry = |_| {
            let of_space = |space| drawn_keys(&runtime).into_iter().map(move |key| (space, key));
            let keys = [Space::Meta, Space::Document, Space::Index].into_iter().flat_map(of_space);
            keys.map(|(space, key)| (space, key, Some(runtime.random() as u8 % 4).filter(|it| *it > 0))).collect()
        };
        for _ in 0..8 {
            let entries: Vec<Writes> = (0..=runtime.random() % 3).map(entry).collect();
            apply(&store, &mut model, &entries);
            if runtime.random().is_multiple_of(2) {
                store.maintain().unwrap();
            }
            for space in [Space::Meta, Space::Document, Space::Index] {
                let at = model.version - runtime.random() % (model.version + 1);
                check_get(&store.snapshot(), &model, space, &Vec::from_iter((0..KEYS).map(numbered)), at);
            }
        }
    }
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in [
        "old-view-reads-later-files",
        "sealed-memtable-not-read",
        "lookup-passes-a-tombstone",
        "lookup-sees-later-commits",
        "walk-visits-older-versions",
    ] {
        assert_killed(bug, "engine::tests::batch_reads::reads_below_the_merge_equal_those_through_it");
    }
}
