//! Detects that the log or the store makes no progress.
//!
//! Only time in which the watchdog itself runs counts, so a paused process or a jump of a clock is no stall. Nor does
//! time count in which the writer only computes or waits for a processor.

use super::DiskHealth;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::runtime::{now, sleep, sometimes};

/// How long one write may take before its disk counts as stalled. With an election, writes resume within 10 s.
pub const STALL_TIME: Duration = Duration::from_secs(5);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
/// The most that one sample adds to a wait. After a longer gap, the writer may not have run either.
const SAMPLE_TIME_MAX: Duration = Duration::from_millis(500);

/// How long a writer has been seen at one step.
#[derive(Default)]
struct StallTimer {
    step: Option<u64>,
    /// How often the writer had blocked at the last sample, if it was not blocked then.
    waits: Option<u64>,
    waited: Duration,
}

/// Samples the log and the store until it is dropped.
pub(crate) async fn watch(health: Arc<DiskHealth>) {
    let mut timers = [("log", StallTimer::default()), ("store", StallTimer::default())];
    loop {
        let began = now();
        sleep(SAMPLE_INTERVAL).await;
        let elapsed = began.elapsed();
        for ((disk, timer), activity) in timers.iter_mut().zip(health.activities()) {
            let (disk, was_stalled, waited_s) = (*disk, timer.is_stalled(), timer.waited.as_secs());
            timer.sample(activity.step(), || activity.waits(), elapsed);
            if timer.is_stalled() && !was_stalled {
                sometimes("a node finds its disk stalled");
                tracing::error!(disk, "the disk is stalled: a write does not return. This node is not ready");
            } else if was_stalled && !timer.is_stalled() {
                tracing::warn!(disk, waited_s, "the disk is no longer stalled");
            }
        }
        let [(_, log), (_, store)] = &timers;
        health.update(|own| (own.is_log_stalled, own.is_store_stalled) = (log.is_stalled(), store.is_stalled()));
    }
}

impl StallTimer {
    fn sample(&mut self, step: Option<u64>, waits: impl FnOnce() -> Option<u64>, elapsed: Duration) {
        let counted = elapsed.min(SAMPLE_TIME_MAX);
        if step.is_none() || step != self.step {
            *self = StallTimer { step, ..StallTimer::default() };
            return;
        }
        let before = std::mem::replace(&mut self.waits, waits());
        if before.is_none() || before != self.waits {
            self.waited += counted;
        }
    }

    fn is_stalled(&self) -> bool {
        self.waited >= STALL_TIME
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;

    /// The first sample that finds a stall.
    fn first_stall(mut steps: impl Iterator<Item = Option<u64>>, elapsed: Duration) -> Option<usize> {
        let mut timer = StallTimer::default();
        steps.position(|step| {
            timer.sample(step, || None, elapsed);
            timer.is_stalled()
        })
    }

    #[test]
    fn only_a_step_that_does_not_end_is_a_stall() {
        assert_eq!(first_stall((0..100).map(|_| Some(7)), SAMPLE_INTERVAL), Some(20));
        assert_eq!(first_stall((0..100).map(|_| None), SAMPLE_INTERVAL), None, "idle");
        assert_eq!(first_stall((0..100).map(|nth| Some(nth / 16)), SAMPLE_INTERVAL), None, "4 s for each step");
        assert_eq!(first_stall((0..3).map(|_| Some(7)), Duration::from_secs(3600)), None, "paused twice");
    }

    #[test]
    fn a_writer_that_never_blocks_is_not_stalled() {
        let (mut computing, mut polling) = (StallTimer::default(), StallTimer::default());
        for nth in 0..100 {
            computing.sample(Some(7), || Some(3), SAMPLE_INTERVAL);
            polling.sample(Some(7), || Some(nth), SAMPLE_INTERVAL);
        }
        assert!(!computing.is_stalled());
        assert!(polling.is_stalled());
    }
}
