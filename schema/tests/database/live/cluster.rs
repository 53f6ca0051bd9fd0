//! Subscriptions in a cluster that loses its leader.

use super::fixture::*;
use super::queries::RANK;
use super::streams::CHANGES;
use crate::schema_change::cluster::Cluster;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscriptions_outlast_an_election_and_end_on_a_node_that_is_cut_off() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let leader = cluster.nodes.remove(&leader).unwrap();
    apply(&leader, TASKS).await;
    create(&leader, "Task", "a", "rank: 1").await;
    let (follower, other) = (cluster.nodes.values().next().unwrap(), cluster.nodes.values().last().unwrap());
    let (mut query, mut stream) = (subscribe(follower, RANK, "1").await, subscribe(&leader, CHANGES, "").await);
    update(&leader, "Task", "a", "rank: 2").await;
    assert_eq!(query.next().await, "2");
    leader.node().close().await.unwrap();
    assert_eq!(stream.end().await.0, EndReason::Stopped);

    let end = update(&cluster.nodes[&cluster.leader().await], "Task", "a", "rank: 3").await;
    assert_eq!(query.next().await, "3");
    assert_eq!(
        replay(other, &Session::admin(), CHANGES, stream.version, end).await.join(" "),
        "UPDATED 1 2 UPDATED 2 3"
    );

    other.node().close().await.unwrap();
    assert_eq!(query.end().await, (EndReason::Unavailable, Code::Unavailable));
    assert_eq!(follower.live_metrics().cut_offs, 1);
}
