//! Runs users' code, which cannot always be interrupted, on threads of its own. After each piece of work, its thread
//! continues the short request that waited for it, and takes that request's next work.
//!
//! Invariant: no work waits for another request here, so the callers bound the threads. In simulation work runs inline,
//! and takes no time.

#[cfg(not(madsim))]
pub use threads::{isolate, isolated_cores};

/// Runs `work` at once.
#[cfg(madsim)]
pub async fn isolate<T: Send + 'static>(
    _: std::time::Duration,
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<(T, std::time::Duration)> {
    Some((work(), std::time::Duration::ZERO))
}

/// Inline work must never wait for a core.
#[cfg(madsim)]
pub const fn isolated_cores() -> usize {
    usize::MAX
}

#[cfg(not(madsim))]
mod threads {
    use crate::runtime::os_thread::{OsThread, own_cpu_time};
    use crate::runtime::short_request::{Woken, catch_wake};
    use crate::runtime::{thread, timeout};
    use std::cell::Cell;
    use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
    use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
    use std::thread::ThreadId;
    use std::time::Duration;
    use tokio::runtime::Handle;
    use tokio::sync::oneshot;

    /// Work that is close to its limit may be off the CPU for long. Its clock is read no more often than this.
    const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(5);

    /// The threads without work. The last one has the warmest caches.
    static IDLE: Mutex<Vec<Vacancy>> = Mutex::new(Vec::new());

    thread_local! {
        /// That of this thread, while it continues a request that has not given it work yet.
        static OWN: Cell<Option<Vacancy>> = const { Cell::new(None) };
    }

    type Work = Box<dyn FnOnce(OsThread, Vacancy) + Send>;

    /// Gives a thread its next work. Dropping it ends the thread.
    struct Vacancy {
        thread: ThreadId,
        sender: oneshot::Sender<Work>,
    }

    enum Progress {
        Sent,
        /// With the thread's CPU time at the start.
        Running(OsThread, Duration),
        Ended,
        Abandoned,
    }

    /// Abandons the work when it is dropped.
    struct Observer(Arc<Mutex<Progress>>);

    /// The cores that users' code may occupy: half of all, or one.
    pub fn isolated_cores() -> usize {
        static CORES: OnceLock<usize> = OnceLock::new();
        *CORES.get_or_init(|| std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).max(1)))
    }

    /// The result of `work` and its CPU time; `None` once it has used more than `limit` and still runs. It is then
    /// abandoned, as by dropping this future: it goes on unobserved at the lowest priority, and its thread ends with it.
    ///
    /// # Panics
    /// When `work` panics, or the operating system cannot create a thread.
    pub async fn isolate<T: Send + 'static>(
        limit: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<(T, Duration)> {
        let (sender, mut result) = oneshot::channel();
        let observer = Observer(Arc::new(Mutex::new(Progress::Sent)));
        let progress = observer.0.clone();
        let runtime = Handle::current();
        start(Box::new(move |thread, vacancy| {
            let began = own_cpu_time();
            if !advance(&progress, Progress::Running(thread, began)) {
                lock(&IDLE).push(vacancy);
                return;
            }
            let outcome = catch_unwind(AssertUnwindSafe(work));
            if advance(&progress, Progress::Ended) {
                // First, so that the caller's next work finds this thread.
                lock(&IDLE).push(vacancy);
                // The receiver may have gone just now.
                if let Some(request) = catch_wake(|| drop(sender.send((outcome, own_cpu_time() - began)))) {
                    continue_request(request, &runtime);
                }
            }
        }));
        let mut left = limit;
        loop {
            if let Ok(sent) = timeout(left.max(CHECK_INTERVAL_MIN), &mut result).await {
                let (outcome, took) = sent.expect("work that is awaited runs");
                return Some((outcome.unwrap_or_else(|panic| resume_unwind(panic)), took));
            }
            left = limit.checked_sub(observer.cpu_time().unwrap_or_default())?;
        }
    }

    /// Continues a request on this thread, unless other work has taken the thread already.
    fn continue_request(request: Arc<dyn Woken>, runtime: &Handle) {
        let thread = std::thread::current().id();
        let own = lock(&IDLE).extract_if(.., |vacancy| vacancy.thread == thread).next();
        if own.is_none() {
            return request.caller().wake();
        }

        OWN.set(own);
        let _entered = runtime.enter();
        let caller = request.run_here();
        lock(&IDLE).extend(OWN.take());
        caller.into_iter().for_each(std::task::Waker::wake);
    }

    fn start(work: Work) {
        let idle = OWN.take().or_else(|| lock(&IDLE).pop());
        match idle {
            Some(Vacancy { sender, .. }) => assert!(sender.send(work).is_ok(), "an idle thread waits for work"),
            None => drop(thread("function", move || serve(work))),
        }
    }

    fn serve(first: Work) {
        let thread = OsThread::current();
        let mut next = Some(first);
        while let Some(work) = next {
            let (sender, receiver) = oneshot::channel();
            work(thread, Vacancy { thread: std::thread::current().id(), sender });
            next = receiver.blocking_recv().ok();
        }
    }

    /// False if the work is abandoned.
    fn advance(progress: &Mutex<Progress>, next: Progress) -> bool {
        !matches!(std::mem::replace(&mut *lock(progress), next), Progress::Abandoned)
    }

    impl Observer {
        /// `None` unless the work runs.
        fn cpu_time(&self) -> Option<Duration> {
            let progress = lock(&self.0);
            let Progress::Running(thread, began) = *progress else { return None };
            thread.cpu_time()?.checked_sub(began)
        }
    }

    impl Drop for Observer {
        fn drop(&mut self) {
            // Under the lock, so that the thread still has this work.
            let mut progress = lock(&self.0);
            if let Progress::Running(thread, _) = std::mem::replace(&mut *progress, Progress::Abandoned) {
                thread.lower_priority();
            }
        }
    }

    /// No holder of these locks leaves a state half changed.
    fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        mutex.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
