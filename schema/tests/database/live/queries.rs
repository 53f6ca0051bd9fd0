//! Live queries: what wakes them, what they send, and what they share.

use super::fixture::*;
use crate::background::{WATCHES_OF_A_NODE, await_watches};
use vivarium_storage::runtime;

pub const NAMES: &str = "tasks(orderBy: [{ name: ASC }]) { nodes { name } }";
pub const RANK: &str = r#"task(by: { name: "a" }) { rank }"#;

#[tokio::test]
async fn a_result_follows_records_relations_and_counts() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    let mut count = subscribe(db, "tasks { totalCount }", "0").await;
    let mut list = subscribe(db, "tasks(where: { rank: { gt: 1 } }) { nodes { name project { name } } }", "").await;
    let created = create(db, "Task", "a", r#"rank: 2, project: { create: { name: "p" } }"#).await;
    assert_eq!([list.next().await, count.next().await], ["a p", "1"]);
    assert_eq!(list.version, created);
    update(db, "Project", "p", r#"name: "q""#).await;
    assert_eq!(list.next().await, "a q");
    update(db, "Task", "a", "rank: 1").await;
    assert_eq!(list.next().await, "");
    delete(db, "Task", "a").await;
    assert_eq!(count.next().await, "0");
}

#[tokio::test]
async fn other_writes_cost_no_evaluation_and_an_equal_result_is_not_sent() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    create(db, "Task", "a", "rank: 1").await;
    let mut rank = subscribe(db, RANK, "1").await;
    let mut projects = subscribe(db, "projects { totalCount }", "0").await;
    rank.poll_idle().await;
    create(db, "Task", "b", "").await;
    create(db, "Project", "p", "").await;
    assert_eq!(projects.next().await, "1");
    assert_eq!(db.live_metrics().evaluations, 3);
    update(db, "Task", "a", r#"project: { connect: { name: "p" } }"#).await;
    until("it is evaluated", || async { db.live_metrics().evaluations == 4 }).await;
    rank.poll_idle().await;
    update(db, "Task", "a", "rank: 2").await;
    assert_eq!(rank.next().await, "2");
}

#[tokio::test]
async fn only_the_fields_that_a_query_can_read_wake_it() {
    let schema = r#"
        type Task @collection @access(to: [READ], role: "reader", where: { isOpen: { eq: true } }) {
          id: ID! name: String! @unique isOpen: Boolean seenAt: Int note: String size: Int mass: Int rank: Int
          twice: Int @computed(expr: "size * 2") project: Project @relation(inverse: "tasks")
        }
        type Project @collection {
          id: ID! name: String! @unique tasks: [Task!]! @relation(inverse: "project")
          load: Int @computed(expr: "max(tasks.mass)")
        }"#;
    let Host { main: db, .. } = &Host::open(schema).await;
    create(db, "Task", "a", r#"isOpen: true, size: 1, mass: 1, rank: 0, project: { create: { name: "p" } }"#).await;
    let mut task = subscribe_as(db, &role("reader"), "tasks { nodes { note twice } }", "null 2").await;
    let mut load = subscribe(db, "projects { nodes { load } }", "1").await;
    let query = "subscription ($where: TaskWhere) { tasks(where: $where) { totalCount } }";
    let ranked = request(query, serde_json::json!({ "where": { "rank": { "eq": 1 } } }));
    let subscription = db.subscribe(ranked, &Session::admin()).await.ok().unwrap();
    let mut ranked = Subscriber { subscription, version: Version(0) };
    assert_eq!(ranked.next().await, "0");

    let evaluations = db.live_metrics().evaluations;
    update(db, "Task", "a", "seenAt: 1").await;
    update(db, "Task", "a", "rank: 1").await;
    assert_eq!(ranked.next().await, "1");
    update(db, "Task", "a", r#"note: "n""#).await;
    assert_eq!(task.next().await, "n 2");
    assert_eq!(db.live_metrics().evaluations, evaluations + 2);
    update(db, "Task", "a", "isOpen: false").await;
    assert_eq!(task.next().await, "");
    update(db, "Task", "a", "isOpen: true").await;
    assert_eq!(task.next().await, "n 2");
    update(db, "Task", "a", "size: 2").await;
    assert_eq!(task.next().await, "n 4");
    update(db, "Task", "a", "mass: null").await;
    assert_eq!(load.next().await, "null");

    let written = update(db, "Task", "a", "seenAt: 2").await;
    let mut version = subscribe(db, "tasks { nodes { _meta { version } } }", &written.to_string()).await;
    let written = update(db, "Task", "a", "seenAt: 3").await;
    assert_eq!(version.next().await, written.to_string());
}

#[tokio::test]
async fn a_field_that_the_document_spells_with_an_escape_wakes_its_query() {
    let Host { main: db, .. } =
        &Host::open("type Item @collection { id: ID! name: String! @unique text: String @search sold: Int }").await;
    create(db, "Item", "a", r#"text: "fern", sold: 2"#).await;
    create(db, "Item", "b", r#"text: "fern", sold: 1"#).await;
    let items = r#"items(search: { text: "fern", boost: [{ field: "\u0073old", pivot: 5 }] }) { nodes { name } }"#;
    let mut items = subscribe(db, items, "a b").await;
    update(db, "Item", "b", "sold: 9").await;
    assert_eq!(items.next().await, "b a");
}

#[tokio::test]
async fn equal_subscribers_share_one_evaluation_and_leave_nothing_behind() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    let mut all = Vec::new();
    for _ in 0..50 {
        all.push(subscribe(db, NAMES, "").await);
    }
    create(db, "Task", "a", "").await;
    for each in &mut all {
        assert_eq!(each.next().await, "a");
        each.poll_idle().await;
    }
    let metrics = db.live_metrics();
    assert_eq!([metrics.live_queries, metrics.sources, metrics.evaluations, metrics.messages], [50, 1, 2, 100]);
    await_watches(db, WATCHES_OF_A_NODE + 51).await;
    drop(all);
    await_watches(db, WATCHES_OF_A_NODE).await;
    until("all is released", || async { db.live_metrics().memory_bytes == 0 }).await;
    assert_eq!([db.live_metrics().live_queries, db.live_metrics().sources], [0, 0]);
}

#[tokio::test]
async fn a_new_subscriber_sees_the_newest_state_and_its_reversal() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    create(db, "Task", "a", "rank: 0").await;
    let _first = subscribe(db, RANK, "0").await;
    // The source is pausing in most rounds, and never sees the 1.
    for _ in 0..5 {
        update(db, "Task", "a", "rank: 1").await;
        let mut late = subscribe(db, RANK, "1").await;
        update(db, "Task", "a", "rank: 0").await;
        assert_eq!(late.next().await, "0");
    }
}

#[tokio::test]
async fn a_burst_is_throttled_and_a_slow_subscriber_skips_to_its_end() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    create(db, "Task", "a", "rank: 0").await;
    let began = runtime::now();
    let (mut fast, mut slow) = (subscribe(db, RANK, "0").await, subscribe(db, RANK, "0").await);
    for rank in 1..=50 {
        update(db, "Task", "a", &format!("rank: {rank}")).await;
    }
    while fast.next().await != "50" {}
    assert_eq!(slow.next().await, "50");
    assert!(u128::from(db.live_metrics().evaluations) <= 2 + began.elapsed().as_millis() / 10);
}

#[tokio::test]
async fn it_goes_on_under_a_new_schema_until_that_refuses_it() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    create(db, "Task", "a", "rank: 1").await;
    let mut rank = subscribe(db, RANK, "1").await;
    apply(db, &TASKS.replace("rank: Int", "rank: String")).await;
    update(db, "Task", "a", r#"rank: "top""#).await;
    assert_eq!(rank.next().await, "top");
    apply(db, &TASKS.replace("rank: Int @index", "")).await;
    for _ in 0..2 {
        assert_eq!(rank.end().await, (EndReason::Failed, Code::GraphqlValidationFailed));
    }
    assert_eq!(db.live_metrics().live_queries, 0);
}

#[tokio::test]
async fn databases_share_no_result_and_a_drop_ends_their_subscriptions() {
    let host = Host::open(TASKS).await;
    let other = &host.create("other", TASKS).await;
    create(other, "Task", "a", "").await;
    let mut main = subscribe(&host.main, NAMES, "").await;
    let mut dropped = [subscribe(other, NAMES, "a").await, subscribe(other, "taskChanges { id }", "").await];
    assert_eq!([host.main.live_metrics().sources, host.main.live_metrics().change_streams], [2, 1]);
    dropped[0].poll_idle().await;
    host.databases.drop_database(&Session::admin(), "other").await.unwrap();
    for each in &mut dropped {
        assert_eq!(each.end().await, (EndReason::Failed, Code::NotFound));
    }
    main.poll_idle().await;
    host.node().close().await.unwrap();
    assert_eq!(main.end().await, (EndReason::Stopped, Code::Unavailable));
}

#[tokio::test]
async fn subscriptions_and_other_operations_have_their_own_entry_points() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let document = format!("query subscription {{ {NAMES} }} subscription Live {{ {NAMES} }}");
    let named = |name: &str| Request {
        operation_name: Some(name.to_owned()),
        read_only: true,
        ..request(&document, Json::Null)
    };
    assert!(named("Live").is_subscription() && subscription(NAMES).is_subscription());
    assert!(!named("subscription").is_subscription());
    assert!(db.subscribe(named("Live"), admin).await.is_ok_and(|live| !live.is_change_stream()));
    assert_eq!(db.execute(named("Live").into(), admin).await.refused, Some(Code::OperationNotAllowed));
    assert_eq!(
        db.subscribe(named("subscription"), admin).await.err().unwrap().refused,
        Some(Code::OperationNotAllowed)
    );
}
