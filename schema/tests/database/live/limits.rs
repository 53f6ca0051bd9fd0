//! A subscription that exceeds a limit is refused or ended, and the others continue.

use super::fixture::*;
use super::queries::{NAMES, RANK};
use vivarium_schema::plan::Limits;
use vivarium_storage::fair_queue::Class;

const NOTES: &str = "tasks { nodes { note } }";

#[tokio::test]
async fn a_full_node_refuses_subscriptions_until_one_ends() {
    let limits = Limits { subscriptions_max: 2, live_queries_max: 1, ..Limits::default() };
    let (Server { database: db, .. }, admin) = (&Server::with(TASKS, limits).await, &Session::admin());
    let mut first = subscribe(db, NAMES, "").await;
    assert_error(&refusal(db, admin, RANK).await, "RATE_LIMITED", "limits.live_queries_max");
    let second = subscribe(db, NAMES, "").await;
    assert_error(&refusal(db, admin, NAMES).await, "RATE_LIMITED", "limits.subscriptions_max");
    assert_eq!(db.live_metrics().refused, 2);
    drop(second);
    apply(db, &TASKS.replace("note:", "size: Int note:")).await;
    create(db, "Task", "a", "").await;
    assert_eq!(first.next().await, "a");
    drop(first);
    subscribe(db, RANK, "null").await;
}

#[tokio::test]
async fn a_result_that_outgrows_a_limit_ends_its_subscription() {
    let cases = [
        (Limits { live_answer_bytes_max: 9_000, ..Limits::default() }, EndReason::Failed, "live_answer_bytes_max"),
        (
            Limits { subscription_memory_bytes_max: 90_000, ..Limits::default() },
            EndReason::Unavailable,
            "memory_bytes_max",
        ),
        (Limits { subscription_cost_max: 1, ..Limits::default() }, EndReason::Failed, "subscription_cost_max"),
    ];
    for (limits, reason, setting) in cases {
        let Server { database: db, .. } = &Server::with(TASKS, limits).await;
        let (mut large, mut small) = (subscribe(db, NOTES, "").await, subscribe(db, RANK, "null").await);
        let note = "x".repeat(100_000);
        write(db, &format!(r#"createTasks(data: [{{ name: "a", rank: 1, note: "{note}" }}, {{ name: "b" }}])"#)).await;
        assert_eq!(large.end().await.0, reason);
        assert_eq!(small.next().await, "1");
        assert!(refusal(db, &Session::admin(), NOTES).await.to_string().contains(setting));
    }
}

#[tokio::test]
async fn connections_beyond_their_own_memory_count_in_the_budget_of_the_node() {
    let limits =
        Limits { subscription_memory_bytes_max: 4 << 20, subscription_own_bytes: 1 << 20, ..Limits::default() };
    let Server { database: db, .. } = &Server::with(TASKS, limits).await;
    let connect = |class, bytes| db.connect_session(&Session::admin(), class, bytes);
    let before = db.memory().bytes();
    let visitor = connect(Class::Public, 512 << 10).unwrap();
    assert!(connect(Class::Public, 512 << 10).is_err(), "visitors borrow nothing");
    assert_eq!(db.memory().bytes(), before);
    let user = connect(Class::Client, 3 << 20).unwrap();
    assert_eq!(db.memory().bytes() - before, db.live_metrics().memory_bytes as usize - (1 << 20));
    assert!(connect(Class::Client, 256 << 10).is_err(), "the rest is for those who are connected");
    drop((visitor, user));
    assert_eq!(db.memory().bytes(), before);
}

#[tokio::test]
async fn a_commit_that_fits_no_message_is_named() {
    let Server { database: db, .. } =
        &Server::with(TASKS, Limits { answer_bytes_max: 1_000, ..Limits::default() }).await;
    let start = create(db, "Project", "p", "").await;
    create(db, "Task", "a", r#"note: "small""#).await;
    let large = create(db, "Task", "b", &format!("note: {:?}", "x".repeat(2_000))).await;
    let mut stream = subscribe(db, &format!(r#"taskChanges(after: "{start}") {{ task {{ note }} }}"#), "small").await;
    let end = json(&stream.subscription.next().await.unwrap_err().response);
    assert_eq!(assert_error(&end, "QUERY_TOO_COMPLEX", "answer_bytes_max")["version"], large.to_string());
}

#[tokio::test]
async fn a_live_query_counts_the_rules_that_it_keeps() {
    let Host { main: db, .. } = &Host::open(&FILES.replace("@index", "")).await;
    let caller = user(db, "ann", &"x".repeat(50_000)).await;
    let _subscriber = subscribe_as(db, &caller, "files { totalCount }", "0").await;
    assert!(db.live_metrics().memory_bytes > 100_000, "the value, and the rule that compares it");
}
