//! Checks of the length of `Bytes`, and of whether a reference is set.

use crate::access::fixture::App;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::sdl;

const REACTIONS: &str = r#"
    type Message @collection { id: ID! n: Int! @unique reactions: [Reaction!]! @relation(inverse: "message") }
    type Comment @collection { id: ID! n: Int! @unique }
    type Reaction @collection @check(expr: { or: [
      { message: { isNull: false }, comment: { isNull: true } }
      { message: { isNull: true }, comment: { isNull: false } }
    ] }) {
      id: ID!
      n: Int! @unique
      message: Message @relation(inverse: "reactions", onDelete: SET_NULL)
      comment: Comment @relation(onDelete: CASCADE)
      quotes: [Quote!]
    }
    type Quote @check(expr: { of: { isNull: false } }) { of: Message @relation(onDelete: SET_NULL) }"#;

fn reactions() -> App {
    let app = App::open(REACTIONS);
    app.admin().write("createMessage(data: { n: 1 })");
    app.admin().write("createComment(data: { n: 1 })");
    app.admin().write("createReaction(data: { n: 1, message: { connect: { n: 1 } } })");
    app
}

#[test]
fn length_counts_bytes_in_checks_rules_filters_and_computed_fields() {
    let app = App::open(
        r#"type Icon @collection @access(to: [READ], role: "user", where: { data: { length: { lte: 2 } } }) {
             id: ID! data: Bytes @index @check(expr: { length: { lte: 3 } }) size: Int @computed(expr: "length(data)") }"#,
    );
    let admin = app.admin();
    // No byte, the two of one character, and three.
    for data in [r#""""#, r#""w6k=""#, r#""AAAA""#, "null"] {
        admin.write(&format!("createIcon(data: {{ data: {data} }})"));
    }
    admin.refused("CHECK_VIOLATION", r#"createIcon(data: { data: "AAAAAA==" })"#);
    let count = |filter: &str| admin.values(&format!("{{ icons(where: {filter}) {{ totalCount }} }}"));
    assert_eq!(count("{ data: { length: { eq: 2 } }, size: { eq: 2 } }"), "1");
    assert_eq!(count("{ data: { length: { gt: 0 } } }"), "2");
    assert_eq!(count("{ not: { data: { length: { gt: 0 } } } }"), "1");
    assert_eq!(count("{ size: { in: [0, 2, 3] } }"), "3");
    assert_eq!(app.jwt(serde_json::json!({})).values("{ icons { totalCount } }"), "2");
}

#[test]
fn every_write_of_a_reference_is_checked() {
    let app = reactions();
    let admin = app.admin();
    for refused in [
        "createReaction(data: { n: 2 })",
        "createReaction(data: { n: 2, message: { connect: { n: 1 } }, comment: { connect: { n: 1 } } })",
        "updateReaction(by: { n: 1 }, data: { message: { disconnect: true } })",
        "updateReaction(by: { n: 1 }, data: { comment: { create: { n: 2 } } })",
        "updateReaction(by: { n: 1 }, data: { quotes: [{}] })",
        "updateMessage(by: { n: 1 }, data: { reactions: { disconnect: [{ n: 1 }] } })",
    ] {
        admin.refused("CHECK_VIOLATION", refused);
    }
    for accepted in [
        "createReaction(data: { n: 2, comment: { create: { n: 2 } } })",
        "createMessage(data: { n: 2, reactions: { create: [{ n: 3 }] } })",
        "updateReaction(by: { n: 1 }, data: { message: { disconnect: true }, comment: { connect: { n: 1 } } })",
        "updateReaction(by: { n: 2 }, data: { message: { create: { n: 3 } }, comment: { disconnect: true } })",
        "updateMessage(by: { n: 1 }, data: { reactions: { connect: [{ n: 3 }] } })",
    ] {
        admin.write(accepted);
    }
}

#[test]
fn a_delete_cannot_clear_a_reference_that_a_check_needs() {
    let app = reactions();
    let admin = app.admin();
    admin.refused("CHECK_VIOLATION", "deleteMessage(by: { n: 1 })");
    let message = admin.values("{ message(by: { n: 1 }) { id } }");
    admin
        .write("updateReaction(by: { n: 1 }, data: { message: { disconnect: true }, comment: { connect: { n: 1 } } })");
    admin.write(&format!(r#"updateReaction(by: {{ n: 1 }}, data: {{ quotes: [{{ of: "{message}" }}] }})"#));
    admin.refused("CHECK_VIOLATION", "deleteMessages(where: { n: { eq: 1 } })");
    admin.write("deleteComment(by: { n: 1 })");
    admin.write("deleteMessage(by: { n: 1 })");
    assert_eq!(admin.values("{ reactions { totalCount } }"), "0");
}

#[test]
fn a_check_holds_for_a_field_that_takes_the_name_of_another() {
    let schema = |fields: &str| {
        format!("type Tag @collection @check(expr: {{ label: {{ isNull: false }} }}) {{ id: ID! {fields} }}")
    };
    let app = App::open(&schema("label: String other: String"));
    app.admin().write(r#"createTag(data: { label: "a" })"#);
    let replaced = schema(r#"label: String @rename(from: "other")"#);
    let options = ApplyOptions { force: true, ..ApplyOptions::default() };
    let refusal = app.runtime.block_on(app.server.database.apply_schema(&replaced, options));
    let refusal = format!("{:?}", refusal.err());
    assert!(refusal.contains("breaks a @check of Tag"), "{refusal}");
}

#[test]
fn a_check_cannot_test_the_side_that_stores_no_reference() {
    let schema = r#"
        type Seat @collection { id: ID! guest: Guest! @relation(inverse: "seat") }
        type Guest @collection @check(expr: { seat: { isNull: false } }) { id: ID! seat: Seat @relation(inverse: "guest") }"#;
    let errors = format!("{:?}", sdl::declare(schema, None).err());
    assert!(errors.contains("the other side of this relation stores the reference"), "{errors}");
}

#[test]
fn a_check_cannot_keep_an_expired_record() {
    let expiring = REACTIONS
        .replace("type Message @collection {", r#"type Message @collection @ttl(field: "ends") { ends: DateTime"#);
    let errors = format!("{:?}", sdl::declare(&expiring, None).err());
    for reference in ["Reaction.message", "Quote.of"] {
        assert!(errors.contains(&format!("{reference} restricts the deletion of Message")), "{errors}");
    }
    let mended = expiring.replacen("SET_NULL", "CASCADE", 1).replace("@check(expr: { of: { isNull: false } })", "");
    sdl::declare(&mended, None).unwrap();
}
