//! Pagination at the newest version or at one snapshot, and the errors that a corrupt record causes.

use crate::fixtures::server::{Server, json as body, request, run};
use crate::fixtures::shop;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency};
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::{Code, GlobalId, Request, sdl};
use vivarium_storage::{DocumentBuilder, Space, Value as Stored, key, runtime};

const PAGE: &str = "query($after: String) { customers(orderBy: { name: ASC }, first: 2, after: $after) { totalCount nodes { name } pageInfo { endCursor hasNextPage hasPreviousPage } } }";

async fn page(server: &Server, after: &Value) -> Value {
    server.data(PAGE, json!({ "after": after })).await["customers"].take()
}

fn with_level(level: &str) -> String {
    PAGE.replace("{ customers", &format!("@consistency({level}) {{ customers"))
}

async fn page_of_one_snapshot(server: &Server, after: &Value) -> Value {
    server.data(&with_level("level: SNAPSHOT"), json!({ "after": after })).await["customers"].take()
}

fn cursor(page: &Value) -> Value {
    page["pageInfo"]["endCursor"].clone()
}

const CHANGE: &str = r#"mutation {
  createCustomer(data: { email: "bob@example.org", name: "Bob" }) { commit { version } }
  updateCustomer(by: { email: "cid@example.org" }, data: { name: "Zed" }) { commit { version } }
  deleteCustomer(by: { email: "eve@example.org" }) { deletedId }
}"#;

#[test]
fn the_next_page_starts_after_the_cursor_at_the_newest_version() {
    run(async {
        let server = shop::open().await;
        let first = page(&server, &Value::Null).await;
        assert_eq!(first["nodes"], json!([{ "name": "Ada" }, { "name": "Bo" }]));
        server.data(CHANGE, json!({})).await;
        let second = page(&server, &cursor(&first)).await;
        assert_eq!(second["nodes"], json!([{ "name": "Bob" }, { "name": "Dee" }]));
        assert_eq!((&second["totalCount"], &second["pageInfo"]["hasPreviousPage"]), (&json!(5), &json!(true)));
        // The cursor's record moves, but the cursor keeps its position.
        let moves = "mutation { updateCustomer(by: { email: \"dee@example.org\" }, data: { name: \"Al\" }) { customer { name } } }";
        server.data(moves, json!({})).await;
        let third = page(&server, &cursor(&second)).await;
        assert_eq!(third["nodes"], json!([{ "name": "Zed" }]));
        assert_eq!(third["pageInfo"]["hasNextPage"], false);
        // A client polls for new records with the last cursor.
        let last = cursor(&third);
        assert_eq!(page(&server, &last).await["nodes"], json!([]));
        let more =
            "mutation { createCustomer(data: { email: \"zoe@example.org\", name: \"Zoe\" }) { commit { version } } }";
        server.data(more, json!({})).await;
        assert_eq!(page(&server, &last).await["nodes"], json!([{ "name": "Zoe" }]));
    });
}

#[test]
fn pages_of_one_snapshot_do_not_see_what_is_written_meanwhile() {
    run(async {
        let server = shop::open().await;
        let first = page_of_one_snapshot(&server, &Value::Null).await;
        server.data(CHANGE, json!({})).await;
        let second = page_of_one_snapshot(&server, &cursor(&first)).await;
        assert_eq!(second["nodes"], json!([{ "name": "Cid" }, { "name": "Dee" }]));
        assert_eq!(second["totalCount"], 5);
        let third = page_of_one_snapshot(&server, &cursor(&second)).await;
        assert_eq!(third["nodes"], json!([{ "name": "Eve" }]));
        assert_eq!(third["pageInfo"]["hasNextPage"], false);
        let beside = with_level("level: SNAPSHOT").replace("{ customers", "{ all: customers { totalCount } customers");
        let beside = server.data(&beside, json!({ "after": cursor(&second) })).await;
        assert_eq!(beside["customers"]["nodes"], json!([{ "name": "Eve" }]), "all fields are of that snapshot");
        let anew = page_of_one_snapshot(&server, &Value::Null).await;
        assert_eq!(anew["nodes"], json!([{ "name": "Ada" }, { "name": "Bo" }]));
        let two = "query ($a: String, $b: String) @consistency(level: SNAPSHOT) {
          a: customers(orderBy: { name: ASC }, after: $a) { totalCount }
          b: customers(orderBy: { name: ASC }, after: $b) { totalCount } }";
        let error = server.error(two, json!({ "a": cursor(&first), "b": cursor(&anew) })).await;
        assert_eq!(error["extensions"]["code"], "INVALID_CURSOR");
    });
}

/// Clients cache pages by their `after` cursor.
#[test]
fn a_cursor_stays_the_same_while_its_record_stays_where_it_is() {
    run(async {
        let server = shop::open().await;
        let first = cursor(&page(&server, &Value::Null).await);
        let change = r#"mutation { updateCustomer(by: { email: "eve@example.org" }, data: { name: "Eva" }) {
          query { customers(orderBy: { name: ASC }, first: 2) { pageInfo { endCursor } } } } }"#;
        let changed = server.data(change, json!({})).await;
        assert_eq!(cursor(&changed["updateCustomer"]["query"]["customers"]), first);
        assert_eq!(cursor(&page(&server, &Value::Null).await), first);
        // A cursor that carries a snapshot now carries a different one.
        let pinned = cursor(&page_of_one_snapshot(&server, &Value::Null).await);
        server.data(&change.replace("Eva", "Eve"), json!({})).await;
        assert_ne!(cursor(&page_of_one_snapshot(&server, &Value::Null).await), pinned);
    });
}

#[test]
fn a_payload_edge_has_the_cursor_of_its_list() {
    run(async {
        let server = shop::open().await;
        let create = r#"mutation { createCustomer(data: { email: "bob@example.org", name: "Bob" }) {
          customerEdge(orderBy: { name: ASC }) { cursor node { name } } byId: customerEdge { cursor } } }"#;
        let made = server.data(create, json!({})).await["createCustomer"].take();
        assert_eq!(made["customerEdge"]["node"]["name"], "Bob");
        let next = page(&server, &made["customerEdge"]["cursor"]).await;
        assert_eq!(next["nodes"], json!([{ "name": "Cid" }, { "name": "Dee" }]));
        let by_id = "query ($after: String) { customers(after: $after) { nodes { name } } }";
        assert_eq!(
            server.data(by_id, json!({ "after": made["byId"]["cursor"] })).await["customers"]["nodes"],
            json!([])
        );
    });
}

/// The same position at another version, as issued by a node that read its page at that version.
fn moved(cursor: &Value, version: u64) -> Value {
    let mut bytes = URL_SAFE_NO_PAD.decode(cursor.as_str().unwrap()).unwrap();
    bytes[9..17].copy_from_slice(&version.to_be_bytes());
    json!(URL_SAFE_NO_PAD.encode(bytes))
}

#[test]
fn the_next_page_waits_until_this_node_has_the_version_of_the_one_before() {
    run(async {
        let server = shop::open().await;
        let first = page(&server, &Value::Null).await;
        let newest = || server.database.node().status().version.0;
        for level in ["level: STALE", "level: SNAPSHOT"] {
            let next = with_level(level);
            let after = json!({ "after": moved(&cursor(&first), newest() + 1) });
            let hurried = Request { timeout: Some(Duration::from_millis(20)), ..request(&next, after.clone()) };
            let late = body(&server.send(hurried).await);
            let extensions = &late["errors"][0]["extensions"];
            assert_eq!((&extensions["code"], &extensions["retryable"]), (&json!("DEADLINE_EXCEEDED"), &json!(true)));
            // A strong read sees all existing versions.
            assert_eq!(server.data(PAGE, after.clone()).await["customers"]["totalCount"], 5);
            let change = r#"mutation { updateCustomer(by: { email: "eve@example.org" }, data: { name: "Eve" }) { commit { version } } }"#;
            let (second, _) = tokio::join!(server.data(&next, after), server.data(change, json!({})));
            assert_eq!(second["customers"]["nodes"], json!([{ "name": "Cid" }, { "name": "Dee" }]));
        }
    });
}

#[test]
fn only_snapshot_cursors_expire_with_a_schema_change() {
    run(async {
        let server = shop::open().await;
        let first = page_of_one_snapshot(&server, &Value::Null).await;
        let wider = shop::schema().replace("birthday: Date", "birthday: Date\n  motto: String @index");
        server.database.apply_schema(&wider, ApplyOptions::default()).await.unwrap();
        let second = page(&server, &cursor(&first)).await;
        assert_eq!(second["nodes"], json!([{ "name": "Cid" }, { "name": "Dee" }]));
        let refused = server.send(request(&with_level("level: SNAPSHOT"), json!({ "after": cursor(&first) }))).await;
        assert_eq!(refused.refused, Some(Code::InvalidCursor));
        let query = "{ customers(where: { motto: { isNull: true } }, orderBy: { name: ASC }, first: 1) { totalCount nodes { name motto } } }";
        let data = server.data(query, json!({})).await;
        assert_eq!(data["customers"], json!({ "totalCount": 5, "nodes": [{ "name": "Ada", "motto": null }] }));
    });
}

#[test]
fn a_missing_required_value_nulls_its_nearest_nullable_parent() {
    run(async {
        let server = shop::open().await;
        let catalog = sdl::declare(&shop::schema(), None).unwrap();
        let customer = catalog.collection_named("Customer").unwrap();
        let id = server.data("{ customer(by: { email: \"bo@example.org\" }) { id } }", json!({})).await;
        let id = GlobalId::parse(id["customer"]["id"].as_str().unwrap()).unwrap();
        let mut damaged = DocumentBuilder::new();
        damaged.set(customer.field_named("email").unwrap().id, Stored::String("bo@example.org".to_owned()));
        let node = server.database.node();
        let deadline = runtime::now() + std::time::Duration::from_secs(10);
        let mut transaction = node.begin(Consistency::Strong, deadline).await.unwrap();
        let place = key::document(server.database.id(), id.collection, id.document);
        transaction.put(Space::Document, place, damaged.finish(catalog.version, None).unwrap());
        transaction.commit(CommitOptions::default(), deadline).await.unwrap();

        let query = "{\n  orders(orderBy: { number: ASC }, first: 2) { nodes { number customer { email\n name } } }\n}";
        let response = server.send(request(query, json!({}))).await;
        let answer = body(&response);
        assert_eq!(answer["data"], Value::Null, "connections, nodes and the customer of an order are all required");
        assert_eq!(answer["errors"][0]["path"], json!(["orders", "nodes", 1, "customer", "name"]));
        assert_eq!(answer["errors"][0]["locations"], json!([{ "line": 3, "column": 2 }]));
        assert_eq!(response.errors, [Code::InternalServerError]);
        assert!(!answer["errors"][0]["message"].as_str().unwrap().contains("storage"), "what broke is for the log");

        let query = "query($ids: [ID!]!) { nodes(ids: $ids) { ... on Customer { email name } } one: customer(by: { email: \"bo@example.org\" }) { name } }";
        let mut text = Vec::new();
        id.write(&mut text);
        let answer = server.ask(query, json!({ "ids": [String::from_utf8(text).unwrap()] })).await;
        assert_eq!(answer["data"], json!({ "nodes": [null], "one": null }));
        assert_eq!(answer["errors"][0]["path"], json!(["nodes", 0, "name"]));
        assert_eq!(answer["errors"][1]["path"], json!(["one", "name"]));
    });
}
