//! Triggers on every way in.

use super::fixture::*;
use super::limits::limited;
use crate::auth::fixture::hash;
use crate::fixtures::server::Server;
use serde_json::json;
use std::time::Duration;
use vivarium_schema::Input;
use vivarium_schema::control::Accounts;
use vivarium_schema::interactive::{Interactive, Mode, SchemaEdit};
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime;

const TASKS: &str = r#"
    type Place { city: String mood: Mood }
    type List @collection { id: ID! name: String! @unique tasks: [Task!]! @relation(inverse: "list", onDelete: CASCADE) }
    type Task @collection @trigger(run: "changed") {
      id: ID! name: String! @unique rank: Int cost: Decimal places: [Place!] list: List @relation(inverse: "tasks")
    }"#;
const CHANGED: &str = "export const changed = (changes, tx) => log(tx, changes.map((it) =>
    [it.kind, (it.after ?? it.before).name, it.before?.rank, it.after?.rank, it.changedFields, it.erased].flat().join(':')).join(' '));";

#[test]
fn a_trigger_gets_the_net_change_once() {
    run(async {
        let host = open_with(TASKS, CHANGED).await;
        let db = &host.main;
        create(db, "List", "l", r#"tasks: { create: [{ name: "a", rank: 1 }, { name: "b", rank: 1 }] }"#).await;
        let set = |name: &str, rank: u8| {
            format!(r#"{name}{rank}: updateTask(by: {{ name: "{name}" }}, data: {{ rank: {rank} }}) {{ __typename }}"#)
        };
        let passing = r#"createTask(data: { name: "c" }) { __typename } deleteTask(by: { name: "c" }) { __typename }"#;
        values(
            &ask(
                db,
                &Session::admin(),
                &format!("mutation {{ {} {} {} {} {passing} }}", set("a", 2), set("a", 3), set("b", 2), set("b", 1)),
            )
            .await,
        );
        update(db, "Task", "b", "rank: 1").await;
        write(db, r#"deleteList(by: { name: "l" })"#).await;
        assert_eq!(
            logged(db).await,
            ["CREATED:a::1: CREATED:b::1:", "UPDATED:a:1:3:rank:", "DELETED:a:3:: DELETED:b:1::"]
        );
    });
}

#[test]
fn a_record_has_its_stored_fields_and_an_erasure_says_so() {
    run(async {
        let host = open_with(TASKS, "export const changed = record;").await;
        let db = &host.main;
        create(
            db,
            "Task",
            "a",
            r#"cost: 1.50, places: [{ city: "Bonn", mood: GOOD }], list: { create: { name: "l" } }"#,
        )
        .await;
        let ids = values(&ask(db, &Session::admin(), "{ tasks { nodes { id list { id } } } }").await);
        let (id, list) = ids.split_once(' ').unwrap();
        write(db, &format!("eraseTasks(ids: [{id:?}])")).await;
        let task = json!({ "id": id, "name": "a", "rank": null, "cost": "1.50", "places": [{ "city": "Bonn", "mood": "GOOD" }], "list": { "id": list } });
        let created = json!([{ "kind": "CREATED", "id": id, "changedFields": [], "before": null, "after": task }]);
        let erased = json!([{ "kind": "DELETED", "id": id, "changedFields": [], "before": task, "after": null, "erased": true }]);
        assert_eq!(logged(db).await, [created.to_string(), erased.to_string()]);
    });
}

const PAGES: &str = r#"
    type Book @collection { id: ID! name: String! @unique pages: [Page!]! @relation(inverse: "book", onDelete: SET_NULL) }
    type Page @collection @trigger(run: "count", on: [UPDATED, DELETED]) {
      id: ID! name: String @unique text: String more: JSON book: Book @relation(inverse: "pages")
    }"#;

async fn with_pages(limits: Limits, count: &str, pages: Json) -> Server {
    let server = limited(Limits { function_time_ms: 20_000, ..limits }).await;
    apply(&server.database, &format!("{SCHEMA}{PAGES}"), Some(&format!("{MODULE}{count}"))).await.unwrap();
    let mutation = r#"mutation ($pages: [PageCreateWithoutBook!]) { createBook(data: { name: "b", pages: { create: $pages } }) { __typename } }"#;
    server.data(mutation, json!({ "pages": pages })).await;
    server
}

#[test]
fn many_changes_arrive_in_batches_each_with_its_part_of_the_limits() {
    run(async {
        let count = "export async function count(changes, tx) {
            for (const _ of changes) await tx.run('{ __typename }');
            await log(tx, changes.map((it) => it.id).join(' '));
        }";
        let pages = json!(vec![json!({ "text": "x".repeat(20_000) }); 120]);
        let server = with_pages(Limits { function_operations_max: 100, ..Limits::default() }, count, pages).await;
        let db = &server.database;
        write(db, r#"deleteBook(by: { name: "b" })"#).await;
        let ids = values(&ask(db, &Session::admin(), "{ pages(first: 200) { nodes { id } } }").await);
        let batches = logged(db).await;
        assert_eq!((batches.len(), batches.join(" ")), (2, ids));
    });
}

#[test]
fn a_record_of_any_size_can_be_updated_and_erased() {
    run(async {
        let count =
            "export const count = ([{ kind, before }], tx) => log(tx, [kind, before.text.length, before.more.length]);";
        let pages = json!([{ "name": "p", "text": "x".repeat(4_500_000), "more": vec![json!({}); 50_000] }]);
        let server = with_pages(Limits { function_heap_bytes_max: 2 << 20, ..Limits::default() }, count, pages).await;
        let db = &server.database;
        update(db, "Page", "p", "book: { disconnect: true }").await;
        let id = values(&ask(db, &Session::admin(), "{ pages { nodes { id } } }").await);
        write(db, &format!("erasePages(ids: [{id:?}])")).await;
        assert_eq!(logged(db).await, [r#"["UPDATED",4500000,50000]"#, r#"["DELETED",4500000,50000]"#]);
    });
}

#[test]
fn their_writes_make_further_rounds_up_to_a_limit() {
    run(async {
        let schema = TASKS.replace(
            r#"@trigger(run: "changed")"#,
            r#"@trigger(run: "count", on: [CREATED, UPDATED]) @trigger(run: "changed", on: UPDATED)"#,
        );
        let count = "export async function count([{ id, after }], tx) {
            if (after.name === 'no') tx.fail('NO', 'Not this one.');
            if (after.rank > 0) await tx.admin('mutation ($id: ID!) { updateTask(by: { id: $id }, increment: { rank: -1 }) { __typename } }', { id });
        }";
        let host = open_with(&schema, &format!("{CHANGED}{count}")).await;
        let db = &host.main;
        let create = async |name: &str, rank: u8| {
            ask(
                db,
                &Session::admin(),
                &format!("mutation {{ createTask(data: {{ name: {name:?}, rank: {rank} }}) {{ task {{ rank }} }} }}"),
            )
            .await
        };
        assert_eq!(values(&create("a", 2).await), "2", "a payload is read before the triggers");
        assert_error(&create("b", 8).await, "QUERY_TOO_COMPLEX", "8 rounds");
        assert_error(&create("no", 0).await, "REJECTED", "Not this one.");
        assert_eq!(logged(db).await, ["UPDATED:a:2:1:rank:", "UPDATED:a:1:0:rank:"]);
        assert_eq!(values(&ask(db, &Session::admin(), "{ tasks { nodes { name rank } } }").await), "a 0");
    });
}

#[test]
fn sign_up_and_functions_fire_them_as_their_caller() {
    run(async {
        let schema = r#"extend type User @trigger(run: "who") extend type Note @trigger(run: "who")"#;
        let who = "export const who = async (_, tx) => log(tx, [tx.user?.roles ?? null, tx.user && (await tx.run('{ me { name } }')).me]);";
        let host = open_with(schema, who).await;
        let db = &host.main;
        Accounts::of(db).sign_up("ann", &hash("password"), None).await.unwrap();
        result(db, r#"await tx.admin('mutation { createNote(data: { name: "a" }) { __typename } }')"#).await;
        assert_eq!(logged(db).await, [r#"[["public","user"],{"name":"ann"}]"#, "[null,null]"]);
    });
}

#[test]
fn an_interactive_transaction_fires_them_but_its_migration_does_not() {
    run(async {
        let host = open_with(TASKS, CHANGED).await;
        let db = &host.main;
        create(db, "Task", "old", "").await;
        let deadline = runtime::now() + Duration::from_secs(60);
        let mut open = Interactive::begin(db, &Session::admin(), Mode::ReadWrite, deadline).await.unwrap();
        let tasks = open.catalog().collection_named("Task").unwrap().id;
        let task = |name: &str| [Input::Object(vec![("name".into(), Input::String(name.into()))])];
        open.create(tasks, &task("first")).await.unwrap();
        let savepoint = open.savepoint().unwrap();
        open.create(tasks, &task("undone")).await.unwrap();
        let sdl = open.whole_catalog().sdl.replace("rank: Int", "rank: Int done: Boolean! @default(value: false)");
        open.change_schema(SchemaEdit { sdl: &sdl, records_max: 10 }).await.unwrap();
        open.roll_back_to(savepoint);
        open.change_schema(SchemaEdit { sdl: &sdl, records_max: 10 }).await.unwrap();
        open.create(tasks, &task("second")).await.unwrap();
        open.commit(None, deadline).await.unwrap();
        assert_eq!(logged(db).await, ["CREATED:old:::", "CREATED:first:::", "CREATED:second:::"]);
        assert!(db.module().await.unwrap().is_some());
    });
}

#[test]
fn a_backfill_fires_none() {
    run(async {
        let host = open_with(TASKS, CHANGED).await;
        let db = &host.main;
        create(db, "Task", "a", "").await;
        let filled = TASKS.replace("rank: Int", "rank: Int done: Boolean! @default(value: false)");
        assert_eq!(apply(db, &format!("{SCHEMA}{filled}"), None).await.unwrap().backfilled, 1);
        assert_eq!(values(&ask(db, &Session::admin(), "{ tasks { nodes { done } } }").await), "false");
        assert_eq!(logged(db).await, ["CREATED:a:::"]);
    });
}
