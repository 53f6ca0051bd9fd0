//! The multi-tenant example behaves as its comments describe.

use super::fixture::{App, INVALID};
use vivarium_schema::sdl;

const TEAMS: &str = include_str!("../../../../examples/teams/schema.graphql");
const PROJECTS: &str = "{ projects { totalCount nodes { name budget } } }";

#[test]
fn an_invited_user_joins_as_a_member_and_gains_nothing_more() {
    let app = App::open(TEAMS);
    app.admin().write(
        r#"createUsers(data: [{ name: "ann", email: "ann@example.org" }, { name: "bob", email: "bob@example.org" }])"#,
    );
    let (ann, bob) = (app.user("ann"), app.user("bob"));
    ann.write(
        r#"createTeam(data: { slug: "a", memberships: { create: [{ role: OWNER }] }, projects: { create: [{ name: "p", budget: 7 }] } })"#,
    );
    bob.write(r#"createTeam(data: { slug: "b", memberships: { create: [{ role: OWNER }] } })"#);
    let join = |role| format!(r#"createMembership(data: {{ role: {role}, team: {{ connect: {{ slug: "a" }} }} }})"#);
    bob.refused("NOT_FOUND", &join("MEMBER"));
    ann.write(r#"createInvitation(data: { email: "Bob@example.org", team: { connect: { slug: "a" } } })"#);
    bob.refused("NOT_FOUND", &join("MEMBER"));
    app.admin().write(r#"updateUser(by: { name: "bob" }, data: { verifiedAt: "2020-01-01T00:00:00Z" })"#);
    assert_eq!(bob.values(PROJECTS), "0");
    bob.refused("FORBIDDEN", &join("OWNER"));
    bob.write(&join("MEMBER"));
    assert_eq!([ann.values(PROJECTS), bob.values(PROJECTS)], ["1 p 7", "1 p null"]);

    let project = bob.values("{ projects { nodes { id } } }");
    bob.refused(
        INVALID,
        &format!(r#"updateProject(by: {{ id: "{project}" }}, data: {{ team: {{ connect: {{ slug: "b" }} }} }})"#),
    );
    bob.refused(
        "FORBIDDEN",
        &format!(r#"updateTeam(by: {{ slug: "b" }}, data: {{ projects: {{ connect: [{{ id: "{project}" }}] }} }})"#),
    );

    ann.write("deleteMemberships(where: { role: { in: [OWNER, MEMBER] } })");
    assert_eq!([ann.values(PROJECTS), bob.values(PROJECTS)], ["1 p 7", "0"]);
}

#[test]
fn rules_cannot_trust_an_unverified_address() {
    let errors = sdl::declare(&TEAMS.replace(r#", verified: "verifiedAt""#, ""), None).unwrap_err();
    assert!(
        matches!(&errors[..], [error] if error.rule == "access-escalation" && error.message.contains("verified")),
        "{errors:?}"
    );
}
