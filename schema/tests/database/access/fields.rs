//! Fields with rules: inaccessible ones are not in the API, and conditional ones are output only.

use super::fixture::{App, INVALID};

#[test]
fn no_argument_can_depend_on_a_protected_field() {
    let app = App::open(
        r#"type Worker @collection @access(to: [READ, UPDATE], role: "public") {
          id: ID!
          n: Int! @unique
          closed: Int @unique @access(to: [UPDATE])
          masked: Int @unique @access(to: [READ, UPDATE], where: { n: { eq: 1 } })
        }"#,
    );
    app.admin().write("createWorker(data: { n: 1, closed: 1, masked: 1 })");
    for operation in [
        "{ workers(where: { FIELD: { gt: 0 } }) { totalCount } }",
        "{ workers(orderBy: { FIELD: ASC }) { totalCount } }",
        "{ worker(by: { FIELD: 1 }) { n } }",
        "{ workers { aggregate { FIELD { sum } } } }",
        "{ workers { groups(by: { FIELD: true }) { aggregate { count } } } }",
        "mutation { updateWorker(by: { n: 1 }, increment: { FIELD: 0 }) { worker { n } } }",
        "mutation { updateWorker(by: { n: 1 }, data: { n: 1 }, if: { FIELD: { eq: 1 } }) { worker { n } } }",
    ] {
        let codes = ["n", "closed", "masked"].map(|field| app.public().codes(&operation.replace("FIELD", field)));
        assert_eq!(codes, ["", INVALID, INVALID], "{operation}");
    }
}

#[test]
fn a_conditional_field_is_null_on_other_records() {
    let app = App::blog();
    let ann = app.user("ann");
    assert_eq!(ann.values("{ users(orderBy: { name: ASC }) { nodes { email } } }"), "ann@example.org null");
    assert_eq!(ann.values(r#"{ post(by: { title: "news" }) { author { name email } } }"#), "bob null");
}

#[test]
fn a_field_is_written_only_under_its_own_rules() {
    let app = App::open(
        r#"type Note @collection @access(to: [CREATE, READ, UPDATE], role: "public") {
          id: ID!
          n: Int! @unique
          text: String
          origin: String @access(to: [CREATE, READ])
          pin: String @access(to: [CREATE, READ, UPDATE], where: { n: { eq: 1 } })
        }"#,
    );
    app.admin().write(r#"createNote(data: { n: 2, origin: "kept", pin: "kept" })"#);
    let public = app.public();
    public.write(r#"createNote(data: { n: 1, origin: "a", pin: "a" })"#);
    public.write(r#"updateNote(by: { n: 1 }, data: { pin: "b" })"#);
    public.refused("FORBIDDEN", r#"createNote(data: { n: 3, pin: "a" })"#);
    // Writing the stored value is refused too, or a caller could test its guesses.
    public.refused("FORBIDDEN", r#"updateNote(by: { n: 2 }, data: { pin: "kept" })"#);
    public.refused(INVALID, r#"updateNote(by: { n: 2 }, data: { origin: "b" })"#);
    public
        .refused("FORBIDDEN", r#"createNotes(data: [{ n: 2, origin: "b" }], onConflict: { key: N, action: UPDATE })"#);
    public.write(r#"updateNote(by: { n: 2 }, data: { text: "new" })"#);
    assert_eq!(app.admin().values("{ note(by: { n: 2 }) { text origin pin } }"), "new kept kept");
}

#[test]
fn writes_do_not_reveal_a_relation_that_cannot_be_read() {
    let app = App::open(
        r#"type Person @collection(plural: "people") @access(to: [READ, UPDATE], role: "public") {
          id: ID! n: Int! @unique mark: Int
          reviews: [Review!]! @relation(inverse: "author")
          edits: [Review!]! @relation(inverse: "editor")
        }
        type Review @collection @access(to: [CREATE, READ, UPDATE], role: "public") {
          id: ID! n: Int! @unique
          author: Person @relation(inverse: "reviews") @access(to: [CREATE])
          editor: Person @relation(inverse: "edits") @access(to: [UPDATE])
        }"#,
    );
    app.admin().write("createPeople(data: [{ n: 1 }, { n: 2 }])");
    let public = app.public();
    public.write("createReview(data: { n: 7, author: { connect: { n: 1 } } })");
    public.write("updateReview(by: { n: 7 }, data: { editor: { connect: { n: 1 } } })");
    for probe in ["connect: { n: 7 }", "disconnect: { n: 7 }", "set: []", "update: { by: { n: 7 }, data: { n: 7 } }"] {
        let [author, other] = [1, 2].map(|n| {
            public.codes(&format!(
                "mutation {{ updatePerson(by: {{ n: {n} }}, data: {{ reviews: {{ {probe} }} }}) {{ __typename }} }}"
            ))
        });
        assert_eq!(author, other, "{probe}");
    }
    public.refused(INVALID, "updateReview(by: { n: 7 }, data: { editor: { update: { mark: 1 } } })");
}
