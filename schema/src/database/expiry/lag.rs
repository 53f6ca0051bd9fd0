//! How far the deletion of expired data is behind. It goes on growing while no round completes.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime::{self, Instant};

/// The lag at an instant; `None` while nothing is due, and on a node that does not lead.
#[derive(Default)]
pub(super) struct Lag(Mutex<Option<(Instant, Duration)>>);

impl Lag {
    pub(super) fn get(&self) -> Duration {
        self.lock().map_or(Duration::ZERO, |(at, lag)| lag + (runtime::now() - at))
    }

    /// Records how long the oldest item has been due, if any is.
    pub(super) fn set(&self, lag: Option<Duration>) {
        *self.lock() = lag.map(|lag| (runtime::now(), lag));
    }

    /// Counts from now, unless it counts already: any item may be due until the queues have been read.
    pub(super) fn start(&self) {
        self.lock().get_or_insert((runtime::now(), Duration::ZERO));
    }

    fn lock(&self) -> MutexGuard<'_, Option<(Instant, Duration)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
