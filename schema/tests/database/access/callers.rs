//! A caller's roles and values: where they come from, and what happens without them.

use super::fixture::{App, INVALID};
use serde_json::json;
use vivarium_schema::plan::Limits;

const NAMES: &str = "{ files(orderBy: { name: ASC }) { nodes { name } } }";

#[test]
fn a_missing_value_makes_the_whole_rule_false() {
    let app = files(r#"{ org: { eq: "$jwt.org" } }"#);
    for (condition, visible) in [
        (r#"{ org: { eq: "$jwt.org" } }"#, "a"),
        (r#"{ org: { startsWith: "$jwt.org" } }"#, "a"),
        (r#"{ org: { ne: "$jwt.org" } }"#, "b"),
        (r#"{ org: { notIn: "$jwt.org" } }"#, "b"),
        (r#"{ not: { org: { eq: "$jwt.org" } } }"#, "b"),
        (r#"{ or: [{ org: { eq: "$jwt.org" } }, { org: { isNull: true } }] }"#, "a c"),
    ] {
        app.apply(&schema(condition));
        assert_eq!(app.jwt(json!({ "org": "acme" })).values(NAMES), visible, "{condition}");
        assert_eq!(app.jwt(json!({})).values(NAMES), "", "{condition}");
        for org in [json!(null), json!(""), json!(7), json!([null]), json!({ "ne": "x" })] {
            assert_eq!(app.jwt(json!({ "org": org })).values(NAMES), "", "{condition} with {org}");
        }
    }
}

#[test]
fn the_cache_of_callers_counts_their_compiled_rules_and_keeps_its_limit() {
    const LIMIT: usize = 1 << 20;
    let limits = Limits { node_memory_bytes_max: 16 * LIMIT, ..Limits::default() };
    let app = App::with(&schema(r#"{ org: { in: "$jwt.orgs" } }"#), limits);
    app.admin().write(r#"createFile(data: { org: "acme", name: "a" })"#);
    let database = &app.server.database;
    let caller = |nth: usize| app.jwt(json!({ "orgs": ["acme", format!("{nth:050000}")] }));

    caller(0).values("{ __typename }");
    let uncompiled = database.policy_bytes();
    assert_eq!(caller(0).values(NAMES), "a");
    let each = database.policy_bytes();
    assert!(each >= uncompiled + 50_000, "the rule has a copy of the value: {uncompiled}, then {each}");
    assert_eq!(caller(0).values(NAMES), "a");
    assert_eq!(database.policy_bytes(), each);

    for nth in 1..20 {
        assert_eq!(caller(nth).values(NAMES), "a");
        let held = database.cache_entries().policies * each;
        assert!(held == database.policy_bytes() && held <= LIMIT + each, "{held} bytes after {nth} callers");
    }
}

#[test]
fn a_dollar_is_text_if_it_is_escaped_or_part_of_a_claim() {
    let app = files(r#"{ org: { in: ["$$5", "$jwt.app.org"] } }"#);
    app.admin().write(r#"createFiles(data: [{ name: "d", org: "$5" }, { name: "e", org: "$jwt.other" }])"#);
    assert_eq!(app.jwt(json!({ "app": { "org": "$jwt.other" }, "other": "acme" })).values(NAMES), "d e");
}

#[test]
fn a_key_that_includes_the_tenant_reveals_nothing_of_other_tenants() {
    let app = files(r#"{ org: { eq: "$jwt.org" } }"#);
    let acme = app.jwt(json!({ "org": "acme" }));
    acme.refused("UNIQUE_VIOLATION", r#"createFile(data: { org: "acme", name: "a" })"#);
    for field in [
        r#"createFile(data: { org: "zeta", name: "NAME" })"#,
        r#"updateFiles(where: { name: { eq: "a" } }, data: { org: "zeta", name: "NAME" })"#,
    ] {
        let [taken, free] = ["b", "x"].map(|name| acme.refused("FORBIDDEN", &field.replace("NAME", name)));
        assert_eq!(taken, free);
    }
}

#[test]
fn the_role_field_counts_from_its_commit_and_never_grants_admin() {
    let app = App::blog();
    let ann = app.user("ann");
    let set_role = |role: &str| format!(r#"updateUser(by: {{ name: "ann" }}, data: {{ role: "{role}" }})"#);
    ann.refused(INVALID, &set_role("editor"));
    for (role, posts) in [("editor", "4"), ("reader", "3"), ("admin", "3")] {
        app.admin().write(&set_role(role));
        assert_eq!(ann.values("{ posts { totalCount } }"), posts, "{role}");
    }
}

#[test]
fn a_deleted_user_is_unauthenticated() {
    let app = App::blog();
    app.admin().write(r#"createUser(data: { name: "cid", email: "cid@example.org" })"#);
    let cid = app.user("cid");
    assert_eq!(cid.values("{ users { totalCount } }"), "3");
    app.admin().write(r#"deleteUser(by: { name: "cid" })"#);
    assert_eq!(cid.codes("{ users { totalCount } }"), "UNAUTHENTICATED");
}

#[test]
fn a_user_cannot_join_the_team_that_a_rule_asks_for() {
    let app = App::open(
        r#"type User @collection @account(login: "name") @access(to: [READ], role: "user")
          @access(to: [UPDATE], where: { id: { eq: "$user.id" } }) {
          id: ID! name: String! @unique @access(to: [READ])
          teams: [Team!]! @relation(inverse: "members") @access(to: [READ, UPDATE, LINK])
        }
        type Team @collection @access(to: [READ], role: "user")
          @access(to: [CREATE, UPDATE], where: { members: { some: { id: { eq: "$user.id" } } } }) {
          id: ID! n: Int! @unique members: [User!]! @relation(inverse: "teams")
        }"#,
    );
    app.admin().write(r#"createUsers(data: [{ name: "ann" }, { name: "bob" }])"#);
    let (ann, bob) = (app.user("ann"), app.user("bob"));
    bob.write(r#"createTeam(data: { n: 1, members: { connect: { name: "bob" } } })"#);
    let add_ann = r#"updateTeam(by: { n: 1 }, data: { members: { connect: { name: "ann" } } })"#;
    ann.refused("FORBIDDEN", add_ann);
    ann.refused("FORBIDDEN", r#"updateUser(by: { name: "ann" }, data: { teams: { connect: { n: 1 } } })"#);
    let team = r#"{ n: 1, members: { connect: { name: "ann" } } }"#;
    ann.refused("FORBIDDEN", &format!("createTeams(data: [{team}], onConflict: {{ key: N, action: UPDATE }})"));
    bob.write(add_ann);
}

#[test]
fn a_record_cannot_satisfy_its_own_check() {
    let app = App::open(
        r#"type Team @collection @access(to: [READ, LINK], role: "user") {
          id: ID! n: Int! @unique
          members: [Member!]! @relation(inverse: "team")
          guests: [Member!]! @relation(inverse: "visits")
        }
        type Member @collection @access(to: [READ], role: "user")
          @access(to: [CREATE, UPDATE], where: { team: { members: { some: { name: { eq: "$jwt.sub" } } } } })
          @access(to: [CREATE], where: { visits: { some: { guests: { some: { name: { eq: "$jwt.sub" } } } } } }) {
          id: ID! name: String! note: String
          team: Team @relation(inverse: "members")
          visits: [Team!]! @relation(inverse: "guests")
        }"#,
    );
    let own = r#"{ n: 1, members: { create: { name: "ann" } }, guests: { create: { name: "ann" } } }"#;
    app.admin().write(&format!("createTeams(data: [{own}, {{ n: 2 }}])"));
    let ann = app.jwt(json!({ "sub": "ann" }));
    for field in [
        r#"updateMembers(where: { name: { eq: "ann" } }, data: { note: "hi", team: { connect: { n: TEAM } } })"#,
        r#"createMember(data: { name: "ann", team: { connect: { n: TEAM } } })"#,
        r#"createMember(data: { name: "ann", visits: { connect: { n: TEAM } } })"#,
    ] {
        ann.refused("FORBIDDEN", &field.replace("TEAM", "2"));
        ann.write(&field.replace("TEAM", "1"));
    }
}

fn schema(condition: &str) -> String {
    format!(
        r#"type File @collection @unique(fields: ["org", "name"])
          @access(to: [CREATE, READ, UPDATE], role: "user", where: {condition}) {{ id: ID! org: String name: String! }}"#
    )
}

fn files(condition: &str) -> App {
    let app = App::open(&schema(condition));
    app.admin().write(r#"createFiles(data: [{ name: "a", org: "acme" }, { name: "b", org: "zeta" }, { name: "c" }])"#);
    app
}
