//! A node's calls about time, and the task that compares its clock with the voters'.
//!
//! Invariant: the held time changes only by a fresh comparison, so two clocks that were wrong in turn form no majority.

use super::Node;
use super::lifecycle::NodeLifecycle;
use crate::clocks::{self, ClockAgreement, ClockStatus};
use crate::rpc::LeaderClient;
use crate::transport::Transport;
use crate::{Error, Result};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;
use vivarium_storage::runtime::{self, BoxFuture, Instant, Runtime, now, sometimes};

/// How often clocks are compared while the majority confirms this one, while it does not, and after a start.
const CONFIRMED_INTERVAL: Duration = Duration::from_secs(5);
const DOUBTED_INTERVAL: Duration = Duration::from_millis(250);
const UNCHECKED_INTERVAL: Duration = Duration::from_millis(50);
/// How long a peer may take to respond. All peers are asked concurrently.
const PROBE_TIME_MAX: Duration = Duration::from_millis(500);
/// For how long a cluster that has a leader waits for the voter that could break a tie, before it goes on without it.
const TIE_TIME_MAX: Duration = Duration::from_secs(2);

impl Node {
    /// The time of [`Runtime::now_micros`], if it is within a minute of the clocks of a majority of the voters. `None`
    /// if no reachable majority agrees. It asks no peer.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`.
    pub fn agreed_time(&self) -> BoxFuture<'_, Result<Option<u64>>> {
        Box::pin(async move {
            let agreement = self.running()?.leader.clocks.status().agreement;
            Ok((agreement == ClockAgreement::Agreed).then(|| self.runtime().now_micros()))
        })
    }

    /// The latest comparison of this node's clock with the voters'. It asks no peer.
    pub fn clock_status(&self) -> ClockStatus {
        self.handle.lifecycle.clocks().status()
    }
}

/// Keeps the runtime's time at that of the majority. Holds neither the node nor its store.
pub(super) async fn watch(lifecycle: Weak<NodeLifecycle>, runtime: Runtime) {
    let mut watch = Watch { runtime, voters: Vec::new(), confirmed_at: None, tied_for: Duration::ZERO };
    loop {
        let pause = match lifecycle.upgrade().map(|lifecycle| Ok(lifecycle.running()?.leader.clone())) {
            None | Some(Err(Error::Stopped(_))) => return,
            // The node is reopening.
            Some(Err(_)) => DOUBTED_INTERVAL,
            Some(Ok(client)) => {
                if watch.is_due(&client) {
                    watch.compare(&client).await;
                }
                if client.clocks.is_unchecked() { UNCHECKED_INTERVAL } else { DOUBTED_INTERVAL }
            }
        };
        runtime::sleep(pause).await;
    }
}

struct Watch {
    runtime: Runtime,
    /// The voters of the last comparison.
    voters: Vec<u64>,
    /// When that comparison ended, if it confirmed the local clock.
    confirmed_at: Option<Instant>,
    /// For how long the first comparison has waited although there is a leader.
    tied_for: Duration,
}

impl Watch {
    fn is_due(&self, client: &LeaderClient) -> bool {
        let correction_micros = self.runtime.wall_clock_micros().abs_diff(self.runtime.now_micros());
        let has_stepped = correction_micros > runtime::CLOCK_TOLERANCE_MICROS;
        has_stepped
            || self.confirmed_at.is_none_or(|at| at.elapsed() >= CONFIRMED_INTERVAL)
            || self.voters != client.raft_status.load().voters
    }

    async fn compare(&mut self, client: &LeaderClient) {
        let (began, own) = (now(), client.node);
        self.voters = client.raft_status.load().voters.clone();
        let mut readings = probe(client, &self.voters).await;
        let local = self.runtime.wall_clock_micros();
        readings.insert(own, local);
        let votes = Vec::from_iter(self.voters.iter().filter_map(|voter| readings.get(voter).copied()));
        let answered = votes.len();
        let agreed = clocks::agreed_time(local, votes, self.voters.len());
        if agreed.is_some() {
            // A sole voter's clock is the agreed time, wherever it steps.
            self.runtime.hold_time(agreed.filter(|_| self.voters != [own]));
        }
        let time = agreed.unwrap_or_else(|| self.runtime.now_micros());
        let offset = |(node, clock): (u64, u64)| (node, clock.wrapping_sub(time).cast_signed());
        let status = ClockStatus {
            agreement: match agreed {
                Some(_) => ClockAgreement::Agreed,
                None if answered > self.voters.len() / 2 => ClockAgreement::Disputed,
                None => ClockAgreement::Unknown,
            },
            offsets_micros: readings.into_iter().map(offset).collect(),
        };
        self.confirmed_at = (agreed.is_some() && status.outvoted_by_micros(own).is_none()).then(now);
        log_change(own, &client.clocks.replace(status.clone()), &status);
        let has_cluster = !self.voters.is_empty() && client.raft_status.load().leader.is_some();
        if has_cluster {
            // A pause of this process gave no voter time to answer.
            self.tied_for += began.elapsed().min(PROBE_TIME_MAX) + UNCHECKED_INTERVAL;
        }
        if agreed.is_some() || has_cluster && (answered == self.voters.len() || self.tied_for >= TIE_TIME_MAX) {
            client.clocks.mark_checked();
        }
    }
}

/// The clocks of the other voters that answer, as they are at the end of the call.
async fn probe(client: &LeaderClient, voters: &[u64]) -> BTreeMap<u64, u64> {
    let mut peers = client.address_book.transport().map(Transport::peers).unwrap_or_default();
    peers.retain(|peer| peer.connected && voters.contains(&peer.node));
    let ask = |node| async move { Some((node, client.probe_clock(node, PROBE_TIME_MAX).await?, now())) };
    let began = now();
    let answers = join_all(Vec::from_iter(peers.iter().map(|peer| ask(peer.node)))).await;
    // An answer that has waited for a paused process is as old as that pause.
    if began.elapsed() > 10 * PROBE_TIME_MAX {
        return BTreeMap::new();
    }
    let advanced =
        |(node, micros, at): (u64, u64, Instant)| (node, micros.saturating_add(at.elapsed().as_micros() as u64));
    answers.into_iter().flatten().map(advanced).collect()
}

fn log_change(own: u64, old: &ClockStatus, new: &ClockStatus) {
    match (old.outvoted_by_micros(own), new.outvoted_by_micros(own)) {
        (None, Some(offset_micros)) => {
            sometimes("a node's clock is outvoted");
            tracing::warn!(
                ahead_s = offset_micros / 1_000_000,
                "this node's clock differs from most voters' by over a minute: it uses their time, and is not ready until its clock is corrected"
            );
        }
        (Some(_), None) if new.agreement == ClockAgreement::Agreed => {
            tracing::info!("this node's clock agrees with the voters' again");
        }
        _ => {}
    }
    if new.agreement == ClockAgreement::Disputed && old.agreement != ClockAgreement::Disputed {
        tracing::warn!("no majority of the voters' clocks agrees within a minute: expiry and jobs wait until one does");
    }
}
