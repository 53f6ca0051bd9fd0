//! Old references to a collection whose own past is gone.

use crate::live::fixture::*;

const NOTES: &str = r#"
    type Member @collection @access(to: [READ], role: "user") @access(to: [READ, HISTORY], role: "auditor")
      @access(to: [READ, HISTORY], role: "guest", where: { name: { eq: "bob" } }) { id: ID! name: String! @unique }
    type Note @collection @history(retain: "P90D") @access(to: [READ, SUBSCRIBE, HISTORY], role: "public") {
      id: ID! name: String! @unique title: String author: Member }"#;

#[tokio::test]
async fn the_id_of_a_reference_and_unchanged_references_need_no_past_of_the_target() {
    let (Host { main: db, .. }, admin) = (&Host::open(NOTES).await, &Session::admin());
    let start = create(db, "Member", "ann", "").await;
    let ann = values(&ask(db, admin, "{ members { nodes { id } } }").await);
    create(db, "Note", "a", r#"author: { connect: { name: "ann" } }"#).await;
    let end = update(db, "Note", "a", r#"title: "t""#).await;
    create(db, "Member", "bob", "").await;
    age_history(db).await;
    let ids = "noteChanges { changedFields note { author { id } } }";
    for caller in [admin, &role("auditor"), &role("user")] {
        assert_eq!(replay(db, caller, ids, start, end).await.join(" "), format!("{ann} title {ann}"));
    }
    let history = |fields: &str| format!(r#"{{ noteHistory(by: {{ name: "a" }}) {{ {fields} }} }}"#);
    for name in ["user", "auditor", "guest"] {
        assert_eq!(values(&ask(db, &role(name), &history("kind changedFields")).await), "UPDATED title CREATED");
    }
    let authors = history("note { author { id } }");
    assert_eq!(values(&ask(db, &role("auditor"), &authors).await), format!("{ann} {ann}"));
    assert_eq!(values(&ask(db, &role("user"), &authors).await), "null null", "it may not read the past of members");
    assert_error(&ask(db, &role("guest"), &authors).await, "INVALID_CURSOR", "Member is kept since");
    assert_error(&ask(db, admin, &history("note { author { id name } }")).await, "INVALID_CURSOR", "Member is kept");
}

#[tokio::test]
async fn a_restore_looks_a_reference_by_value_up_again() {
    let schema = r#"
        type Member @collection @table(key: "name") { id: ID! name: String! @unique }
        type Note @collection @history(retain: "P1D") { id: ID! name: String! @unique author: String
          member: Member @hidden @readOnly @relation @foreignKey(fields: "author") }"#;
    let (Host { main: db, .. }, admin) = (&Host::open(schema).await, &Session::admin());
    create(db, "Member", "ann", "").await;
    let then = create(db, "Note", "a", r#"author: "ann""#).await;
    let id = values(&ask(db, admin, "{ notes { nodes { id } } }").await);
    delete(db, "Note", "a").await;
    delete(db, "Member", "ann").await;
    let restore = format!(r#"restoreNotes(ids: ["{id}"], version: "{then}")"#);
    let refused = ask(db, admin, &format!("mutation {{ {restore} {{ affectedCount }} }}")).await;
    assert_error(&refused, "REFERENCE_VIOLATION", "No Member has the key");
    create(db, "Member", "ann", "").await;
    write(db, &restore).await;
    assert_eq!(values(&ask(db, admin, "{ notes { nodes { author } } }").await), "ann");
    for (write, words) in [
        (r#"deleteMember(by: { name: "ann" })"#, "needs it for the key in author: delete or change that first"),
        (r#"updateMember(by: { name: "ann" }, data: { name: "bo" })"#, "while a Note holds it in author: change"),
    ] {
        let refused = ask(db, admin, &format!("mutation {{ {write} {{ __typename }} }}")).await;
        assert_eq!(assert_error(&refused, "REFERENCE_VIOLATION", words)["fields"][0], "author");
    }
}
