//! Access rules over REST: data hidden from a role is absent from responses, errors and the OpenAPI document.

use super::client::*;
use crate::app::{create_key, sign_up};
use crate::harness::Reply;
use serde_json::{Value, json};

/// Everything that is closed to `public` and `user` has "closed" in its name.
const RULES: &str = r#"
type User @collection @account(login: "email")
  @access(to: [READ], role: "user")
  @access(to: [CREATE, UPDATE], role: "user", where: { id: { eq: "$user.id" } }) {
  id: ID!
  email: Email! @unique @access(to: [READ], where: { id: { eq: "$user.id" } })
  name: String
}
type Post @collection
  @access(to: [READ], role: "public", where: { published: { eq: true } })
  @access(to: [CREATE, READ, UPDATE, DELETE], role: "user", where: { author: { id: { eq: "$user.id" } } }) {
  id: ID!
  title: String!
  published: Boolean! @default(value: false)
  author: User! @relation @default(value: "$user.id") @readOnly
  CLOSED_FIELDS
}
type Report @collection @access(to: [CREATE], role: "public") { id: ID! text: String! }
CLOSED_TYPES
"#;
const CLOSED_FIELDS: &str = r#"
  closedNote: String @unique @access(to: [READ], role: "admin")
  closedData: JSON @access(to: [READ], role: "admin")
  closedAt: DateTime! @updatedAt @access(to: [READ], role: "admin")
  closedKind: ClosedKind @access(to: [READ], role: "admin")
  closedValue: ClosedValue @access(to: [READ], role: "admin")
  closedVault: ClosedVault @relation
  closedVaults: [ClosedVault!]! @relation
"#;
const CLOSED_TYPES: &str = r#"
type ClosedVault @collection { id: ID! closedCode: String }
type ClosedValue { closedPart: Int }
enum ClosedKind { CLOSED_ONE }
"#;

fn schema() -> String {
    RULES.replace("CLOSED_FIELDS", CLOSED_FIELDS).replace("CLOSED_TYPES", CLOSED_TYPES)
}

#[test]
fn rules_decide_which_records_a_caller_reads_and_writes() {
    let app = start(&schema());
    let [ada, bob] = ["ada", "bob"].map(|name| Client::of(&app, &sign_up(&app, &format!("{name}@example.com"))));
    let (public, admin) = (Client::anonymous(&app), Client::admin(&app));
    let draft = ada.create("/rest/posts", json!({ "title": "draft" }));
    let post = ada.create("/rest/posts", json!({ "title": "post", "published": true }));
    assert_eq!([&ada, &bob, &public].map(|each| each.column("/rest/posts", "title")), ["draft post", "post", "post"]);
    assert_eq!(admin.with("vivarium-as", "role=public").column("/rest/posts", "title"), "post");
    problem(&bob.with("vivarium-as", "role=admin").get("/rest/posts"), 403, "FORBIDDEN");
    assert_eq!(bob.column("/rest/users", "email"), "null bob@example.com");
    assert_eq!(bad_input(&bob.get("/rest/users?email.startsWith=a"))["parameter"], "email.startsWith");
    bad_input(&bob.get("/rest/users?orderBy=email"));

    let title = || json!({ "title": "mine" });
    for reply in [bob.get(&draft), bob.patch(&draft, title()), bob.delete(&draft)] {
        problem(&reply, 404, "NOT_FOUND");
    }
    problem(&bob.put(&draft, title()), 409, "UNIQUE_VIOLATION");
    for reply in [bob.patch(&post, title()), bob.put(&post, title()), bob.delete(&post)] {
        problem(&reply, 403, "FORBIDDEN");
    }
    problem(&public.delete(&post), 405, "OPERATION_NOT_ALLOWED");
    assert_eq!(answer(&bob.delete("/rest/posts?id.isNull=false"), 200), json!({ "affectedCount": 0 }));

    answer(&admin.patch(&post, json!({ "closedNote": "kept" })), 200);
    answer(&ada.put(&post, ada.read(&post)), 200);
    assert_eq!(admin.column("/rest/posts", "closedNote"), "null kept");

    assert_eq!(answer(&public.post("/rest/reports", json!({ "text": "spam" })), 204), Value::Null);
    problem(&public.get("/rest/reports"), 405, "OPERATION_NOT_ALLOWED");
    let minimal = ada.with("prefer", "return=minimal").patch(&post, title());
    assert_eq!((minimal.status, minimal.header("preference-applied")), (204, Some("return=minimal")));
    assert_eq!([admin.column("/rest/reports", "text"), admin.column("/rest/posts", "title")], ["spam", "draft mine"]);
}

/// The same requests go to a database with closed fields and collections, and to one that lacks them.
#[test]
fn what_is_closed_cannot_be_told_from_what_does_not_exist() {
    let transcripts = [schema(), RULES.replace("CLOSED_FIELDS", "").replace("CLOSED_TYPES", "")].map(|schema| {
        let app = start(&schema);
        let user = Client::of(&app, &sign_up(&app, "ada@example.com"));
        let post = user.create("/rest/posts", json!({ "title": "post", "published": true }));
        let mut replies: Vec<Reply> = Vec::new();
        for client in [user, Client::anonymous(&app)].map(|client| client.with("x-request-id", "same")) {
            replies.extend(["/openapi.json", "/rest/closedVaults", "/rest/closedVault"].map(|path| client.get(path)));
            replies.push(client.post("/rest/closedVaults", json!({})));
            for name in
                ["Note", "Not", "Data", "At", "Kind", "Value", "Vault", "Vaults"].map(|end| format!("closed{end}"))
            {
                let queries = ["N=1", "N.x.y=1", "fields=N", "fields=N.x", "orderBy=N", r#"where={"N":{}}"#];
                replies.extend(queries.map(|query| client.get(&format!("/rest/posts?{}", query.replace('N', &name)))));
                replies.push(client.get(&format!("{post}/{name}")));
                for value in [json!("x"), json!({ "x": 1 })] {
                    let body = json!({ "title": "t", &name: value }).to_string();
                    let requests = [("POST", "/rest/posts"), ("PUT", &post), ("PATCH", &post)];
                    replies.extend(requests.map(|(method, path)| client.send(method, path, &body)));
                }
            }
            assert!(!client.get(&post).text().contains("closed"));
        }
        Vec::from_iter(replies.iter().map(|reply| format!("{} {}", reply.status, reply.text())))
    });
    let [with, without] = transcripts;
    for (with, without) in with.iter().zip(&without) {
        assert_eq!(with, without);
    }
}

#[test]
fn the_document_is_that_of_the_callers_roles() {
    let app = start(&schema());
    let operations = |client: &Client<'_>| {
        let document = client.read("/openapi.json");
        let items = document["paths"].as_object().unwrap().values();
        let ids =
            items.flat_map(|item| item.as_object().unwrap().values()).map(|each| each["operationId"].as_str().unwrap());
        Vec::from_iter(ids).join(" ")
    };
    let (public, admin) = (Client::anonymous(&app), Client::admin(&app));
    assert_eq!(operations(&public), "listPosts getPost createReport");
    assert_eq!(operations(&admin.with("vivarium-as", "role=public")), operations(&public));
    assert!(operations(&admin).contains("deleteClosedVault"));
    let tag = public.get("/openapi.json").header("etag").unwrap().to_owned();
    answer(&public.with("if-none-match", &tag).get("/openapi.json"), 304);
    answer(&admin.with("if-none-match", &tag).get("/openapi.json"), 200);
    assert_eq!(admin.read("/db/main/openapi.json")["servers"], json!([{ "url": "/db/main" }]));
}

#[test]
fn a_stranger_gets_nothing_of_a_database_without_rules() {
    let app = shop();
    let stranger = Client::anonymous(&app);
    assert!(detail(&problem(&stranger.get("/rest/orders"), 404, "NOT_FOUND")).contains("sign in"));
    assert_eq!(stranger.read("/openapi.json")["paths"], json!({}));
    let key = Client::of(&app, &create_key(&app, "", Some(&app.admin), r#"name: "ci", roles: ["admin"]"#));
    key.read("/rest/orders");
    app.administer("", r#"mutation { revokeKey(name: "ci") }"#);
    for path in ["/rest/orders", "/rest/none", "/openapi.json", "/collections"] {
        let reply = key.get(path);
        problem(&reply, 401, "UNAUTHENTICATED");
        assert!(reply.header("www-authenticate").is_some());
    }
}

#[test]
fn a_value_that_is_never_readable_is_replaced_by_put_and_not_by_patch() {
    let app = start(
        r#"type Item @collection @access(to: [READ, UPDATE], role: "public") {
          id: ID! name: String data: JSON @access(to: [UPDATE])
        }"#,
    );
    let (admin, public) = (Client::admin(&app), Client::anonymous(&app));
    let item = admin.create("/rest/items", json!({ "data": { "a": 1 } }));
    let refusal = problem(&public.patch(&item, json!({ "data": { "b": 2 } })), 403, "FORBIDDEN");
    assert!(refusal["pointer"] == "/data" && detail(&refusal).contains("PUT replaces"), "{refusal}");
    assert_eq!(admin.read(&item)["data"], json!({ "a": 1 }));
    answer(&public.put(&item, json!({ "data": { "b": 2 } })), 200);
    assert_eq!(admin.read(&item)["data"], json!({ "b": 2 }));
}
