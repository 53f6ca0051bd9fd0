//! Explanations, by example. `worlds` compares them with real requests under random rules.

use super::fixture::App;
use insta::assert_snapshot;
use serde_json::json;
use vivarium_schema::Session;
use vivarium_schema::auth::ViewAs;
use vivarium_schema::control::Users;
use vivarium_schema::database::{ApplyOptions, ModuleSource};

const SCHEMA: &str = r#"type User @collection @account(login: "name") @condition(name: "me", where: { id: { eq: "$user.id" } })
  @access(to: [READ], where: { _is: "me" }) { id: ID! name: String! @unique desk: Int }
enum Role { MEMBER ADMIN OWNER }
type Team @collection { id: ID! name: String! @unique members: [Member!]! @relation(inverse: "team") }
type Member @collection { id: ID! role: Role! user: User! team: Team! @relation(inverse: "members") }
type Booking @collection
  @access(to: [READ, UPDATE], where: { host: { _is: "me" } }, check: { seats: { lte: 4 } })
  @access(to: [READ], where: { team: { members: { some: { role: { in: [ADMIN, OWNER] }, user: { _is: "me" } } } } })
  @access(to: [READ], role: "staff")
  @access(to: [READ], where: { seats: { eq: "$user.desk" } }) {
  id: ID! name: String! @unique seats: Int! host: User! @access(to: [READ]) team: Team
}
type Note @collection
  @access(to: [READ], role: "user", where: { or: [{ not: { tag: { eq: "private" } } }, { pin: { eq: "1" } }] })
  @access(to: [READ, DELETE], where: { tag: { eq: "$jwt.tag" } }) {
  id: ID! name: String! @unique tag: String pin: String @hidden
}
type Plan @collection @access(to: [READ, UPDATE], role: "user") {
  id: ID! name: String! @unique @access(to: [READ]) @access(to: [UPDATE], role: "staff")
}
type Vote @collection @access(to: [CREATE], role: "user", check: { plan: { name: { eq: "open" } } }) { id: ID! plan: Plan! }
"#;

const DATA: &str = r#"
  createUsers(data: [{ name: "ann" }, { name: "bob" }]) { affectedCount }
  createTeam(data: { name: "t", members: { create: [
    { role: OWNER, user: { connect: { name: "bob" } } }, { role: MEMBER, user: { connect: { name: "ann" } } }
  ] } }) { __typename }
  createBooking(data: { name: "b", seats: 2, host: { connect: { name: "bob" } }, team: { connect: { name: "t" } } }) { __typename }
  createNote(data: { name: "n", pin: "MARKER" }) { __typename }
  createPlan(data: { name: "MARKER" })"#;

fn open() -> App {
    let app = App::open(SCHEMA);
    app.admin().write(DATA);
    app
}

fn id_of(app: &App, root: &str, name: &str) -> String {
    app.admin().values(&format!("{{ {root}(by: {{ name: {name:?} }}) {{ id }} }}"))
}

fn viewed_as(name: &str) -> Session {
    let mut session = Session::admin().view_as(ViewAs::User(name.to_owned()));
    session.diagnostics = true;
    session
}

/// A text with a word in place of each id.
fn named(app: &App, text: &str) -> String {
    let mut text = text.replace(&id_of(app, "user", "ann"), "ANN").replace(&id_of(app, "user", "bob"), "BOB");
    for root in ["teams", "members", "bookings", "notes", "plans"] {
        for id in app.admin().values(&format!("{{ {root} {{ nodes {{ id }} }} }}")).split(' ') {
            text = text.replace(id, "ID");
        }
    }
    text
}

fn why(app: &App, user: &str, id: &str) -> String {
    let explanation = app.runtime.block_on(app.server.database.explain_record(&viewed_as(user), id)).unwrap();
    named(app, &explanation.lines.join("\n"))
}

#[test]
fn each_rule_has_its_line_and_the_condition_that_fails() {
    let app = open();
    let booking = id_of(&app, "booking", "b");
    assert_snapshot!(why(&app, "ann", &booking), @r"
    Booking ID, as ann (roles: public, user)
    READ: denied
      line 7  host.id is BOB, and must equal $user.id (ANN)
      line 8  team (ID) > members: none of 2 matches
              Member ID: role is MEMBER, and must be in [ADMIN, OWNER]
      line 9  needs the role staff
      line 10  needs $user.desk, which the caller does not have
    UPDATE: denied, because READ is denied
      line 7  host.id is BOB, and must equal $user.id (ANN)
    DELETE: denied. No rule grants it.
    ");
    assert_snapshot!(why(&app, "bob", &booking), @r"
    Booking ID, as bob (roles: public, user)
    READ: allowed
      line 7  holds
      line 8  holds
      closed fields: team
    UPDATE: allowed
      line 7  holds. After the update, the record must match { seats: { lte: 4 } }
      closed fields: host, team
    DELETE: denied. No rule grants it.
    ");
}

#[test]
fn null_hidden_values_and_claims_are_named_as_such() {
    let app = open();
    assert_snapshot!(why(&app, "ann", &id_of(&app, "note", "n")), @r#"
    Note ID, as ann (roles: public, user)
    READ: unknown, because it depends on the caller's JWT
      line 14  tag is null, and must not equal "private". Null matches neither a comparison nor its negation
               pin (not shown) must equal "1"
      line 15  needs $jwt.tag, which the caller does not have
    UPDATE: denied. No rule grants it.
    DELETE: unknown, because it depends on the caller's JWT
      line 15  needs $jwt.tag, which the caller does not have
    "#);
}

#[test]
fn a_missing_operation_and_a_block_come_before_the_rules() {
    let app = open();
    let database = &app.server.database;
    let ids = [id_of(&app, "plan", "MARKER")];
    let report = || {
        let report = json!(app.runtime.block_on(database.explain_access(&viewed_as("ann"), "Plan", &ids)).unwrap());
        json!([report["lockout"], report["records"][0]["read"], report["records"][0]["update"]])
    };
    let text = why(&app, "ann", &ids[0]);
    assert!(text.contains("UPDATE: denied, because the caller may update no field (closed: name)"), "{text}");
    assert_eq!(report(), json!([null, [1], []]));

    app.runtime.block_on(Users::of(database).block(&Session::admin(), "ann")).unwrap();
    assert!(why(&app, "ann", &ids[0]).ends_with("\nREAD, UPDATE and DELETE: denied. The user is blocked."));
    assert_eq!(report(), json!(["The user is blocked.", [], []]));
}

#[test]
fn an_upsert_counts_as_an_update() {
    let app = open();
    let with_rule = |operations: &str| {
        app.apply(&format!(
            r#"{SCHEMA} type Setting @collection(operations: [GET, UPSERT]) @access(to: [{operations}], role: "user") {{
              id: ID! name: String! @unique size: Int
            }}"#
        ));
    };
    let upsert = r#"upsertSetting(by: { name: "a" }, create: { name: "a" }, update: { size: 2 })"#;

    with_rule("READ, CREATE, UPDATE");
    app.admin().write(upsert);
    let id = id_of(&app, "setting", "a");
    assert!(why(&app, "ann", &id).contains("UPDATE: allowed"));
    assert_eq!(app.user("ann").values(&format!("mutation {{ {upsert} {{ setting {{ size }} }} }}")), "2");

    with_rule("READ, UPDATE");
    assert!(why(&app, "ann", &id).contains("UPDATE: denied, because @collection(operations:) of Setting omits UPDATE"));
}

#[test]
fn a_denied_update_names_the_field_that_can_still_link_the_record() {
    let app = open();
    app.apply(&format!(
        r#"{SCHEMA} type Shelf @collection @access(to: [READ, UPDATE], role: "user") {{
          id: ID! jars: [Jar!]! @relation(inverse: "shelf")
        }}
        type Jar @collection(operations: [GET, CREATE]) @access(to: [READ, UPDATE], role: "user") {{
          id: ID! name: String! @unique shelf: Shelf @relation(inverse: "jars")
        }}"#
    ));
    app.admin().write(r#"createJar(data: { name: "a" })"#);

    let text = why(&app, "ann", &id_of(&app, "jar", "a"));
    assert!(text.contains("omits UPDATE, although a write to Shelf.jars can link it"), "{text}");
}

#[test]
fn only_an_admin_who_views_as_the_caller_gets_the_values() {
    let app = open();
    let plan = id_of(&app, "plan", "MARKER");
    let vote =
        format!("mutation {{ createVote(data: {{ plan: {{ connect: {{ id: {plan:?} }} }} }}) {{ __typename }} }}");
    let update = r#"mutation { updateBooking(by: { name: "b" }, data: { seats: 1 }) { __typename } }"#;
    let mut viewer = app.admin();
    viewer.session = viewed_as("ann");
    let explained = |mutation: &str| named(&app, &viewer.ask(mutation)["errors"][0]["extensions"]["why"].to_string());

    assert_eq!(
        explained(&vote),
        json!([
            "CREATE of Vote: denied, for the values after the write",
            r#"  line 21  plan (ID) > name is "MARKER", and must equal "open""#
        ])
        .to_string()
    );
    assert!(explained(update).starts_with(r#"["READ of Booking ID: denied","  line 7  host.id is BOB"#));
    assert_eq!(explained(&update.replace("\"b\"", "\"c\"")), "null");

    for user in [app.user("ann"), app.user("ann").with_diagnostics()] {
        for mutation in [vote.as_str(), update] {
            let response = named(&app, &user.ask(mutation).to_string());
            assert!(
                response.contains("errors") && !response.contains("MARKER") && !response.contains("BOB"),
                "{response}"
            );
        }
    }
}

#[test]
fn a_function_that_catches_the_error_does_not_get_the_explanation() {
    let app = open();
    let text = r#"export async function cast({ plan }, tx) {
      try {
        await tx.run('mutation ($plan: ID!) { createVote(data: { plan: { connect: { id: $plan } } }) { __typename } }', { plan });
      } catch (error) {
        return JSON.stringify([error.message, error.errors]);
      }
    }"#;
    let sdl = format!(r#"{SCHEMA} type Mutation {{ cast(plan: ID!): String @function(role: "user") }}"#);
    let module = ModuleSource { name: "app.js".to_owned(), text: text.to_owned() };
    let options = ApplyOptions { functions: Some(module), ..ApplyOptions::default() };
    app.runtime.block_on(app.server.database.apply_schema(&sdl, options)).unwrap();

    let mut viewer = app.admin();
    viewer.session = viewed_as("ann");
    let caught = viewer.values(&format!("mutation {{ cast(plan: {:?}) }}", id_of(&app, "plan", "MARKER")));
    assert!(caught.contains("FORBIDDEN") && !caught.contains("MARKER"), "{caught}");
}
