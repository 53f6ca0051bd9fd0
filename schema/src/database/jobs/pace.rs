//! How fast a lane starts its requests. It is unlimited until the service pushes back.
//!
//! 1. A pushback pauses the lane. Afterwards its requests start at an interval, which also bounds how many are in flight.
//! 2. If the service has accepted a request since the previous pushback, the interval grows. Otherwise the pause doubles.
//! 3. Each accepted request shortens the interval, and an idle lane forgets it.
//!
//! The pace is only in the leader's memory. A new leader finds it again with its first pushback.

use crate::database::hash::hash;
use crate::database::lock::lock;
use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::{Instant, sometimes};

/// Most limits count requests for each second.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// A service that has recovered is noticed within this time.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// A longer `Retry-After` may be about one recipient or resource, so it delays only its own request.
pub(super) const ASKED_PAUSE_MAX: Duration = Duration::from_secs(60);
const INTERVAL_FIRST: Duration = Duration::from_millis(50);
/// Timers are no more precise.
const INTERVAL_MIN: Duration = Duration::from_millis(1);
const INTERVAL_MAX: Duration = Duration::from_secs(10);
/// With these factors, a service at its limit rejects about one request in thirty.
const SLOWDOWN: f64 = 1.3;
const SPEEDUP: f64 = 0.99;
const IDLE_TIME_MAX: Duration = Duration::from_secs(60);
/// How many rejected requests are remembered.
const REJECTED_MAX: usize = 64;

/// The pace of one lane.
#[derive(Default)]
pub(super) struct Pace(Mutex<State>);

#[derive(Default)]
struct State {
    limit: Option<Limit>,
    /// The latest requests that were pushed back. The service may reject one of them for good, so only its first
    /// pushback counts.
    rejected: VecDeque<DocumentId>,
}

struct Limit {
    interval: Duration,
    next_start: Instant,
    /// When the last pause began.
    paused_at: Instant,
    /// The length of that pause, unless a request was accepted since.
    pause: Option<Duration>,
}

impl Pace {
    /// Lets one request start.
    ///
    /// # Errors
    /// How long the request must wait.
    pub(super) fn admit(&self, now: Instant) -> Result<(), Duration> {
        let mut state = lock(&self.0);
        state.limit.take_if(|limit| now > limit.next_start + IDLE_TIME_MAX);
        let Some(limit) = &mut state.limit else { return Ok(()) };
        if now < limit.next_start {
            return Err(limit.next_start - now);
        }

        limit.next_start = now + limit.interval;
        Ok(())
    }

    pub(super) fn note_success(&self) {
        let mut state = lock(&self.0);
        let Some(limit) = &mut state.limit else { return };
        limit.pause = None;
        limit.interval = limit.interval.mul_f64(SPEEDUP);
        state.limit.take_if(|limit| limit.interval < INTERVAL_MIN);
    }

    /// `began` is the start of the rejected attempt, and `asked` is its `Retry-After`.
    pub(super) fn note_pushback(&self, id: DocumentId, began: Instant, now: Instant, asked: Option<Duration>) {
        let mut state = lock(&self.0);
        if state.rejected.contains(&id) {
            return;
        }
        if state.rejected.len() == REJECTED_MAX {
            state.rejected.pop_front();
        }
        state.rejected.push_back(id);

        let (interval, pause) = match &state.limit {
            None => (INTERVAL_FIRST, PAUSE_MIN),
            // It was sent at an earlier pace.
            Some(limit) if began <= limit.paused_at => return,
            Some(Limit { interval, pause: Some(pause), .. }) => (*interval, PAUSE_MAX.min(*pause * 2)),
            Some(Limit { interval, pause: None, .. }) => (INTERVAL_MAX.min(interval.mul_f64(SLOWDOWN)), PAUSE_MIN),
        };
        sometimes("a lane slows down for its service");
        let wait = pause.max(asked.filter(|asked| *asked <= ASKED_PAUSE_MAX).unwrap_or_default());
        let next_start = now + wait + jitter(pause, id, 0);
        state.limit = Some(Limit { interval, next_start, paused_at: now, pause: Some(pause) });
    }
}

/// Up to a quarter of `pause`. It differs between requests, and between the attempts at one.
pub(super) fn jitter(pause: Duration, id: DocumentId, attempts: u32) -> Duration {
    let digest = hash([&id.0[..], &attempts.to_be_bytes()[..]].into_iter());
    pause * u32::from(digest[0]) / 1024
}
