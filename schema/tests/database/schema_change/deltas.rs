//! A transaction stores a catalog as a delta, and all readers find what they would in a whole one.

use super::cluster::soon;
use crate::live::fixture::{Database, Host, Session, Version, age_history, apply, ask, create, values};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::DeltaLink;
use vivarium_schema::database::verify;
use vivarium_schema::interactive::{Interactive, Mode, SchemaEdit};
use vivarium_schema::plan::Limits;
use vivarium_schema::sdl::Compiler;
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{MetaKind, Space};

const ADDRESS: &str = "  address: String @column(type: \"inet\")\n";

/// The first table has `more`.
fn tables(count: usize, more: &str) -> String {
    let table = |at: usize| {
        let more = if at == 0 { more } else { "" };
        format!("type T{} @collection {{\n  id: ID!\n  name: String! @unique\n{more}}}\n\n", 100 + at)
    };
    (0..count).map(table).collect()
}

fn with_field(sdl: &str, table: &str, field: &str) -> String {
    let head = format!("type {table} @collection {{\n");
    sdl.replace(&head, &format!("{head}  {field}\n"))
}

/// Commits a text as DDL does, and returns its catalog.
async fn edit(database: &Database, compiler: &mut Compiler, sdl: &str) -> Arc<Catalog> {
    let mut open = Interactive::begin(database, &Session::admin(), Mode::ReadWrite, soon()).await.unwrap();
    open.change_schema_with(SchemaEdit { sdl, records_max: 10 }, compiler).await.unwrap();
    let edited = open.whole_catalog().clone();
    open.commit(None, soon()).await.unwrap();
    edited
}

fn link(host: &Host) -> Option<DeltaLink> {
    DeltaLink::of(&host.cells(Space::Meta, &catalog_key(host.main.id()))[0].1)
}

/// The catalog as a node reads it that knows no earlier one.
async fn stored(host: &Host) -> Arc<Catalog> {
    Database::open(host.node().clone(), host.main.id(), Limits::default()).await.unwrap().catalog().await.unwrap()
}

/// The bytes of catalogs and texts that the third of three edits stores, and the collections that it replaces in memory.
async fn cost_beside(count: usize) -> (usize, usize) {
    let (mut sdl, mut compiler) = (tables(count, ADDRESS), Compiler::default());
    let host = Host::open(&sdl).await;
    let cells = || {
        let kinds = [MetaKind::Catalog, MetaKind::SchemaHistory, MetaKind::CatalogHistory];
        BTreeSet::from_iter(kinds.into_iter().flat_map(|kind| host.cells(Space::Meta, &[kind as u8])))
    };
    for field in ["a: Int", "b: Int"] {
        sdl = with_field(&sdl, "T101", field);
        edit(&host.main, &mut compiler, &sdl).await;
    }
    let (before, earlier) = (cells(), host.main.catalog().await.unwrap());
    let edited = edit(&host.main, &mut compiler, &with_field(&sdl, "T102", "c: Int @index")).await;
    let served = host.main.catalog().await.unwrap();
    let pairs = [&edited, &served].into_iter().flat_map(|it| it.collections.iter().zip(&earlier.collections));
    let replaced = pairs.filter(|(one, other)| !std::ptr::eq(*one, *other)).count();
    (cells().difference(&before).map(|(_, value)| value.len()).sum(), replaced)
}

#[tokio::test]
async fn an_edit_stores_and_copies_as_much_with_100_tables_as_with_5() {
    let (few, many) = (cost_beside(5).await, cost_beside(100).await);
    // Positions and the next ids have more digits.
    assert!(many.0 < few.0 + 50 && few.0 < 5_000, "{few:?} and {many:?}");
    assert_eq!((few.1, many.1), (2, 2));
}

#[tokio::test]
async fn every_reader_follows_a_chain_of_deltas() {
    let (first, mut compiler) = (tables(6, ADDRESS), Compiler::default());
    let (host, admin) = (Host::open(&first).await, Session::admin());
    let edits: [fn(&str) -> String; 8] = [
        |sdl| with_field(sdl, "T101", "n: Int! @default(value: 7)"),
        |sdl| format!("{sdl}enum Mood {{\n  GOOD\n}}\n\ntype Late @collection {{\n  id: ID!\n  mood: Mood\n}}\n"),
        |sdl| sdl.replace("type T105 @collection {\n  id: ID!\n  name: String! @unique\n}\n\n", ""),
        |sdl| with_field(&with_field(sdl, "T100", "\"é\" a: Int"), "T104", "up: T100 @relation"),
        |sdl| sdl.replace("GOOD", "GOOD BAD"),
        |sdl| with_field(sdl, "T102", "b: Int @index"),
        |sdl| with_field(sdl, "T102", "c: Int"),
        |sdl| with_field(sdl, "T103", "d: Int"),
    ];
    let (mut texts, mut depths, mut versions) = (vec![first], Vec::new(), Vec::<Version>::new());
    for (at, next) in edits.into_iter().enumerate() {
        versions.push(create(&host.main, "T101", &format!("r{at}"), "").await);
        texts.push(next(&texts[at]));
        let edited = edit(&host.main, &mut compiler, &texts[at + 1]).await;
        assert_eq!(host.main.catalog().await.unwrap(), edited);
        assert_eq!(stored(&host).await, edited);
        depths.push(link(&host).map_or(0, |link| link.depth));
    }
    assert_eq!(depths, [1, 2, 3, 4, 5, 6, 0, 1]);
    for (version, count) in versions.into_iter().zip(1..) {
        let query = format!(r#"query @asOf(version: "{version}") {{ t101s {{ nodes {{ n }} }} }}"#);
        let response = ask(&host.main, &admin, &query).await;
        if count == 1 {
            // The first edit adds that field.
            assert_eq!(response["errors"][0]["extensions"]["schemaVersion"], 1, "{response}");
        } else {
            assert_eq!(values(&response), vec!["7"; count].join(" "));
        }
    }
    let restored = host.restored(None).await;
    assert_eq!(stored(&restored).await, stored(&host).await);
    assert_eq!(verify(restored.node(), restored.main.id()).await.unwrap().problems, Vec::<String>::new());
    texts.reverse();
    for limit in [4, texts.len()] {
        let history = restored.main.schema_history(limit).await.unwrap();
        assert_eq!(Vec::from_iter(history.into_iter().map(|version| version.sdl)), texts[..limit]);
    }
}

#[tokio::test]
async fn a_node_that_has_missed_a_delta_reads_the_chain() {
    let (mut sdl, mut compiler) = (tables(4, ADDRESS), Compiler::default());
    let host = Host::open(&sdl).await;
    let other = Database::open(host.node().clone(), host.main.id(), Limits::default()).await.unwrap();
    for table in ["T101", "T102"] {
        sdl = with_field(&sdl, table, "a: Int");
        edit(&host.main, &mut compiler, &sdl).await;
    }
    assert_eq!(other.catalog().await.unwrap(), host.main.catalog().await.unwrap());
}

#[tokio::test]
async fn a_chain_is_kept_until_its_last_delta_is_obsolete() {
    let (mut sdl, mut compiler) = (tables(4, ADDRESS), Compiler::default());
    let host = Host::open(&sdl).await;
    let archived = || host.cells(Space::Meta, &[MetaKind::CatalogHistory as u8]).len();
    for (field, count) in [("a: Int", 1), ("b: Int", 2), ("c: Int", 3)] {
        age_history(&host.main).await;
        sdl = with_field(&sdl, "T101", field);
        let edited = edit(&host.main, &mut compiler, &sdl).await;
        assert_eq!((archived(), stored(&host).await), (count, edited));
    }
    apply(&host.main, &with_field(&sdl, "T102", "a: Int")).await;
    age_history(&host.main).await;
    apply(&host.main, &with_field(&sdl, "T102", "a: Int b: Int")).await;
    assert_eq!(archived(), 1);
}
