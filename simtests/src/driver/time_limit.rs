//! The time limit of a run. Waits for a processor do not count, so that other work on the machine changes no verdict.

use std::time::Duration;

/// A thread's waiting time is gone once it has ended, so it is read during the whole run.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct TimeLimit {
    limit: Duration,
    queued: Duration,
    next_sample: Duration,
}

impl TimeLimit {
    pub(super) fn new(limit: Duration) -> Self {
        Self { limit, queued: Duration::ZERO, next_sample: Duration::ZERO }
    }

    pub(super) fn is_exceeded(&mut self, elapsed: Duration, queued: impl FnOnce() -> Duration) -> bool {
        if elapsed < self.next_sample {
            return false;
        }
        self.next_sample = elapsed + SAMPLE_INTERVAL;
        self.queued = self.queued.max(queued());
        elapsed.saturating_sub(self.queued) > self.limit
    }
}

/// The longest time that a thread of the process has waited for a processor; zero if the kernel does not tell.
pub(super) fn time_in_run_queue(process: u32) -> Duration {
    let threads = std::fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let nanos = threads.filter_map(|thread| {
        let statistics = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
        statistics.split(' ').nth(1)?.parse().ok()
    });
    Duration::from_nanos(nanos.max().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second at which a limit of 10 s is exceeded, given the waiting time that each second shows.
    fn exceeded_at(queued: impl Fn(u64) -> u64) -> Option<u64> {
        let mut limit = TimeLimit::new(Duration::from_secs(10));
        (0..100).find(|&second| limit.is_exceeded(Duration::from_secs(second), || Duration::from_secs(queued(second))))
    }

    #[test]
    fn waits_for_a_processor_do_not_count() {
        assert_eq!(exceeded_at(|_| 0), Some(11));
        assert_eq!(exceeded_at(|second| second / 2), Some(21));
        assert_eq!(exceeded_at(|second| second), None);
    }

    #[test]
    fn the_waits_of_a_thread_that_has_ended_are_remembered() {
        assert_eq!(exceeded_at(|second| if second <= 9 { second } else { 0 }), Some(20));
    }
}
