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

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "search::vector_cache::";
        vector_cache_skips_a_change: "changes_since_the_fill_are_seen",
        vector_cache_ignores_own_writes: "a_transaction_finds_what_it_wrote",
        vector_cache_is_newer_than_the_reader: "the_past_is_read_without_newer_codes",
        vector_bound_omits_the_error: "rounding_hides_no_record",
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
    let is_cached = || async {
        let query = format!("{{ {} }}", nearest("[-1000, 0]"));
        let request = Request { explain: Some(Explain::Analyze), ..request(&query, Json::Null) };
        let response = json(&database.execute(request.into(), &Session::admin()).await);
        response["extensions"]["plan"]["children"][0]["children"][0]["actualRows"].as_u64().unwrap() < 50
    };
    until("the cache is used", is_cached).await;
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
        let Server { database, .. } = &Server::open(&schema()).await;
        add(database, 0..200, |no| format!("[{no}, 0]")).await;
        // Both have the code of `d127`.
        create(database, "Doc", "near", "v: [127, 0.1]").await;
        create(database, "Doc", "nearest", "v: [127, 0.49]").await;
        until_cached(database).await;
        assert_eq!(read(database, &nearest("[127, 50]")).await, "nearest");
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
