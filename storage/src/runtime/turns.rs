//! Lets synchronous work wait, and take turns, while another thread runs the other tasks of its own.
//!
//! Invariant: of the sections that have stepped aside, one per core runs at a time. A runtime with a single thread has
//! no other, so there a section just continues, as in simulation.

#[cfg(madsim)]
pub(crate) use simulated::{block_on, end, is_crowded, limit, take};
#[cfg(not(madsim))]
pub(crate) use threads::{block_on, end, is_crowded, limit, take};

#[cfg(madsim)]
mod simulated {
    pub(crate) fn block_on<F: Future>(_: F) -> Option<F::Output> {
        None
    }

    pub(crate) fn take(_: std::time::Duration, _: Option<crate::runtime::Instant>) -> Option<()> {
        None
    }

    pub(crate) fn is_crowded() -> bool {
        false
    }

    pub(crate) fn end() {}

    pub(crate) fn limit(_: usize) {}
}

#[cfg(not(madsim))]
mod threads {
    use crate::runtime::meter::count_turn;
    use crate::runtime::{Instant, now, timeout};
    use std::cell::Cell;
    use std::sync::LazyLock;
    use std::time::Duration;
    use tokio::runtime::{Handle, RuntimeFlavor};
    use tokio::sync::{Semaphore, SemaphorePermit};

    const THREADS_MAX: usize = 32;
    /// The sections that have stepped aside. The stack of each counts against a limit on the process's memory.
    static THREADS: Semaphore = Semaphore::const_new(THREADS_MAX);
    static TURNS: LazyLock<Semaphore> =
        LazyLock::new(|| Semaphore::new(std::thread::available_parallelism().map_or(1, usize::from)));
    /// Tokio gives the tasks back to a thread that returns before the other one has started.
    const HAND_OVER: Duration = Duration::from_micros(100);

    thread_local! {
        static THREAD: Cell<Option<SemaphorePermit<'static>>> = const { Cell::new(None) };
        static TURN: Cell<Option<SemaphorePermit<'static>>> = const { Cell::new(None) };
    }

    /// Gives up the turn, and waits for a future. `None` at once, if no thread can take this one's place.
    pub(crate) fn block_on<F: Future>(future: F) -> Option<F::Output> {
        let runtime = Handle::try_current().ok().filter(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread)?;
        THREAD.set(Some(THREAD.take().or_else(|| THREADS.try_acquire().ok())?));
        TURN.set(None);
        Some(tokio::task::block_in_place(|| runtime.block_on(future)))
    }

    /// Ends a turn that has lasted for `worked`, and waits for the next, at most until the deadline. `None`
    /// as for [`block_on`].
    #[allow(clippy::disallowed_methods, reason = "tokio's timers would wait for a whole millisecond")]
    pub(crate) fn take(worked: Duration, deadline: Option<Instant>) -> Option<()> {
        count_turn(worked);
        let turn = async {
            std::thread::sleep(HAND_OVER);
            let left = deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(now()));
            timeout(left, TURNS.acquire()).await.ok()?.ok()
        };
        block_on(turn).map(|turn| TURN.set(turn))
    }

    /// Whether no further section can step aside.
    pub(crate) fn is_crowded() -> bool {
        THREADS.available_permits() == 0
    }

    /// Lets at most so many sections step aside. None may have done so yet.
    pub(crate) fn limit(threads: usize) {
        THREADS.forget_permits(THREADS.available_permits().saturating_sub(threads));
    }

    /// Releases what the section of this thread has taken.
    pub(crate) fn end() {
        TURN.set(None);
        THREAD.set(None);
    }
}
