//! Arguments, costs and plans of subscriptions, histories and restores.

use crate::access::fixture::{App, INVALID};
use insta::assert_snapshot;

const SCHEMA: &str = r#"
type Note @collection @history @access(to: [READ, HISTORY], role: "public") {
  id: ID!
  title: String! @unique
  text: String
  token: String @hidden
  rating: Int @access(to: READ, role: "admin")
  editedAt: DateTime! @updatedAt
  parent: Note
  replies: [Reply!]! @relation(inverse: "note")
}
type Reply @collection @history
  @access(to: READ, role: "public") @access(to: HISTORY, role: "public", where: { open: { eq: true } }) {
  id: ID!
  open: Boolean!
  note: Note! @relation(inverse: "replies")
}"#;

#[test]
fn bad_documents_and_arguments_are_refused_before_anything_is_read() {
    let app = App::open(SCHEMA);
    for (operation, code) in [
        ("subscription { noteChanges { id } replyChanges { id } }", INVALID),
        ("subscription { noteChanges @skip(if: true) { id } }", INVALID),
        ("subscription { __typename }", INVALID),
        (r#"subscription @asOf(version: 1) { notes { totalCount } }"#, INVALID),
        ("subscription { noteChanges(kinds: []) { id } }", "BAD_USER_INPUT"),
        (r#"subscription { noteChanges(after: "yesterday") { id } }"#, "INVALID_CURSOR"),
        (r#"{ noteHistory(by: { title: "a" }, first: -1) { id } }"#, "BAD_USER_INPUT"),
        (r#"{ noteHistory(by: { title: "a" }, first: 1001) { id } }"#, "PAGE_TOO_LARGE"),
        (r#"{ noteHistory(by: { title: "a" }, before: true) { id } }"#, "BAD_USER_INPUT"),
        (r#"mutation { restoreNotes(ids: "a", version: 1) { affectedCount } }"#, "BAD_USER_INPUT"),
        (r#"mutation { restoreNotes(ids: [], version: "a") { affectedCount } }"#, "BAD_USER_INPUT"),
    ] {
        assert_eq!(app.admin().codes(operation), code, "{operation}");
    }
    assert!(app.admin().ask("{ noteChanges { id } }").to_string().contains("send it as a subscription"));
}

#[test]
fn plans_show_both_states_and_cost_each_change() {
    let app = App::open(SCHEMA);
    let plan = |operation| app.admin().explain(operation).unwrap();
    let stream =
        r#"subscription { noteChanges(where: { text: { eq: "a" } }) { note { parent { id } } previous { id } } }"#;
    assert_snapshot!(plan(stream), @"
    subscription cost=1
      noteChanges: changes of Note in commit order then filter
        note: after each commit
          parent: Note by reference
        previous: before each commit
    ");
    let history =
        plan(r#"{ noteHistory(by: { title: "a" }, first: 5) { note { replies(first: 10) { nodes { id } } } } }"#);
    assert!(history.starts_with("query cost=55\n  noteHistory: versions of one Note first 5\n"), "{history}");
    assert!(plan("mutation { restoreNotes(ids: [], version: 1) { affectedCount } }").contains("restore Note"));
}

#[test]
fn a_change_shows_only_the_fields_and_relatives_of_its_caller() {
    let app = App::open(SCHEMA);
    app.admin().write(r#"createNote(data: { title: "a", replies: { create: [{ open: true }, { open: false }] } })"#);
    app.admin().write(r#"updateNote(by: { title: "a" }, data: { text: "b", token: "c", rating: 1 })"#);
    let query = r#"{
      noteHistory(by: { title: "a" }, first: 1) { changedFields note { replies { totalCount } } }
      replies { totalCount }
    }"#;
    assert_eq!(app.admin().values(query), "text rating editedAt 2 2");
    assert_eq!(app.public().values(query), "text editedAt 1 2");
}
