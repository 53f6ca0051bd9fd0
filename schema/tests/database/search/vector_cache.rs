//! The vector cache, which must change nothing but the number of records that are read.

use super::read;
use super::vectors::{docs, nearest};
use crate::fixtures::server::run;
use crate::live::fixture::*;
use crate::schema_change::cluster::soon;
use std::ops::Range;
use vivarium_schema::Input;
use vivarium_schema::database::{ApplyOptions, Explain};
use vivarium_schema::interactive::{Interactive, Mode, Nearest, Query};
use vivarium_schema::plan::Limits;
use vivarium_schema::search::distance::Origin;
use vivarium_schema::search::vector::{Metric, Target, to_bytes};
use vivarium_storage::Value;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "search::vector_cache::";
        vector_cache_skips_a_change: "changes_since_the_fill_are_seen",
        vector_cache_ignores_own_writes: "a_transaction_finds_what_it_wrote",
        vector_cache_is_newer_than_the_reader: "the_past_is_read_without_newer_codes",
        vector_patch_keeps_old_codes: "many_changes_refresh_the_cache_and_lost_ones_refill_it",
        vector_bound_omits_the_error: "rounding_hides_no_record",
        approximate_bound_is_too_tight: "rounding_hides_no_record",
        uncached_vectors_are_not_read: "a_field_beyond_the_budget_reads_more_records_by_degrees",
        near_scan_skips_changed_records: "a_bound_on_the_distance_reads_only_near_records",
    }
}

const FIELD: &str = "Vector @vector(dimensions: 2, metric: EUCLIDEAN)";

fn schema() -> String {
    docs(FIELD).replace("tag: String", "tag: String @index")
}

/// Creates the records `d0`, `d1` and so on. A third has the tag `a`.
async fn add(database: &Database, numbers: Range<usize>, vector: impl Fn(f64) -> String) -> Version {
    let row =
        |no: usize| format!(r#"{{ name: "d{no}", tag: "{}", v: {} }}"#, ["a", "b", "c"][no % 3], vector(no as f64));
    write(database, &format!("createDocs(data: [{}])", String::from_iter(numbers.map(row)))).await
}

/// `d0` to `d199` lie at `[0, 0]` to `[199, 0]`, and the cache has them.
async fn line() -> Server {
    let server = Server::open(&schema()).await;
    add(&server.database, 0..200, |no| format!("[{no}, 0]")).await;
    until_cached(&server.database).await;
    server
}

/// Waits until a query reads only a few of the records.
async fn until_cached(database: &Database) {
    until("the cache is used", || async { rows_read(database, &nearest("[-1000, 0]")).await < 50 }).await;
}

async fn rows_read(database: &Database, list: &str) -> u64 {
    let request = Request { explain: Some(Explain::Analyze), ..request(&format!("{{ {list} }}"), Json::Null) };
    let response = json(&database.execute(request.into(), &Session::admin()).await);
    response["extensions"]["plan"]["children"][0]["children"][0]["actualRows"].as_u64().unwrap()
}

/// A vector of 16 whole numbers that look drawn.
fn scattered(no: usize) -> [i64; 16] {
    std::array::from_fn(|at| {
        (((no * 16 + at) as u64 + 7).pow(3).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 56) as i64 - 128
    })
}

/// The records `d0` and so on with such vectors, once a search reads fewer than all.
async fn cloud(count: usize, approximate: bool, vector_cache_bytes_max: usize) -> Server {
    let schema = docs(&format!("Vector @vector(dimensions: 16, metric: EUCLIDEAN, approximate: {approximate})"));
    let server = Server::with(&schema, Limits { vector_cache_bytes_max, ..Limits::default() }).await;
    add(&server.database, 0..count, |no| format!("{:?}", scattered(no as usize))).await;
    let list = nearest(&format!("{:?}", scattered(count)));
    until("the cache is used", || async { rows_read(&server.database, &list).await < count as u64 }).await;
    server
}

/// The numbers of a cloud's records with their distances, nearest first.
fn by_distance(count: usize, origin: [i64; 16]) -> Vec<(f64, usize)> {
    let square = |no| scattered(no).iter().zip(origin).map(|(one, other)| (one - other).pow(2)).sum::<i64>();
    let mut all = Vec::from_iter((0..count).map(|no| ((square(no) as f64).sqrt(), no)));
    all.sort_by(|(one, _), (other, _)| one.total_cmp(other));
    all
}

/// Compares the nearest record of a cloud, and the count within a distance, with all distances.
async fn assert_exact(database: &Database, count: usize, origin: [i64; 16]) {
    let (all, vector) = (by_distance(count, origin), format!("{origin:?}"));
    let ((_, first), (distance, _)) = (all[0], all[9]);
    let within = all.iter().filter(|(other, _)| *other <= distance).count();
    let near = format!("near: docs(where: {{ v: {{ near: {{ vector: {vector}, distance: {distance} }} }} }})");
    let found = read(database, &format!("{} {near} {{ totalCount }}", nearest(&vector))).await;
    assert_eq!(found, format!("d{first} {within}"));
}

#[test]
fn changes_since_the_fill_are_seen() {
    run(async {
        let Server { database, .. } = &line().await;
        let tagged = nearest("[3, 50]").replace("first: 1", r#"first: 1, where: { tag: { eq: "a" } }"#);
        let mut of_all = subscribe(database, &nearest("[3, 50]"), "d3").await;
        let mut of_tag = subscribe(database, &tagged, "d3").await;
        update(database, "Doc", "d150", "v: [3, 49]").await;
        assert_eq!(read(database, &nearest("[3, 50]")).await, "d150");
        assert_eq!([of_all.next().await, of_tag.next().await], ["d150"; 2]);
        delete(database, "Doc", "d150").await;
        assert_eq!([of_all.next().await, of_tag.next().await], ["d3"; 2]);
    });
}

#[test]
fn many_changes_refresh_the_cache_and_lost_ones_refill_it() {
    run(async {
        let Server { database, .. } = &line().await;
        update(database, "Doc", "d150", "v: [3, 49]").await;
        add(database, 200..400, |no| format!("[{no}, 0]")).await;
        until_cached(database).await;
        assert_eq!(read(database, &nearest("[3, 50]")).await, "d150");
        assert_eq!(read(database, &nearest("[300, 1]")).await, "d300");
        let before = database.memory().bytes();
        database.apply_schema(&schema().replace("@history(retain: \"P1D\")", ""), forced()).await.unwrap();
        until("a schema change frees the codes", || async { database.memory().bytes() < before }).await;
        until_cached(database).await;
        update(database, "Doc", "d151", "v: [3, 50]").await;
        age_history(database).await;
        assert_eq!(read(database, &nearest("[3, 50]")).await, "d151");
        until_cached(database).await;
        assert_eq!(read(database, &nearest("[3, 50]")).await, "d151");
    });
}

fn forced() -> ApplyOptions {
    ApplyOptions { force: true, ..ApplyOptions::default() }
}

#[test]
fn a_transaction_finds_what_it_wrote() {
    run(async {
        let Server { database, .. } = &line().await;
        let mut open = Interactive::begin(database, &Session::admin(), Mode::ReadWrite, soon()).await.unwrap();
        let catalog = open.catalog().clone();
        let (docs, vector) = (&catalog.collections[0], Input::List(vec![Input::Int(3), Input::Int(50)]));
        let data = Input::Object(vec![("name".into(), Input::String("own".into())), ("v".into(), vector.clone())]);
        let created = open.create(docs.id, &[data]).await.unwrap();
        let field = docs.fields.iter().find(|field| field.name == "v").unwrap();
        let nearest = Nearest { path: vec![field.id], origin: Origin::of(field, &vector).unwrap(), count: 1 };
        let query = Query { collection: docs.id, criteria: Vec::new(), order: Vec::new(), limit: None };
        let mut scan = open.scan_nearest(&query, &nearest).unwrap();
        assert_eq!(open.next(&mut scan).await.unwrap()[0].id, created[0]);
        assert!(open.rows_read() < 50, "the cache served it");
    });
}

#[test]
fn the_past_is_read_without_newer_codes() {
    run(async {
        let Server { database, .. } = &Server::open(&schema()).await;
        let before = add(database, 0..200, |no| format!("[{no}, 0]")).await;
        let moved = update(database, "Doc", "d150", "v: [3, 49]").await;
        until_cached(database).await;
        update(database, "Doc", "d150", "v: null").await;
        for (version, vector, name) in [(before, "[150, 0]", "d150"), (moved, "[3, 50]", "d150")] {
            let query = format!(r#"query @asOf(version: "{version}") {{ {} }}"#, nearest(vector));
            assert_eq!(values(&ask(database, &Session::admin(), &query).await), name);
        }
    });
}

#[test]
fn rounding_hides_no_record() {
    run(async {
        for approximate in [false, true] {
            let Server { database, .. } = &cloud(200, approximate, 1 << 20).await;
            for no in 200..212 {
                assert_exact(database, 200, scattered(no)).await;
            }
        }
    });
}

#[test]
fn a_field_beyond_the_budget_reads_more_records_by_degrees() {
    run(async {
        let mut reads = Vec::new();
        // Room for all codes of three segments, for their signs, and for the signs of two.
        for bytes_max in [1 << 20, 42_000, 30_000] {
            let Server { database, .. } = &cloud(768, true, bytes_max).await;
            for no in [0, 300, 600, 700, 767, 800] {
                assert_exact(database, 768, scattered(no)).await;
            }
            assert!((bytes_max.min(80_000) / 2..=bytes_max).contains(&database.vector_cache_bytes()));
            reads.push(rows_read(database, &nearest(&format!("{:?}", scattered(800)))).await);
        }
        assert!(reads[0] < reads[1] && reads[1] < reads[2] && reads[0] < 60 && reads[2] < 600, "{reads:?}");
    });
}

#[test]
fn a_bound_on_the_distance_reads_only_near_records() {
    run(async {
        let Server { database, .. } = &line().await;
        let near = "where: { v: { near: { vector: [100, 0], distance: 1 } } }";
        let count = format!("docs({near}) {{ totalCount }}");
        let nearest = nearest("[100, 0]").replace("first: 1", near);
        let mut live = subscribe(database, &count, "3").await;
        update(database, "Doc", "d100", "v: [0, 9]").await;
        assert_eq!(live.next().await, "2");
        update(database, "Doc", "d7", "v: [100, 0.5]").await;
        assert_eq!(live.next().await, "3");
        assert!(read(database, &nearest).await.starts_with("d7 "));
        for list in [nearest, format!("docs({near}) {{ nodes {{ name }} }}"), count] {
            assert!(rows_read(database, &list).await < 20, "{list}");
        }
        let either = "docs(where: { or: [{ v: { near: { vector: [20, 0], distance: 1 } } },
            { v: { near: { vector: [0, 0], distance: 0 } } }] }) { nodes { name } }";
        assert_eq!(read(database, either).await, "d0 d19 d20 d21");
        assert!(rows_read(database, either).await < 20);
        write(database, &format!("deleteDocs({near})")).await;
        assert_eq!(read(database, "docs { totalCount }").await, "197");
    });
}

#[test]
fn a_filter_that_rejects_the_nearest_is_tested_on_columns() {
    run(async {
        let Server { database, .. } = &Server::open(&schema()).await;
        add(database, 0..1_000, |no| format!("[{no}, 0]")).await;
        until_cached(database).await;
        let list = nearest("[0, 0]").replace("first: 1", r#"first: 1, where: { name: { endsWith: "999" } }"#);
        assert_eq!(read(database, &list).await, "d999");
        assert!(rows_read(database, &list).await < 600);
    });
}

#[test]
fn vectors_of_any_length_are_cached_and_one_of_another_length_comes_first() {
    run(async {
        let Server { database, .. } = &Server::open(&docs("Vector")).await;
        add(database, 0..200, |no| format!("[{no}, 0]")).await;
        create(database, "Doc", "longer", "v: [900, 0, 0]").await;
        let is_cached = || async {
            let mut open = Interactive::begin(database, &Session::admin(), Mode::ReadWrite, soon()).await.unwrap();
            let docs = open.catalog().collections[0].clone();
            let id = |name: &str| docs.fields.iter().find(|field| field.name == name).unwrap().id;
            let origin = Origin::Vector(Target::new(Metric::Euclidean, to_bytes([7.0, 1.0].into_iter())));
            let query = Query { collection: docs.id, criteria: Vec::new(), order: Vec::new(), limit: None };
            let mut scan =
                open.scan_nearest(&query, &Nearest { path: vec![id("v")], origin: origin.clone(), count: 2 }).unwrap();
            let found = open.next(&mut scan).await.unwrap();
            let names = Vec::from_iter(found.iter().map(|record| record.document().field(id("name")).to_value()));
            assert_eq!(names, ["longer", "d7"].map(|name| Value::String(name.to_owned())));
            let other = Origin::Vector(Target::new(Metric::Euclidean, to_bytes([7.0].into_iter())));
            assert!(!open.caches_vectors(docs.id, &[id("v")], &other));
            let is_used = open.rows_read() < 50;
            assert!(open.caches_vectors(docs.id, &[id("v")], &origin) || !is_used);
            is_used
        };
        until("the cache is used", is_cached).await;
    });
}

#[test]
fn nulls_are_found_without_reading_the_other_records() {
    run(async {
        let Server { database, .. } = &Server::open(&schema()).await;
        add(database, 0..200, |no| if no == 70.0 { "null".to_owned() } else { format!("[{no}, 0]") }).await;
        until_cached(database).await;
        add(database, 200..202, |no| if no == 201.0 { "null".to_owned() } else { format!("[{no}, 0]") }).await;
        let list = "docs(where: { v: { isNull: true } }) { nodes { name } }";
        assert_eq!(read(database, list).await, "d70 d201");
        assert!(rows_read(database, list).await < 10);
    });
}

#[test]
fn cache_on_equals_cache_off() {
    run(async {
        let mut answers = Vec::new();
        // Off, too small, and on.
        for vector_cache_bytes_max in [0, 1_000, 1 << 20] {
            let limits = Limits { vector_cache_bytes_max, ..Limits::default() };
            let Server { database, .. } = &Server::with(&schema(), limits).await;
            // Many have equal codes, and some are null.
            let vector =
                |no: f64| if no % 7.0 == 0.0 { "null".to_owned() } else { format!("[{no}, {}]", no * no % 11.0) };
            add(database, 0..300, vector).await;
            if vector_cache_bytes_max > 1_000 {
                until_cached(database).await;
            }
            let mut found = Vec::new();
            for turn in 0..30 {
                let origin = format!("[{}.37, {}.21]", 299 - 3 * turn, turn % 11);
                let filter = ["null", r#"{ tag: { eq: "a" } }"#, r#"{ name: { contains: "2" } }"#][turn % 3];
                let (first, total) = [(1, ""), (4, "totalCount"), (2, ""), (280, "")][turn % 4];
                let list = format!(
                    "docs(where: {filter}, orderBy: [{{ distance: {{ v: {origin} }} }}, {{ name: ASC }}], first: {first})
                       {{ {total} edges {{ distance node {{ name }} }} pageInfo {{ hasNextPage }} }}"
                );
                found.push(read(database, &list).await);
                update(database, "Doc", &format!("d{turn}"), &format!("v: [{}, 5]", 290 - 3 * turn)).await;
            }
            assert!(database.memory().bytes() <= vector_cache_bytes_max);
            answers.push(found);
        }
        assert_eq!(answers[1], answers[0]);
        assert_eq!(answers[2], answers[0]);
    });
}
