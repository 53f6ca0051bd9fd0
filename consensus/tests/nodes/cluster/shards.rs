//! More nodes than replicas: the guards for the last copy of a shard, and two-phase commits.

use super::fixture::{Cluster, read, soon, until, write};
use std::time::Duration;
use vivarium_consensus::shards::Replicas;
use vivarium_consensus::{CommitOptions, Consistency, Error, LogHolder, Moves, Node, recover};
use vivarium_storage::engine::{Scan, Shard, ShardSet};
use vivarium_storage::runtime::timeout;
use vivarium_storage::{Key, KeyRange, Space};

/// Small, so that the log is purged early.
const SEGMENT_BYTES: u64 = 64 << 10;
/// Twice as long as a node waits for a silent replica before it answers a request for a snapshot.
const SNAPSHOT_ANSWER_TIME: Duration = Duration::from_secs(3);
const KEYS: usize = 100;
const HOLDER: LogHolder = LogHolder { database: None, id: 1 };

pub async fn spread(nodes: u64, replicas: Replicas) -> Cluster {
    let mut cluster = Cluster::of_one(SEGMENT_BYTES).await;
    for _ in 1..nodes {
        cluster.grow().await;
    }
    put_pairs(&cluster.nodes[&1], "first").await;
    cluster.nodes[&1].set_replicas(replicas, soon()).await.unwrap();
    settle(&cluster).await;
    cluster
}

async fn settle(cluster: &Cluster) {
    let node = cluster.nodes.values().next().unwrap();
    let is_settled = || async {
        let status = node.shard_status().await;
        status.is_ok_and(|it| it.is_settled && it.under_replicated.is_empty() && it.nodes.len() == cluster.nodes.len())
    };
    until("the shards are at rest", is_settled).await;
}

fn pair_key(nth: usize) -> Key {
    format!("\0\0\0\x01pair {nth:03}").into_bytes().into()
}

async fn put_pairs(node: &Node, value: &str) {
    loop {
        let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
        (0..KEYS).for_each(|nth| transaction.put(Space::KeyValue, pair_key(nth), value.into()));
        match transaction.commit(CommitOptions::default(), soon()).await {
            Err(Error::Conflict) => {}
            committed => return committed.map(drop).unwrap(),
        }
    }
}

async fn pairs(node: &Node) -> vivarium_consensus::Result<Vec<Vec<u8>>> {
    let mut transaction = node.begin(Consistency::Strong, soon()).await?;
    let scan = Scan { range: KeyRange::prefix(&[0, 0, 0, 1]), reverse: false, limit: usize::MAX };
    let rows = transaction.scan_many(Space::KeyValue, &[scan]).await?.concat();
    Ok(rows.into_iter().map(|(_, cell)| cell.value.to_vec()).collect())
}

async fn all_read(cluster: &Cluster, value: &str) {
    for node in cluster.nodes.values() {
        let has_all = || async { pairs(node).await.is_ok_and(|found| found == vec![value.as_bytes(); KEYS]) };
        until("a node reads every pair", has_all).await;
    }
}

fn held(node: &Node) -> ShardSet {
    node.store().unwrap().snapshot().holdings().held
}

/// Blind writes of many times the log's size, each small enough for one entry.
async fn outgrow_the_log(node: &Node) {
    for nth in 0..120 {
        write(node, &format!("key {nth}"), &"v".repeat(10_000)).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_copy_of_a_shard_survives_an_outage_and_cannot_be_removed() {
    let mut cluster = spread(3, Replicas::One).await;
    let down = cluster.follower().await;
    let (shards, leader) = (held(&cluster.nodes[&down]), cluster.nodes[&cluster.leader(None).await].clone());
    assert!((21..=22).contains(&shards.len()), "{shards}");
    cluster.close(down).await;
    let refusal = leader.remove_member(down, soon()).await.unwrap_err().to_string();
    assert!(refusal.starts_with(&format!("no node but node {down} is known to have {shards}")), "{refusal}");
    let refusal = recover(&cluster.options(down), true).await.unwrap_err().to_string();
    assert!(refusal.starts_with(&format!("only other nodes have {}", ShardSet::ALL - shards)), "{refusal}");
    assert_eq!(leader.shard_status().await.unwrap().unavailable, shards);
    assert!(matches!(pairs(&leader).await, Err(Error::ShardsUnavailable(missing)) if missing == shards));
    cluster.open(down).await;
    all_read(&cluster, "first").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_keeps_what_the_only_replica_of_a_shard_has_missed() {
    let mut cluster = spread(3, Replicas::One).await;
    let (down, leader) = (cluster.follower().await, cluster.nodes[&cluster.leader(None).await].clone());
    outgrow_the_log(&leader).await;
    until("the log is purged", || async { leader.status().log_bytes < 10 * SEGMENT_BYTES }).await;
    cluster.close(down).await;
    put_pairs(&leader, "second").await;
    let joiner = cluster.admit().await;
    cluster.open(joiner).await;
    outgrow_the_log(&leader).await;
    assert!(leader.status().log_bytes > 16 * SEGMENT_BYTES, "the floor holds the log");
    let installs =
        until("the joiner installs a snapshot", || async { cluster.nodes[&joiner].status().applied_index > 0 });
    assert!(timeout(SNAPSHOT_ANSWER_TIME, installs).await.is_err(), "no log begins after what a shard has applied");
    cluster.open(down).await;
    until("the log is purged again", || async { leader.status().log_bytes < 16 * SEGMENT_BYTES }).await;
    cluster.until_votes(joiner).await;
    all_read(&cluster, "second").await;
    assert!(read(&leader, "key 119").await.unwrap().is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_transaction_is_one_entry_while_a_shard_cannot_vote() {
    let mut cluster = spread(3, Replicas::One).await;
    let (down, leader) = (cluster.follower().await, cluster.nodes[&cluster.leader(None).await].clone());
    cluster.close(down).await;
    let (before, value) = (leader.store().unwrap().position(), "v".repeat(1_000));
    put_pairs(&leader, &value).await;
    let snapshot = leader.store().unwrap().snapshot();
    leader.read_log(&snapshot, HOLDER, before, |_, _| true).await.expect("the leader's log has all values").unwrap();
    cluster.open(down).await;
    all_read(&cluster, &value).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_decision_needs_an_unchanged_map_and_unexpired_parts() {
    let mut cluster = spread(2, Replicas::One).await;
    let (node, value) = (cluster.nodes[&1].clone(), "v".repeat(10_000));
    let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
    (0..KEYS).for_each(|nth| transaction.put(Space::KeyValue, pair_key(nth), value.clone().into()));
    node.set_moves(Moves::Paused, soon()).await.unwrap();
    assert!(matches!(transaction.commit(CommitOptions::default(), soon()).await, Err(Error::Conflict)));

    cluster.two_phase.lifetime_micros = 0;
    cluster.close(2).await;
    let hasty = cluster.open(2).await;
    until("it can read", || async { pairs(&hasty).await.is_ok() }).await;
    let before = node.store().unwrap().position();
    put_pairs(&hasty, &value).await;
    all_read(&cluster, &value).await;
    drop(hasty);
    cluster.close(2).await;
    let snapshot = node.store().unwrap().snapshot();
    node.read_log(&snapshot, HOLDER, before, |_, _| true).await.expect("it was committed as one entry").unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_hands_over_its_shards_before_it_is_removed() {
    let mut cluster = spread(3, Replicas::One).await;
    let node = cluster.nodes[&1].clone();
    node.set_moves(Moves::Paused, soon()).await.unwrap();
    let refusal = node.remove_member(3, soon()).await.unwrap_err().to_string();
    assert_eq!(refusal, "node 3 must hand over its shards, and moves are paused: resume them");
    node.set_moves(Moves::Running, soon()).await.unwrap();
    node.remove_member(3, soon()).await.unwrap();
    cluster.nodes.remove(&3);
    settle(&cluster).await;
    assert_eq!([1, 2].map(|id| held(&cluster.nodes[&id]).len()), [32, 32]);
    all_read(&cluster, "first").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_fell_behind_the_log_gets_its_shards_back() {
    let mut cluster = spread(4, Replicas::Three).await;
    let down = cluster.follower().await;
    let (shards, leader) = (held(&cluster.nodes[&down]), cluster.nodes[&cluster.leader(None).await].clone());
    cluster.close(down).await;
    all_read(&cluster, "first").await;
    put_pairs(&leader, "second").await;
    outgrow_the_log(&leader).await;
    until("the log is purged", || async { leader.status().log_bytes < 10 * SEGMENT_BYTES }).await;
    cluster.open(down).await;
    all_read(&cluster, "second").await;
    settle(&cluster).await;
    assert_eq!(held(&cluster.nodes[&down]), shards);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_values_of_a_large_transaction_reach_only_their_replicas_and_a_backup() {
    let cluster = spread(3, Replicas::One).await;
    let node = &cluster.nodes[&1];
    let (before, value) = (node.store().unwrap().position(), "v".repeat(30_000));
    let logs = || cluster.nodes.values().map(|node| node.status().log_bytes as usize).sum::<usize>();
    let logs_before = logs();
    put_pairs(node, &value).await;
    all_read(&cluster, &value).await;
    let (written, grown) = (KEYS * value.len(), logs() - logs_before);
    assert!(grown > written / 2 && grown < 2 * written, "three logs grew by {grown} bytes for {written}");
    let snapshot = node.store().unwrap().snapshot();
    let page = node.read_log(&snapshot, HOLDER, before, |_, _| true).await.unwrap().unwrap();
    assert!(page.commits.last().unwrap().bytes().len() > written);
    let shard_of = |nth| Shard::of_key(Space::KeyValue, &pair_key(nth)).unwrap();
    assert!((0..KEYS).any(|nth| !held(node).contains(shard_of(nth))), "some values came from other nodes");
}

/// Beside Raft's messages, which follow from the entries, a node sends only shard calls. So one entry and no call mean as
/// many frames as without shards.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_no_more_nodes_than_replicas_a_commit_is_one_entry_one_fsync_and_no_call() {
    const COMMITS: u64 = 20;
    let mut cluster = Cluster::of_one(64 << 20).await;
    for _ in 1..3 {
        cluster.grow().await;
    }
    let (node, value) = (&cluster.nodes[&2], "v".repeat(1_000));
    for replicas in [Replicas::All, Replicas::Three, Replicas::One] {
        node.set_replicas(replicas, soon()).await.unwrap();
        until("the shards are at rest", || async { node.shard_status().await.is_ok_and(|it| it.is_settled) }).await;
        let count = || {
            let calls = cluster.nodes.values().map(|node| node.shard_calls().unwrap());
            (node.store().unwrap().position().index, calls.sum::<u64>())
        };
        // The leader's own entries and replica polls are periodic, and may fall into a round.
        let mut least = (u64::MAX, u64::MAX);
        let logs_before = logs(&cluster);
        for _ in 0..COMMITS {
            let before = count();
            put_pairs(node, &value).await;
            assert_eq!(pairs(node).await.unwrap().len(), KEYS);
            let after = count();
            least = (least.0.min(after.0 - before.0), least.1.min(after.1 - before.1));
        }
        assert_eq!((least.0, least.1 == 0), (1, replicas != Replicas::One), "{replicas:?}");
        let extra_fsyncs = |((entries, fsyncs), (entries_before, fsyncs_before)): ((u64, u64), (u64, u64))| {
            (fsyncs - fsyncs_before).saturating_sub(entries - entries_before)
        };
        let extra: Vec<u64> = logs(&cluster).into_iter().zip(logs_before).map(extra_fsyncs).collect();
        // A node may have been behind with its fsyncs when the count began. A part costs one for each commit.
        assert_eq!(
            extra.iter().all(|extra| *extra < COMMITS / 2),
            replicas != Replicas::One,
            "{replicas:?}: {extra:?}"
        );
    }
}

/// The last entry and the number of fsyncs of each node's log.
fn logs(cluster: &Cluster) -> Vec<(u64, u64)> {
    cluster.nodes.values().map(Node::status).map(|status| (status.last_index, status.log_fsyncs)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_is_first_spread_only_while_every_member_responds() {
    let mut cluster = Cluster::of(3).await;
    let down = cluster.follower().await;
    cluster.close(down).await;
    let node = cluster.nodes.values().next().unwrap();
    let refusal = node.set_replicas(Replicas::One, soon()).await.unwrap_err().to_string();
    assert!(refusal.ends_with(&format!("start or remove these: node {down}")), "{refusal}");
    node.set_replicas(Replicas::All, soon()).await.unwrap();
    assert_eq!(node.shard_status().await.unwrap().replicas, Replicas::All);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "make long"]
async fn long_voters_are_exchanged_until_a_zone_can_fail() {
    for replicas in [Replicas::All, Replicas::Three] {
        let mut cluster = spread(4, replicas).await;
        for zone in ["b", "b", "b", "c", "c"] {
            cluster.zone = zone;
            let number = cluster.admit().await;
            cluster.open(number).await;
            // The last two get their votes only in exchange for others.
            cluster.until_votes(number).await;
        }
        let node = cluster.nodes[&9].clone();
        until("the exchange is complete", || async { node.status().voters.len() == 7 }).await;
        settle(&cluster).await;
        for number in 1..=4 {
            cluster.close(number).await;
        }
        put_pairs(&cluster.nodes[&cluster.leader(None).await], "second").await;
        all_read(&cluster, "second").await;
    }
}
