//! Named conditions, and the warnings about rules.

use super::fixture::App;
use insta::assert_snapshot;
use serde_json::json;
use vivarium_schema::{api, sdl};

const TEAMS: &str = r#"
    type Team @collection
      @condition(name: "mine", where: { members: { some: { _is: "me" } } })
      @condition(name: "led", where: { members: { some: { leads: { eq: true }, _is: "me" } } })
      @access(to: [READ], where: { _is: "mine" }) {
      id: ID! name: String! @unique members: [Member!]! @relation(inverse: "team")
    }
    type Member @collection @condition(name: "me", where: { sub: { eq: "$jwt.sub" } }) {
      id: ID! sub: String! leads: Boolean! team: Team! @relation(inverse: "members")
    }
    type Task @collection
      @access(to: [READ], where: { team: { _is: "mine" } })
      @access(to: [CREATE], check: { team: { _is: "led" } }) {
      id: ID! title: String! team: Team!
      budget: Int @access(to: [READ, CREATE], where: { team: { _is: "led" } })
    }"#;

/// The `where` of a rule, as it is stored.
fn inlined(filter: &str) -> String {
    let text = format!(
        r#"type Part {{ of: T }}
        type T @collection @access(to: [READ], role: "user", where: {filter})
          @condition(name: "low", where: {{ n: {{ lt: 9 }} }})
          @condition(name: "high", where: {{ n: {{ gt: 1 }} }})
          @condition(name: "both", where: {{ _is: ["low", "high"] }}) {{
          id: ID! n: Int data: JSON parts: [Part!] }}"#
    );
    api::literal(sdl::declare(&text, None).unwrap().collections[0].rules[0].filter.as_ref().unwrap())
}

#[test]
fn a_condition_holds_wherever_a_rule_names_it() {
    let app = App::open(TEAMS);
    app.admin().write(
        r#"createTeam(data: { name: "a", members: { create: [
            { sub: "ann", leads: true }, { sub: "bob", leads: false }] } })"#,
    );
    let [ann, bob, cy] = ["ann", "bob", "cy"].map(|sub| app.jwt(json!({ "sub": sub })));
    let create = r#"createTask(data: { title: "t", budget: 5, team: { connect: { name: "a" } } })"#;
    ann.write(create);
    bob.refused("FORBIDDEN", create);
    assert_eq!([ann, bob, cy].map(|it| it.values("{ tasks { nodes { title budget } } }")), ["t 5", "t null", ""]);
}

#[test]
fn a_changed_condition_is_a_change_of_each_rule_that_uses_it() {
    let app = App::open(TEAMS);
    let plan = |sdl: &str| {
        let changes = app.runtime.block_on(app.server.database.diff_schema(sdl, None)).unwrap();
        changes.iter().map(|it| format!("{it}\n")).collect::<String>()
    };
    let written_out = TEAMS.replace(r#"_is: "mine""#, r#"members: { some: { sub: { eq: "$jwt.sub" } } }"#);
    assert_eq!(plan(&written_out), "schema: The text changes, its meaning does not.\n");
    assert_snapshot!(plan(&TEAMS.replace(r#"{ some: { _is: "me" } }"#, r#"{ every: { _is: "me" } }"#)), @r#"
    Team: Closes READ to user where { members: { some: { sub: { eq: "$jwt.sub" } } } }.
    Team: Opens READ to user where { members: { every: { sub: { eq: "$jwt.sub" } } } }.
    Task: Closes READ to user where { team: { members: { some: { sub: { eq: "$jwt.sub" } } } } }.
    Task: Opens READ to user where { team: { members: { every: { sub: { eq: "$jwt.sub" } } } } }.
    "#);
}

#[test]
fn no_part_of_a_filter_is_lost_beside_a_condition() {
    for (filter, expected) in [
        (r#"{ _is: "low", n: { ne: 3 } }"#, "{ n: { ne: 3 }, and: [{ n: { lt: 9 } }] }"),
        (r#"{ not: { _is: "both" } }"#, "{ not: { n: { lt: 9 }, and: [{ n: { gt: 1 } }] } }"),
        (
            r#"{ and: { n: { ne: 3 } }, _is: "both" }"#,
            "{ and: [{ n: { lt: 9 }, and: [{ n: { gt: 1 } }] }, { and: { n: { ne: 3 } } }] }",
        ),
        (
            r#"{ or: [{ parts: { none: { of: { _is: "low" } } } }] }"#,
            "{ or: [{ parts: { none: { of: { n: { lt: 9 } } } } }] }",
        ),
        (r#"{ data: { eq: { _is: "low" } } }"#, r#"{ data: { eq: { _is: "low" } } }"#),
    ] {
        assert_eq!(inlined(filter), expected);
    }
}

#[test]
fn conditions_that_double_or_nest_without_end_are_refused() {
    for (filter, count, limit) in
        [("{ or: [{ _is: NEXT }, { _is: NEXT }] }", 20, "values"), ("{ _is: NEXT }", 500, "deep")]
    {
        let condition = |at: usize| {
            let filter = if at == count { "{ n: { eq: 1 } }" } else { filter };
            format!("@condition(name: \"c{at}\", where: {})\n", filter.replace("NEXT", &format!("\"c{}\"", at + 1)))
        };
        let text = format!("type T @collection {} {{ id: ID! n: Int }}", String::from_iter((0..=count).map(condition)));
        let errors = sdl::declare(&text, None).unwrap_err();
        assert!(errors.iter().any(|error| error.rule == "condition" && error.message.contains(limit)), "{errors:?}");
    }
}

#[test]
fn a_plan_warns_of_an_unknown_role_and_of_a_reference_that_history_hides() {
    let app = App::open("");
    let text = r#"enum Role { MEMBER EDITOR }
        type User @collection @account(login: "email", role: "role") @access(to: [READ], role: ["user", "MEMBER"]) {
          id: ID! email: Email! @unique @access(to: [READ]) role: Role }
        type Page @collection @history @access(to: [READ, HISTORY], role: "EDITRO") { id: ID! editor: User }"#;
    let warnings = |sdl: &str| {
        let changes = app.runtime.block_on(app.server.database.diff_schema(sdl, None)).unwrap();
        changes.iter().filter(|it| it.coordinate == "schema").map(|it| format!("{it}\n")).collect::<String>()
    };
    assert_snapshot!(warnings(text), @r#"
    schema: A rule references the role "EDITRO", which is not in the enum Role, so only an API key or a JWT can have it. Did you mean EDITOR?
    schema: In the history of Page, editor is null for all but admins, and never among changedFields: User has no HISTORY rule.
    "#);
    assert_eq!(warnings(&text.replace("EDITRO", "EDITOR").replace("[READ],", "[READ, HISTORY],")), "");
}
