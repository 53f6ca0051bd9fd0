//! A keyed rate limiter (the generic cell rate algorithm) in bounded memory.
//!
//! Invariant: a full table forgets the keys that have used the least of their allowance, so a flood of new keys does not
//! reset an exhausted one.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Independent locks.
const SHARDS: usize = 16;
/// With all shards, 57,344 keys in under 2 MiB.
const SHARD_KEYS_MAX: usize = 3_584;

/// A number of events per period, all of which may come in one burst.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    events: u32,
    period: Duration,
}

impl Rate {
    /// 0 is unlimited.
    pub fn per_second(events: u32) -> Rate {
        Rate { events, period: Duration::from_secs(1) }
    }

    /// 0 is unlimited.
    pub fn per_minute(events: u32) -> Rate {
        Rate { events, period: Duration::from_secs(60) }
    }

    /// 0 is unlimited.
    pub fn per_hour(events: u32) -> Rate {
        Rate { events, period: Duration::from_secs(3_600) }
    }

    /// 0 is unlimited.
    pub fn per_day(events: u32) -> Rate {
        Rate { events, period: Duration::from_secs(86_400) }
    }

    /// The same steady rate, with a burst of so many periods.
    pub fn saved_for(self, periods: u32) -> Rate {
        Rate { events: self.events.saturating_mul(periods), period: self.period * periods }
    }

    /// When the allowance is full again after one more event, or the wait until that event is allowed.
    fn after_event(self, full_at: Option<&Instant>, now: Instant) -> Result<Instant, Duration> {
        let interval = self.period.checked_div(self.events).unwrap_or_default();
        let full_at = full_at.map_or(now, |full_at| now.max(*full_at)) + interval;
        let wait = full_at.saturating_duration_since(now + self.period);
        if wait.is_zero() { Ok(full_at) } else { Err(wait) }
    }
}

/// For the hash of each key, the time at which its allowance is full again.
#[derive(Default)]
pub struct RateLimiter {
    /// Randomly keyed, so that clients cannot choose keys that collide.
    hasher: RandomState,
    shards: [Mutex<HashMap<u64, Instant>>; SHARDS],
}

impl RateLimiter {
    /// Counts an event.
    ///
    /// # Errors
    /// The time until the next event is allowed. A refused event is not counted.
    pub fn take(&self, key: impl Hash, rate: Rate, now: Instant) -> Result<(), Duration> {
        if rate.events == 0 {
            return Ok(());
        }
        let (hash, mut shard) = self.shard(key);
        let full_at = rate.after_event(shard.get(&hash), now)?;
        if shard.len() >= SHARD_KEYS_MAX {
            let mut times: Vec<Instant> = shard.values().copied().collect();
            let median = *times.select_nth_unstable(SHARD_KEYS_MAX / 2).1;
            shard.retain(|_, full_at| *full_at > median);
        }
        shard.insert(hash, full_at);
        Ok(())
    }

    /// As [`RateLimiter::take`], without counting the event.
    ///
    /// # Errors
    /// The time until the next event is allowed.
    pub fn check(&self, key: impl Hash, rate: Rate, now: Instant) -> Result<(), Duration> {
        let (hash, shard) = self.shard(key);
        rate.after_event(shard.get(&hash), now).map(drop)
    }

    /// How many keys it remembers.
    pub fn key_count(&self) -> usize {
        self.shards.iter().map(|shard| shard.lock().unwrap_or_else(PoisonError::into_inner).len()).sum()
    }

    fn shard(&self, key: impl Hash) -> (u64, MutexGuard<'_, HashMap<u64, Instant>>) {
        let hash = self.hasher.hash_one(key);
        (hash, self.shards[hash as usize % SHARDS].lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_passes_and_the_allowance_refills_evenly() {
        let (limiter, rate, start) = (RateLimiter::default(), Rate::per_minute(20), Instant::now());
        let passed = |seconds| {
            (0..100).filter(|_| limiter.take("a", rate, start + Duration::from_secs(seconds)).is_ok()).count()
        };
        assert_eq!(passed(0), 20);
        assert_eq!(limiter.check("a", rate, start), Err(Duration::from_secs(3)));
        assert_eq!(limiter.check("b", rate, start), Ok(()));
        assert_eq!([2, 3, 33, 1_000].map(passed), [0, 1, 10, 20]);
    }

    #[test]
    fn a_flood_of_keys_is_bounded_and_resets_no_exhausted_key() {
        let (limiter, rate, now) = (RateLimiter::default(), Rate::per_minute(2), Instant::now());
        while limiter.take("exhausted", rate, now).is_ok() {}
        for key in 0..2 * SHARDS * SHARD_KEYS_MAX {
            limiter.take(key, rate, now).unwrap();
        }
        assert!(limiter.shards.iter().all(|shard| shard.lock().unwrap().len() <= SHARD_KEYS_MAX));
        assert!(limiter.take("exhausted", rate, now).is_err());
    }
}
