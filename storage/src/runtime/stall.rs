//! Keeps a runtime responsive during calls that normally take microseconds but can block for as long as an fsync.
//!
//! Handing a worker's tasks to another thread costs more than such a call, so it is done only after a recent stall.

#[cfg(not(madsim))]
pub(crate) use threads::StallGuard;

/// Simulation has one thread, and no call blocks it.
#[cfg(madsim)]
pub(crate) struct StallGuard;

#[cfg(madsim)]
impl StallGuard {
    pub fn new() -> StallGuard {
        StallGuard
    }

    pub fn run<T>(&self, call: impl FnOnce() -> T) -> T {
        call()
    }
}

#[cfg(not(madsim))]
mod threads {
    use crate::runtime::{Instant, now};
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;
    use tokio::runtime::{Handle, RuntimeFlavor};

    /// A call this slow has stalled. Well above a scheduler's time slice, so that preemption does not count.
    const STALL: Duration = Duration::from_millis(100);
    /// How long after a stall calls are treated as blocking: spans the gaps between flushes of a busy store.
    const GUARDED_FOR: Duration = Duration::from_secs(60);

    /// Tracks stalls of the calls to one resource.
    pub(crate) struct StallGuard {
        created: Instant,
        /// Seconds since `created`; 0 before the first stall.
        guarded_until: AtomicU64,
    }

    impl StallGuard {
        pub fn new() -> StallGuard {
            StallGuard { created: now(), guarded_until: AtomicU64::new(0) }
        }

        /// Runs `call` on this thread. After a recent stall, the thread's other tasks move elsewhere first.
        pub fn run<T>(&self, call: impl FnOnce() -> T) -> T {
            let began = now();
            let until = self.guarded_until.load(Ordering::Relaxed);
            let is_guarded = until > 0 && (began - self.created).as_secs() < until;
            let result = if is_guarded && can_hand_off() { tokio::task::block_in_place(call) } else { call() };
            let ended = now();
            if ended - began >= STALL {
                self.guarded_until.fetch_max((ended - self.created + GUARDED_FOR).as_secs(), Ordering::Relaxed);
            }
            result
        }
    }

    /// Dedicated threads have a single-threaded runtime or none, and may block.
    fn can_hand_off() -> bool {
        Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
    }

    #[cfg(test)]
    #[allow(clippy::disallowed_methods)]
    mod tests {
        use super::*;

        fn stalled() -> StallGuard {
            let guard = StallGuard::new();
            guard.run(|| std::thread::sleep(STALL));
            guard
        }

        #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
        async fn other_tasks_run_while_a_call_blocks_after_a_stall() {
            let guard = stalled();
            let blocked = tokio::spawn(async move {
                let (unblock, unblocked) = std::sync::mpsc::channel();
                tokio::spawn(async move { unblock.send(()) });
                guard.run(|| unblocked.recv_timeout(Duration::from_secs(30)))
            });
            assert_eq!(blocked.await.unwrap(), Ok(()));
        }

        #[tokio::test]
        async fn a_single_threaded_runtime_runs_the_call_in_place() {
            assert_eq!(stalled().run(|| 7), 7);
        }
    }
}
