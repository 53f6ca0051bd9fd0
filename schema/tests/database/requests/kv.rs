//! The key-value fields of GraphQL: arguments, results, plans and limits.

use crate::access::fixture::App;
use crate::fixtures::server::{json, request};
use insta::assert_snapshot;
use serde_json::json;
use vivarium_schema::plan::Limits;

const SCHEMA: &str = "type Note @collection { id: ID! text: String @unique }";

#[test]
fn values_come_back_from_literals_and_variables() {
    let app = App::open(SCHEMA);
    let put = r#"mutation ($value: JSON!, $ttl: Duration) {
      putKv(bucket: "b", key: "k\"", value: $value, ttl: $ttl) { entry { key value version expiresAt } commit { version } }
    }"#;
    let value = json!({ "line\n": [1, -2.5, null, true, {}, []] });
    let written =
        json(&app.admin().send(request(put, json!({ "value": value, "ttl": "PT1H" }))))["data"]["putKv"].take();
    assert_eq!((&written["entry"]["value"], &written["entry"]["version"]), (&value, &written["commit"]["version"]));
    assert!(written["entry"]["expiresAt"].is_string());
    let read = app.admin().ask(r#"{ kv(bucket: "b", key: "k\"") { key value version expiresAt } }"#);
    assert_eq!(read["data"]["kv"], written["entry"]);
    let literal =
        r#"mutation { putKv(bucket: "b", key: "k", value: { z: 1.50, a: 18446744073709551617 }) { entry { value } } }"#;
    let body = String::from_utf8(app.admin().send(request(literal, json!({}))).body).unwrap();
    assert!(body.contains(r#"{"z":1.50,"a":18446744073709551617}"#), "{body}");
}

#[test]
fn fields_run_in_order_and_roll_back_with_records() {
    let app = App::open(SCHEMA);
    let all = r#"mutation {
      a: incrementKv(bucket: "b", key: "a") { existed entry { value } }
      b: incrementKv(bucket: "b", key: "a", by: "-5") { existed entry { value } }
      c: putKv(bucket: "b", key: "c", value: 0) { existed }
      d: deleteKv(bucket: "b", key: "d") { existed entry { value } }
      createNote(data: { text: "a" }) { query { kvs(bucket: "b", first: 1) { entries { key value } hasMore } } }
    }"#;
    assert_eq!(app.admin().values(all), "false 1 true -4 false false null a -4 true");
    assert_eq!(app.admin().codes(all), "UNIQUE_VIOLATION");
    let taken =
        r#"createNote(data: { text: "b" }) { __typename } putKv(bucket: "b", key: "a", value: 0, ifAbsent: true)"#;
    assert!(app.admin().refused("PRECONDITION_FAILED", taken).contains(r#""path":["putKv"]"#));
    let state = r#"{
      a: kvs(bucket: "b", prefix: "a") { entries { value } }
      c: kvs(bucket: "b", after: "a") { entries { key } }
      notes { totalCount }
    }"#;
    assert_eq!(app.admin().values(state), "-4 c 1");
}

#[test]
fn bad_arguments_are_named() {
    let app = App::open(SCHEMA);
    for (field, argument) in [
        (r#"deleteKv(bucket: "a b", key: "k")"#, "bucket"),
        (r#"deleteKv(bucket: "b", key: "")"#, "key"),
        (r#"deleteKv(bucket: "b", key: "k", ifVersion: "v")"#, "ifVersion"),
        (r#"putKv(bucket: "b", key: "k", value: [RED])"#, "value"),
        (r#"putKv(bucket: "b", key: "k", value: 1, ttl: 30)"#, "ttl"),
        (r#"putKv(bucket: "b", key: "k", value: 1, ifAbsent: true, ifVersion: 1)"#, "ifAbsent"),
        (r#"incrementKv(bucket: "b", key: "k", by: 1.5)"#, "by"),
        (r#"incrementKv(bucket: "b", key: "k", by: null)"#, "by"),
    ] {
        let errors = app.admin().refused("BAD_USER_INPUT", field);
        assert!(errors.contains(&format!(r#""inputPath":["{argument}"]"#)), "{errors}");
    }
    assert_eq!(app.admin().codes(r#"{ kvs(bucket: "b", first: 2000000000) { hasMore } }"#), "PAGE_TOO_LARGE");
}

#[test]
fn entries_count_against_the_limits_of_a_request() {
    let app = App::with(SCHEMA, Limits { answer_bytes_max: 15_000, memory_bytes_max: 15_000, ..Limits::default() });
    app.admin().write(&format!(r#"putKv(bucket: "b", key: "k", value: "{}")"#, "x".repeat(10_000)));
    let both = r#"{ kv(bucket: "b", key: "k") { key } kvs(bucket: "b") { hasMore } }"#;
    assert!(app.admin().ask(both).to_string().contains("limits.memory_bytes_max"));
    let twice = r#"{ kv(bucket: "b", key: "k") { value again: value } }"#;
    assert!(app.admin().ask(twice).to_string().contains("limits.answer_bytes_max"));
    assert_snapshot!(app.admin().explain(both).unwrap(), @"
    query cost=101
      kv: get in bucket b
      kvs: first 100 keys in bucket b
    ");
}
