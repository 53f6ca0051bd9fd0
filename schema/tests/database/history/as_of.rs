//! An admin's `@asOf` within the history that every collection has.

use super::as_of;
use crate::auth::fixture::{begin, commits};
use crate::live::fixture::*;
use serde_json::json;
use vivarium_storage::Space;
use vivarium_storage::engine::catalog_key;

const RANKS: &str = "tasks { nodes { rank } }";

#[tokio::test]
async fn a_query_gets_the_schema_and_the_answer_of_that_time() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let then = create(db, "Task", "a", r#"rank: 2, note: "n", project: { create: { name: "p" } }"#).await;
    let fields = r#"tasks(where: { rank: { gt: 1 } }) { totalCount edges { cursor node { rank project { name } } } }
        noted: tasks(where: { note: { eq: "n" } }) { nodes { _meta { version readVersion } } }
        __type(name: "Task") { fields { name } }"#;
    let answer = ask(db, admin, &format!("{{ {fields} }}")).await;
    assert!(values(&answer).contains(" 2 p "));
    create(db, "Task", "b", "rank: 3").await;
    apply(db, "type Task @collection { id: ID! name: String! @unique rank: String note: String @index size: Int }")
        .await;
    delete(db, "Task", "a").await;
    assert_eq!(as_of(db, admin, then, fields).await["data"], answer["data"]);
    let younger = as_of(db, admin, then, "tasks { nodes { size } }").await;
    assert_eq!(
        assert_error(&younger, "GRAPHQL_VALIDATION_FAILED", "version 1, not the current version 2")["schemaVersion"],
        1
    );
}

#[tokio::test]
async fn a_time_is_a_version_and_null_is_now() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let (first, second) = (create(db, "Task", "a", "rank: 1").await, update(db, "Task", "a", "rank: 2").await);
    let time = |micros: u64| jiff::Timestamp::from_microsecond(micros.try_into().unwrap()).unwrap().to_string();
    let query = format!(r#"query ($time: DateTime = "{}") @asOf(time: $time) {{ {RANKS} }}"#, time(first.0));
    let now = db.node().runtime().now_micros();
    let cases = [
        (json!({}), "1", first.0),
        (json!({ "time": time(second.0 - 1) }), "1", second.0 - 1),
        (json!({ "time": null }), "2", second.0),
        (json!({ "time": time(now) }), "2", now),
    ];
    for (variables, rank, version) in cases {
        let response = db.execute(request(&query, variables).into(), admin).await;
        assert_eq!((values(&json(&response)).as_str(), response.version), (rank, Some(Version(version))));
    }
}

#[tokio::test]
async fn bad_arguments_are_refused() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let version = create(db, "Task", "a", "").await;
    let cases = [
        (r#"time: "2999-01-01T00:00:00Z""#, "BAD_USER_INPUT", "future"),
        (r#"version: "18446744073709551615""#, "BAD_USER_INPUT", "future"),
        (r#"time: "1900-01-01T00:00:00Z""#, "INVALID_CURSOR", "no schema before"),
        (r#"time: "yesterday""#, "BAD_USER_INPUT", "yesterday"),
        ("version: 7", "BAD_USER_INPUT", "16 digits"),
        (&format!(r#"time: "2026-01-01T00:00:00Z", version: "{version}""#), "BAD_USER_INPUT", "not both"),
        (&format!(r#"version: "{version}") @consistency(level: SNAPSHOT"#), "BAD_USER_INPUT", "@consistency"),
    ];
    for (arguments, code, words) in cases {
        assert_error(&ask(db, admin, &format!("query @asOf({arguments}) {{ {RANKS} }}")).await, code, words);
    }
}

#[tokio::test]
async fn a_schema_change_by_an_older_release_is_a_gap() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let before = create(db, "Task", "a", "rank: 1").await;
    update(db, "Task", "a", "rank: 2").await;
    let (mut transaction, catalog) = begin(db).await;
    transaction.put(Space::Meta, catalog_key(db.id()), serde_json::to_vec(&catalog).unwrap());
    assert!(commits(transaction).await);
    let after = update(db, "Task", "a", "rank: 3").await;
    apply(db, &TASKS.replace("rank: Int @index", "")).await;
    assert_eq!(values(&as_of(db, admin, after, RANKS).await), "3");
    assert_error(&as_of(db, admin, before, RANKS).await, "INVALID_CURSOR", "not recorded");
    let stream = format!(r#"taskChanges(after: "{before}") {{ task {{ name }} }}"#);
    assert_error(&refusal(db, admin, &stream).await, "INVALID_CURSOR", "no record of the schema");
}
