//! How long the clients and subscribers of a healed cluster may take.
//!
//! Between regions their time grows with the distance and with the work that is left, so only a stall is bounded there.

use super::Shared;
use crate::trace;
use madsim::time::sleep;
use std::time::Duration;

/// The longest time without progress between regions. A client waits up to 50 s for a request that a fault has lost.
const STALL_TIME_MAX: Duration = Duration::from_secs(60);

impl Shared {
    /// Notes that a node has answered a client, or that a subscriber has come nearer to the end of its backlog.
    pub fn note_progress(&self) {
        self.note_progress_until(trace::micros());
    }

    /// Sleeps for a time that the plan prescribes, which is no stall.
    pub async fn pause(&self, time: Duration) {
        self.note_progress_until(trace::micros() + time.as_micros() as u64);
        sleep(time).await;
    }

    /// Says how a wait that began at `since_micros` has lasted too long, if it has. `time_max` holds without regions.
    pub fn overdue(&self, since_micros: u64, time_max: Duration) -> Option<String> {
        let inner = self.inner();
        let elapsed = |micros: u64| Duration::from_micros(trace::micros().saturating_sub(micros));
        if inner.round_trip.is_zero() {
            return (elapsed(since_micros) > time_max).then(|| format!("after {time_max:?}"));
        }
        let stall = elapsed(since_micros.max(inner.progress_micros));
        (stall > STALL_TIME_MAX).then(|| format!("after {STALL_TIME_MAX:?} without progress"))
    }

    fn note_progress_until(&self, micros: u64) {
        let mut inner = self.inner();
        inner.progress_micros = inner.progress_micros.max(micros);
    }
}
