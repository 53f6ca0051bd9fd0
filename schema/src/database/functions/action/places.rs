//! The places of a node's actions. One that finds none is refused, since those before it may wait for minutes.

use crate::database::lock::lock;
use crate::plan::Limits;
use crate::{ApiError, Code, Database};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use tokio::sync::watch;
use vivarium_storage::fair_queue::{Class, FairQueue, Party, Share, Ticket};
use vivarium_storage::runtime::BoxFuture;

/// What one caller may take. The rest is left for others.
const PARTY_PERCENT_MAX: usize = 75;

pub(in crate::database::functions) struct Places {
    queue: Arc<FairQueue>,
    count_max: usize,
    taken: watch::Sender<usize>,
    /// The actions under idempotency keys that run here, by the numbers in their claims.
    runs: Mutex<BTreeSet<u64>>,
}

/// It is given back on drop.
pub(super) struct Place<'a> {
    places: &'a Places,
    _ticket: Ticket,
}

/// Lists a run until it is dropped.
pub(super) struct Listed<'a>(&'a Places, u64);

impl Places {
    pub(in crate::database::functions) fn new(limits: &Limits) -> Places {
        let count_max = limits.actions_max;
        let part = |percent: usize| count_max.saturating_mul(percent).div_ceil(100);
        let clients = Share { turn_cost: 1, class_max: count_max, party_max: part(PARTY_PERCENT_MAX) };
        let visitors = Share { class_max: part(limits.public_share_percent.clamp(1, 100)), ..clients };
        let queue = FairQueue::new(count_max, |class| if class == Class::Public { visitors } else { clients });
        Places { queue, count_max, taken: watch::Sender::new(0), runs: Mutex::default() }
    }

    pub(super) fn take(&self, party: &Party) -> Result<Place<'_>, ApiError> {
        let (ticket, mut granted) = self.queue.join(party);
        if granted.try_recv().is_err() {
            let message = "Too many actions are running (limits.actions_max). Try again later.";
            return Err(ApiError::new(Code::Unavailable, message).with("limit", self.count_max));
        }
        self.taken.send_modify(|count| *count += 1);
        Ok(Place { places: self, _ticket: ticket })
    }
}

impl<'a> Place<'a> {
    pub(super) fn list(&self, run: u64) -> Listed<'a> {
        lock(&self.places.runs).insert(run);
        Listed(self.places, run)
    }

    pub(super) fn is_listed(&self, run: u64) -> bool {
        lock(&self.places.runs).contains(&run)
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.places.taken.send_modify(|count| *count -= 1);
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        lock(&self.0.runs).remove(&self.1);
    }
}

impl Database {
    /// Resolves when no action runs in any database of this node.
    pub fn until_actions_end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut taken = self.inner.shared.engines.actions.taken.subscribe();
            taken.wait_for(|count| *count == 0).await.map(drop).expect("the node holds the sender");
        })
    }
}
