//! What a writer of the disk shows to a watchdog: whether it is at work, how far it has come, and how long syncs take.
//!
//! Reading it never waits for the disk.

use crate::runtime::{now, thread_id, waits_if_runnable};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The upper bound of the first bucket of [`SyncTimes`]. Each further one doubles, up to about 52 s.
const SYNC_SECONDS_FIRST: f64 = 100e-6;
const SYNC_BUCKETS: usize = 20;

/// The activity of the log or of the store.
#[derive(Default)]
pub struct DiskActivity {
    running: AtomicU32,
    steps: AtomicU64,
    /// The thread that began the last work; 0 if it is unknown.
    thread: AtomicU32,
    /// Counts the steps of other threads, for which the work may wait.
    background_steps: Option<Box<dyn Fn() -> u64 + Send + Sync>>,
    sync_times: Mutex<SyncTimes>,
}

/// Work that needs the disk. It ends on drop.
#[must_use = "dropping it ends the work"]
pub struct DiskWork(Arc<DiskActivity>);

/// A histogram of the durations of syncs.
#[derive(Clone, Copy, Debug, Default)]
pub struct SyncTimes {
    /// The sum of all durations.
    pub total: Duration,
    /// The last bucket has no upper bound.
    counts: [u64; SYNC_BUCKETS + 1],
}

impl DiskActivity {
    /// An activity that also advances when `background_steps` grows. That function must not block.
    pub(crate) fn with_background(background_steps: Box<dyn Fn() -> u64 + Send + Sync>) -> DiskActivity {
        DiskActivity { background_steps: Some(background_steps), ..DiskActivity::default() }
    }

    /// Marks the start of work that waits for nothing but the disk.
    pub fn begin(self: &Arc<Self>) -> DiskWork {
        self.thread.store(thread_id().unwrap_or(0), Ordering::Relaxed);
        self.running.fetch_add(1, Ordering::Relaxed);
        DiskWork(self.clone())
    }

    /// Marks a step within long work, so that it is not taken for a stall.
    pub fn advance(&self) {
        self.steps.fetch_add(1, Ordering::Relaxed);
    }

    /// A number that changes with each step; `None` while there is no work.
    pub fn step(&self) -> Option<u64> {
        let background = self.background_steps.as_ref().map_or(0, |steps| steps());
        (self.running.load(Ordering::Relaxed) > 0).then(|| self.steps.load(Ordering::Relaxed) + background)
    }

    /// How often the thread at work has blocked so far; `None` while it is blocked, or if that is unknown. Between two
    /// equal numbers it has waited for nothing but a processor.
    pub fn waits(&self) -> Option<u64> {
        Some(self.thread.load(Ordering::Relaxed)).filter(|thread| *thread != 0).and_then(waits_if_runnable)
    }

    /// The durations of the syncs that have returned.
    pub fn sync_times(&self) -> SyncTimes {
        *self.lock_sync_times()
    }

    /// Runs a sync as one step, and records its duration.
    pub(crate) fn sync<T>(&self, sync: impl FnOnce() -> T) -> T {
        let began = now();
        let outcome = sync();
        self.lock_sync_times().record(began.elapsed());
        self.advance();
        outcome
    }

    fn lock_sync_times(&self) -> MutexGuard<'_, SyncTimes> {
        self.sync_times.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for DiskWork {
    fn drop(&mut self) {
        self.0.advance();
        self.0.running.fetch_sub(1, Ordering::Relaxed);
    }
}

impl SyncTimes {
    /// Each bucket's upper bound in seconds, and the number of syncs above the previous bound.
    pub fn buckets(&self) -> Vec<(f64, u64)> {
        self.counts.iter().enumerate().map(|(bucket, count)| (bound_seconds(bucket), *count)).collect()
    }

    fn record(&mut self, duration: Duration) {
        let bucket = (0..SYNC_BUCKETS).find(|bucket| duration.as_secs_f64() <= bound_seconds(*bucket));
        self.counts[bucket.unwrap_or(SYNC_BUCKETS)] += 1;
        self.total += duration;
    }
}

fn bound_seconds(bucket: usize) -> f64 {
    if bucket < SYNC_BUCKETS { SYNC_SECONDS_FIRST * f64::from(1_u32 << bucket) } else { f64::INFINITY }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_step_and_each_piece_of_work_has_its_own_number() {
        let activity = Arc::new(DiskActivity::default());
        assert_eq!(activity.step(), None);
        let work = activity.begin();
        assert_eq!(activity.step(), Some(0));
        activity.advance();
        assert_eq!(activity.step(), Some(1));
        drop(work);
        assert_eq!(activity.step(), None);
        let _work = activity.begin();
        assert_eq!(activity.step(), Some(2));
    }

    #[test]
    fn work_that_waits_for_other_threads_advances_with_them() {
        let flushes = Arc::new(AtomicU64::new(0));
        let counted = flushes.clone();
        let activity = Arc::new(DiskActivity::with_background(Box::new(move || counted.load(Ordering::Relaxed))));
        let _work = activity.begin();
        flushes.store(3, Ordering::Relaxed);
        assert_eq!(activity.step(), Some(3));
    }

    #[test]
    #[cfg(all(target_os = "linux", not(madsim)))]
    fn a_thread_that_blocks_is_told_from_one_that_computes() {
        let activity = Arc::new(DiskActivity::default());
        assert_eq!(activity.waits(), None);
        let _work = activity.begin();
        let before = activity.waits().unwrap();
        std::thread::park_timeout(Duration::from_millis(20));
        assert!(activity.waits().unwrap() > before);
    }

    #[test]
    fn a_sync_counts_in_the_first_bucket_that_holds_it() {
        let mut times = SyncTimes::default();
        for micros in [1, 150, 199, 100_000_000] {
            times.record(Duration::from_micros(micros));
        }
        let used: Vec<_> = times.buckets().into_iter().filter(|(_, count)| *count > 0).collect();
        assert_eq!(used, [(0.0001, 1), (0.0002, 2), (f64::INFINITY, 1)]);
        assert_eq!(times.total, Duration::from_micros(100_000_350));
    }
}
