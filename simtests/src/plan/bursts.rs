//! Client timing: bursts of work over the length of a run, with idle periods between. Some bugs need an idle period
//! first.
//!
//! Virtual waiting is free, so a long run is a short one with gaps between its bursts. Faults are aimed at bursts.

use crate::rng::Rng;
use crate::workload::Step;

/// A run has one burst for each period of this length.
const BURST_TIME_S: u64 = 10;
/// The clients of a burst start within this time of each other.
const JITTER_MS_MAX: u64 = 200;
/// How long before its burst a fault may begin.
const LEAD_MS_MAX: u64 = 100;

/// When clients work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bursts {
    time_ms: u64,
    /// The start times of the bursts, ascending; the first is 0.
    bursts_ms: Vec<u64>,
}

impl Bursts {
    /// The bursts of a run of `time_s` seconds.
    pub fn draw(time_s: u64, rng: &mut Rng) -> Bursts {
        let time_ms = time_s * 1000;
        let count = rng.between(1, (time_s / BURST_TIME_S).max(1));
        // Leave the last bursts time to finish.
        let mut bursts_ms: Vec<u64> = (1..count).map(|_| rng.below(time_ms * 9 / 10)).collect();
        bursts_ms.push(0);
        bursts_ms.sort_unstable();
        Bursts { time_ms, bursts_ms }
    }

    /// How many bursts there are.
    pub fn count(&self) -> u64 {
        self.bursts_ms.len() as u64
    }

    /// Distributes a client's steps over the bursts, in order. The client may skip some bursts.
    pub fn deal(&self, steps: &mut [Step], rng: &mut Rng) {
        let mut firsts: Vec<usize> =
            self.bursts_ms[1..].iter().map(|_| rng.below(steps.len() as u64) as usize).collect();
        firsts.sort_unstable();
        for (first, burst_ms) in firsts.into_iter().zip(&self.bursts_ms[1..]) {
            // If several bursts start at the same step, the last one wins.
            steps[first].at_ms = burst_ms + rng.below(JITTER_MS_MAX);
        }
    }

    /// A time for a fault: usually during a burst of length `burst_ms`, or just before it.
    pub fn moment_ms(&self, burst_ms: u64, rng: &mut Rng) -> u64 {
        if rng.chance(1, 4) {
            return rng.below(self.time_ms.max(1));
        }
        let begins = *rng.pick(&self.bursts_ms);
        (begins + rng.spread(1, burst_ms)).saturating_sub(rng.below(LEAD_MS_MAX)).min(self.time_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::Workload;

    #[test]
    fn bursts_and_faults_lie_within_the_run() {
        for seed in 0..200 {
            let mut rng = Rng::stream(seed, "rhythm");
            let bursts = Bursts::draw(60, &mut rng);
            assert!(bursts.count() <= 6 && bursts.bursts_ms[0] == 0 && bursts.bursts_ms.is_sorted());
            assert!(bursts.bursts_ms.iter().all(|begin| *begin < 54_000));
            assert!((0..20).all(|_| bursts.moment_ms(4000, &mut rng) <= 60_000));
        }
    }

    #[test]
    fn steps_wait_for_their_bursts_in_order() {
        let mut rng = Rng::stream(5, "rhythm");
        let bursts = Bursts { time_ms: 60_000, bursts_ms: vec![0, 20_000, 40_000] };
        let mut steps = Workload::Mixed.draw(1, 30, &mut rng);
        bursts.deal(&mut steps, &mut rng);
        let waits: Vec<u64> = steps.iter().map(|step| step.at_ms).filter(|at_ms| *at_ms > 0).collect();
        assert!(waits.is_sorted() && waits.last().is_some_and(|last| *last >= 40_000), "{waits:?}");
    }

    #[test]
    fn a_short_run_is_one_burst() {
        assert_eq!(Bursts::draw(10, &mut Rng::stream(1, "rhythm")).count(), 1);
    }
}
