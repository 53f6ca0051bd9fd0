//! The member names that the JSON parser would read as syntax are refused on every way in.

use crate::app::data;
use crate::harness::{Server, TestDir};
use serde_json::{Value, json};

/// Each object holds the text of the next, which is nested as deeply as one text may be.
fn nested(levels: usize) -> Value {
    let mut text = "1".to_owned();
    for _ in 0..levels {
        let escaped = text.replace('\\', "\\u005c").replace('"', "\\u0022");
        text =
            format!(r#"{}{{"\u0024serde_json::private::RawValue":"{escaped}"}}{}"#, "[".repeat(120), "]".repeat(120));
    }
    json!({ "$serde_json::private::RawValue": text })
}

#[test]
fn json_cannot_nest_without_a_limit() {
    let dir = TestDir::new();
    let schema = dir.write("schema.graphql", "type Entry @collection { id: ID! text: String! }");
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &schema]);
    let deep = nested(150);
    let mutation =
        "mutation ($text: String!) @idempotent(key: \"k\") { createEntry(data: { text: $text }) { entry { text } } }";
    let requests = [
        ("/graphql", json!({ "query": mutation, "variables": { "text": deep } })),
        ("/admin/graphql", json!({ "query": "{ __typename }", "variables": { "text": deep } })),
        ("/rest/entries", json!({ "text": deep })),
        ("/admin/sql", json!({ "sql": format!("SELECT '{deep}'::jsonb") })),
    ];
    for (path, body) in requests {
        let reply = server.post(path, None, &body);
        assert!(reply.text().contains("is reserved"), "{path}: {:.300}", reply.text());
    }
    let text = "$serde_json::private::Number";
    let as_value = server.post("/graphql", None, &json!({ "query": mutation, "variables": { "text": text } }));
    assert_eq!(data(&as_value)["createEntry"]["entry"]["text"], text);
}

#[test]
fn a_value_of_a_bucket_may_have_a_reserved_name() {
    let dir = TestDir::new();
    let server = dir.serve();
    let value = nested(1).to_string();
    let put = |value: &[u8]| server.request("PUT", "/kv/b/k", &[("content-type", "application/json")], value);

    assert_eq!(put(value.as_bytes()).status / 100, 2);
    assert_eq!(put(b"\"\xff\"").code(), "BAD_USER_INPUT");
    assert_eq!(server.get("/kv/b/k", None).text(), value);
}
