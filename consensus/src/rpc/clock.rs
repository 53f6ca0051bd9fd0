//! A wall clock that is checked against the voters' clocks, so that one wrong clock cannot make data expire.
//!
//! Readings of peers are cached and advanced by the monotonic clock. The local clock is read on every call.

use super::leader_client::LeaderClient;
use futures_util::future::join_all;
use std::time::Duration;
use tokio::sync::Mutex;
use vivarium_storage::runtime::{Instant, Runtime, now, sometimes};

/// Two clocks agree if they differ by no more than this.
const TOLERANCE_MICROS: u64 = 60 * 1_000_000;
/// How long readings are used while they confirm the local clock, and while they do not.
const CONFIRMED_AGE_MAX: Duration = Duration::from_secs(10);
const DISPUTED_AGE_MAX: Duration = Duration::from_millis(250);
/// How long a peer may take to respond. All peers are asked concurrently.
const PROBE_TIME_MAX: Duration = Duration::from_millis(500);

/// See [`crate::Node::agreed_time`].
pub(crate) struct ClusterClock {
    runtime: Runtime,
    /// Locked during a probe, so that concurrent callers share it.
    readings: Mutex<Readings>,
}

#[derive(Default)]
struct Readings {
    probed_at: Option<Instant>,
    peers: Vec<Reading>,
    /// The local clock was outvoted at the last probe; the warning is logged once.
    was_outvoted: bool,
}

struct Reading {
    node: u64,
    micros: u64,
    received_at: Instant,
}

impl ClusterClock {
    pub fn new(runtime: Runtime) -> ClusterClock {
        ClusterClock { runtime, readings: Mutex::default() }
    }

    /// The local clock, in microseconds since 1970.
    pub fn local_time(&self) -> u64 {
        self.runtime.now_micros()
    }

    /// The time that a majority of the voters agrees with, if there is one.
    pub async fn agreed_time(&self, client: &LeaderClient) -> Option<u64> {
        let raft_status = client.raft_status.load_full();
        let (own, voters) = (client.node, &raft_status.voters);
        if *voters == [own] {
            return Some(self.local_time());
        }
        let mut readings = self.readings.lock().await;
        let local = self.local_time();
        let cached = readings.agreed(own, local, voters);
        let age_max = if cached == Some(local) { CONFIRMED_AGE_MAX } else { DISPUTED_AGE_MAX };
        if readings.probed_at.is_some_and(|probed_at| probed_at.elapsed() < age_max) {
            return cached;
        }
        readings.peers = probe(client, voters).await;
        readings.probed_at = Some(now());
        let local = self.local_time();
        let agreed = readings.agreed(own, local, voters);
        let is_outvoted = agreed.is_some_and(|agreed| agreed != local);
        if !std::mem::replace(&mut readings.was_outvoted, is_outvoted) && is_outvoted {
            sometimes("a node's clock is outvoted");
            tracing::warn!(local, agreed, "this node's clock differs from most voters' by over a minute: correct it");
        }
        agreed
    }
}

impl Readings {
    /// The local time if a majority agrees with it, otherwise the earliest voter's time that a majority agrees with.
    fn agreed(&self, own: u64, local: u64, voters: &[u64]) -> Option<u64> {
        let advanced = |peer: &Reading| peer.micros.saturating_add(peer.received_at.elapsed().as_micros() as u64);
        let peers = self.peers.iter().filter(|peer| voters.contains(&peer.node)).map(advanced);
        let clocks: Vec<u64> = peers.chain(voters.contains(&own).then_some(local)).collect();
        let has_majority = |time: &u64| {
            clocks.iter().filter(|clock| clock.abs_diff(*time) <= TOLERANCE_MICROS).count() > voters.len() / 2
        };
        Some(local).filter(has_majority).or_else(|| clocks.iter().copied().filter(has_majority).min())
    }
}

async fn probe(client: &LeaderClient, voters: &[u64]) -> Vec<Reading> {
    let mut peers = client.address_book.transport().map(|transport| transport.peers()).unwrap_or_default();
    peers.retain(|peer| peer.connected && voters.contains(&peer.node));
    let ask = |node| async move {
        let micros = client.probe_clock(node, PROBE_TIME_MAX).await?;
        Some(Reading { node, micros, received_at: now() })
    };
    let asked: Vec<_> = peers.iter().map(|peer| ask(peer.node)).collect();
    join_all(asked).await.into_iter().flatten().collect()
}
