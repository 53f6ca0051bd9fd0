//! A feed under a rule with a relation follows the memberships: live, in the past, and beyond the size of a merge.

use crate::live::fixture::{Database, Host, Server, Session, ask, subscribe_as, user, values, write};
use vivarium_schema::plan::Limits;

const SCHEMA: &str = r#"
type User @collection @account(login: "name") @history(retain: "P1D") { id: ID! name: String! @unique team: String }
type Team @collection @history(retain: "P1D") { id: ID! n: Int! @unique members: [Member!]! @relation(inverse: "team") }
type Member @collection @history(retain: "P1D") { id: ID! level: Int user: User! team: Team! @relation(inverse: "members") }
type Post @collection @history(retain: "P1D") @index(fields: ["team", "at"])
  @access(to: [READ, HISTORY], where: { team: { members: { some: { user: { id: { eq: "$user.id" } } } } } }) {
  id: ID! at: Int! @index team: Team! }"#;
const FEED: &str = "posts(orderBy: { at: DESC }, first: 3) { nodes { at } }";

fn member(name: &str, team: usize, level: usize) -> String {
    format!(r#"{{ level: {level} user: {{ connect: {{ name: "{name}" }} }} team: {{ connect: {{ n: {team} }} }} }}"#)
}

/// Four teams that post in turn, and Ann, who is in the first two. Bob is in each 100 times.
async fn fill(database: &Database) -> Session {
    let (ann, _) = (user(database, "ann", "").await, user(database, "bob", "").await);
    write(database, "createTeams(data: [{ n: 0 } { n: 1 } { n: 2 } { n: 3 }])").await;
    let posts = String::from_iter((0..40).map(|at| format!("{{ at: {at} team: {{ connect: {{ n: {} }} }} }}", at % 4)));
    write(database, &format!("createPosts(data: [{posts}])")).await;
    let members = String::from_iter((0..400).map(|at| member("bob", at % 4, 0)));
    write(database, &format!("createMembers(data: [{members}])")).await;
    write(database, &format!("createMembers(data: [{} {}])", member("ann", 0, 1), member("ann", 1, 1))).await;
    ann
}

#[tokio::test]
async fn a_feed_follows_memberships_and_its_past_needs_those_of_both_times() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    let ann = fill(db).await;
    let mut feed = subscribe_as(db, &ann, FEED, "37 36 33").await;
    let joined = write(db, &format!("createMember(data: {})", member("ann", 3, 2))).await;
    assert_eq!(feed.next().await, "39 37 36");
    write(db, "createPost(data: { at: 40 team: { connect: { n: 0 } } })").await;
    assert_eq!(feed.next().await, "40 39 37");
    write(db, "deleteMembers(where: { level: { eq: 1 } team: { n: { eq: 1 } } })").await;
    assert_eq!(feed.next().await, "40 39 36");
    write(db, &format!("createMember(data: {})", member("ann", 2, 2))).await;
    assert_eq!(feed.next().await, "40 39 38");
    let past = format!(r#"query @asOf(version: "{}") {{ {FEED} }}"#, joined.0);
    assert_eq!(values(&ask(db, &ann, &past).await), "39 36 35");
}

#[tokio::test]
async fn a_feed_of_too_many_teams_is_read_along_another_index() {
    let server = Server::with(SCHEMA, Limits { gather_max: 1, ..Limits::default() }).await;
    let ann = fill(&server.database).await;
    let query = format!("{{ {} }}", FEED.replace("first", "where: { team: { n: { lt: 2 } } } first"));
    let plan = server.explain(&query, serde_json::json!({})).await;
    assert!(plan.contains("merged from a stream for each") && plan.contains("beyond 1 entries instead"), "{plan}");
    assert_eq!(values(&ask(&server.database, &Session::admin(), &query).await), "37 36 33");
    assert_eq!(values(&ask(&server.database, &ann, &format!("{{ {FEED} }}")).await), "37 36 33");
}

#[tokio::test]
async fn the_last_of_many_relatives_counts() {
    let server = Server::open(SCHEMA).await;
    fill(&server.database).await;
    for (members, teams) in [
        ("some: { level: { ne: 0 } }", "0 1"),
        ("none: { level: { ne: 0 } }", "2 3"),
        ("count: { gt: 100 }", "0 1"),
        ("count: { in: [3, 100] }", "2 3"),
        ("count: { ne: 7 } some: {}", "0 1 2 3"),
    ] {
        let query =
            format!("{{ teams(where: {{ members: {{ {members} }} }} orderBy: {{ n: ASC }}) {{ nodes {{ n }} }} }}");
        assert_eq!(values(&ask(&server.database, &Session::admin(), &query).await), teams, "{members}");
    }
}

#[tokio::test]
async fn an_index_for_a_part_of_the_order_is_not_chosen_where_scans_are_refused() {
    let schema = "type Post @collection { id: ID! status: Int! @index at: Int! @index title: String }";
    let server = Server::with(schema, Limits { refuse_scans: true, ..Limits::default() }).await;
    let posts = Vec::from_iter((0..400).map(|at| format!("{{ status: {} at: {at} }}", at % 2))).join(" ");
    for _ in 0..3 {
        write(&server.database, &format!("createPosts(data: [{posts}])")).await;
    }
    let query =
        "{ posts(first: 2 where: { status: { gte: 1 } } orderBy: [{ at: DESC }, { title: ASC }]) { nodes { at } } }";
    assert_eq!(values(&ask(&server.database, &Session::admin(), query).await), "399 399");
}
