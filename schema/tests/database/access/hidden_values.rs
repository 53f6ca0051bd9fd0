//! Hidden is not null: the cases at the edge of the law in `server/tests/it/properties/writeback`.

use crate::live::fixture::*;
use vivarium_schema::bulk::Bulk;

const SCHEMA: &str = r#"
    type Person @collection @access(to: [READ], role: "app", where: { open: { eq: true } }) {
      id: ID! name: String! @unique open: Boolean
    }
    type Door { name: String code: String @hidden keeper: Person @relation(onDelete: SET_NULL) }
    type Bank { iban: String! memo: String }
    type Task @collection @history @access(to: [CREATE, READ, UPDATE, HISTORY], role: "app") {
      id: ID! name: String! @unique open: Boolean door: Door doors: [Door!]
      owner: Person @relation(onDelete: SET_NULL)
      bank: Bank @access(to: [READ], where: { open: { eq: true } }) @access(to: [CREATE, UPDATE])
      token: JSON @access(to: [CREATE, UPDATE])
      level: Int! @default(value: 1) @access(to: [READ], where: { open: { eq: true } }) @access(to: [CREATE, UPDATE])
    }"#;
const BOB: &str = r#"owner: { connect: { name: "bob" } }"#;

async fn host() -> Host {
    let host = Host::open(SCHEMA).await;
    create(&host.main, "Person", "bob", "").await;
    host
}

async fn change(database: &Database, name: &str, arguments: &str) -> Json {
    let mutation = format!("mutation {{ updateTask(by: {{ name: {name:?} }}, {arguments}) {{ task {{ name }} }} }}");
    ask(database, &role("app"), &mutation).await
}

/// The leaves of a field of the only task, as it is stored, without null members.
async fn stored(database: &Database, name: &str) -> String {
    let (mut read, mut line) = (Bulk::of(database).read("Task", Default::default()).await.unwrap(), Vec::new());
    while read.next(&mut line).await.unwrap() {}
    values(&serde_json::json!({ "data": serde_json::from_slice::<Json>(&line).unwrap().get(name) }))
        .replace(" null", "")
}

#[tokio::test]
async fn null_keeps_a_hidden_value_and_an_explicit_write_replaces_it() {
    let Host { main: db, .. } = &host().await;
    create(db, "Task", "a", &format!(r#"{BOB} bank: {{ iban: "DE" }} token: 1 door: {{ name: "d", code: "7" }}"#))
        .await;
    let nulls = r#"data: [{ name: "a", owner: null, bank: null }], onConflict: { key: NAME, action: UPDATE }"#;
    let upsert = r#"by: { name: "a" }, create: { name: "a" }, update: { owner: null, bank: null, level: null }"#;
    for mutation in [format!("createTasks({nulls})"), format!("upsertTask({upsert})")] {
        values(&ask(db, &role("app"), &format!("mutation {{ {mutation} {{ commit {{ version }} }} }}")).await);
        assert_eq!(
            [stored(db, "owner").await, stored(db, "bank").await, stored(db, "level").await],
            ["bob", "DE", "1"]
        );
    }
    let explicit = r#"data: { owner: { disconnect: true }, token: null, door: { name: "d", code: null }, open: true }"#;
    values(&change(db, "a", explicit).await);
    assert_eq!([stored(db, "owner").await, stored(db, "token").await, stored(db, "door").await], ["null", "null", "d"]);
    assert_error(&change(db, "a", "data: { level: null }").await, "BAD_USER_INPUT", "Task.level is required");
    values(&change(db, "a", "data: { bank: null }").await);
    assert_eq!(stored(db, "bank").await, "null");
}

#[tokio::test]
async fn elements_keep_their_hidden_members_when_they_move_and_an_ambiguous_list_is_refused() {
    let Host { main: db, .. } = &host().await;
    let doors = r#"doors: [{ name: "a", code: "1" }, { name: "b", code: "2" }, { name: "a", code: "3" }]"#;
    create(db, "Task", "a", doors).await;
    for (names, expected) in [
        ("b a a", Some("b 2 a 1 a 3")),
        ("c a b a", Some("c a 1 b 2 a 3")),
        ("a a", Some("a 1 a 3")),
        ("a c a", Some("a 1 c 2 a 3")),
        ("a b", None),
        ("c d a", None),
        ("a a c", None),
    ] {
        update(db, "Task", "a", doors).await;
        let list = Vec::from_iter(names.split(' ').map(|name| format!("{{ name: {name:?} }}"))).join(" ");
        let response = change(db, "a", &format!("data: {{ doors: [{list}] }}")).await;
        if expected.is_none() {
            let extensions = assert_error(&response, "BAD_USER_INPUT", "one element at a time");
            assert_eq!(extensions["inputPath"], serde_json::json!(["data", "doors"]));
        }
        assert_eq!(stored(db, "doors").await, expected.unwrap_or("a 1 b 2 a 3"), "{names}");
    }
    update(db, "Task", "a", r#"doors: [{ name: "x", code: null }, { name: "y", code: "9" }]"#).await;
    assert_eq!(stored(db, "doors").await, "x y 9");
}

#[tokio::test]
async fn a_refusal_does_not_depend_on_what_is_hidden() {
    let Host { main: db, .. } = &host().await;
    let bob = values(&ask(db, &Session::admin(), "{ people { nodes { id } } }").await);
    let secrets =
        format!(r#"bank: {{ iban: "DE" }} token: {{ a: 1 }} doors: [{{ code: "1", keeper: {bob:?} }}, {{}}]"#);
    create(db, "Task", "with", &secrets).await;
    create(db, "Task", "without", "doors: [{}, {}]").await;
    for (arguments, code) in [
        (r#"merge: { bank: { memo: "m" } }"#, "FORBIDDEN"),
        (r#"data: { doors: [{ name: "a", code: null }] }"#, "BAD_USER_INPUT"),
    ] {
        let [with, without] = [change(db, "with", arguments).await, change(db, "without", arguments).await];
        assert_error(&with, code, "");
        assert_eq!(with, without);
    }
}

#[tokio::test]
async fn a_restore_neither_empties_nor_writes_a_reference_to_a_hidden_record() {
    let Host { main: db, .. } = &host().await;
    let then = create(db, "Task", "a", BOB).await;
    let id = values(&ask(db, &Session::admin(), "{ tasks { nodes { id } } }").await);
    let restore = format!(r#"mutation {{ restoreTasks(ids: [{id:?}], version: "{then}") {{ affectedCount }} }}"#);
    delete(db, "Task", "a").await;
    assert_error(&ask(db, &role("app"), &restore).await, "REFERENCE_VIOLATION", "access rules hide");
    delete(db, "Person", "bob").await;
    assert_eq!(values(&ask(db, &role("app"), &restore).await), "1");
    assert_eq!(stored(db, "owner").await, "null");
}
