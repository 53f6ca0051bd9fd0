//! Historical reads under today's rules and credentials.

use super::as_of;
use crate::live::fixture::*;
use vivarium_schema::auth::Scope;
use vivarium_schema::control::Keys;

const NAMES: &str = "files(orderBy: [{ name: ASC }]) { totalCount nodes { name } }";

#[tokio::test]
async fn the_past_needs_history_of_the_old_and_the_newest_version() {
    let Host { main: db, .. } = &Host::open(FILES).await;
    let ann = &user(db, "ann", "red").await;
    for name in ["kept", "lost", "deleted"] {
        create(db, "File", name, r#"team: "red""#).await;
    }
    let then = create(db, "File", "gained", r#"team: "blue""#).await;
    update(db, "File", "kept", r#"name: "renamed""#).await;
    update(db, "File", "lost", r#"team: "blue""#).await;
    update(db, "File", "gained", r#"team: "red""#).await;
    delete(db, "File", "deleted").await;
    assert_eq!(values(&as_of(db, ann, then, NAMES).await), "1 kept");
    let others = r#"file(by: { name: "lost" }) { name } files(where: { team: { eq: "red" } }) { totalCount }"#;
    assert_eq!(values(&as_of(db, ann, then, others).await), "null 1");
    assert_eq!(values(&as_of(db, &role("auditor"), then, NAMES).await), "4 deleted gained kept lost");
    assert_error(&as_of(db, &role("reader"), then, NAMES).await, "FORBIDDEN", "HISTORY");
    assert_error(&as_of(db, ann, Version(then.0 - 3_600_000_000), NAMES).await, "INVALID_CURSOR", "no schema before");
    update(db, "User", "ann", r#"team: "green""#).await;
    assert_eq!(values(&as_of(db, ann, then, NAMES).await), "0");
}

#[tokio::test]
async fn old_rules_fields_and_credentials_open_nothing() {
    let host = Host::open(FILES).await;
    let (db, root) = (&host.main, &host.close().await);
    let auditor = &key(db, Scope::Database, "audit", "auditor").await;
    let (then, texts) = (create(db, "File", "a", r#"text: "secret""#).await, "files { nodes { text } }");
    assert_eq!(values(&as_of(db, auditor, then, texts).await), "secret");
    for closed in [r#"text: String @access(to: [READ], role: "admin")"#, ""] {
        apply(db, &FILES.replace("text: String", closed)).await;
        assert_error(&as_of(db, auditor, then, texts).await, "GRAPHQL_VALIDATION_FAILED", "text");
        assert_eq!(values(&as_of(db, root, then, texts).await), "secret");
    }
    let audited = FILES.replace(r#"(login: "name")"#, r#"(login: "name") @access(to: [READ], role: "auditor")"#);
    apply(db, &audited.replacen("@unique", "@unique @access(to: [READ])", 1)).await;
    assert_error(&as_of(db, auditor, then, "users { totalCount }").await, "FORBIDDEN", "HISTORY of User");
    Keys::of(db).revoke(root, Scope::Database, "audit").await.unwrap();
    assert_error(&as_of(db, auditor, then, NAMES).await, "UNAUTHENTICATED", "");
}

#[tokio::test]
async fn restricted_callers_read_old_records_in_the_schema_of_today() {
    let (Host { main: db, .. }, auditor) = (&Host::open(FILES).await, &role("auditor"));
    create(db, "File", "a", r#"text: "7""#).await;
    let then = create(db, "File", "b", r#"text: "no number""#).await;
    delete(db, "File", "b").await;
    apply(db, &FILES.replace("text: String", "text: Int @unique size: Int! @default(value: 3)")).await;
    let fields =
        "files(where: { text: { gt: 5 } }) { totalCount } all: files(orderBy: [{ name: ASC }]) { nodes { text size } }";
    assert_eq!(values(&as_of(db, auditor, then, fields).await), "1 7 3 null 3");
    let young_key = as_of(db, auditor, then, "file(by: { text: 7 }) { name }").await;
    assert_error(&young_key, "GRAPHQL_VALIDATION_FAILED", "text");
}

#[tokio::test]
async fn pages_of_a_history_skip_hidden_versions() {
    let Host { main: db, .. } = &Host::open(FILES).await;
    let ann = &user(db, "ann", "red").await;
    let mut versions = vec![create(db, "File", "a", r#"team: "red", text: "0""#).await];
    for (text, team) in (1..).zip(["blue", "blue", "red", "red"]) {
        versions.push(update(db, "File", "a", &format!(r#"team: "{team}", text: "{text}""#)).await);
    }
    let page = |arguments: &str| {
        format!(r#"fileHistory(by: {{ name: "a" }} {arguments}) {{ kind previous {{ text }} file {{ text }} }}"#)
    };
    let rest = format!("{{ {} }}", page(&format!(r#"before: "{}""#, versions[1])));
    assert_eq!(values(&ask(db, ann, &rest).await), "CREATED null 0");
    let mut first = subscribe_as(db, ann, &page("first: 3"), "UPDATED 3 4 CREATED null 3 DELETED null null").await;
    update(db, "File", "a", r#"team: "blue""#).await;
    assert_eq!(first.next().await, "");
}

#[tokio::test]
async fn a_history_shows_no_relative_whose_past_is_closed() {
    let open = r#"Project @collection @history(retain: "P1D") @access(to: [READ, HISTORY], role: "public")"#;
    let schema = TASKS
        .replace("Project @collection", open)
        .replace("Task @collection", r#"Task @collection @access(to: [READ], role: "public")"#);
    let Host { main: db, .. } = &Host::open(&schema).await;
    create(db, "Project", "p", r#"tasks: { create: [{ name: "a" }] }"#).await;
    let query =
        r#"{ projectHistory(by: { name: "p" }) { project { count: tasks { totalCount } tasks { nodes { name } } } } }"#;
    assert_eq!(values(&ask(db, &Session::admin(), query).await), "1 a");
    assert_eq!(values(&ask(db, &role("public"), query).await), "0");
}
