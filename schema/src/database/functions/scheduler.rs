//! Shares a node's engines, and the cores that they run on, among its callers.
//!
//! Invariant: a step that is abandoned gives up its core and keeps its engine, so there are no more threads than engines.

use crate::database::lock::lock;
use crate::plan::Limits;
use crate::{ApiError, Code};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use vivarium_storage::fair_queue::{Class, FairQueue, Party, Share};
use vivarium_storage::{DatabaseId, runtime};

/// A function is refused once so many more of its steps are abandoned than can run at once.
const ABANDONED_EXTRA_MAX: usize = 3;

/// The queues for the engines and the cores of one node.
pub struct Scheduler {
    /// A call holds a permit for as long as its engine exists.
    pub engines: Arc<FairQueue>,
    /// A step holds a permit while it computes.
    pub(super) cores: Arc<FairQueue>,
    /// The abandoned steps that still compute.
    abandoned: Mutex<BTreeMap<Origin, usize>>,
    abandoned_max: usize,
}

/// An export, as called by one class. What visitors do to a function must not take it from signed-in callers.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Origin(Class, DatabaseId, String);

/// Counts an abandoned step until it is dropped.
pub(super) struct Abandoned(Arc<Scheduler>, Origin);

impl Origin {
    pub(super) fn new(party: &Party, export: &str) -> Origin {
        Origin(party.class, party.database, export.to_owned())
    }
}

impl Scheduler {
    /// Gives each class its share of the engines that the limits allow.
    pub fn new(limits: &Limits) -> Arc<Scheduler> {
        let engines = limits.engines_max.max(1);
        let cores = runtime::isolated_cores();
        let share = |class| Share::of(class, engines, limits.public_share_percent);
        Arc::new(Scheduler {
            engines: FairQueue::new(engines, share),
            // A step gives up its core after a short turn, so any class may have all that the others leave.
            cores: FairQueue::new(cores, |class| Share { turn_cost: share(class).turn_cost, ..Share::UNLIMITED }),
            abandoned: Mutex::default(),
            abandoned_max: cores.saturating_add(ABANDONED_EXTRA_MAX),
        })
    }

    pub(super) fn abandon(self: &Arc<Scheduler>, origin: &Origin) -> Abandoned {
        *lock(&self.abandoned).entry(origin.clone()).or_default() += 1;
        Abandoned(self.clone(), origin.clone())
    }

    /// Fails while too many steps of this origin are abandoned. Each further one could take an engine for hours.
    pub(super) fn check_abandoned(&self, origin: &Origin) -> Result<(), ApiError> {
        if lock(&self.abandoned).get(origin).is_none_or(|count| *count < self.abandoned_max) {
            return Ok(());
        }
        let message = "Earlier calls of this function are still in a built-in that cannot be interrupted, such as a search \
                       in a very long text. Try again when they have finished.";
        Err(ApiError::new(Code::Unavailable, message))
    }
}

impl Drop for Abandoned {
    fn drop(&mut self) {
        let mut all = lock(&self.0.abandoned);
        let count = all.get_mut(&self.1).expect("it was counted");
        *count -= 1;
        if *count == 0 {
            all.remove(&self.1);
        }
    }
}
