//! `/collections` and `/db`.

use super::client::*;
use crate::app::{App, create_key};
use serde_json::json;

const WRITTEN: &str = "# Kept as it is.\n\"About tags\"\ntype Tag @collection {   id: ID!, slug: String! @unique }\n\n# Of enums.\nenum Kind { A }\n";

fn sdl(app: &App) -> String {
    app.administer("", "{ schema { sdl } }")["schema"]["sdl"].as_str().unwrap().to_owned()
}

#[test]
fn a_new_database_takes_documents_in_a_collection_that_has_only_a_name() {
    let app = start(WRITTEN);
    let admin = Client::admin(&app);
    assert_eq!(admin.create("/db", json!({ "name": "blog" })), "/db/blog");
    assert_eq!((admin.column("/db", "name"), admin.read("/db/blog")), ("main blog".into(), json!({ "name": "blog" })));
    problem(&admin.post("/db", json!({ "name": "blog" })), 409, "UNIQUE_VIOLATION");
    for body in [json!({ "name": "No" }), json!({ "name": "a", "bytes": 1 }), json!({}), json!(["a"])] {
        bad_input(&admin.post("/db", body));
    }
    for (name, type_name, plural) in [
        ("posts", "Post", "posts"),
        ("categories", "Category", "categories"),
        ("addresses", "Address", "addresses"),
        ("people", "PeopleRecord", "people"),
        ("Box", "Box", "boxes"),
    ] {
        let path = admin.create("/db/blog/collections", json!({ "name": name }));
        assert_eq!(path, format!("/db/blog/collections/{type_name}"));
        assert_eq!(admin.read(&path), json!({ "name": type_name, "plural": plural, "fields": { "data": "JSON" } }));
    }
    let post = admin.create("/db/blog/rest/posts", json!({ "data": { "title": "Hi", "likes": 1 } }));
    answer(&admin.patch(&post, json!({ "data": { "likes": 2 } })), 200);
    assert_eq!(admin.column("/db/blog/rest/posts?data.title=Hi", "data"), r#"{"title":"Hi","likes":2}"#);
    problem(&admin.get("/rest/posts"), 404, "NOT_FOUND");
    answer(&admin.delete("/db/blog/collections/posts"), 204);
    admin.create("/db/blog/collections", json!({ "name": "posts" }));
    assert_eq!(admin.column("/db/blog/rest/posts", "id"), "");
    answer(&admin.delete("/db/blog"), 204);
    for reply in [admin.get("/db/blog"), admin.delete("/db/blog"), admin.get("/db/blog/rest/posts")] {
        problem(&reply, 404, "NOT_FOUND");
    }
    bad_input(&admin.delete("/db/main"));
    problem(&admin.delete("/db"), 405, "OPERATION_NOT_ALLOWED");
    assert_eq!((admin.column("/db", "name"), admin.get("/db/main/db").status), ("main".into(), 404));
}

#[test]
fn an_edit_leaves_the_rest_of_the_schema_as_it_was_written() {
    let app = start(WRITTEN);
    let admin = Client::admin(&app);
    let fields = json!({ "title": "String! @default(value: \"a } b\")", "kind": "Kind", "tag": "Tag @relation" });
    let directives = r#"@access(to: [READ], role: "public")"#;
    admin.create(
        "/collections",
        json!({ "name": "News", "plural": "stories", "fields": fields, "directives": directives }),
    );
    assert_eq!(admin.read("/collections/stories")["fields"], fields);
    assert_eq!(admin.column("/collections", "name"), "Tag News");
    admin.create("/rest/stories", json!({}));
    assert_eq!(Client::anonymous(&app).column("/rest/stories", "title"), "a } b");
    problem(&admin.delete("/collections/Tag"), 409, "REFERENCE_VIOLATION");
    bad_input(&admin.delete("/collections/News?dryRun=true"));
    answer(&admin.delete("/collections/News"), 204);
    assert_eq!(sdl(&app), WRITTEN);
    answer(&admin.delete("/collections/Tag"), 204);
    assert_eq!(sdl(&app), "# Kept as it is.\n\n# Of enums.\nenum Kind { A }\n");
    problem(&admin.delete("/collections/Tag"), 404, "NOT_FOUND");
}

#[test]
fn a_part_of_a_collection_cannot_declare_more_than_itself() {
    let app = start(WRITTEN);
    let admin = Client::admin(&app);
    for body in [
        json!({ "name": "A @collection { id: ID! } type B" }),
        json!({ "name": "" }),
        json!({ "name": "Kind" }),
        json!({ "name": "A", "plural": "as\") @history(retain: \"P1D" }),
        json!({ "name": "A", "fields": { "a: Int b": "Int" } }),
        json!({ "name": "A", "fields": { "a": "Int b: Int" } }),
        json!({ "name": "A", "fields": { "a": "Int } type B @collection { id: ID!" } }),
        json!({ "name": "A", "fields": { "a": "Int } #" } }),
        json!({ "name": "A", "fields": { "a": "Unknown" } }),
        json!({ "name": "A", "fields": { "a": 1 } }),
        json!({ "name": "A", "directives": "{ id: ID! } type B @collection" }),
        json!({ "name": "A", "field": {} }),
    ] {
        bad_input(&admin.post("/collections", body));
    }
    for name in ["Tag", "tags"] {
        problem(&admin.post("/collections", json!({ "name": name })), 409, "UNIQUE_VIOLATION");
    }
    assert_eq!(sdl(&app), WRITTEN);
}

#[test]
fn concurrent_edits_are_all_kept() {
    let app = start(WRITTEN);
    let admin = &Client::admin(&app);
    std::thread::scope(|scope| {
        for name in ["A", "B", "C", "D", "E", "F"] {
            scope.spawn(move || admin.create("/collections", json!({ "name": format!("Type{name}") })));
        }
    });
    assert_eq!(admin.read("/collections")["nodes"].as_array().unwrap().len(), 7);
}

#[test]
fn only_admins_manage_and_only_within_their_scope() {
    let app = start(WRITTEN);
    Client::admin(&app).create("/db", json!({ "name": "blog" }));
    let key = |prefix, arguments| Client::of(&app, &create_key(&app, prefix, Some(&app.admin), arguments));
    for (client, statuses) in [
        (Client::anonymous(&app), [401, 401, 401, 401, 401]),
        (key("", r#"name: "reader", roles: ["reader"]"#), [403, 403, 403, 401, 401]),
        (key("", r#"name: "monitor", roles: ["monitor"], cluster: true"#), [403, 403, 403, 403, 403]),
        (key("", r#"name: "owner", roles: ["admin"]"#), [200, 403, 403, 401, 401]),
        (key("/db/blog", r#"name: "owner", roles: ["admin"]"#), [401, 401, 401, 200, 404]),
    ] {
        let replies = [
            client.get("/collections"),
            client.get("/db"),
            client.delete("/db/blog"),
            client.get("/db/blog/collections"),
            client.delete("/db/blog/collections/X"),
        ];
        assert_eq!(replies.map(|reply| reply.status), statuses);
    }
}
