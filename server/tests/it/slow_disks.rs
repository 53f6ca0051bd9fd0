//! Real processes on disks that stall, or are slower than the network. A slow disk stops no node and causes no
//! election; a leader whose disk stays stalled hands over and exits.

use crate::harness::cluster::{Cluster, Deployment, Load, post, until};
use crate::harness::share::Share;
use crate::harness::slow::{FsyncDelay, SlowDisks};
use crate::harness::{NOTES, pause, succeed};
use crate::sql::client::Client;
use crate::sql::fixture::sql_address;
use serde_json::json;
use std::time::{Duration, Instant};

/// More than the log queues for its disk.
const BYTES_WRITTEN: usize = 80 << 20;
/// As much as one request may carry.
const TEXT_BYTES: usize = 900 << 10;

/// A cluster whose disks can be slowed down, and the node that leads. Its store flushes often.
fn cluster(stall_ms_max: u64) -> (Cluster, usize) {
    Share::Whole.take();
    let mut deployment = Deployment::new(3, NOTES);
    let configuration = format!("[storage]\nmemtable_bytes = 262144\nstall_ms_max = {stall_ms_max}\n");
    let configuration = deployment.test_dir.write("vivarium.toml", &configuration);
    deployment.arguments =
        ["--config", configuration.as_str(), "--sql-listen", "127.0.0.1:0"].map(str::to_owned).into();
    deployment.slow_disks = Some(SlowDisks::new());
    let cluster = Cluster::bootstrap(deployment);
    let leader = cluster.leader(&[1, 2, 3]);
    (cluster, leader)
}

/// Writes one note with a long text through the leader.
fn write(cluster: &Cluster, leader: usize, number: usize) {
    let query =
        "mutation ($n: Int!, $text: String!) { createNote(data: { number: $n, text: $text }) { note { number } } }";
    let body = json!({ "query": query, "variables": { "n": number, "text": "x".repeat(TEXT_BYTES) } });
    let endpoint = cluster.endpoint(leader).unwrap();
    until("a write is acknowledged", || {
        let reply = post(
            &endpoint,
            "/graphql",
            &[("idempotency-key", &format!("long-{number}"))],
            &body,
            Duration::from_secs(30),
        );
        reply.is_ok_and(|reply| reply.json().get("errors").is_none()).then_some(())
    });
}

/// The Raft term, as a line of the node's metrics.
fn term(cluster: &Cluster, number: usize) -> String {
    let metrics = cluster.with(number, |server| server.request("GET", "/metrics", &[], b"").text().to_owned());
    metrics.lines().find(|line| line.starts_with("vivarium_node_term ")).unwrap().to_owned()
}

#[test]
#[ignore = "make long"]
fn long_a_follower_whose_disk_stalls_takes_what_it_can_and_catches_up() {
    let (cluster, leader) = cluster(600_000);
    let follower = if leader == 1 { 2 } else { 1 };
    cluster.delay_fsync(follower, FsyncDelay { log_ms: 600_000, store_ms: 0 });
    for number in 0..BYTES_WRITTEN / TEXT_BYTES {
        write(&cluster, leader, number);
        assert!(!cluster.has_ended(follower), "a disk that is slow is no failure");
    }
    cluster.delay_fsync(follower, FsyncDelay::default());
    cluster.caught_up(follower, leader);
    assert_eq!(cluster.leader(&[1, 2, 3]), leader);
    cluster.ready(follower);
    cluster.stop_and_check(&[1, 2, 3]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs LD_PRELOAD")]
fn a_leader_whose_disk_stays_stalled_hands_over_says_why_and_exits() {
    let (cluster, leader) = cluster(12_000);
    let (other, load) = (leader % 3 + 1, Load::new(&cluster));
    let address = cluster.with(leader, sql_address);
    let mut idle = Client::without_key(&address);
    cluster.delay_fsync(leader, FsyncDelay { log_ms: 600_000, store_ms: 0 });
    let since = Instant::now();
    load.write(1, other - 1);
    println!("writes resumed after {:.1?}", since.elapsed());
    assert!(since.elapsed() < Duration::from_secs(10));
    cluster.with(leader, |server| {
        assert_eq!(server.get("/health/ready", None).text(), "not ready: the disk of the log is stalled\n");
        assert!(server.get("/metrics", None).text().contains("vivarium_disk_stalled{disk=\"log\"} 1"));
        let read = server.ask("{ notes { totalCount } }", json!({}));
        assert_eq!(read["errors"][0]["extensions"]["code"], "UNAVAILABLE", "{read}");
    });
    let status = succeed(&["cluster", "status", "--url", &cluster.url(other)]);
    assert!(status.lines().nth(leader).unwrap().ends_with("log stalled"), "{status}");
    let shards = succeed(&["cluster", "shards", "--url", &cluster.url(other)]);
    assert!(shards.lines().nth(leader).unwrap().ends_with("log stalled"), "{shards}");

    // On a real disk that hangs, the exit itself would not close any socket.
    assert_eq!(idle.answer().code(), "57P01");
    until("the stalled node exits", || cluster.has_ended(leader).then_some(()));
    let (status, words) = cluster.take(leader).end();
    assert!(status.code() == Some(7) && words.contains("the disk of its log"), "{status}: {words}");
    cluster.delay_fsync(leader, FsyncDelay::default());
    cluster.serve(leader);
    cluster.ready(leader);
    load.assert_kept(&[1, 2, 3]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs LD_PRELOAD")]
fn a_slow_store_delays_neither_heartbeats_nor_the_liveness_probe() {
    let (cluster, leader) = cluster(600_000);
    let before = term(&cluster, leader);
    for number in [1, 2, 3] {
        cluster.delay_fsync(number, FsyncDelay { log_ms: 0, store_ms: 400 });
    }
    let load = Load::new(&cluster);
    let mut slowest = Duration::ZERO;
    load.during(8, || {
        let end = Instant::now() + Duration::from_secs(15);
        while Instant::now() < end {
            let asked = Instant::now();
            let reply = cluster.with(leader, |server| server.request("GET", "/health/live", &[], b""));
            slowest = slowest.max(asked.elapsed());
            assert_eq!(reply.status, 200);
            pause(Duration::from_millis(10));
        }
    });
    for number in [1, 2, 3] {
        cluster.delay_fsync(number, FsyncDelay::default());
    }
    println!("the slowest sign of life took {} ms", slowest.as_millis());
    assert!(slowest < Duration::from_millis(300), "less than one fsync: {slowest:?}");
    assert_eq!((cluster.leader(&[1, 2, 3]), term(&cluster, leader)), (leader, before), "nobody wanted to lead instead");
    load.assert_kept(&[1, 2, 3]);
}
