//! Fields that are computed from other records: REST serves them on request, and SQL and exports do not have them.

use crate::instance::Instance;
use crate::rest::client::{Client, answer, bad_input};
use crate::sql::fixture::SqlServer;
use serde_json::json;

const PARTS: &str = r#"
type Part @collection {
  id: ID! name: String! @unique grams: Int!
  parent: Part @relation(inverse: "children") children: [Part!]! @relation(inverse: "parent")
  subtree: [Part!]! @computed(expr: "reach(children, 0)")
  heaviest: Part @computed(expr: "children", orderBy: { grams: DESC })
  weight: Int! @computed(expr: "sum(subtree.grams)")
}"#;

/// Creates a bike with a wheel that has a spoke, and returns the path of the bike.
fn bike(client: &Client<'_>) -> String {
    let wheel = json!({ "name": "wheel", "grams": 20, "children": { "create": [{ "name": "spoke", "grams": 3 }] } });
    let data = json!({ "name": "bike", "grams": 100, "children": { "create": [wheel] } });
    let query = "mutation ($data: PartCreate!) { createPart(data: $data) { part { id } } }";
    let created = answer(&client.post("/graphql", json!({ "query": query, "variables": { "data": data } })), 200);
    format!("/rest/parts/{}", created["data"]["createPart"]["part"]["id"].as_str().unwrap())
}

#[test]
fn rest_serves_derived_fields_on_request_and_sql_has_no_such_columns() {
    let server = SqlServer::with(PARTS, "");
    let client = Client::anonymous(&server);
    let bike = bike(&client);
    assert_eq!(client.read(&bike).get("weight"), None);
    let read = client.read(&format!("{bike}?fields=name,grams,weight"));
    assert_eq!(read["weight"], 123);
    answer(&client.put(&bike, read), 200);
    bad_input(&client.patch(&bike, json!({ "weight": 1 })));
    assert_eq!(client.column(&format!("{bike}/subtree"), "name"), "bike wheel spoke");
    assert_eq!(client.read(&format!("{bike}?fields=heaviest.name"))["heaviest"]["name"], "wheel");
    assert_eq!(client.column("/rest/parts?weight.lt=100&orderBy=-weight", "name"), "wheel spoke");

    let mut sql = server.session("");
    let columns = "SELECT string_agg(column_name, ' ' ORDER BY ordinal_position) FROM information_schema.columns \
        WHERE table_name = 'parts'";
    assert_eq!(sql.rows(columns), "id name grams parent_id");
    sql.run("ALTER TABLE parts RENAME COLUMN grams TO mass; UPDATE parts SET mass = mass * 2");
    assert_eq!(client.read(&format!("{bike}?fields=weight"))["weight"], 246);
}

#[test]
fn an_export_has_no_derived_field() {
    let instance = Instance::open();
    instance.declare("main", PARTS);
    bike(&Client::anonymous(&instance.server));
    for format in ["", " --csv"] {
        let exported = instance.cli(&format!("export --collection Part{format}")).succeed();
        assert!(
            exported.contains("spoke") && !["weight", "heaviest", "subtree"].iter().any(|it| exported.contains(it))
        );
    }
}
