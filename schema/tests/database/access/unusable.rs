//! Grants that no caller can use.

use super::fixture::App;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::{access, sdl};

const TEAMS: &str = r#"
type Team @collection @access(to: [READ], role: "user") {
  id: ID!
  invitations: [Invitation!]! @relation(inverse: "team") # inverse
}
type Invitation @collection @access(to: [CREATE, READ], role: "user") {
  id: ID!
  team: Team! @relation(inverse: "invitations")
  note: String! # note
}"#;
const READ_ONLY: &str = "@access(to: [READ])";

fn errors(text: &str) -> String {
    let errors = sdl::declare(text, None).err().unwrap_or_default();
    assert!(errors.iter().all(|error| error.rule == "access-unusable"), "{errors:?}");
    Vec::from_iter(errors.into_iter().map(|error| error.message)).join("\n")
}

#[test]
fn the_error_names_the_field_that_closes_a_grant() {
    let closed = TEAMS.replace("# inverse", READ_ONLY);
    assert_eq!(
        errors(&closed),
        "No caller can use CREATE of Invitation: a new Invitation needs Invitation.team, but the rules of \
         Team.invitations close both sides of the relation. Add LINK to the rules of Team.invitations, as in \
         @access(to: [READ, LINK]), or remove CREATE from this rule."
    );

    let optional = closed.replace("Team!", "Team");
    let with = |from: &str, to: &str| optional.replace(from, to);
    let rule = r#"[CREATE, READ], role: "user""#;
    let named = r#"{ team: { isNull: false } }"#;
    for (text, cause) in [
        (closed.replace("[Invitation!]!", "Invitation"), "the rules of Team.invitations"),
        (with(rule, &format!("{rule}, where: {named}")), "the rules of Team.invitations"),
        (with("Invitation @collection", &format!("Invitation @collection @check(expr: {named})")), "Team.invitations"),
        (with(r#""invitations")"#, r#""invitations") @access(to: [CREATE, READ])"#), "CREATE of Invitation.team"),
        (TEAMS.replace("# note", READ_ONLY), "Add CREATE to the rules of Invitation.note"),
        (TEAMS.replace(r#"@access(to: [READ], role: "user")"#, ""), "setting it needs READ of Team"),
        (TEAMS.replace("[CREATE, READ]", "[DELETE]"), "it also needs READ of Invitation"),
        (with("[CREATE, READ]", "[READ, UPDATE]").replace("# note", READ_ONLY), "closed to updates (team, note)"),
    ] {
        assert!(errors(&text).contains(cause), "{text}\n{}", errors(&text));
    }

    for text in [
        TEAMS.replace("# inverse", "@access(to: [READ, LINK])"),
        TEAMS.replace("# note", &format!("@default(value: \"\") {READ_ONLY}")),
        with(rule, &format!("{rule}, where: {{ or: [{named}, {{ note: {{ eq: \"a\" }} }}] }}")),
        with(rule, &format!("{rule}, where: {{ team: {{ isNull: true }} }}")),
        optional.clone(),
    ] {
        assert_eq!(errors(&text), "", "{text}");
    }
}

#[test]
fn a_grant_that_needs_a_second_role_is_valid_and_marked() {
    let text = TEAMS.replace("# note", r#"@access(to: [READ]) @access(to: [CREATE], role: "staff")"#);
    let grants = access::grants(&sdl::declare(&text, None).unwrap());
    assert_eq!(
        Vec::from_iter(grants.iter().filter_map(|grant| grant.obstacle.as_deref())),
        [
            "a new Invitation needs Invitation.note, but its rules do not grant CREATE, unless the caller has another role"
        ]
    );
}

#[test]
fn a_change_that_only_closes_access_is_accepted_and_the_next_one_must_fix_it() {
    let app = App::open(TEAMS);
    let database = &app.server.database;
    let apply = |text: &str| app.runtime.block_on(database.apply_schema(text, ApplyOptions::default()));
    let plan = |text: &str| String::from_iter(apply(text).unwrap().changes.into_iter().map(|each| each.description));

    let closed = TEAMS.replace("# inverse", READ_ONLY);
    assert!(plan(&closed).contains("The grant of CREATE to user has no effect: a new Invitation needs"));
    assert_eq!(sdl::stored_warnings(&app.runtime.block_on(database.catalog()).unwrap()), [errors(&closed)]);
    assert!(apply(&closed.replace("# note", "more: Int")).is_err());

    apply(&closed.replace(r#"[CREATE, READ], role: "user""#, r#"[CREATE, READ], role: "staff""#)).unwrap();
    apply(&closed).unwrap();
    assert!(plan(TEAMS).contains("The grant of CREATE to user now takes effect."));
}

#[test]
fn replacing_the_rules_of_a_field_with_read_only_only_closes_access() {
    let card = |field: &str| {
        format!(r#"type Card @collection @access(to: [READ, UPDATE], role: "user") {{ id: ID! pin: Int {field} }}"#)
    };
    let accepts = |before: &str| {
        let previous = sdl::declare(&card(before), None).unwrap();
        sdl::declare(&card("@readOnly"), Some(&previous)).is_ok()
    };
    assert!(accepts("@access(to: [READ, UPDATE])"));
    assert!(!accepts("@access(to: [UPDATE])"));
}

#[test]
fn a_grant_of_an_operation_that_the_type_lacks_is_valid_and_marked() {
    let text = r#"
        type Log @collection(operations: [GET, UPSERT]) @access(to: [READ, CREATE, UPDATE, DELETE], role: "user") {
          id: ID!
          line: String @access(to: [READ, UPDATE])
        }
        type Plan @collection @access(to: [READ], role: "user") { id: ID! name: String @access(to: [READ, UPDATE]) }"#;
    let grants = access::grants(&sdl::declare(text, None).unwrap());
    assert_eq!(
        Vec::from_iter(grants.iter().filter_map(|grant| grant.obstacle.as_deref())),
        ["@collection(operations:) of Log omits DELETE", "no rule of Plan grants UPDATE"]
    );
}
