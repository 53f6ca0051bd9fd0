//! Limits the combined bandwidth of all snapshots that a node sends.
//!
//! Requests queue for bandwidth, in FIFO order, before the store is read. Each is delayed in proportion to its
//! predecessor's size, so even a chunk larger than one second's budget is sent.

use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard};
use vivarium_storage::runtime::{Instant, buggify, now, sleep, timeout};

/// How much idle time carries over as credit, so that timer granularity does not lower the rate.
const CREDIT_MAX: Duration = Duration::from_millis(50);
/// The delay that buggify injects: a fraction of the response timeout.
const SLOW: Duration = Duration::from_millis(700);

/// Limits the bandwidth of outgoing snapshots.
pub(crate) struct RateLimiter {
    bytes_per_second_max: u64,
    /// When the delay for the bytes sent so far ends.
    free_at: Mutex<Option<Instant>>,
}

/// The exclusive right to send one chunk.
pub(crate) struct Permit<'a> {
    bytes_per_second_max: u64,
    free_at: MutexGuard<'a, Option<Instant>>,
}

impl RateLimiter {
    /// A limiter with the given rate.
    ///
    /// # Panics
    /// If the rate is zero.
    pub fn new(bytes_per_second_max: u64) -> RateLimiter {
        assert!(bytes_per_second_max > 0, "the rate must be positive");
        RateLimiter { bytes_per_second_max, free_at: Mutex::new(None) }
    }

    /// Waits for bandwidth. `None` if there is none before `deadline`.
    pub async fn acquire(&self, deadline: Instant) -> Option<Permit<'_>> {
        let free_at = timeout(deadline.saturating_duration_since(now()), self.free_at.lock()).await.ok()?;
        if free_at.is_some_and(|at| at >= deadline) {
            return None;
        }
        if let Some(at) = *free_at {
            sleep(at.saturating_duration_since(now())).await;
        }
        if buggify("buggify: a checkpoint waits for its turn") {
            sleep(SLOW).await;
        }
        Some(Permit { bytes_per_second_max: self.bytes_per_second_max, free_at })
    }
}

impl Permit<'_> {
    /// Charges the bytes sent, which delays the next permit.
    pub fn consume(mut self, bytes: usize) {
        self.charge(bytes, now());
    }

    fn charge(&mut self, bytes: usize, now: Instant) {
        let nanos = (bytes as u128) * 1_000_000_000 / u128::from(self.bytes_per_second_max);
        let takes = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));

        let from = match *self.free_at {
            Some(at) if now.saturating_duration_since(at) <= CREDIT_MAX => at,
            _ => now,
        };
        *self.free_at = Some(from + takes);
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;

    const MEBIBYTE: usize = 1 << 20;
    const HOUR: Duration = Duration::from_secs(3600);

    #[tokio::test]
    async fn chunks_are_spaced_by_their_size_even_if_timers_fire_late() {
        let (limiter, start) = (RateLimiter::new(64 << 20), now());
        let mut permit = limiter.acquire(start + HOUR).await.unwrap();
        for _ in 0..64 {
            let woken = permit.free_at.map_or(start, |at| at + Duration::from_millis(1));
            permit.charge(MEBIBYTE / 4, woken);
        }
        let end = start + Duration::from_millis(250);
        assert_eq!(*permit.free_at, Some(end));
        drop(permit);
        limiter.acquire(start + HOUR).await.unwrap();
        assert!(now() >= end);
    }

    #[tokio::test]
    async fn an_oversized_chunk_is_sent_and_delays_its_successors() {
        let (limiter, start) = (RateLimiter::new(1 << 20), now());
        limiter.acquire(start + HOUR).await.unwrap().charge(16 * MEBIBYTE, start);
        assert!(limiter.acquire(start + Duration::from_secs(15)).await.is_none());
        assert_eq!(*limiter.free_at.lock().await, Some(start + Duration::from_secs(16)), "a refusal is not charged");
    }

    #[tokio::test]
    async fn a_long_idle_time_earns_no_credit() {
        let (limiter, start) = (RateLimiter::new(1 << 20), now());
        let mut permit = limiter.acquire(start + HOUR).await.unwrap();
        permit.charge(1, start);
        let later = start + 2 * CREDIT_MAX;
        permit.charge(MEBIBYTE, later);
        assert_eq!(*permit.free_at, Some(later + Duration::from_secs(1)));
    }
}
