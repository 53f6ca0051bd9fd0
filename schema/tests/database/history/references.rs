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
