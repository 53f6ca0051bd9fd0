//! What a node knows of its own clock and of the voters' clocks, and the time that a majority of them agrees on.
//!
//! It outlives reopening and is not replicated. The runtime holds the agreed time, so every reader of the time gets it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use vivarium_storage::runtime::{CLOCK_TOLERANCE_MICROS, mutant};

/// Whether the clocks of a majority of the voters are within a minute of one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClockAgreement {
    /// They are, or the node is alone.
    #[default]
    Agreed,
    /// A majority has answered, and they are not.
    Disputed,
    /// Too few voters have answered.
    Unknown,
}

/// The result of a node's latest comparison of clocks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClockStatus {
    /// Without agreement a node keeps the last agreed time running, or uses its own clock if it has seen none.
    pub agreement: ClockAgreement,
    /// How far the clock of this node, and of each voter that has answered, is ahead of that time.
    pub offsets_micros: BTreeMap<u64, i64>,
}

impl ClockStatus {
    /// The offset of a node's clock, if the majority rejects that clock.
    pub fn outvoted_by_micros(&self, node: u64) -> Option<i64> {
        let offset = *self.offsets_micros.get(&node)?;
        (self.agreement == ClockAgreement::Agreed && offset.unsigned_abs() > CLOCK_TOLERANCE_MICROS).then_some(offset)
    }
}

/// The clocks of a node and of its voters. By default those of a node that is alone.
#[derive(Default)]
pub(crate) struct Clocks {
    status: Mutex<ClockStatus>,
    is_unchecked: AtomicBool,
}

impl Clocks {
    /// Those of a member that has just started.
    pub fn unchecked() -> Clocks {
        let status = ClockStatus { agreement: ClockAgreement::Unknown, ..ClockStatus::default() };
        Clocks { status: Mutex::new(status), is_unchecked: AtomicBool::new(true) }
    }

    /// True until the first comparison has ended. Meanwhile the node gives out no version and opens no database.
    pub fn is_unchecked(&self) -> bool {
        // A planted bug: a node that starts with a wrong clock uses it until it has heard the others.
        self.is_unchecked.load(Ordering::Acquire) && !mutant("unchecked-clock-is-used")
    }

    pub fn mark_checked(&self) {
        self.is_unchecked.store(false, Ordering::Release);
    }

    pub fn status(&self) -> ClockStatus {
        self.status.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the previous status.
    pub fn replace(&self, status: ClockStatus) -> ClockStatus {
        std::mem::replace(&mut self.status.lock().unwrap_or_else(PoisonError::into_inner), status)
    }
}

/// The median of a majority of `voters` whose clocks are all near one clock: `own` if that has such a majority, and
/// otherwise the earliest that has. `clocks` are those of the voters that have answered.
pub(crate) fn agreed_time(own: u64, mut clocks: Vec<u64>, voters: usize) -> Option<u64> {
    clocks.sort_unstable();
    let median_near = |time: &u64| {
        let near = Vec::from_iter(clocks.iter().filter(|clock| clock.abs_diff(*time) <= CLOCK_TOLERANCE_MICROS));
        (near.len() > voters / 2).then(|| *near[(near.len() - 1) / 2])
    };
    median_near(&own).or_else(|| clocks.iter().find_map(median_near))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_agreed_time_is_the_median_of_a_majority() {
        let agreed = |own: u64, seconds: &[u64], voters| {
            let clocks = seconds.iter().map(|seconds| seconds * 1_000_000).collect();
            agreed_time(own * 1_000_000, clocks, voters).map(|micros| micros / 1_000_000)
        };
        assert_eq!(agreed(130, &[130, 100, 101], 3), Some(101));
        assert_eq!(agreed(9_000, &[9_000, 100, 101], 3), Some(100));
        assert_eq!(agreed(0, &[100], 1), Some(100), "a learner has no vote");
        assert_eq!(agreed(100, &[100, 9_000], 3), None);
        assert_eq!(agreed(100, &[100, 100], 5), None);
    }
}
