//! Subscriptions under access rules, and the end of their credentials.

use super::fixture::*;
use crate::auth::fixture::{ANN, USERS, bearer, new_key};
use serde_json::json;
use std::time::Duration;
use vivarium_schema::auth::{Expiry, NewKey, Origin, Scope};
use vivarium_schema::control::{Accounts, Keys};
use vivarium_storage::fair_queue::Class;

const NAMES: &str = "files(orderBy: [{ name: ASC }]) { nodes { name } }";
const CHANGES: &str = "fileChanges { kind previous { name } file { name } }";
const UNAUTHENTICATED: (EndReason, Code) = (EndReason::Unauthenticated, Code::Unauthenticated);

#[tokio::test]
async fn only_callers_with_equal_rights_share_a_result() {
    let Host { main: db, .. } = &Host::open(FILES).await;
    let users = [user(db, "ann", "red").await, user(db, "bob", "red").await, user(db, "eve", "blue").await];
    create(db, "File", "plan", r#"team: "red""#).await;
    let mut all = Vec::new();
    for (session, first) in users.iter().zip(["plan", "plan", ""]) {
        all.push(subscribe_as(db, session, NAMES, first).await);
    }
    assert_eq!(db.live_metrics().sources, 2);
    update(db, "File", "plan", r#"team: "blue""#).await;
    for (each, next) in all.iter_mut().zip(["", "", "plan"]) {
        assert_eq!(each.next().await, next);
    }
}

#[tokio::test]
async fn rules_that_a_query_does_not_reach_do_not_part_its_subscribers() {
    let notes = r#"type Note @collection @access(to: [READ], role: "user")
      @access(to: [CREATE], where: { team: { eq: "$user.team" } }) { id: ID! name: String! team: String }"#;
    let Host { main: db, .. } = &Host::open(&format!("{FILES} {notes}")).await;
    let mut all = Vec::new();
    for session in [user(db, "ann", "red").await, user(db, "eve", "blue").await] {
        all.push(subscribe_as(db, &session, "notes { nodes { name } }", "").await);
    }
    create(db, "Note", "open", "").await;
    for each in &mut all {
        assert_eq!(each.next().await, "open");
    }
    assert_eq!([db.live_metrics().sources, db.live_metrics().evaluations], [1, 2]);
}

#[tokio::test]
async fn the_members_of_a_room_share_one_evaluation() {
    let rooms = r#"
        type User @collection @account(login: "name") {
          id: ID! name: String! @unique team: String rooms: [Room!]! @relation(inverse: "members")
        }
        type Room @collection @access(to: [READ], where: { members: { some: { id: { eq: "$user.id" } } } }) {
          id: ID! name: String! @unique topic: String members: [User!]! @relation(inverse: "rooms")
        }"#;
    let Host { main: db, .. } = &Host::open(rooms).await;
    let users = [user(db, "ann", "red").await, user(db, "bob", "red").await, user(db, "cat", "red").await];
    create(
        db,
        "Room",
        "hall",
        r#"topic: "a", members: { connect: [{ name: "ann" }, { name: "bob" }, { name: "cat" }] }"#,
    )
    .await;
    let mut all = Vec::new();
    for session in &users {
        all.push(subscribe_as(db, session, r#"room(by: { name: "hall" }) { topic }"#, "a").await);
    }
    update(db, "Room", "hall", r#"topic: "b""#).await;
    for each in &mut all {
        assert_eq!(each.next().await, "b");
    }
    assert_eq!([db.live_metrics().sources, db.live_metrics().evaluations], [1, 2]);
    // The others keep the evaluation that began with the member who leaves.
    update(db, "Room", "hall", r#"topic: "c", members: { disconnect: { name: "ann" } }"#).await;
    for (each, next) in all.iter_mut().zip(["null", "c", "c"]) {
        assert_eq!(each.next().await, next);
    }
    assert_eq!(db.live_metrics().sources, 2);

    // A list that the rule selects is found by the caller's own memberships, so other rooms do not wake it.
    drop(all);
    let mut lists = Vec::new();
    for session in &users[1..] {
        lists.push(subscribe_as(db, session, "rooms { nodes { name } }", "hall").await);
    }
    assert_eq!(db.live_metrics().sources, 2);
}

#[tokio::test]
async fn a_subscriber_loses_what_its_rights_no_longer_cover() {
    let Host { main: db, .. } = &Host::open(FILES).await;
    let (ann, bob) = (user(db, "ann", "red").await, user(db, "bob", "red").await);
    create(db, "File", "sky", r#"team: "blue""#).await;
    let (mut moved, mut stayed) = (subscribe_as(db, &ann, NAMES, "").await, subscribe_as(db, &bob, NAMES, "").await);
    let mut stream = subscribe_as(db, &ann, CHANGES, "").await;
    update(db, "User", "ann", r#"team: "blue""#).await;
    create(db, "File", "secret", r#"team: "red""#).await;
    assert_eq!([stayed.next().await, moved.next().await], ["secret", "sky"]);
    assert_eq!(stream.end().await, (EndReason::Failed, Code::InvalidCursor));
    let mut stream = subscribe_as(db, &ann, CHANGES, "").await;
    update(db, "File", "sky", r#"team: "red", name: "hidden""#).await;
    assert_eq!([moved.next().await, stream.next().await], ["", "DELETED null null"]);
    moved.poll_idle().await;
    update(db, "User", "ann", r#"team: "red""#).await;
    assert_eq!(moved.next().await, "hidden secret");
    apply(db, &FILES.replace("[READ, SUBSCRIBE, HISTORY], where", "[READ], where")).await;
    assert_eq!(stream.end().await, (EndReason::Failed, Code::GraphqlValidationFailed));
    delete(db, "User", "ann").await;
    assert_eq!(moved.end().await, UNAUTHENTICATED);
}

#[tokio::test]
async fn a_revocation_ends_the_idle_subscriptions_of_that_key_alone() {
    let (Host { main: db, .. }, admin) = (&Host::open(FILES).await, &Session::admin());
    let mut local = subscribe_as(db, &Session::anonymous(Origin::Local), NAMES, "").await;
    local.poll_idle().await;
    key(db, Scope::Cluster, "root", "admin").await;
    assert_eq!(local.end().await.0, EndReason::Failed, "the first key closes the server");
    let (old, new) =
        (key(db, Scope::Database, "old", "auditor").await, key(db, Scope::Database, "new", "auditor").await);
    let (mut query, mut stream) = (subscribe_as(db, &old, NAMES, "").await, subscribe_as(db, &old, CHANGES, "").await);
    let mut other = subscribe_as(db, &new, NAMES, "").await;
    let (query, stream, socket, revoked) = tokio::join!(
        query.end(),
        stream.end(),
        db.session_ended(&old),
        Keys::of(db).revoke(admin, Scope::Database, "old")
    );
    revoked.unwrap();
    assert_eq!([query, stream, reason(&socket)], [UNAUTHENTICATED; 3]);
    create(db, "File", "a", "").await;
    assert_eq!(other.next().await, "a");
}

#[tokio::test]
async fn an_expiry_ends_idle_subscriptions_without_any_commit() {
    let host = Host::open(FILES).await;
    let (db, root) = (&host.main, host.close().await);
    let new = NewKey { expiry: Expiry::After(DAY), ..new_key("brief", "auditor") };
    let brief = bearer(&Keys::of(db).create(&root, Scope::Database, new).await.unwrap().token);
    let mut query = subscribe_as(db, &brief, NAMES, "").await;
    host.travel_to(DAY - Duration::from_secs(1));
    let (query, socket) = tokio::join!(query.end(), db.session_ended(&brief));
    assert_eq!([query, reason(&socket)], [UNAUTHENTICATED; 2]);
}

#[tokio::test]
async fn the_watch_of_a_connection_lets_no_result_pass_after_its_credential_has_ended() {
    let host = Host::open(FILES).await;
    let (db, root) = (&host.main, host.close().await);
    for name in ["revoked", "expired"] {
        let new = NewKey { expiry: Expiry::After(DAY), ..new_key(name, "auditor") };
        let session = bearer(&Keys::of(db).create(&root, Scope::Database, new).await.unwrap().token);
        let connection = db.connect_session(&session, Class::Client, 0).unwrap();
        create(db, "File", name, r#"text: "first""#).await;
        let mut queries = Vec::new();
        for alias in ["a", "b"] {
            let field = format!("{alias}: file(by: {{ name: {name:?} }}) {{ text }}");
            let subscription = connection.subscribe(subscription(&field)).await.ok().unwrap();
            let mut query = Subscriber { subscription, version: Version(0) };
            assert_eq!(query.next().await, "first");
            query.poll_idle().await;
            queries.push((query, subscribe(db, &field, "first").await));
        }
        if name == "revoked" {
            Keys::of(db).revoke(&root, Scope::Database, name).await.unwrap();
        } else {
            host.travel_to(2 * DAY);
        }
        update(db, "File", name, r#"text: "second""#).await;
        for (query, of_admin) in &mut queries {
            assert_eq!(of_admin.next().await, "second");
            assert_eq!(query.end().await, UNAUTHENTICATED, "{name}");
        }
        assert_eq!(reason(&connection.ended().await), UNAUTHENTICATED);
    }
}

#[tokio::test]
async fn a_refresh_ends_the_connections_of_the_old_token_but_not_the_session() {
    let host = Host::open(USERS).await;
    let token = host.sign_up(ANN).await.token;
    let (db, old, count) = (&host.main, bearer(&token), "users { totalCount }");
    let mut query = subscribe_as(db, &old, count, "1").await;
    let new = bearer(&Accounts::of(db).refresh(&token).await.unwrap().token);
    host.travel_to(Duration::from_secs(31));
    assert_eq!([query.end().await, reason(&db.session_ended(&old).await)], [UNAUTHENTICATED; 2]);
    assert_error(&ask(db, &old.clone().established(), "{ __typename }").await, "UNAUTHENTICATED", "");
    host.databases.clean_up().await.unwrap();
    assert!(host.accepts(&new).await);
    assert_error(&refusal(db, &old, count).await, "UNAUTHENTICATED", "");
    host.databases.clean_up().await.unwrap();
    assert!(!host.accepts(&new).await, "a new subscription with the old token is a reuse");
}

#[tokio::test]
async fn a_stream_needs_subscribe_and_an_old_token_needs_history() {
    let Host { main: db, .. } = &Host::open(FILES).await;
    let ann = user(db, "ann", "red").await;
    let start = subscribe_as(db, &role("reader"), NAMES, "").await.version;
    assert_error(&refusal(db, &role("reader"), CHANGES).await, "GRAPHQL_VALIDATION_FAILED", "fileChanges");
    create(db, "File", "a", r#"team: "red""#).await;
    let resumed = format!(r#"fileChanges(after: "{start}") {{ kind }}"#);
    subscribe_as(db, &ann, &resumed, "CREATED").await;
    age_history(db).await;
    assert_error(&refusal(db, &ann, &resumed).await, "INVALID_CURSOR", "HISTORY");
    subscribe_as(db, &role("auditor"), &resumed, "CREATED").await;
}

#[tokio::test]
async fn a_token_is_refused_if_the_rights_of_its_time_are_unknown() {
    let open = FILES.replace(r#"role: "auditor""#, r#"role: "user""#);
    let Host { main: db, .. } = &Host::open(&open).await;
    let ann = user(db, "ann", "red").await;
    let resumed = format!(r#"fileChanges(after: "{}") {{ kind }}"#, create(db, "File", "a", "").await);
    update(db, "User", "ann", r#"team: "blue""#).await;
    subscribe_as(db, &ann, &resumed, "").await;
    age_history(db).await;
    assert_error(&refusal(db, &ann, &resumed).await, "INVALID_CURSOR", "its rights then are unknown");
}

#[tokio::test]
async fn a_token_resumes_only_for_callers_who_see_the_same() {
    let schema = FILES.replace("$user.team", "$jwt.team").replace("text: String", "text: String owner: User");
    let Host { main: db, .. } = &Host::open(&schema).await;
    let first = async |session: &Session, field: &str| {
        let message = db.subscribe(subscription(field), session).await.ok().unwrap().next().await.unwrap();
        let body: Json = serde_json::from_slice(&message.body).unwrap();
        (body["extensions"]["token"].as_str().unwrap().to_owned(), message)
    };
    let resumed = |token: &str| format!("fileChanges(after: {token:?}) {{ kind }}");
    let jwt = |team: &str, issued: u64| with_claims(None, json!({ "team": team, "iat": issued }));
    let (token, message) = first(&jwt("red", 1), CHANGES).await;
    let (unlimited, of_admin) = first(&Session::admin(), CHANGES).await;
    assert_eq!((message.event_id.to_string(), of_admin.event_id), (token.clone(), of_admin.version.into()));
    create(db, "File", "a", r#"team: "red""#).await;
    subscribe_as(db, &jwt("red", 2), &resumed(&token), "CREATED").await;
    subscribe_as(db, &role("auditor"), &resumed(&unlimited), "CREATED").await;
    subscribe_as(db, &jwt("blue", 2), &resumed(&message.version.to_string()), "").await;
    for (session, token) in [(jwt("blue", 2), &token), (Session::admin(), &token), (jwt("red", 2), &unlimited)] {
        assert_error(&refusal(db, &session, &resumed(token)).await, "INVALID_CURSOR", "issued under other");
    }
    // A change of the rules ends the stream only after the earlier writes.
    apply(db, &schema.replace("eq: \"$jwt.team\"", "in: [\"$jwt.team\", \"all\"]")).await;
    let mut stream = subscribe_as(db, &jwt("red", 2), &resumed(&token), "CREATED").await;
    assert_eq!(stream.end().await, (EndReason::Failed, Code::InvalidCursor));

    let open = r#"@access(to: [READ, SUBSCRIBE], role: "user")"#;
    let opened = schema.replace("@collection", &format!("@collection {open}"));
    apply(db, &opened.replacen("@unique", "@unique @access(to: [READ])", 1)).await;
    let (ann, bob) = (user(db, "ann", "red").await, user(db, "bob", "red").await);
    let own =
        |after: &str| format!(r#"fileChanges(where: {{ owner: {{ id: {{ eq: "$user.id" }} }} }} {after}) {{ kind }}"#);
    let after = format!("after: {:?}", first(&ann, &own("")).await.0);
    subscribe_as(db, &ann, &own(&after), "").await;
    assert_error(&refusal(db, &bob, &own(&after)).await, "INVALID_CURSOR", "issued under other");
}
