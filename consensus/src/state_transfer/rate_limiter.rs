//! Limits the combined bandwidth of all snapshots that a node sends.
//!
//! Requests queue for bandwidth, in FIFO order, before the store is read. Each waits off the bytes of its predecessor,
//! so even a chunk larger than one second's budget is sent.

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
    /// When the bytes sent so far have been waited off.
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
        assert!(bytes_per_second_max > 0, "something is sent in a second");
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
        let nanos = (bytes as u128) * 1_000_000_000 / u128::from(self.bytes_per_second_max);
        let takes = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
        let now = now();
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

    fn soon() -> Instant {
        now() + Duration::from_secs(10)
    }

    #[tokio::test]
    async fn many_parts_take_as_long_as_their_bytes() {
        let limiter = RateLimiter::new(64 << 20);
        let began = now();
        for _ in 0..64 {
            limiter.acquire(soon()).await.unwrap().consume(MEBIBYTE / 4);
        }
        let took = began.elapsed();
        assert!((Duration::from_millis(200)..Duration::from_secs(2)).contains(&took), "16 MiB took {took:?}");
    }

    #[tokio::test]
    async fn a_part_of_any_size_goes_out_and_those_behind_it_pay() {
        let limiter = RateLimiter::new(1 << 20);
        limiter.acquire(soon()).await.unwrap().consume(16 * MEBIBYTE);
        assert!(limiter.acquire(now() + Duration::from_secs(1)).await.is_none(), "nobody waits for that");
        // A refused request is not charged.
        let free_at = limiter.free_at.lock().await.unwrap();
        assert!((15..17).contains(&free_at.saturating_duration_since(now()).as_secs()));
    }

    #[tokio::test]
    async fn what_was_not_sent_for_long_is_no_credit() {
        let limiter = RateLimiter::new(1 << 20);
        limiter.acquire(soon()).await.unwrap().consume(1);
        sleep(Duration::from_millis(120)).await;
        let began = now();
        for _ in 0..3 {
            limiter.acquire(soon()).await.unwrap().consume(MEBIBYTE / 10);
        }
        assert!(began.elapsed() >= Duration::from_millis(150), "{:?}", began.elapsed());
    }
}
