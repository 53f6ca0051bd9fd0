//! The agreed time under wrong clocks.

use super::fixture::{Cluster, until};

const HOUR: i64 = 3_600_000_000;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_agreed_time_follows_the_majority_of_clocks() {
    let cluster = Cluster::of(3).await;
    let skew = |node: u64, hours: i64| cluster.nodes[&node].runtime().skew(hours * HOUR);
    let hours_ahead = async || {
        let agreed = cluster.nodes[&1].agreed_time().await.unwrap()?;
        Some((agreed as i64 - cluster.nodes[&3].runtime().wall_clock_micros() as i64 + HOUR / 2).div_euclid(HOUR))
    };
    let is_connected = |member: &vivarium_consensus::Member| member.connection.as_ref().is_none_or(|to| to.connected);
    until("all are connected", || async {
        cluster.nodes[&1].status().voters.len() == 3 && cluster.nodes[&1].members().unwrap().iter().all(is_connected)
    })
    .await;
    // Until then, the last comparison may be that of a sole voter, which follows its own clock.
    until("all clocks are compared", || async { cluster.nodes[&1].clock_status().offsets_micros.len() == 3 }).await;
    until("the clocks agree", || async { hours_ahead().await == Some(0) }).await;
    skew(1, 5);
    assert_ne!(hours_ahead().await, Some(5), "a jump is noticed before the next probe");
    until("the wrong clock is outvoted", || async { hours_ahead().await == Some(0) }).await;
    skew(2, 9);
    until("no two clocks agree", || async { hours_ahead().await.is_none() }).await;
    skew(2, 5);
    until("the majority has moved", || async { hours_ahead().await == Some(5) }).await;
}
