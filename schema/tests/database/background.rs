//! Background tasks wait for commits while they have nothing to do, and their failures are counted.

use crate::functions::fixture::{self as functions, await_logged, result};
use crate::live::fixture::*;
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency};
use vivarium_storage::runtime::now;
use vivarium_storage::{Key, MetaKind, Space};

/// The tasks of a database without a module that wait for a commit: schema changes, expiry, jobs and the link sweep.
const WATCHES_OF_A_DATABASE: usize = 4;
/// Those of `main`, the purge of dropped databases, and the copies.
pub const WATCHES_OF_A_NODE: usize = WATCHES_OF_A_DATABASE + 2;

const CARTS: &str = r#"type Cart @collection @ttl(field: "ends") { id: ID! name: String! @unique ends: DateTime }"#;
const LONG_AGO: &str = r#"ends: "2001-01-01T00:00:00Z""#;

pub async fn await_watches(database: &Database, count: usize) {
    until("the background tasks are idle", async || database.node().watches() == count).await;
}

fn failures(database: &Database) -> Vec<(&'static str, u64)> {
    database.background_failures().filter(|(_, count)| *count > 0).collect()
}

/// Replaces the cell that says whether the queue of jobs runs.
async fn write_control(database: &Database, value: Option<&[u8]>) {
    let deadline = now() + Duration::from_secs(30);
    let key = Key::from([&[MetaKind::Job as u8][..], &database.id().0.to_be_bytes(), &[0]].concat());
    let mut transaction = database.node().begin(Consistency::Strong, deadline).await.unwrap();
    match value {
        Some(value) => transaction.put(Space::Meta, key, value.to_vec()),
        None => transaction.delete(Space::Meta, key),
    }
    transaction.commit(CommitOptions::default(), deadline).await.unwrap();
}

#[tokio::test]
async fn the_tasks_of_a_database_end_with_it() {
    let host = Host::open(CARTS).await;
    drop(host.create("other", CARTS).await);
    crate::idle::close(&host.databases).await;
    // The watch of its agenda.
    await_watches(&host.main, WATCHES_OF_A_NODE + 1).await;
    drop(host.databases.get("other").await.unwrap());
    await_watches(&host.main, WATCHES_OF_A_NODE + 1 + WATCHES_OF_A_DATABASE).await;
    host.databases.drop_database(&Session::admin(), "other").await.unwrap();
    await_watches(&host.main, WATCHES_OF_A_NODE).await;
    assert_eq!(failures(&host.main), []);
}

#[tokio::test]
async fn idle_expiry_wakes_for_a_record_that_has_expired_already() {
    let Host { main: db, .. } = &Host::open(CARTS).await;
    await_watches(db, WATCHES_OF_A_NODE).await;
    create(db, "Cart", "a", LONG_AGO).await;
    until("it is deleted", async || db.expiry_status().await.unwrap().deleted == 1).await;
}

#[tokio::test]
async fn idle_expiry_wakes_for_a_new_ttl() {
    let Host { main: db, .. } = &Host::open(&CARTS.replace(r#"@ttl(field: "ends")"#, "")).await;
    create(db, "Cart", "a", LONG_AGO).await;
    await_watches(db, WATCHES_OF_A_NODE).await;
    apply(db, CARTS).await;
    until("it is deleted", async || db.expiry_status().await.unwrap().deleted == 1).await;
}

#[tokio::test]
async fn idle_expiry_wakes_for_a_key_value_entry() {
    let host = Host::open(CARTS).await;
    let db = &host.main;
    await_watches(db, WATCHES_OF_A_NODE).await;
    write(db, r#"putKv(bucket: "b", key: "k", value: 1, ttl: "PT10M")"#).await;
    host.travel_to(Duration::from_secs(601));
    until("it is deleted", async || db.expiry_status().await.unwrap().deleted == 1).await;
}

#[test]
fn an_idle_lane_wakes_for_a_job_that_is_due_later() {
    functions::run(async {
        let host = functions::open().await;
        let db = &host.main;
        until("the lanes wait", async || db.node().watches() > WATCHES_OF_A_NODE).await;
        result(db, "tx.later('record', 'late', 'PT30M')").await;
        host.travel_to(Duration::from_secs(1_801));
        assert_eq!(await_logged(db, 1).await, ["late"]);
    });
}

#[tokio::test]
async fn a_failing_task_is_counted_until_it_recovers() {
    let Host { main: db, .. } = &Host::open(CARTS).await;
    await_watches(db, WATCHES_OF_A_NODE).await;
    write_control(db, Some(b"damaged")).await;
    until("it has failed twice", async || matches!(failures(db)[..], [("jobs", 2..)])).await;
    assert_eq!(db.node().watches(), WATCHES_OF_A_NODE - 1);
    write_control(db, None).await;
    await_watches(db, WATCHES_OF_A_NODE).await;
}
