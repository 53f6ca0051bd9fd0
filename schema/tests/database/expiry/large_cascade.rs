//! `@largeCascade`: one commit hides a record with all that its deletion takes along, and the sweeper removes them.

use super::*;
use crate::fixtures::unfinished_delete::{DELETED, STATE, unfinished_delete};
use serde_json::json;
use vivarium_schema::control::Users;
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_schema::write::CASCADE_MAX;

const CHAT: &str = r#"
    type Room @collection @largeCascade {
      id: ID! name: String! @unique
      topics: [Topic!]! @relation(inverse: "room", onDelete: CASCADE)
      messages: [Message!]! @relation(inverse: "room", onDelete: CASCADE)
      visits: [Visit!]! @relation(inverse: "room", onDelete: SET_NULL)
    }
    type Topic @collection {
      id: ID! name: String! @unique room: Room! @relation(inverse: "topics")
      messages: [Message!]! @relation(inverse: "topic", onDelete: CASCADE)
    }
    type Message @collection {
      id: ID! number: Int @unique
      room: Room @relation(inverse: "messages") topic: Topic @relation(inverse: "messages")
      answers: Message @relation(onDelete: CASCADE)
    }
    type Visit @collection { id: ID! room: Room @relation(inverse: "visits") }"#;

const ALL: &str = r#"
    rooms { totalCount nodes { name messages { totalCount } } }
    topics { totalCount }
    messages(orderBy: { number: ASC }, first: 3) { totalCount nodes { number } aggregate { number { sum } } }
    visits(where: { room: { isNull: true } }) { totalCount }"#;

/// Creates records in commits of a thousand.
async fn create_many(db: &Database, plural: &str, records: impl IntoIterator<Item = String>) {
    for chunk in Vec::from_iter(records).chunks(1_000) {
        write(db, &format!("create{plural}(data: [{}])", chunk.concat())).await;
    }
}

fn connect(field: &str, name: &str) -> String {
    format!("{field}: {{ connect: {{ name: {name:?} }} }}")
}

/// Creates the rooms `gone` and `kept`. The first has so many messages.
async fn fill(db: &Database, messages: usize) {
    create(db, "Room", "gone", "").await;
    create(db, "Room", "kept", "messages: { create: [{ number: -1 }] }").await;
    create_many(
        db,
        "Messages",
        (0..messages).map(|number| format!("{{ number: {number} {} }}", connect("room", "gone"))),
    )
    .await;
}

async fn read_at(db: &Database, version: Version, fields: &str) -> String {
    let query = format!(r#"query @asOf(version: "{}") {{ {fields} }}"#, version.0);
    values(&ask(db, &Session::admin(), &query).await)
}

async fn finish(db: &Database) -> u64 {
    db.expire().await.unwrap();
    assert!(!db.expiry_status().await.unwrap().has_backlog);
    stored(db).await
}

#[tokio::test]
async fn its_result_is_that_of_a_plain_delete() {
    let mut results = Vec::new();
    for schema in [CHAT.replace("@largeCascade", ""), CHAT.to_owned()] {
        let Host { main: db, .. } = &Host::open(&schema).await;
        fill(db, 0).await;
        create(db, "Topic", "t", &connect("room", "gone")).await;
        // The cascade reaches the first 900 by two references, and the others only after them.
        let room = |number| connect("room", if number < 900 { "gone" } else { "kept" });
        let message = |number| format!("{{ number: {number} {} {} }}", room(number), connect("topic", "t"));
        create_many(db, "Messages", (0..1_100).map(message)).await;
        create_many(db, "Visits", ["gone", "kept"].map(|name| format!("{{ {} }}", connect("room", name)))).await;

        let version = delete(db, "Room", "gone").await;
        let documents = finish(db).await;
        results.push((read_at(db, version, ALL).await, read(db, ALL).await, documents));
    }

    let expected = "1 kept 1 0 1 -1 -1 1".to_owned();
    assert_eq!(results, vec![(expected.clone(), expected, 4); 2]);
}

#[tokio::test]
async fn a_cascade_beyond_the_limit_is_gone_after_one_commit() {
    let Host { main: db, .. } = &Host::open(CHAT).await;
    fill(db, 0).await;
    create(db, "Topic", "t", &connect("room", "gone")).await;
    create_many(db, "Messages", vec![format!("{{ {} }}", connect("topic", "t")); CASCADE_MAX + 2_001]).await;
    create_many(db, "Visits", vec![format!("{{ {} }}", connect("room", "gone")); 3]).await;
    let mut counts = subscribe(db, "messages { totalCount }", "12002").await;

    let version = delete(db, "Room", "gone").await;
    assert_eq!(counts.next().await, "1");
    assert_eq!(finish(db).await, 5);
    assert_eq!(read_at(db, version, ALL).await, "1 kept 1 0 1 -1 -1 3");
    assert_eq!(read_at(db, Version(version.0 - 1), "messages { totalCount }").await, "12002");
}

#[tokio::test]
#[ignore = "make long"]
async fn long_a_chain_beyond_the_limit_is_removed_from_its_end() {
    let Host { main: db, .. } = &Host::open(CHAT).await;
    fill(db, 1).await;
    for first in (1..=CASCADE_MAX + 4_000).step_by(500) {
        let answer = |number: usize| {
            let data = format!("{{ number: {number}, answers: {{ connect: {{ number: {} }} }} }}", number - 1);
            format!("m{number}: createMessage(data: {data}) {{ __typename }}")
        };
        let fields = String::from_iter((first..first + 500).map(answer));
        assert_eq!(ask(db, &Session::admin(), &format!("mutation {{ {fields} }}")).await["errors"], json!(null));
    }

    delete(db, "Room", "gone").await;
    assert_eq!(finish(db).await, 2);
}

#[tokio::test]
async fn one_mutation_sees_its_delete_and_may_use_the_id_again() {
    let Host { main: db, .. } = &Host::open(CHAT).await;
    fill(db, 1_001).await;
    let id = read(db, r#"room(by: { name: "gone" }) { id }"#).await;

    let mutation = format!(
        r#"mutation {{
          deleteRoom(by: {{ name: "gone" }}) {{ room {{ name }} query {{ messages {{ totalCount }} }} }}
          createRoom(data: {{ id: "{id}", name: "new" }}) {{ room {{ name messages {{ totalCount }} }} }}
        }}"#
    );
    assert_eq!(values(&ask(db, &Session::admin(), &mutation).await), "gone 1 new 0");
    assert_eq!(finish(db).await, 3);
}

#[tokio::test]
async fn a_preview_shows_the_deleted_record_and_warns_of_the_rest() {
    let Host { main: db, .. } = &Host::open(CHAT).await;
    fill(db, 1_001).await;

    let preview = r#"mutation @preview { deleteRoom(by: { name: "gone" }) { __typename } }"#;
    let extensions = ask(db, &Session::admin(), preview).await["extensions"].to_string();
    assert!(extensions.contains("DELETED") && extensions.contains("has a large cascade"), "{extensions}");
    assert_eq!(finish(db).await, 1_004);
}

#[tokio::test]
async fn an_unfinished_delete_is_absent_for_writes_and_accounts() {
    let host = &Host::without_tasks().await;
    let db = &host.main;
    unfinished_delete(host).await;
    assert!(db.expiry_status().await.unwrap().has_backlog);
    assert_eq!(values(&ask(db, &Session::admin(), STATE.0).await), STATE.1);

    let late = format!(
        "mutation {{ createNote(data: {{ owner: {{ connect: {{ email: {DELETED:?} }} }} }}) {{ __typename }} }}"
    );
    assert_error(&ask(db, &Session::admin(), &late).await, "NOT_FOUND", "");
    let again = format!("mutation {{ createUser(data: {{ email: {DELETED:?} }}) {{ __typename }} }}");
    assert_error(&ask(db, &Session::admin(), &again).await, "UNIQUE_VIOLATION", "try again later");
    assert_eq!(
        [host.password(DELETED).await.is_some(), host.password("bob@example.com").await.is_some()],
        [false, true]
    );
    assert_eq!(Users::of(db).list(&Session::admin(), None, 10).await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_cycle_of_cascades_goes_after_its_other_dependents() {
    let schema = CHAT.replace(
        "type Room @collection @largeCascade {",
        "type Room @collection @largeCascade { main: Topic @relation(onDelete: CASCADE)",
    );
    let Host { main: db, .. } = &Host::open(&schema).await;
    fill(db, CASCADE_MAX + 1).await;
    for topic in ["main", "other"] {
        create(db, "Topic", topic, &connect("room", "gone")).await;
    }
    write(db, &format!(r#"updateRoom(by: {{ name: "gone" }}, data: {{ {} }})"#, connect("main", "main"))).await;

    delete(db, "Room", "gone").await;

    assert_eq!(finish(db).await, 2);
}

#[tokio::test]
async fn no_schema_change_interrupts_an_unfinished_delete() {
    let host = &Host::without_tasks().await;
    let db = &host.main;
    let schema = unfinished_delete(host).await;
    let counted = r#"notes: [Note!]! @relation(inverse: "owner") total: Int @computed(expr: "count(notes)")"#;
    let schema = schema
        .replace("email: Email! @unique", &format!("email: Email! @unique {counted}"))
        .replace("User! @relation(", r#"User! @relation(inverse: "notes", "#);
    apply(db, &schema).await;

    let stored_count = schema.replace(r#"@computed(expr: "count(notes)")"#, "");
    let without = schema.replace("@largeCascade", "");
    let wider = schema.replace("link: Link", "link: Link user: User @relation(onDelete: CASCADE)");
    for next in [&without, &wider, &stored_count] {
        let refusal = db.apply_schema(next, ApplyOptions { force: true, ..ApplyOptions::default() }).await;
        assert!(matches!(&refusal, Err(Error::Refused(reason)) if reason.contains("deleted User")), "{refusal:?}");
    }
    apply(db, &format!("{schema} type Other @collection {{ id: ID! }}")).await;

    write(db, "deleteAPins(where: { at: { isNull: false } })").await;
    assert_eq!(finish(db).await, 2);
    apply(db, &without).await;
}

#[tokio::test]
async fn few_records_whose_entries_exceed_a_commit_are_a_large_cascade() {
    let schema = CHAT.replace("number: Int @unique", "number: Int @unique tags: [String!] @index");
    let Host { main: db, .. } = &Host::open(&schema).await;
    fill(db, 0).await;
    let tags = Vec::from_iter((0..100).map(|number| format!("{number:0900}")));
    for _ in 0..10 {
        create_many(db, "Messages", vec![format!("{{ tags: {tags:?} {} }}", connect("room", "gone")); 20]).await;
    }

    delete(db, "Room", "gone").await;
    assert_eq!(finish(db).await, 2);
}

#[tokio::test]
async fn few_long_records_are_a_large_cascade_that_no_request_loads_whole() {
    let schema = CHAT.replace("number: Int @unique", "number: Int @unique text: String");
    let host = &Host::without_tasks().await;
    let db = &host.main;
    apply(db, &schema).await;
    fill(db, 0).await;
    let message = format!(r#"{{ text: "{}" {} }}"#, "x".repeat(100_000), connect("room", "gone"));
    for _ in 0..40 {
        create_many(db, "Messages", vec![message.clone(); 5]).await;
    }

    delete(db, "Room", "gone").await;
    assert_eq!(stored(db).await, 203);
    let again = ask(db, &Session::admin(), r#"mutation { createRoom(data: { name: "gone" }) { __typename } }"#).await;
    assert_eq!(again["errors"][0]["extensions"]["code"], "UNIQUE_VIOLATION");

    assert_eq!(finish(db).await, 2);
}

#[tokio::test]
async fn a_rule_and_its_stream_lose_the_deleted_record_at_once() {
    let schema = r#"
        type Room @collection @largeCascade { id: ID! name: String! @unique team: String messages: [Message!]! @relation(inverse: "room", onDelete: CASCADE) }
        type Message @collection { id: ID! room: Room! @relation(inverse: "messages") }
        type Poster @collection @access(to: [READ, SUBSCRIBE], role: "user", where: { room: { team: { eq: "red" } } }) {
          id: ID! name: String! @unique room: Room @relation(onDelete: SET_NULL)
        }"#;
    let Host { main: db, .. } = &Host::open(schema).await;
    create(db, "Room", "gone", r#"team: "red""#).await;
    create_many(db, "Messages", vec![format!("{{ {} }}", connect("room", "gone")); 1_001]).await;
    create(db, "Poster", "p", &connect("room", "gone")).await;
    let mut changes = subscribe_as(db, &role("user"), "posterChanges { kind commit { version } }", "").await;

    let version = delete(db, "Room", "gone").await;
    assert_eq!(changes.next().await, format!("DELETED {}", version.0));
}

#[tokio::test]
async fn a_users_reference_to_the_deleted_record_is_null_for_rules_at_once() {
    let schema = r#"
        type Room @collection @largeCascade { id: ID! name: String! @unique }
        type Message @collection { id: ID! room: Room! @relation(onDelete: CASCADE) }
        type User @collection @account(login: "name") {
          id: ID! name: String! @unique team: String room: Room @relation(onDelete: SET_NULL)
        }
        type Log @collection @access(to: [READ], where: { roomId: { eq: "$user.room" } }) { id: ID! roomId: ID }"#;
    let host = &Host::without_tasks().await;
    let db = &host.main;
    apply(db, schema).await;
    create(db, "Room", "gone", "").await;
    create_many(db, "Messages", vec![format!("{{ {} }}", connect("room", "gone")); 1_001]).await;
    let ann = user(db, "ann", "red").await;
    update(db, "User", "ann", &connect("room", "gone")).await;
    write(db, &format!("createLog(data: {{ roomId: {:?} }})", read(db, "rooms { nodes { id } }").await)).await;
    let logs = async || values(&ask(db, &ann, "{ logs { totalCount } }").await);
    assert_eq!(logs().await, "1");

    delete(db, "Room", "gone").await;

    assert_eq!(logs().await, "0");
}

#[test]
fn nothing_in_the_schema_may_refuse_its_rest() {
    let refusal = |schema: &str| vivarium_schema::sdl::declare(schema, None).unwrap_err()[0].message.clone();

    let restricted = format!("{CHAT} type Report @collection {{ id: ID! message: Message }}");
    assert!(
        refusal(&restricted)
            .starts_with("Report.message restricts the deletion of Message, whose records a @largeCascade")
    );
    for collection in ["Message", "Visit"] {
        let watched = CHAT
            .replace(&format!("{collection} @collection"), &format!(r#"{collection} @collection @trigger(run: "f")"#));
        assert!(refusal(&watched).contains("a @largeCascade can"), "{}", refusal(&watched));
    }
}

#[tokio::test]
async fn a_key_that_refers_to_the_deleted_record_identifies_nothing_before_and_after_its_removal() {
    let schema = format!(
        "{CHAT} type Banner @collection {{ id: ID! text: String room: Room @unique @relation(onDelete: SET_NULL) }}"
    );
    let Host { main: db, .. } = &Host::open(&schema).await;
    fill(db, 1_001).await;
    write(db, &format!("createBanner(data: {{ {} }})", connect("room", "gone"))).await;
    let id = values(&ask(db, &Session::admin(), r#"{ room(by: { name: "gone" }) { id } }"#).await);
    let read = format!("{{ banner(by: {{ room: {id:?} }}) {{ __typename }} }}");
    let update =
        format!(r#"mutation {{ updateBanner(by: {{ room: {id:?} }}, data: {{ text: "a" }}) {{ __typename }} }}"#);
    assert_eq!(values(&ask(db, &Session::admin(), &read).await), "Banner");

    write(db, r#"deleteRoom(by: { name: "gone" })"#).await;
    assert_eq!(db.expiry_status().await.unwrap().backlog_collections, ["Room"]);
    for _ in ["hidden", "removed"] {
        assert_eq!(ask(db, &Session::admin(), &read).await["data"], json!({ "banner": null }));
        assert_error(&ask(db, &Session::admin(), &update).await, "NOT_FOUND", "");
        finish(db).await;
    }
}
