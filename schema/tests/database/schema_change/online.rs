//! A database whose schema changes while it is read and written: responses follow the catalog, nothing is lost.

use crate::fixtures::node::{DATABASE, TestNode, run};
use serde_json::{Value as Json, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use vivarium_schema::bulk::{Bulk, BulkBatch};
use vivarium_schema::database::{ApplyOptions, Error, verify};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Request, Session, api};
use vivarium_storage::runtime;

const NOTES: &str =
    "type Note @collection { id: ID! number: Int! @unique text: String tags: [String!]! @default(value: []) }";

async fn open() -> (TestNode, Database) {
    let fixture = TestNode::open("").await;
    let database = Database::open(fixture.node.clone(), DATABASE, Limits::default()).await.unwrap();
    (fixture, database)
}

async fn answer(database: &Database, query: &str) -> Json {
    let request = Request { query: query.to_owned(), ..Request::default() };
    let response = database.execute(request.into(), &Session::admin()).await;
    serde_json::from_slice(&response.body).unwrap()
}

async fn apply(database: &Database, sdl: &str) {
    let options = ApplyOptions { force: true, ..ApplyOptions::default() };
    if let Err(error) = database.apply_schema(sdl, options).await {
        panic!("{error} {error:?}");
    }
}

#[test]
fn a_new_database_waits_for_its_schema_and_then_serves_it() {
    run(async {
        let (_node, database) = open().await;
        assert_eq!(
            answer(&database, "{ __typename node(id: \"x\") { id } }").await["data"],
            json!({ "__typename": "Query", "node": null })
        );
        apply(&database, NOTES).await;
        let (text, version) = database.api().await.unwrap();
        api::compile(&text);
        assert_eq!(database.schema().await.unwrap(), (NOTES.to_owned(), version));
        let made =
            answer(&database, "mutation { createNote(data: { number: 1, text: \"a\" }) { note { number } } }").await;
        assert_eq!(made["data"]["createNote"]["note"]["number"], json!(1), "{made}");
        let history = database.schema_history(10).await.unwrap();
        assert_eq!((history[0].version, history[0].sdl.as_str()), (version, NOTES));
        assert!(history[0].applied_micros > 0);
    });
}

#[test]
fn a_plan_of_the_old_schema_is_not_used_under_the_new_one() {
    run(async {
        let (_node, database) = open().await;
        apply(&database, NOTES).await;
        answer(&database, "mutation { createNote(data: { number: 1, text: \"a\" }) { note { id } } }").await;
        let query = "{ note(by: { number: 1 }) { text } }";
        assert_eq!(answer(&database, query).await["data"], json!({ "note": { "text": "a" } }));
        apply(&database, &NOTES.replace("text: String", "body: String @rename(from: \"text\")")).await;
        assert_eq!(
            answer(&database, query).await["errors"][0]["extensions"]["code"],
            json!("GRAPHQL_VALIDATION_FAILED")
        );
        assert_eq!(
            answer(&database, "{ note(by: { number: 1 }) { body } }").await["data"],
            json!({ "note": { "body": "a" } })
        );
        let changes = database.diff_schema(NOTES, None).await.unwrap();
        assert!(changes.iter().any(|change| change.coordinate == "Note.text"), "{changes:?}");
    });
}

#[test]
fn a_change_that_needs_an_empty_collection_never_meets_a_record() {
    const FEWER: &str = "type Note @collection { id: ID! number: Int! @unique }";
    // The index makes it a change of several commits.
    for target in [FEWER.to_owned(), FEWER.replace(" }", " rank: Int @index }")] {
        run(async {
            // Start the write later each time, until the change finishes before it.
            for head_start in (0..).map(|power| (1_u64 << power) - 1) {
                let (_node, database) = open().await;
                apply(&database, NOTES).await;
                let must_be_empty = vec![vivarium_schema::sdl::declare(NOTES, None).unwrap().collections[0].id];
                let options = ApplyOptions { force: true, must_be_empty, ..Default::default() };
                let (changer, target) = (database.clone(), target.clone());
                let change = tokio::spawn(async move { changer.apply_schema(&target, options).await });
                for _ in 0..head_start {
                    tokio::task::yield_now().await;
                }
                let create = "mutation { createNote(data: { number: 1, text: \"kept\" }) { __typename } }";
                let is_written = answer(&database, create).await.get("errors").is_none();
                match change.await.unwrap() {
                    Ok(_) => assert!(!is_written, "the text of a note was dropped"),
                    Err(Error::Refused(sentence)) => {
                        assert!(is_written && sentence.contains("Note has a record"), "{sentence}");
                        let found = answer(&database, "{ note(by: { number: 1 }) { text } }").await;
                        assert_eq!(found["data"]["note"]["text"], "kept");
                    }
                    Err(error) => panic!("{error}"),
                }
                if !is_written {
                    break;
                }
            }
        });
    }
}

#[test]
fn a_compound_key_may_hold_a_reference() {
    run(async {
        let (_node, database) = open().await;
        apply(&database, "type A @collection { id: ID! n: Int! @unique bs: [B!]! @relation(inverse: \"a\") } \
            type B @collection @unique(fields: [\"a\", \"place.row\"]) { id: ID! a: A! @relation(inverse: \"bs\") place: Place! } type Place { row: Int! }").await;
        let made = answer(&database, "mutation { createA(data: { n: 1 }) { a { id } } createB(data: { a: { connect: { n: 1 } }, place: { row: 4 } }) { b { id } } }").await;
        let id = made["data"]["createA"]["a"]["id"].as_str().unwrap();
        let query = format!("{{ b(by: {{ a_place_row: {{ a: \"{id}\", place_row: 4 }} }}) {{ id a {{ n }} }} }}");
        assert_eq!(answer(&database, &query).await["data"]["b"]["a"]["n"], json!(1));
    });
}

#[test]
fn writers_and_schema_changes_do_not_harm_each_other() {
    run(async {
        let (fixture, database) = open().await;
        apply(&database, NOTES).await;
        let many: Vec<String> =
            (0..600).map(|number| format!("{{ number: {number}, text: \"t{}\" }}", number % 7)).collect();
        let made =
            answer(&database, &format!("mutation {{ createNotes(data: [{}]) {{ affectedCount }} }}", many.join(", ")))
                .await;
        assert_eq!(made["data"]["createNotes"]["affectedCount"], json!(600), "{made}");
        let stop = Arc::new(AtomicBool::new(false));
        let written = Arc::new(AtomicU64::new(0));
        let writers: Vec<_> = (0..3_u64)
            .map(|writer| {
                let (database, stop, written) = (database.clone(), stop.clone(), written.clone());
                runtime::spawn("writer", async move {
                    let mut turn = 0;
                    while !stop.load(Ordering::Relaxed) {
                        turn += 1;
                        let (old, new) = ((turn * 13 + writer) % 600, 1_000 + turn * 3 + writer);
                        let mutation = format!(
                            "mutation {{ createNote(data: {{ number: {new} }}) {{ note {{ id }} }} updateNote(by: {{ number: {old} }}, data: {{ tags: [\"w{writer}\"] }}) {{ note {{ id }} }} }}"
                        );
                        let answer = answer(&database, &mutation).await;
                        if answer["errors"].is_null() {
                            written.fetch_add(1, Ordering::Relaxed);
                        } else {
                            // After too many schema changes in a row, the client has to retry.
                            assert_eq!(answer["errors"][0]["extensions"]["code"], json!("TRANSACTION_CONFLICT"), "{answer}");
                        }
                    }
                })
            })
            .collect();
        let steps = [
            NOTES.replace("text: String", "text: String @index"),
            NOTES.replace(
                "text: String",
                "text: String! @default(value: \"none\") @index stars: Int! @default(value: 3) @index",
            ),
            NOTES.replace("tags: [String!]! @default(value: [])", "tags: [String!]! @default(value: []) @index"),
            NOTES.replace("id: ID!", "id: ID! parent: Note"),
            NOTES.replace("number: Int!", "number: Decimal!").replace("text: String", "text: [String!] @index"),
            NOTES.replace("tags: [String!]! @default(value: [])", "tags: JSON"),
            NOTES.to_owned(),
        ];
        for step in &steps {
            apply(&database, step).await;
        }
        let wanted_sdl = NOTES.replace("text: String", "text: String @unique");
        let refused = database.apply_schema(&wanted_sdl, ApplyOptions { force: true, ..ApplyOptions::default() });
        assert!(matches!(refused.await, Err(Error::Refused(_))));
        stop.store(true, Ordering::Relaxed);
        for writer in writers {
            writer.join().await;
        }
        assert!(written.load(Ordering::Relaxed) > 0);
        assert_eq!(verify(&fixture.node, DATABASE).await.unwrap().problems, Vec::<String>::new());
        let answer =
            answer(&database, "{ notes(where: { text: { isNull: true } }) { totalCount } all: notes { totalCount } }")
                .await;
        assert_eq!(answer["data"]["all"]["totalCount"], json!(600 + written.load(Ordering::Relaxed)), "{answer}");
        let query = "{ new: notes(where: { number: { gte: 1000 } }) { totalCount } \
                     note(by: { number: 8 }) { text } }";
        let expected = json!({ "new": { "totalCount": written.load(Ordering::Relaxed) }, "note": { "text": "t1" } });
        assert_eq!(
            self::answer(&database, query).await["data"],
            expected,
            "what is written meanwhile is converted too"
        );
    });
}

#[test]
fn a_concurrent_import_refuses_only_rows_that_violate_the_target_schema() {
    run(async {
        let (_node, database) = open().await;
        apply(&database, NOTES).await;
        let batch = |rows: Vec<Json>| -> BulkBatch {
            let rows: Vec<Json> = rows.into_iter().map(|record| json!({ "record": record })).collect();
            serde_json::from_value(json!({ "collection": "Note", "rows": rows })).unwrap()
        };
        for first in [0, 1000, 2000, 3000] {
            let rows = (first..first + 1000).map(|number| json!({ "number": number, "text": "low" })).collect();
            assert_eq!(Bulk::of(&database).write(&batch(rows)).await.unwrap().created, 1000);
        }
        let changing = database.clone();
        let sdl = format!("{} enum Level {{ low high }}", NOTES.replace("text: String", "text: Level"));
        let change = runtime::spawn("schema change", async move {
            let options = ApplyOptions { accept: vec!["Note.text".into()], ..ApplyOptions::default() };
            changing.apply_schema(&sdl, options).await.unwrap();
        });
        while database.catalog().await.unwrap().pending.is_none() {
            runtime::sleep(std::time::Duration::from_micros(50)).await;
        }
        let texts = ["low", "high", "odd", "low"].into_iter().enumerate();
        let rows = texts.map(|(at, text)| json!({ "number": 9000 + at, "text": text })).collect();
        let written = Bulk::of(&database).write(&batch(rows)).await.unwrap();
        assert_eq!((written.created, written.refused.len()), (3, 1), "{written:?}");
        let refused = &written.refused[0];
        assert!(refused.row == 2 && refused.message.contains("odd"), "{refused:?}");
        change.join().await;
        let notes = answer(&database, "{ notes(where: { number: { gte: 9000 } }) { nodes { text } } }").await;
        assert_eq!(notes["data"]["notes"]["nodes"], json!([{ "text": "low" }, { "text": "high" }, { "text": "low" }]));
    });
}
