//! Records named by the value of `@table(key:)`.

use super::client::*;
use serde_json::json;

const SCHEMA: &str = r#"
    type User @collection @table(key: "no") { id: ID! no: BigInt! @autoIncrement @unique name: String!
                                              pages: [Page!]! @relation(inverse: "author") }
    type Page @collection @table(key: "slug") { id: ID! slug: String! @unique text: String
                                                author: User @relation(inverse: "pages") }
    type Pair @collection @table(key: ["a", "b"]) @unique(fields: ["a", "b"]) { id: ID! a: Int! b: Int! }"#;

#[test]
fn a_record_is_named_by_its_key_or_its_id() {
    let app = start(SCHEMA);
    let admin = Client::admin(&app);
    let by_id = admin.create("/rest/users", json!({ "name": "Ann" }));
    assert_eq!(admin.read("/rest/users/1"), admin.read(&by_id));
    assert_eq!(answer(&admin.patch("/rest/users/1", json!({ "name": "Anna" })), 200)["name"], "Anna");
    admin.create("/rest/pages", json!({ "slug": "a/b c", "author": { "no": 1 } }));
    assert_eq!(admin.column("/rest/users/1/pages", "slug"), "a/b c");
    answer(&admin.delete("/rest/pages/a%2Fb%20c"), 204);
    admin.create("/rest/pairs", json!({ "a": 1, "b": 1 }));
    for missing in ["/rest/users/2", "/rest/users/x", "/rest/users/1.5", "/rest/pages/a%2Fb%20c", "/rest/pairs/1"] {
        assert_eq!(answer(&admin.get(missing), 404)["code"], "NOT_FOUND", "{missing}");
    }
    let parameters = &admin.read("/openapi.json")["paths"]["/rest/pages/{id}"]["get"]["parameters"];
    assert_eq!(parameters[0]["description"], "The record's `slug`, or its id.");
}

#[test]
fn a_filter_that_takes_the_key_for_an_id_is_refused() {
    let app = start(SCHEMA);
    let admin = Client::admin(&app);
    admin.create("/rest/users", json!({ "name": "Ann" }));
    let refused =
        [admin.delete("/rest/users?id.ne=1"), admin.get("/rest/users?id.in=1,2"), admin.get("/rest/pages?author=1")];
    for reply in refused {
        let problem = answer(&reply, 400);
        assert!(
            problem["detail"].as_str().unwrap().contains("not an id of User. To filter by the table's key, use no."),
            "{problem}"
        );
    }
    let id = admin.read("/rest/users/1")["id"].as_str().unwrap().to_owned();
    assert_eq!(admin.column(&format!("/rest/users?id={id}"), "name"), "Ann");
}

#[test]
fn a_put_creates_and_replaces_under_the_key_of_its_path() {
    let app = start(SCHEMA);
    let admin = Client::admin(&app);
    let mut page = answer(&admin.put("/rest/pages/home", json!({ "text": "One" })), 201);
    assert_eq!(page["slug"], "home");
    page["text"] = json!("Two");
    assert_eq!(answer(&admin.put("/rest/pages/home", page.clone()), 200), page);
    assert_eq!(answer(&admin.put("/rest/pages/other", page.clone()), 400)["pointer"], "/slug");
    assert_eq!(answer(&admin.patch("/rest/pages/home", json!({ "id": page["id"] })), 400)["pointer"], "/id");
    answer(&admin.with("if-none-match", "*").put("/rest/pages/home", json!({})), 412);
    answer(&admin.with("if-match", "*").put("/rest/pages/other", json!({})), 404);
    assert_eq!(answer(&admin.put("/rest/users/7", json!({ "no": 7, "name": "Bo" })), 201)["no"], "7");
    assert_eq!(admin.read("/rest/pages")["nodes"], json!([page]));
}

#[test]
fn another_key_or_name_is_a_breaking_change() {
    let app = start(SCHEMA);
    let sdl = SCHEMA
        .replace(r#"@table(key: "slug")"#, "")
        .replace(r#"@table(key: "no")"#, r#"@table(name: "people", key: "no")"#)
        .replace("text: String", r#"text: String @column(name: "body")"#)
        .replace("a: Int!", r#"a: Int! @column(type: "smallint")"#);
    let diff =
        format!("{{ diffSchema(sdl: {}) {{ ... on SchemaDiff {{ changes {{ coordinate safety }} }} }} }}", json!(sdl));
    let expected = [("User", "BREAKING"), ("Page.text", "BREAKING"), ("Page", "BREAKING"), ("Pair.a", "SAFE")];
    let expected = expected.map(|(coordinate, safety)| json!({ "coordinate": coordinate, "safety": safety }));
    assert_eq!(app.administer("", &diff)["diffSchema"]["changes"], json!(expected));
}
