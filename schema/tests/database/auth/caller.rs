//! `me` and `"$user.id"` in operations, and who may choose an id.

use crate::live::fixture::*;
use serde_json::json;
use std::sync::Arc;
use vivarium_schema::GlobalId;
use vivarium_schema::access::Principal;
use vivarium_schema::auth::{Digest, Jwt, Secret};
use vivarium_schema::control::Accounts;

/// No rule uses a value of the caller, so all users have equal rights.
const BLOG: &str = r#"
    type User @collection @account(login: "name", subject: "sub")
      @access(to: [READ], role: "public") @access(to: [CREATE, UPDATE], role: "user") {
      id: ID! name: String! @unique @access(to: [CREATE, READ]) team: String
      sub: String @unique @access(to: [READ]) mentor: User @relation
    }
    type Like @collection @unique(fields: ["user", "topic"]) @access(to: [READ, CREATE, SUBSCRIBE], role: "public") {
      id: ID! @readOnly user: User @relation topic: String! owner: ID note: String
    }"#;

fn visitor() -> Session {
    Session::assume(Principal::default())
}

fn with_jwt(subject: &str) -> Session {
    Session::jwt(Arc::new(Jwt {
        digest: Digest::of(subject.as_bytes()),
        subject: subject.to_owned(),
        roles: [].into(),
        claims: Arc::default(),
        issued_at: None,
        expires_at: u64::MAX / 2,
    }))
}

#[tokio::test]
async fn an_operation_names_its_caller_and_a_visitor_is_nobody() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let (ann, bob) = (user(db, "ann", "red").await, user(db, "bob", "red").await);
    let like = r#"mutation { createLike(data: {
        user: { connect: { id: "$user.id" } }, topic: "a", owner: "$user.id", note: "$user.id"
    }) { like { user { name } note } } }"#;
    assert_eq!(values(&ask(db, &ann, like).await), "ann $user.id");
    let owned = r#"mutation { createLike(data: { topic: "a", owner: "$user.id" }) { like { id } } }"#;
    assert_error(&ask(db, &visitor(), owned).await, "BAD_USER_INPUT", "not a user");
    let cases = [
        ("{ me { name } }", ["ann", "bob", "null"]),
        (r#"{ node(id: "$user.id") { ... on User { name } } }"#, ["ann", "bob", "null"]),
        (r#"{ users(where: { id: { ne: "$user.id" } }) { nodes { name } } }"#, ["bob", "ann", "ann bob"]),
        (r#"{ likes(where: { user: { id: { in: "$user.id" } } }) { totalCount } }"#, ["1", "0", "0"]),
        (r#"{ likes(where: { owner: { eq: "$user.id" } }) { totalCount } }"#, ["1", "0", "0"]),
        (r#"{ like(by: { user_topic: { user: "$user.id", topic: "a" } }) { topic } }"#, ["a", "null", "null"]),
        (r#"query ($me: ID = "$user.id") { users(where: { id: { eq: $me } }) { totalCount } }"#, ["1", "1", "0"]),
        ("query ($own: UserWhere) { users(where: $own) { nodes { name } } }", ["ann", "bob", ""]),
    ];
    for (query, expected) in cases {
        for (session, expected) in [&ann, &bob, &visitor()].into_iter().zip(expected) {
            let response =
                db.execute(request(query, json!({ "own": { "id": { "eq": "$user.id" } } })).into(), session).await;
            assert_eq!(values(&json(&response)), expected, "{query}");
        }
    }
    assert_eq!(values(&ask(db, &Session::admin(), "{ me { name } }").await), "null");
    assert_error(&ask(db, &visitor(), "mutation { createUser }").await, "GRAPHQL_VALIDATION_FAILED", "not signed in");
    let unknown = ask(db, &visitor(), "{ nothing }").await;
    assert_error(&unknown, "GRAPHQL_VALIDATION_FAILED", "Either the operation has a mistake, or it needs more");
}

#[tokio::test]
async fn me_obeys_the_rules_and_yields_to_a_declared_name() {
    let hiding = BLOG.replacen(r#"role: "public")"#, r#"role: "public", where: { team: { eq: "red" } })"#, 1);
    let Host { main: db, .. } = &Host::open(&hiding).await;
    let ann = user(db, "ann", "blue").await;
    assert_eq!(values(&ask(db, &ann, "{ me { name } }").await), "null");
    apply(db, &format!("{hiding} type Me @collection(plural: \"mes\") {{ id: ID! size: Int @unique }}")).await;
    write(db, "createMe(data: { size: 1 })").await;
    assert_eq!(values(&ask(db, &Session::admin(), "{ me(by: { size: 1 }) { size } }").await), "1");
}

#[tokio::test]
async fn users_with_equal_rights_do_not_share_a_live_query_that_names_them() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let (ann, bob) = (user(db, "ann", "red").await, user(db, "bob", "blue").await);
    for field in ["me { team }", r#"users(where: { id: { eq: "\u0024user.id" } }) { nodes { team } }"#] {
        let (mut of_ann, mut of_bob) =
            (subscribe_as(db, &ann, field, "red").await, subscribe_as(db, &bob, field, "blue").await);
        for (one, other) in [("a", "b"), ("red", "blue")] {
            update(db, "User", "ann", &format!("team: {one:?}")).await;
            update(db, "User", "bob", &format!("team: {other:?}")).await;
            assert_eq!([of_ann.next().await, of_bob.next().await], [one, other]);
        }
    }
}

#[tokio::test]
async fn a_live_me_shows_the_record_that_a_jwt_gets_later() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let mut me = subscribe_as(db, &with_jwt("s"), "me { name }", "null").await;
    create(db, "User", "ann", r#"sub: "s""#).await;
    assert_eq!(me.next().await, "ann");
}

#[tokio::test]
async fn the_stream_of_a_jwt_ends_with_the_record_that_its_rules_read() {
    let docs = r#"type Doc @collection @access(to: [READ, SUBSCRIBE], where: { team: { eq: "$user.team" } }) {
        id: ID! name: String team: String
    }"#;
    let users = BLOG.replace("team: String", "team: String @access(to: [READ])");
    let Host { main: db, .. } = &Host::open(&format!("{users} {docs}")).await;
    create(db, "User", "ann", r#"sub: "s" team: "red""#).await;
    let mut changes = subscribe_as(db, &with_jwt("s"), "docChanges { kind }", "").await;

    delete(db, "User", "ann").await;
    create(db, "Doc", "later", r#"team: "red""#).await;

    assert_eq!(changes.end().await.1, Code::InvalidCursor);
}

#[tokio::test]
async fn the_stream_of_a_jwt_ends_when_its_subject_moves_to_a_record_with_other_rights() {
    let users = BLOG.replace("team: String", "team: String @access(to: [READ])");
    for condition in [r#"team: { eq: "$user.team" }"#, r#"owner: { id: { eq: "$user.id" } }"#] {
        let docs = format!(
            "type Doc @collection @access(to: [READ, SUBSCRIBE], where: {{ {condition} }}) {{
                id: ID! name: String team: String owner: User
            }}"
        );
        let Host { main: db, .. } = &Host::open(&format!("{users} {docs}")).await;
        create(db, "User", "ann", r#"sub: "s" team: "red""#).await;
        create(db, "User", "bob", r#"team: "blue""#).await;
        let mut changes = subscribe_as(db, &with_jwt("s"), "docChanges { kind }", "").await;

        // In one commit, so that the subject is never without a record.
        let moved = r#"mutation {
            from: updateUser(by: { name: "ann" }, data: { sub: null }) { __typename }
            to: updateUser(by: { name: "bob" }, data: { sub: "s" }) { __typename }
        }"#;
        assert_eq!(ask(db, &Session::admin(), moved).await.get("errors"), None);
        create(db, "Doc", "later", r#"team: "blue" owner: { connect: { name: "bob" } }"#).await;

        assert_eq!(changes.end().await.1, Code::InvalidCursor, "{condition}");
    }
}

#[tokio::test]
async fn only_admins_choose_a_read_only_id_or_that_of_a_user() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let (ann, catalog) = (user(db, "ann", "red").await, db.catalog().await.unwrap());
    let fresh = |name: &str| {
        let collection = catalog.collection_named(name).unwrap().id;
        GlobalId { collection, document: db.node().runtime().document_id() }.to_string()
    };
    let nested = json!({ "mentor": { "create": { "id": fresh("User"), "name": "eve" } } }).to_string();
    let refused = Accounts::of(db).sign_up("dee", &Secret::new("hash".into()), Some(&nested)).await.err().unwrap();
    assert_eq!(refused.into_failure().code, Code::Forbidden);
    for field in [
        format!(r#"createLike(data: {{ id: "{}", topic: "a" }})"#, fresh("Like")),
        format!(r#"createUser(data: {{ id: "{}", name: "bob" }})"#, fresh("User")),
        format!(r#"upsertUser(by: {{ id: "{}" }}, create: {{ name: "cid" }})"#, fresh("User")),
    ] {
        assert_error(
            &ask(db, &ann, &format!("mutation {{ {field} {{ __typename }} }}")).await,
            "FORBIDDEN",
            "Only an admin",
        );
        write(db, &field).await;
    }
    let own =
        r#"mutation { upsertUser(by: { id: "$user.id" }, create: { name: "x" }, update: { team: "t" }) { created } }"#;
    assert_eq!(values(&ask(db, &ann, own).await), "false");
}
