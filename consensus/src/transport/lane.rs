//! Lanes: the kinds of requests that travel in batches, which grow with the load (docs/decisions/clusters.md#batching).
//!
//! A batch is the requests of one lane in one write. Each keeps its own frame, response and deadline.

use std::ops::RangeInclusive;
use std::time::Duration;
use vivarium_storage::runtime::Instant;

/// Unanswered batches of one lane: one that is being served, and one that is ready for the peer's next turn.
const BATCHES_IN_FLIGHT_MAX: usize = 2;
/// How long a batch holds later ones back. It bounds the cost of a distant peer or a slow request.
pub(super) const HOLD_TIME_MAX: Duration = Duration::from_millis(10);

/// How a request is sent and served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Sent at once, and served by a task of its own.
    Single,
    /// Small commits. One task on the connection's threads serves a batch, so they must not block.
    Commits,
    /// Reads of a few keys. One task on the request threads serves a batch.
    Reads,
}

impl Lane {
    pub(super) const ALL: [Lane; 3] = [Lane::Single, Lane::Commits, Lane::Reads];
}

/// The batches of one lane without any response, oldest first: their requests' numbers, and when each expires.
#[derive(Default)]
pub(super) struct BatchWindow(Vec<(RangeInclusive<u64>, Instant)>);

impl BatchWindow {
    /// Until when further requests wait for a response; `None` if they may leave.
    pub fn closed_until(&self) -> Option<Instant> {
        (self.0.len() >= BATCHES_IN_FLIGHT_MAX).then(|| self.0[0].1)
    }

    pub fn sent(&mut self, numbers: RangeInclusive<u64>, now: Instant) {
        self.0.push((numbers, now + HOLD_TIME_MAX));
    }

    /// The first response ends a batch, so that a request that has to wait delays no others.
    pub fn answered(&mut self, number: u64) {
        self.0.retain(|(numbers, _)| !numbers.contains(&number));
    }

    pub fn expire(&mut self, now: Instant) {
        self.0.retain(|(_, expires)| now < *expires);
    }
}
