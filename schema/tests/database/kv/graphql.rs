//! Buckets in GraphQL: transactions with records, and live queries.

use super::{Bucket, put};
use crate::live::fixture::*;

const VALUE: &str = r#"kv(bucket: "b", key: "k") { value }"#;

#[tokio::test]
async fn pairs_and_records_commit_together_or_not_at_all() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let mutation = |task: &str, lock: &str| {
        format!(
            r#"mutation {{ incrementKv(bucket: "b", key: "k", by: 2) {{ existed entry {{ value version }} }}
                createTask(data: {{ name: "{task}" }}) {{ commit {{ version }} }}
                putKv(bucket: "locks", key: "{lock}", value: {{ by: "me" }}, ifAbsent: true) {{ entry {{ value expiresAt }} }} }}"#
        )
    };
    let answer = ask(db, admin, &mutation("a", "x")).await;
    let version = answer["data"]["createTask"]["commit"]["version"].as_str().unwrap();
    assert_eq!(values(&answer), format!("false 2 {version} {version} me null"));
    assert_error(&ask(db, admin, &mutation("a", "y")).await, "UNIQUE_VIOLATION", "");
    assert_eq!(
        assert_error(&ask(db, admin, &mutation("b", "x")).await, "PRECONDITION_FAILED", "")["currentVersion"],
        version
    );
    let all = format!(r#"{{ {VALUE} tasks {{ totalCount }} kvs(bucket: "locks") {{ entries {{ key }} hasMore }} }}"#);
    assert_eq!(values(&ask(db, admin, &all).await), "2 1 x false");
    let old = format!(r#"query @asOf(version: "{version}") {{ {VALUE} }}"#);
    assert_error(&ask(db, admin, &old).await, "BAD_USER_INPUT", "no history");
}

#[tokio::test]
async fn live_queries_follow_a_key_and_a_prefix() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    let mut one = subscribe(db, VALUE, "null").await;
    let mut all = subscribe(db, r#"kvs(bucket: "b", prefix: "k") { entries { key } }"#, "").await;
    Bucket::new(db, Session::admin(), "b").write("k", put("[1,\r\n2]")).await.unwrap();
    assert_eq!(all.next().await, "k");
    assert!(one.subscription.next().await.unwrap().body.starts_with(br#"{"data":{"kv":{"value":[1,2]}}"#));
    write(db, r#"deleteKv(bucket: "b", key: "k")"#).await;
    assert_eq!([one.next().await, all.next().await], ["null", ""]);
}
