//! Which APIs have the fields of streams, histories and buckets, and how they yield to declared names.

use super::generated::declare;
use crate::access::fixture::App;
use vivarium_schema::{api, sdl};

/// The optional root fields that an API has.
fn offered(sdl: &str) -> String {
    let api = api::compile(sdl);
    let fields = [
        ("Subscription", "notes"),
        ("Subscription", "noteChanges"),
        ("Query", "noteHistory"),
        ("Mutation", "restoreNotes"),
        ("Query", "kv"),
        ("Mutation", "putKv"),
        ("Mutation", "incrementKv"),
        ("Mutation", "deleteKv"),
    ];
    let has = |(root, field)| api.type_field(root, field).is_ok().then_some(field);
    fields.into_iter().filter_map(has).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_role_has_the_fields_that_its_rules_allow() {
    let app = App::open(
        r#"type Note @collection @history
             @access(to: READ, role: "read") @access(to: CREATE, role: "create")
             @access(to: SUBSCRIBE, role: "stream") @access(to: HISTORY, role: "past") { id: ID! text: String }
           extend schema @bucket(name: "a", to: READ, role: "get") @bucket(name: "a", to: UPDATE, role: "put")
             @bucket(name: "a", to: DELETE, role: "delete")"#,
    );
    for (roles, fields) in [
        ("read create", "notes"),
        ("create stream past", ""),
        ("read stream", "notes noteChanges"),
        ("read past", "notes noteHistory"),
        ("read past create", "notes noteHistory restoreNotes"),
        ("put", "putKv"),
        ("get put", "kv putKv incrementKv"),
        ("delete", "deleteKv"),
    ] {
        assert_eq!(offered(&app.key(&Vec::from_iter(roles.split(' '))).api()), fields, "{roles}");
    }
    assert!(!app.public().api().contains("Subscription"));
}

#[test]
fn a_collection_has_the_fields_of_its_operations() {
    for (directives, fields) in [
        ("", "notes noteChanges"),
        ("@history", "notes noteChanges noteHistory restoreNotes"),
        ("(operations: [GET, LIST]) @history", "notes noteHistory"),
        ("(operations: [SUBSCRIBE, UPDATE]) @history", "noteChanges restoreNotes"),
    ] {
        let catalog = declare(&format!("type Note @collection {directives} {{ id: ID! text: String }}"));
        assert_eq!(offered(&api::generate(&catalog)), format!("{fields} kv putKv incrementKv deleteKv"));
    }
}

#[test]
fn declared_names_keep_their_meaning() {
    let schema = r#"
        type Kv @collection { id: ID! entry: KvEntry }
        type KvEntry { text: String }
        type Todo @collection { id: ID! tags: [String!] }
        type TodoList @collection @history { id: ID! name: String @unique }
        type Kind @collection @history { id: ID! name: String @unique }
        type Log @collection(plural: "todoChanges") { id: ID! }"#;
    let warnings = api::warnings(&declare(schema));
    let lacking: Vec<_> = warnings.iter().filter_map(|warning| warning.split('"').nth(1)).collect();
    assert_eq!(lacking, ["kv", "kvs", "deleteKv", "todoChanges"]);
    let app = App::open(schema);
    let admin = app.admin();
    admin.write(r#"createKv(data: { entry: { text: "own" } })"#);
    assert_eq!(admin.values("{ kvs { nodes { entry { __typename text } } } }"), "KvEntry own");
    let put =
        r#"mutation { putKv(bucket: "a", key: "b", value: 1) { __typename entry { ... on KvEntry_ { value } } } }"#;
    assert_eq!(admin.values(put), "KvPayload_ 1");
    admin.write(r#"createTodoList(data: { name: "a" })"#);
    assert_eq!(admin.values(r#"{ todoListHistory(by: { name: "a" }) { __typename } }"#), "TodoListChange_");
    admin.write(r#"createKind(data: { name: "a" })"#);
    assert_eq!(admin.values(r#"{ kindHistory(by: { name: "a" }) { kind record { name } } }"#), "CREATED a");
    assert!(admin.explain("subscription { todoChanges { totalCount } }").unwrap().contains("todoChanges: Log first"));
}

#[test]
fn history_is_refused_where_its_field_is_taken() {
    let schema =
        |history| format!("type Price @collection {history} {{ id: ID! }} type PriceHistory @collection {{ id: ID! }}");
    declare(&schema(""));
    let errors = sdl::declare(&schema("@history"), None).unwrap_err();
    assert!(matches!(&errors[..], [only] if only.message.contains("\"priceHistory\" in Query")), "{errors:?}");
}

#[test]
fn a_type_may_have_the_name_of_a_directive() {
    let api = vivarium_schema::api::generate(&declare(
        "type asOf { at: Date } type Note @collection { id: ID! valid: asOf }",
    ));
    let schema = vivarium_schema::api::compile(&api);
    assert!(schema.types.contains_key("asOf") && schema.directive_definitions.contains_key("asOf"));
}
