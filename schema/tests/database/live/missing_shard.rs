//! A missing shard harms only its own data: expiry goes on, and only the subscriptions that read it end.

use super::fixture::*;
use crate::schema_change::cluster::{Cluster, soon};
use std::time::Duration;
use vivarium_consensus::shards::Replicas;
use vivarium_schema::GlobalId;
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::{Space, runtime};

const SCHEMA: &str = r#"type Lease @collection @ttl(field: "ends") { id: ID! name: String rank: Int ends: DateTime }"#;

/// A cluster with one replica of each shard, its first node, and the shards of that.
async fn spread() -> (Cluster, Database, ShardSet) {
    let cluster = Cluster::of(3).await;
    let db = cluster.nodes[&1].clone();
    apply(&db, SCHEMA).await;
    db.node().set_replicas(Replicas::One, soon()).await.unwrap();
    let is_spread = || db.node().shard_report().unwrap().served.len() < Shard::COUNT / 2;
    let is_settled = || async { is_spread() && db.node().shard_status().await.is_ok_and(|it| it.is_settled) };
    until("the shards are at rest", is_settled).await;
    let served = db.node().shard_report().unwrap().served;
    (cluster, db, served)
}

fn lag(cluster: &Cluster) -> Duration {
    cluster.nodes.values().map(Database::expiry_lag).max().unwrap()
}

/// Creates leases until one is in these shards, and returns the argument that selects it.
async fn lease_in(db: &Database, shards: ShardSet) -> String {
    loop {
        let id =
            values(&ask(db, &Session::admin(), "mutation { createLease(data: { rank: 0 }) { lease { id } } }").await);
        if shards.contains(Shard::of_record(GlobalId::parse(&id).unwrap().document)) {
            return format!("by: {{ id: {id:?} }}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expiry_and_the_subscriptions_of_other_shards_go_on() {
    let (mut cluster, db, served) = spread().await;
    let (db, admin) = (&db, &Session::admin());
    let (kept, expiring) = (lease_in(db, served).await, lease_in(db, served).await);
    let shard_of = |key: &str| Shard::of_key(Space::KeyValue, format!("\0\0\0\x01locks\0{key}").as_bytes()).unwrap();
    let lock = (0..100).map(|key| key.to_string()).find(|key| served.contains(shard_of(key))).unwrap();
    let take = format!(r#"putKv(bucket: "locks", key: "{lock}", value: 1, ifAbsent: true, ttl: "PT1S")"#);
    // No cache serves this scan. A sum would go on from columns.
    let mut last = subscribe(db, "leases(last: 1) { nodes { rank } }", "0").await;
    let mut stream = subscribe(db, "leaseChanges { kind }", "").await;
    let mut rank = subscribe(db, &format!("lease({kept}) {{ rank }}"), "0").await;

    let other = if cluster.leader().await == 2 { 3 } else { 2 };
    cluster.nodes.remove(&other).unwrap().node().close().await.unwrap();
    let began = runtime::now();
    write(db, &format!(r#"updateLease({expiring}, data: {{ ends: "2001-01-01T00:00:00Z" }})"#)).await;
    write(db, &take).await;
    write(db, &format!("updateLease({kept}, data: {{ rank: 1 }})")).await;
    assert_eq!(rank.next().await, "1");
    let expiry = async {
        let both = format!(r#"{{ lease({expiring}) {{ rank }} kv(bucket: "locks", key: "{lock}") {{ value }} }}"#);
        while values(&ask(db, admin, &both).await) != "null null" {
            assert!(runtime::now() < began + Duration::from_secs(30), "expired data is served");
            runtime::sleep(Duration::from_millis(200)).await;
        }
        write(db, &take).await;
    };
    let (last, stream, ()) = tokio::join!(last.end(), stream.end(), expiry);
    assert_eq!([last, stream], [(EndReason::Unavailable, Code::Unavailable); 2]);
    until("the lag shows", || async { lag(&cluster) >= Duration::from_secs(5) }).await;
    write(db, &format!("updateLease({kept}, data: {{ rank: 2 }})")).await;
    assert_eq!(rank.next().await, "2");

    cluster.restart(other).await;
    let is_swept = || async { db.expiry_status().await.is_ok_and(|it| !it.has_backlog) };
    until("the expired data is deleted", is_swept).await;
    assert_eq!(values(&ask(db, admin, &format!("{{ lease({expiring}) {{ rank }} }}")).await), "null");
    until("the lag is gone", || async { lag(&cluster) < Duration::from_secs(1) }).await;
}
