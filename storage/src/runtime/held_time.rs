//! A trusted time that the monotonic clock advances, and that stands in for a wall clock that is far from it.

use super::{Instant, mutant, now};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Two clocks agree if they differ by no more than this.
pub const CLOCK_TOLERANCE_MICROS: u64 = 60_000_000;

#[derive(Default)]
pub(super) struct HeldTime {
    origin: OnceLock<Instant>,
    /// The time at `origin`; 0 while none is held.
    origin_micros: AtomicU64,
}

impl HeldTime {
    pub(super) fn set(&self, micros: Option<u64>) {
        let at_origin = |micros: u64| micros.saturating_sub(self.elapsed_micros()).max(1);
        self.origin_micros.store(micros.map_or(0, at_origin), Relaxed);
    }

    /// The wall clock's reading if it is plausible, and otherwise the held time.
    pub(super) fn correct(&self, wall_micros: u64) -> u64 {
        let origin_micros = self.origin_micros.load(Relaxed);
        if origin_micros == 0 {
            return wall_micros;
        }
        let held = origin_micros.saturating_add(self.elapsed_micros());
        // A planted bug: a node uses its own clock, although the majority rejects it.
        if held.abs_diff(wall_micros) <= CLOCK_TOLERANCE_MICROS || mutant("outvoted-clock-is-used") {
            wall_micros
        } else {
            held
        }
    }

    fn elapsed_micros(&self) -> u64 {
        u64::try_from(self.origin.get_or_init(now).elapsed().as_micros()).unwrap_or(u64::MAX)
    }
}
