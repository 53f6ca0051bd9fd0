//! A restore needs the rights to read the old version and to write it.

use super::{id, restore};
use crate::live::fixture::*;

const SCHEMA: &str = r#"
    type User @collection @account(login: "name") { id: ID! name: String! @unique team: String }
    type File @collection @history(retain: "P1D")
      @access(to: [READ, CREATE, UPDATE, HISTORY], where: { team: { eq: "$user.team" } })
      @access(to: [READ, CREATE, UPDATE], role: "writer")
      @access(to: [READ, CREATE, HISTORY], role: "archivist") {
      id: ID! name: String! @unique team: String text: String approved: Boolean @access(to: [READ])
    }"#;

#[tokio::test]
async fn a_restore_obeys_the_rules_of_records_and_fields() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    let (ann, eve) = (&user(db, "ann", "red").await, &user(db, "eve", "blue").await);
    let blue = create(db, "File", "a", r#"team: "blue""#).await;
    let approved = update(db, "File", "a", r#"team: "red", approved: true"#).await;
    let plain = update(db, "File", "a", "approved: null").await;
    update(db, "File", "a", r#"text: "newer""#).await;
    let (file, archivist) = (&id(db, "file", "a").await, &role("archivist"));
    let cases = [
        (ann, blue, "NOT_FOUND"),
        (eve, blue, "NOT_FOUND"),
        (archivist, plain, "FORBIDDEN"),
        (&role("writer"), plain, "GRAPHQL_VALIDATION_FAILED"),
    ];
    for (session, version, code) in cases {
        assert_error(&restore(db, session, "Files", &[file], version).await, code, "");
    }
    assert_eq!(values(&restore(db, ann, "Files", &[file], plain).await), "1");
    delete(db, "File", "a").await;
    assert_error(&restore(db, ann, "Files", &[file], plain).await, "NOT_FOUND", "");
    assert_error(&restore(db, archivist, "Files", &[file], approved).await, "FORBIDDEN", "");
    assert_eq!(values(&restore(db, archivist, "Files", &[file], plain).await), "1");
}

#[tokio::test]
async fn fields_that_the_caller_cannot_read_or_write_keep_their_values() {
    let fields = r#"text: String
        secret: Int @access(to: [UPDATE])
        masked: Int @access(to: [UPDATE]) @access(to: [READ], where: { team: { eq: "blue" } })
        shown: Int @access(to: [UPDATE]) @access(to: [READ], where: { team: { eq: "red" } })"#;
    let Host { main: db, .. } = &Host::open(&SCHEMA.replace("text: String", fields)).await;
    let then = create(db, "File", "a", r#"team: "red", approved: true, secret: 1, masked: 1, shown: 1"#).await;
    let (ann, file) = (&user(db, "ann", "red").await, &id(db, "file", "a").await);
    for (change, affected) in [("approved: false, secret: 2, masked: 2", "0"), ("shown: 2", "1")] {
        update(db, "File", "a", change).await;
        assert_eq!(values(&restore(db, ann, "Files", &[file], then).await), affected);
        let query = "{ files { nodes { approved secret masked shown } } }";
        assert_eq!(values(&ask(db, &Session::admin(), query).await), "false 2 2 1");
    }
}

#[tokio::test]
async fn a_deleted_record_comes_back_with_the_last_values_of_its_unreadable_fields() {
    let fields = r#"flag: Int @access(to: [READ, CREATE], role: "auditor")"#;
    let Host { main: db, .. } = &Host::open(&SCHEMA.replace("text: String", fields)).await;
    for (then, last) in [("null", "null"), ("1", "1"), ("1", "null"), ("null", "2")] {
        let version = create(db, "File", "a", &format!(r#"team: "old", flag: {then}"#)).await;
        update(db, "File", "a", &format!(r#"team: "new", flag: {last}"#)).await;
        let file = &id(db, "file", "a").await;
        delete(db, "File", "a").await;
        assert_eq!(values(&restore(db, &role("archivist"), "Files", &[file], version).await), "1");
        assert_eq!(
            values(&ask(db, &Session::admin(), "{ files { nodes { team flag } } }").await),
            format!("old {last}")
        );
        delete(db, "File", "a").await;
    }
}
