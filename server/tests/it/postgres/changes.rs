//! `POST /admin/import/changes`: steps and position are one commit.

use crate::harness::{Server, TestDir};
use serde_json::{Value, json};

const ID: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAA";

fn send(server: &Server, (expected, next): (Value, Value), actions: &[Value]) -> Value {
    let steps = Vec::from_iter(actions.iter().map(|action| json!({ "collection": "Visit", "action": action })));
    let position = json!({ "key": "test", "expected": expected, "next": next });
    server.post("/admin/import/changes", None, &json!({ "position": position, "steps": steps })).json()
}

#[test]
fn a_batch_is_applied_once_and_whole_or_not_at_all() {
    let folder = TestDir::new();
    let schema = folder.write("schema.graphql", "type Visit @collection { id: ID! path: String! }");
    let server = Server::start(&["--data", &folder.text("data"), "--schema", &schema]);
    let count =
        || server.data("{ visits { totalCount } }", json!({}))["visits"]["totalCount"].to_string().replace('"', "");
    let (add, remove) = (json!({ "add": { "id": ID, "fields": { "path": "/" } } }), json!({ "remove": { "id": ID } }));
    for applied in [true, false] {
        let answer = send(&server, (Value::Null, json!(1)), &vec![add.clone(); 11]);
        assert_eq!((answer, count()), (json!({ "applied": applied, "position": 1, "after": null }), "11".to_owned()));
    }
    let refused = send(&server, (json!(1), json!(2)), &[remove.clone(), json!({ "add": { "id": ID, "fields": {} } })]);
    assert!(refused["errors"][0]["message"].as_str().unwrap().starts_with("Visit"), "{refused}");
    let partial = send(&server, (json!(1), json!(2)), &[json!({ "clear": { "first": 5 } })]);
    assert_eq!((&partial["errors"][0]["extensions"]["code"], count()), (&json!("QUERY_TOO_COMPLEX"), "11".to_owned()));
    assert_eq!(send(&server, (json!(1), json!(2)), &vec![remove; 12])["applied"], true);
    assert_eq!(count(), "0");
}

#[test]
fn clearing_and_sweeping_run_no_delete_rule() {
    let folder = TestDir::new();
    let sdl = "type Visit @collection { id: ID! path: String! seen: Boolean }
        type Note @collection { id: ID! visit: Visit! @relation(onDelete: CASCADE) }";
    let server = Server::start(&["--data", &folder.text("data"), "--schema", &folder.write("schema.graphql", sdl)]);
    let create =
        |plural: &str, record: Value| server.post(&format!("/rest/{plural}"), None, &record).json()["id"].clone();
    let [noted, seen, _] = [None, Some(true), None].map(|seen| create("visits", json!({ "path": "/", "seen": seen })));
    server.data(
        "mutation ($id: ID!) { createNote(data: { visit: { connect: { id: $id } } }) { note { id } } }",
        json!({ "id": noted }),
    );
    let step = |action: Value| send(&server, (Value::Null, Value::Null), &[action]);
    assert_eq!(step(json!({ "clear": { "first": 5 } }))["errors"][0]["extensions"]["code"], "REFERENCE_VIOLATION");
    assert_eq!(step(json!({ "sweep": { "fields": ["path"], "first": 5 } }))["kept"], json!([seen, noted]));
    assert_eq!(step(json!({ "count": { "first": 5 } }))["count"], 2);
    assert_eq!(step(json!({ "release": { "ids": [noted, seen] } }))["kept"], json!([noted]));
    assert_eq!(step(json!({ "count": { "first": 5 } }))["count"], 1);
}
