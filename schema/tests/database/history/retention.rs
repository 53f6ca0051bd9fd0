//! What `@history` keeps through schema changes, and how changes of retention are classified.

use super::as_of;
use crate::live::fixture::*;
use vivarium_schema::database::Safety::{Breaking, Safe};
use vivarium_storage::Space;

const HISTORY: &str = r#"@history(retain: "P1D")"#;
const RED: &str = r#"files(where: { team: { eq: "red" } }) { nodes { name } }"#;

#[tokio::test]
async fn history_outlasts_the_watermark_and_the_drop_of_its_collection() {
    let (Host { main: db, .. }, admin) = (&Host::open(FILES).await, &Session::admin());
    let then = create(db, "File", "a", r#"team: "red""#).await;
    apply(db, &FILES.replace("@index", "")).await;
    apply(db, TASKS).await;
    let oldest = age_history(db).await;
    apply(db, &TASKS.replace("note: String", "")).await;
    assert_eq!(values(&as_of(db, admin, then, RED).await), "a");
    let refused =
        assert_error(&as_of(db, admin, then, "users { totalCount }").await, "INVALID_CURSOR", "User is kept since");
    assert_eq!([&refused["collection"], &refused["oldest"]], ["User", &oldest.to_string()]);
}

#[tokio::test]
async fn removing_history_releases_old_records_and_catalogs_for_good() {
    let host = Host::open(FILES).await;
    let db = &host.main;
    let then = create(db, "File", "a", r#"team: "red""#).await;
    apply(db, &FILES.replace(HISTORY, "")).await;
    assert_eq!(host.cells(Space::Meta, &[0x18]).len(), 2);
    age_history(db).await;
    apply(db, FILES).await;
    assert_eq!(host.cells(Space::Meta, &[0x18]).len(), 1);
    assert_error(&as_of(db, &Session::admin(), then, RED).await, "INVALID_CURSOR", "is kept since");
}

#[tokio::test]
async fn versions_are_listed_and_restored_across_a_conversion() {
    let (Host { main: db, .. }, admin) = (&Host::open(FILES).await, &Session::admin());
    let then = create(db, "File", "a", r#"text: "1""#).await;
    update(db, "File", "a", r#"text: "2""#).await;
    apply(db, &FILES.replace("text: String", "text: Int @unique")).await;
    age_history(db).await;
    let versions = values(&ask(db, admin, "{ fileHistory(by: { text: 2 }) { kind file { text } } }").await);
    assert!(versions.ends_with("UPDATED 2 CREATED 1"), "{versions}");
    let id = values(&ask(db, admin, "{ file(by: { text: 2 }) { id } }").await);
    write(db, &format!(r#"restoreFiles(ids: ["{id}"], version: "{then}")"#)).await;
    assert_eq!(values(&ask(db, admin, "{ file(by: { text: 1 }) { name } }").await), "a");
}

#[tokio::test]
async fn a_restore_does_not_drop_a_relation_that_was_converted_since() {
    let schema = TASKS.replace("@collection", &format!("@collection {HISTORY}"));
    let (Host { main: db, .. }, admin) = (&Host::open(&schema).await, &Session::admin());
    let then = create(db, "Task", "a", r#"project: { create: { name: "p" } }"#).await;
    apply(db, &schema.replace("project: Project", "project: [Project!]!")).await;
    let id = values(&ask(db, admin, "{ tasks { nodes { id } } }").await);
    let restore = format!(r#"mutation {{ restoreTasks(ids: ["{id}"], version: "{then}") {{ affectedCount }} }}"#);
    assert_error(&ask(db, admin, &restore).await, "INVALID_CURSOR", "converted a relation");
}

#[tokio::test]
async fn changes_that_delete_data_sooner_are_breaking() {
    let ttl = r#"@ttl(field: "at", after: "PT2H")"#;
    let schema =
        format!("type Event @collection {HISTORY} {ttl} {{ id: ID! at: DateTime @index end: DateTime @index }}");
    let Host { main: db, .. } = &Host::open(&schema).await;
    let cases = [
        ("P1D", "P2D", Safe, "Keeps old versions for"),
        ("P1D", "PT1H", Breaking, r#"Shortens @history to "PT1H""#),
        (HISTORY, "", Breaking, "Removes @history"),
        ("PT2H", "PT3H", Safe, r#"expire "PT3H" after their at"#),
        ("PT2H", "PT1H", Breaking, "deleted immediately"),
        (ttl, r#"@ttl(field: "end")"#, Breaking, "expire at their end"),
        (ttl, "", Safe, "Removes @ttl"),
    ];
    for (from, to, safety, words) in cases {
        let changes = db.diff_schema(&schema.replace(from, to), None).await.unwrap();
        assert!(
            matches!(&changes[..], [one] if one.safety == safety && one.description.contains(words)),
            "{changes:?}"
        );
    }
}

#[tokio::test]
async fn a_diff_says_which_buckets_it_opens_and_closes() {
    let schema = |role| format!(r#"{FILES} extend schema @bucket(name: "carts", to: [READ], role: "{role}")"#);
    let Host { main: db, .. } = &Host::open(&schema("user")).await;
    let changes: Vec<_> =
        db.diff_schema(&schema("public"), None).await.unwrap().iter().map(ToString::to_string).collect();
    assert_eq!(changes, ["bucket carts: Closes READ to user.", "bucket carts: Opens READ to public."]);
}

#[test]
fn old_relatives_are_never_read_through_a_younger_index() {
    let schema = |index| {
        format!(
            r#"type Shelf @collection @history {{ id: ID! name: String! @unique books: [Book!]! @relation(inverse: "shelf") }}
            type Book @collection @history {index} {{ id: ID! name: String! shelf: Shelf @relation(inverse: "books") }}"#
        )
    };
    crate::fixtures::server::run(async {
        let server = Server::open(&schema("")).await;
        let (database, admin) = (&server.database, &Session::admin());
        create(database, "Shelf", "a", r#"books: { create: [{ name: "b" }] }"#).await;
        apply(database, &schema(r#"@index(fields: ["shelf", "name"])"#)).await;
        let history =
            r#"{ shelfHistory(by: { name: "a" }) { shelf { books(orderBy: { name: ASC }) { nodes { name } } } } }"#;
        assert_eq!(values(&ask(database, admin, history).await), "b");
        let mutation = format!(r#"mutation {{ createShelf(data: {{ name: "c" }}) {{ query {history} }} }}"#);
        assert_error(&ask(database, admin, &mutation).await, "BAD_USER_INPUT", "in a query");
    });
}
