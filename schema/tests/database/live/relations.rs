//! Records that enter or leave a change stream because of their relations.

use super::fixture::*;
use vivarium_schema::write::CASCADE_MAX;

/// Users see the documents of their teams, and the secrets of the teams that are open.
const TEAMS: &str = r#"
    type User @collection @account(login: "name") {
      id: ID! name: String! @unique team: String teams: [Team!]! @relation(inverse: "members")
    }
    type Team @collection {
      id: ID! name: String! @unique open: Boolean members: [User!]! @relation(inverse: "teams")
    }
    type Doc @collection @history(retain: "P1D")
      @access(to: [READ, SUBSCRIBE], where: { team: { members: { some: { id: { eq: "$user.id" } } } } }) {
      id: ID! name: String! @unique team: Team
      secret: String @access(to: [READ], where: { team: { open: { eq: true } } })
    }"#;
const DOCS: &str = "docChanges { kind previous { name } doc { name secret } }";
/// Writes the user and the link, but not the team.
const JOIN: (&str, &str, &str) = ("User", "ann", r#"teams: { connect: { name: "t" } }"#);

#[tokio::test]
async fn a_rule_that_follows_relations_reports_what_it_shows_and_hides() {
    let Host { main: db, .. } = &Host::open(TEAMS).await;
    let (ann, _) = (user(db, "ann", "").await, user(db, "bob", "").await);
    create(db, "Doc", "d", r#"secret: "s", team: { create: { name: "t" } }"#).await;
    let mut stream = subscribe_as(db, &ann, DOCS, "").await;
    let start = stream.version;
    let steps = [
        (JOIN, "CREATED null d null"),
        (("Team", "t", "open: true"), "UPDATED d d s"),
        (("User", "ann", r#"teams: { disconnect: { name: "t" } }"#), "DELETED null null"),
        (JOIN, "CREATED null d s"),
    ];
    for ((collection, name, fields), change) in steps {
        update(db, "Team", "t", r#"name: "t", members: { connect: { name: "bob" } }"#).await;
        stream.poll_idle().await;
        let commit = update(db, collection, name, fields).await;
        assert_eq!((stream.next().await.as_str(), stream.version), (change, commit));
    }
    forget_recent_writes(db).await;
    assert_eq!(replay(db, &ann, DOCS, start, stream.version).await.join(" "), steps.map(|step| step.1).join(" "));

    let resumed =
        |condition: &str| format!(r#"docChanges(after: "{start}", where: {{ team: {condition} }}) {{ kind }}"#);
    age_history(db).await;
    let refused = refusal(db, &Session::admin(), &resumed("{ open: { eq: true } }")).await;
    assert_error(&refused, "INVALID_CURSOR", "Team is kept since");
    subscribe(db, &resumed("{ isNull: false }"), "").await;
}

#[tokio::test]
async fn links_that_a_tombstone_removes_are_reported() {
    let (Host { main: db, .. }, admin) = (&Host::open(TEAMS).await, &Session::admin());
    user(db, "ann", "").await;
    let others: String = (0..1_000).map(|name| format!(r#"{{ name: "{name}" }}"#)).collect();
    let start =
        create(db, "Team", "t", &format!(r#"members: {{ connect: {{ name: "ann" }}, create: [{others}] }}"#)).await;
    let end = update(db, "Team", "t", "members: { set: [] }").await;
    let teams = r#"teamChanges(where: { members: { some: { name: { eq: "ann" } } } }) { kind team { name } }"#;
    let users = r#"userChanges(where: { name: { eq: "ann" }, teams: { count: { gt: 0 } } }) { kind user { name } }"#;
    assert_eq!(replay(db, admin, teams, start, end).await, ["LEFT t"]);
    forget_recent_writes(db).await;
    assert_eq!(replay(db, admin, users, start, end).await, ["LEFT ann"]);
}

#[tokio::test]
async fn a_rule_stops_seeing_a_record_when_a_horizon_hides_it() {
    let schema = r#"
        type Contract @collection @ttl(field: "at", after: "PT1H") {
          id: ID! name: String! @unique at: DateTime! @default(now: true)
        }
        type Grant @collection {
          id: ID! doc: Doc @relation(inverse: "grants") contract: Contract! @relation(onDelete: CASCADE)
        }
        type Doc @collection @access(to: [READ, SUBSCRIBE], role: "guest", where: { grants: { count: { gt: 0 } } }) {
          id: ID! name: String! @unique grants: [Grant!]! @relation(inverse: "doc")
        }"#;
    let host = Host::open(schema).await;
    let db = &host.main;
    let mut stream = subscribe_as(db, &role("guest"), "docChanges { kind }", "").await;
    create(db, "Doc", "d", r#"grants: { create: { contract: { create: { name: "c" } } } }"#).await;
    assert_eq!(stream.next().await, "CREATED");
    // A jump of the clock hides the contract without deleting it, until the clock is set back.
    for (ahead, change) in [(2 * DAY, "DELETED"), (DAY / 1_000, "CREATED"), (DAY / 12, "DELETED")] {
        db.expire().await.unwrap();
        host.travel_to(ahead);
        db.expire().await.unwrap();
        let end = create(db, "Doc", &format!("{ahead:?}"), "").await;
        assert_eq!(replay(db, &role("guest"), "docChanges { kind }", stream.version, end).await, [change]);
        assert_eq!(stream.next().await, change);
    }
}

#[tokio::test]
#[ignore = "make long"]
async fn long_a_commit_that_moves_too_many_records_ends_the_stream() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    create(db, "Project", "p", "").await;
    for batch in 0..=CASCADE_MAX / 1_000 {
        let tasks: String = (0..1_000).map(|number| format!(r#"{{ name: "{batch}-{number}" }}"#)).collect();
        update(db, "Project", "p", &format!("tasks: {{ create: [{tasks}] }}")).await;
    }
    let mut stream = subscribe(db, "taskChanges(where: { project: { open: { eq: true } } }) { kind }", "").await;
    update(db, "Project", "p", "open: false").await;
    create(db, "Task", "last", r#"project: { create: { name: "q", open: true } }"#).await;
    update(db, "Project", "p", "open: true").await;
    assert_eq!(stream.next().await, "CREATED");
    assert_eq!(stream.end().await, (EndReason::Failed, Code::InvalidCursor));
}
