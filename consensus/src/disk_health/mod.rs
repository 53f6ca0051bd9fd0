//! What a node knows of its own disk and of its peers' disks: stalls, and a lack of space.
//!
//! It outlives reopening, is not replicated, and never waits for a disk. A peer's alarm ends unless it is repeated.

mod state;
mod watchdog;

pub use state::{DiskSpace, DiskState};
pub use watchdog::STALL_TIME;
pub(crate) use watchdog::watch;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use vivarium_storage::DiskActivity;
use vivarium_storage::runtime::{Instant, now};

/// How often a node repeats an alarm.
pub(crate) const ALARM_INTERVAL: Duration = Duration::from_secs(1);
/// How long an alarm lasts. A node that is down must not keep the others from writing.
const ALARM_AGE_MAX: Duration = Duration::from_secs(5);

/// The disks of a node and of its peers.
#[derive(Default)]
pub(crate) struct DiskHealth {
    known: Mutex<Known>,
    changed: Notify,
}

#[derive(Default)]
struct Known {
    own: DiskState,
    /// Of the log and of the store that were opened last.
    activities: [Arc<DiskActivity>; 2],
    /// At most one for each member.
    alarms: BTreeMap<u64, (DiskState, Instant)>,
}

impl DiskHealth {
    /// Watches this log and this store from now on.
    pub fn attach(&self, log: &Arc<DiskActivity>, store: &Arc<DiskActivity>) {
        self.known().activities = [log.clone(), store.clone()];
    }

    /// The activities of the log and of the store.
    pub fn activities(&self) -> [Arc<DiskActivity>; 2] {
        self.known().activities.clone()
    }

    /// The state of this node's disk.
    pub fn own(&self) -> DiskState {
        self.known().own
    }

    /// Changes the state of this node's disk.
    pub fn update(&self, change: impl FnOnce(&mut DiskState)) {
        let mut known = self.known();
        let before = known.own;
        change(&mut known.own);
        if known.own != before {
            self.changed.notify_one();
        }
    }

    /// Resolves after a change of this node's state. A change while nobody waits is kept for the next call.
    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Records what a peer says of its disk.
    pub fn record(&self, peer: u64, state: DiskState) {
        let mut known = self.known();
        if state == DiskState::default() {
            known.alarms.remove(&peer);
        } else {
            known.alarms.insert(peer, (state, now()));
        }
    }

    /// The nodes whose disks have a problem, including this one under the id `own`.
    pub fn alarms(&self, own: u64) -> BTreeMap<u64, DiskState> {
        let mut known = self.known();
        known.alarms.retain(|_, (_, heard)| heard.elapsed() <= ALARM_AGE_MAX);
        let peers = known.alarms.iter().map(|(peer, (state, _))| (*peer, *state));
        peers.chain(Some((own, known.own)).filter(|(_, state)| *state != DiskState::default())).collect()
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        // Poisoning is harmless: every update is a single assignment.
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;

    #[test]
    fn an_alarm_ends_when_it_is_withdrawn_or_not_repeated() {
        let (health, full) =
            (DiskHealth::default(), DiskState { space: DiskSpace::BelowReserve, ..Default::default() });
        let nodes = || health.alarms(1).into_keys().collect::<Vec<u64>>();
        health.update(|own| own.is_log_stalled = true);
        health.record(2, full);
        health.record(3, full);
        assert_eq!(nodes(), [1, 2, 3]);
        health.record(2, DiskState::default());
        assert_eq!(nodes(), [1, 3]);
        health.known().alarms.insert(3, (full, now() - 2 * ALARM_AGE_MAX));
        assert_eq!(nodes(), [1]);
    }
}
