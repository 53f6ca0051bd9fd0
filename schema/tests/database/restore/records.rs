//! What a restore brings back, and when it is rejected.

use super::{id, restore};
use crate::live::fixture::*;

const SCHEMA: &str = r#"
    type Book @collection @history(retain: "P1D") {
      id: ID! name: String! @unique number: Int! @autoIncrement pages: Int @index
      tags: [Tag!]!
      sequel: Book @relation(onDelete: RESTRICT)
      shelf: Shelf @relation(onDelete: SET_NULL)
    }
    type Tag @collection { id: ID! name: String! @unique }
    type Shelf @collection { id: ID! name: String! @unique }
    type Reader @collection { id: ID! name: String! @unique likes: [Book!]! }"#;

#[tokio::test]
async fn a_deleted_record_returns_with_its_id_keys_and_links() {
    let (Host { main: db, .. }, admin) = (&Host::open(SCHEMA).await, &Session::admin());
    let fields =
        r#"pages: 9, tags: { create: [{ name: "kept" }, { name: "gone" }] }, shelf: { create: { name: "s" } }"#;
    create(db, "Book", "a", fields).await;
    let then = create(db, "Reader", "r", r#"likes: { connect: [{ name: "a" }] }"#).await;
    let book = &id(db, "book", "a").await;
    for (collection, name) in [("Book", "a"), ("Tag", "gone"), ("Shelf", "s")] {
        delete(db, collection, name).await;
    }
    age_history(db).await;
    assert_eq!(values(&restore(db, admin, "Books", &[book, book], then).await), "1");
    let query = "{ books(where: { pages: { eq: 9 } }) { nodes { id number shelf { id } tags { nodes { name } } } }
        readers { nodes { likes { totalCount } } } }";
    assert_eq!(values(&ask(db, admin, query).await), format!("{book} 1 null kept 1"));
    assert_eq!(values(&restore(db, admin, "Books", &[book], then).await), "0");
}

#[tokio::test]
async fn records_of_one_call_may_swap_keys_and_refer_to_each_other() {
    let (Host { main: db, .. }, admin) = (&Host::open(SCHEMA).await, &Session::admin());
    let then = create(db, "Book", "a", r#"sequel: { create: { name: "b" } }"#).await;
    let (a, b) = (&id(db, "book", "a").await, &id(db, "book", "b").await);
    for (from, to) in [("a", "x"), ("b", "a"), ("x", "b")] {
        update(db, "Book", from, &format!("name: {to:?}, pages: 1")).await;
    }
    assert_error(&restore(db, admin, "Books", &[a], then).await, "UNIQUE_VIOLATION", "");
    assert_eq!(values(&restore(db, admin, "Books", &[a, b], then).await), "2");
    let query = r#"{ book(by: { name: "a" }) { pages sequel { name } } }"#;
    assert_eq!(values(&ask(db, admin, query).await), "null b");
    delete(db, "Book", "a").await;
    delete(db, "Book", "b").await;
    assert_error(&restore(db, admin, "Books", &[a], then).await, "REFERENCE_VIOLATION", "Restore that record first");
    assert_eq!(values(&restore(db, admin, "Books", &[a, b], then).await), "2");
    assert_eq!(values(&ask(db, admin, query).await), "null b");
}

#[tokio::test]
async fn a_version_that_is_absent_or_does_not_fit_today_is_refused() {
    let (Host { main: db, .. }, admin) = (&Host::open(SCHEMA).await, &Session::admin());
    let (empty, negative) = (create(db, "Book", "a", "").await, update(db, "Book", "a", "pages: -1").await);
    let (valid, book) = (update(db, "Book", "a", "pages: 1").await, &id(db, "book", "a").await);
    let deleted = delete(db, "Book", "a").await;
    apply(db, &SCHEMA.replace("pages: Int", "pages: Int! @check(expr: { gt: 0 })")).await;
    let cases = [
        (empty, "CHECK_VIOLATION"),
        (negative, "CHECK_VIOLATION"),
        (deleted, "NOT_FOUND"),
        (Version(u64::MAX), "BAD_USER_INPUT"),
    ];
    for (version, code) in cases {
        assert_error(&restore(db, admin, "Books", &[book], version).await, code, "");
    }
    apply(db, &SCHEMA.replace("Book @collection", "Book @collection(operations: [GET, UPDATE])")).await;
    assert_error(&restore(db, admin, "Books", &[book], valid).await, "BAD_USER_INPUT", "needs CREATE");
}

#[tokio::test]
async fn an_expired_version_is_restored_only_together_with_a_new_expiry() {
    let sdl = r#"type Lease @collection @history(retain: "P1D") @ttl(field: "until") {
        id: ID! name: String! @unique holder: String until: DateTime }"#;
    let (Host { main: db, .. }, admin) = (&Host::open(sdl).await, &Session::admin());
    let created = r#"mutation { createLease(data: { name: "a", holder: "ann", until: "2001-01-01T00:00:00Z" }) {
        lease { id } commit { version } } }"#;
    let created = values(&ask(db, admin, created).await);
    let (id, version) = created.split_once(' ').unwrap();
    db.expire().await.unwrap();
    let leases = async || values(&ask(db, admin, "{ leases { nodes { holder } } }").await);
    let prolonged = format!(
        r#"mutation {{ restoreLeases(ids: ["{id}"], version: "{version}") {{ affectedCount }}
           updateLease(by: {{ id: "{id}" }}, data: {{ until: null }}) {{ lease {{ holder }} }} }}"#
    );
    for holder in ["", "ann"] {
        let refused = restore(db, admin, "Leases", &[id], Version(version.parse().unwrap())).await;
        assert_eq!(
            assert_error(&refused, "PRECONDITION_FAILED", "has expired")["inputPath"],
            serde_json::json!(["ids", 0])
        );
        db.expire().await.unwrap();
        assert_eq!(leases().await, holder);
        assert_eq!(values(&ask(db, admin, &prolonged).await), "1 ann");
    }
}
