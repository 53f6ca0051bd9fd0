//! Durations in microseconds, the unit of stored times.

use std::time::Duration;

pub(crate) const SECOND: u64 = 1_000_000;
pub(crate) const MINUTE: u64 = 60 * SECOND;
pub(crate) const HOUR: u64 = 60 * MINUTE;
pub(crate) const DAY: u64 = 24 * HOUR;

/// Longer durations are clamped to this, so that every stored time is a valid date.
const DURATION_MAX: u64 = 36_500 * DAY;

pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX).min(DURATION_MAX)
}
