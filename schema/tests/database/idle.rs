//! Databases close while they are idle, and their work still happens. No test opens one while it waits for that work.

use crate::auth::fixture::{DAY, Host, NOTES, ask, code, commits, mutate, run, soon, until};
use crate::functions::fixture::{self as functions, MODULE, SCHEMA, result, start_jobs};
use crate::schema_change::cluster::Cluster;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use vivarium_consensus::{Consistency, TombstoneId, tombstones};
use vivarium_schema::database::{Pause, Quotas};
use vivarium_schema::{Code, Database, DatabaseSelection, DatabaseStatus, Databases, Session};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{DatabaseId, DocumentId, IndexId, MetaKind, Space};

const HOUR: Duration = Duration::from_secs(3_600);
const CARTS: &str = r#"type Cart @collection @ttl(field: "ends") { id: ID! ends: DateTime n: Int! @autoIncrement }"#;
/// The id of the first database after `main`.
const SHOP: [u8; 4] = [0, 0, 0, 2];

pub async fn close(databases: &Databases) {
    let is_closed = async || databases.close_unused().await.is_ok() && databases.opened().len() == 1;
    until("only main is open", is_closed).await;
}

async fn shop(databases: &Databases) -> Database {
    databases.get("shop").await.unwrap().unwrap()
}

async fn status(databases: &Databases) -> DatabaseStatus {
    databases.statuses().await.pop().unwrap()
}

async fn await_jobs(databases: &Databases, count: u64) {
    until("the jobs are done", async || status(databases).await.counters().jobs_done.load(Relaxed) == count).await;
}

async fn create_with_module(databases: &Databases, addition: &str) {
    databases.create(&Session::admin(), "shop", Quotas::default()).await.unwrap();
    functions::apply(&shop(databases).await, &format!("{SCHEMA} {addition}"), Some(MODULE)).await.unwrap();
}

/// Shares only the store with the host, as another node does.
fn elsewhere(host: &Host) -> Databases {
    Databases::new(host.node().clone(), Default::default())
}

fn metadata(host: &Host, kind: MetaKind) -> Vec<Vec<u8>> {
    host.cells(Space::Meta, &[&[kind as u8][..], &SHOP].concat()).into_iter().map(|(_, value)| value).collect()
}

#[test]
fn a_database_stays_open_while_it_is_held_and_goes_on_with_its_numbers() {
    run(async {
        let host = Host::open(NOTES).await;
        let held = host.create("shop", CARTS).await;
        mutate(&held, "createCart(data: {})").await;
        host.databases.close_unused().await.unwrap();
        assert_eq!(host.databases.opened().len(), 2);
        drop(held);
        close(&host.databases).await;
        let created = ask(&shop(&host.databases).await, "mutation { createCart(data: {}) { cart { n } } }").await;
        assert_eq!(created["data"]["createCart"]["cart"]["n"], 2);
    });
}

#[test]
fn a_job_opens_its_database_and_a_paused_one_does_not() {
    run(async {
        let (host, admin) = (Host::open(NOTES).await, Session::admin());
        let databases = &host.databases;
        start_jobs(&host.main);
        create_with_module(databases, "").await;
        result(&shop(databases).await, "tx.later('record', 'a', 'PT10M'); tx.later('record', 'b', 'PT20M')").await;
        close(databases).await;
        assert_eq!(status(databases).await.jobs.unwrap().waiting, 2);
        host.travel_to(HOUR / 4);
        await_jobs(databases, 1).await;
        shop(databases).await.pause_jobs(&admin).await.unwrap();
        host.travel_to(HOUR / 2);
        close(databases).await;
        let jobs = status(databases).await.jobs.unwrap();
        assert!(jobs.waiting == 1 && jobs.pause == Some(Pause::ByAdmin) && jobs.lag >= HOUR / 6, "{jobs:?}");
        shop(&elsewhere(&host)).await.resume_jobs(&admin).await.unwrap();
        await_jobs(databases, 2).await;
    });
}

#[test]
fn a_job_moves_with_a_clock_that_is_set_back() {
    run(async {
        let host = Host::open(NOTES).await;
        start_jobs(&host.main);
        host.travel_to(HOUR / 2);
        create_with_module(&host.databases, "").await;
        result(&shop(&host.databases).await, "tx.later('record', 'a', 'PT5M')").await;
        close(&host.databases).await;
        let before = host.cells(Space::Meta, &[MetaKind::Job as u8]);
        host.travel_to(Duration::ZERO);
        until("it is moved", async || host.cells(Space::Meta, &[MetaKind::Job as u8]) != before).await;
        host.travel_to(HOUR / 10);
        await_jobs(&host.databases, 1).await;
    });
}

#[test]
fn days_of_being_closed_are_no_jump_of_the_clock() {
    run(async {
        let host = Host::open(NOTES).await;
        mutate(&host.create("shop", NOTES).await, r#"putKv(bucket: "b", key: "k", value: 1, ttl: "P2D")"#).await;
        close(&host.databases).await;
        for hours in [20, 40] {
            let before = metadata(&host, MetaKind::Expiry);
            host.travel_to(hours * HOUR);
            until("its time is renewed", async || metadata(&host, MetaKind::Expiry) != before).await;
            assert_eq!(host.databases.opened().len(), 1);
        }
        host.travel_to(49 * HOUR);
        until("it is deleted", async || host.cells(Space::KeyValue, &SHOP).is_empty()).await;
    });
}

#[test]
fn a_database_that_waits_for_its_clock_is_closed_and_reports_its_lag() {
    run(async {
        let host = Host::open(NOTES).await;
        mutate(&host.create("shop", NOTES).await, r#"putKv(bucket: "b", key: "k", value: 1, ttl: "P1D")"#).await;
        close(&host.databases).await;
        host.travel_to(3 * DAY);
        until("a horizon hides it", async || metadata(&host, MetaKind::Expiry).len() > 1).await;
        close(&host.databases).await;
        assert!(host.databases.expiry_lag() >= 2 * DAY && !host.cells(Space::KeyValue, &SHOP).is_empty());
    });
}

#[test]
fn a_job_from_after_a_jump_of_the_clock_opens_its_database() {
    run(async {
        let host = Host::open(NOTES).await;
        start_jobs(&host.main);
        create_with_module(&host.databases, "").await;
        result(&shop(&host.databases).await, "tx.later('record', 'old', 'PT1H')").await;
        shop(&host.databases).await.expire().await.unwrap();
        host.travel_to(3 * DAY);
        shop(&host.databases).await.expire().await.unwrap();
        result(&shop(&host.databases).await, "tx.later('record', 'new', 'PT10M')").await;
        close(&host.databases).await;
        host.travel_to(3 * DAY + HOUR / 4);
        await_jobs(&host.databases, 1).await;
        assert_eq!(shop(&host.databases).await.job_status().await.unwrap().waiting, 1);
    });
}

#[test]
fn the_writes_of_another_node_open_a_database_for_their_work() {
    run(async {
        let mut all = cluster().await;
        let (leader, follower) = (all.1.remove(0), all.1.remove(0));
        create_with_module(&follower, CARTS).await;
        let there = shop(&follower).await;
        drop(shop(&leader).await);
        close(&leader).await;
        mutate(&there, r#"createCart(data: { ends: "2001-01-01T00:00:00Z" })"#).await;
        until("it is deleted", async || {
            ask(&there, "{ carts { totalCount } }").await["data"]["carts"]["totalCount"] == 0
        })
        .await;
        close(&leader).await;
        result(&there, "tx.later('record', 'a')").await;
        await_jobs(&leader, 1).await;
    });
}

/// Three nodes that run jobs, the leader first.
async fn cluster() -> (Cluster, Vec<Databases>) {
    let (cluster, mut all) = (Cluster::of(3).await, Vec::new());
    for database in cluster.nodes.values() {
        let databases = Databases::new(database.node().clone(), Default::default());
        start_jobs(&databases.open_main().await.unwrap());
        all.push(databases);
    }
    all.swap(0, cluster.leader().await as usize - 1);
    (cluster, all)
}

#[test]
fn a_new_leader_runs_the_schedule_of_a_database_that_it_never_had_open() {
    run(async {
        let (_cluster, all) = cluster().await;
        create_with_module(&all[0], r#"extend schema @schedule(run: "record", every: "PT10M")"#).await;
        all[0].main().node().transfer_leadership(Some(all[1].main().node().status().node), soon()).await.unwrap();
        all.iter().for_each(|databases| databases.main().node().runtime().skew(600_000_000));
        until("it has run", async || status(&all[1]).await.counters().jobs_done.load(Relaxed) > 0).await;
    });
}

#[test]
fn a_start_finds_an_interrupted_schema_change() {
    run(async {
        let host = Host::open(NOTES).await;
        let database = host.create("shop", NOTES).await;
        mutate(&database, &format!("createNotes(data: [{}])", "{} ".repeat(900))).await;
        let indexed = NOTES.replace("String", "String @index");
        let mut change = std::pin::pin!(database.apply_schema(&indexed, Default::default()));
        std::future::poll_fn(|context| match metadata(&host, MetaKind::PendingChange).is_empty() {
            true => change.as_mut().poll(context).map(|_| panic!("it has ended before it was interrupted")),
            false => std::task::Poll::Ready(()),
        })
        .await;
        let started = host.restored(None).await;
        assert_eq!(metadata(&started, MetaKind::PendingChange).len(), 1);
        until("it is finished", async || metadata(&started, MetaKind::PendingChange).is_empty()).await;
        assert_eq!(started.cells(Space::Index, &SHOP).len(), 900);
    });
}

#[test]
fn a_closed_database_has_its_dead_links_swept() {
    run(async {
        let host = Host::open(NOTES).await;
        let database = host.create("shop", NOTES).await.id();
        close(&host.databases).await;
        let mut transaction = host.node().begin(Consistency::Strong, soon()).await.unwrap();
        let (links, inverse_links, record) = (IndexId(8), IndexId(9), DocumentId([7; 16]));
        transaction.unlink(&TombstoneId { database, links, inverse_links, record }).unwrap();
        assert!(commits(transaction).await);
        let is_swept = || host.cells(Space::Index, &tombstones(database).start).is_empty();
        until("it was opened and swept", async || host.databases.opened().len() == 2 && is_swept()).await;
    });
}

#[test]
fn a_quota_follows_the_writes_of_other_nodes_and_holds_when_its_database_opens() {
    run(async {
        let host = Host::open(NOTES).await;
        drop(host.create("shop", NOTES).await);
        let quotas = Quotas { bytes: Some(1_000_000), ..Quotas::default() };
        host.databases.set_quotas(&Session::admin(), "shop", |_| quotas).await.unwrap();
        let is_full = async || {
            close(&host.databases).await;
            let response = ask(&shop(&host.databases).await, "mutation { createNote(data: {}) { __typename } }").await;
            response["errors"][0]["extensions"]["quota"] == "bytes"
        };
        let there = shop(&elsewhere(&host)).await;
        for _ in 0..20 {
            mutate(&there, &format!(r#"createNote(data: {{ text: "{}" }})"#, "x".repeat(50_000))).await;
        }
        until("it is full", is_full).await;
        mutate(&there, r#"deleteNotes(where: { text: { startsWith: "x" } })"#).await;
        until("it has room", async || !is_full().await).await;
    });
}

#[test]
fn a_node_follows_the_registry_however_far_it_is_behind() {
    run(async {
        let (host, admin) = (Host::open(NOTES).await, Session::admin());
        let other = elsewhere(&host);
        let create = async |name: &str| host.databases.create(&admin, name, Quotas::default()).await.unwrap();
        let agrees = async || assert_eq!(other.list_local().unwrap(), other.list(&admin).await.unwrap());
        for (round, count) in [1, 5, 40].into_iter().enumerate() {
            for number in 0..count {
                create(&format!("d{round}-{number}")).await;
            }
            host.databases.drop_database(&admin, &format!("d{round}-0")).await.unwrap();
            agrees().await;
        }
        // The end of a purge as an earlier release writes it, without the journal.
        let mut transaction = host.node().begin(Consistency::Strong, soon()).await.unwrap();
        transaction.delete(Space::Meta, [&[MetaKind::Registry as u8][..], &SHOP].concat().into());
        transaction.put(Space::Meta, catalog_key(DatabaseId((1 << 31) + 1)), Vec::new());
        assert!(commits(transaction).await);
        create("last").await;
        agrees().await;

        let some = DatabaseSelection { matching: "d1-*", is_live: Some(true), after: None, first: 2 };
        let first = other.page(&admin, some).await.unwrap();
        let second = other.page(&admin, DatabaseSelection { after: first.next.as_deref(), ..some }).await.unwrap();
        let names = Vec::from_iter(first.databases.iter().chain(&second.databases).map(|info| info.name.as_str()));
        assert_eq!((names.join(" ").as_str(), second.total, &second.next), ("d1-1 d1-2 d1-3 d1-4", 4, &None));
        for bad in [DatabaseSelection { matching: "d?", ..some }, DatabaseSelection { after: Some("x"), ..some }] {
            assert_eq!(code(other.page(&admin, bad).await), Code::BadUserInput);
        }
    });
}
