//! Runs users' code, which cannot always be interrupted, on threads that do nothing else.
//!
//! Invariant: such work occupies at most half of the cores, or one. In simulation it runs inline, and takes no time.

#[cfg(not(madsim))]
pub use threads::isolate;

/// Runs `work` at once.
#[cfg(madsim)]
pub async fn isolate<T: Send + 'static>(
    _: std::time::Duration,
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<(T, std::time::Duration)> {
    Some((work(), std::time::Duration::ZERO))
}

#[cfg(not(madsim))]
mod threads {
    use crate::runtime::{Instant, now, thread, timeout};
    use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
    use std::sync::mpsc::{Sender, channel};
    use std::sync::{Arc, Mutex, OnceLock, PoisonError};
    use std::time::Duration;
    use tokio::sync::oneshot;

    type Work = Box<dyn FnOnce() + Send>;

    /// The result of `work` and the time that it ran; `None` as soon as it has run for `limit`. It then goes on
    /// unobserved. The wait for a thread does not count. Dropping this future cancels work that has not begun.
    ///
    /// # Panics
    /// When `work` panics.
    pub async fn isolate<T: Send + 'static>(
        limit: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<(T, Duration)> {
        let ((sender, mut result), began) = (oneshot::channel(), Arc::new(OnceLock::<Instant>::new()));
        let start = began.clone();
        let queued = queue().send(Box::new(move || {
            if !sender.is_closed() {
                let began = *start.get_or_init(now);
                // The receiver is gone if the work was late.
                let _ = sender.send((catch_unwind(AssertUnwindSafe(work)), now() - began));
            }
        }));
        queued.expect("the threads never end");
        let mut left = limit;
        loop {
            if let Ok(sent) = timeout(left, &mut result).await {
                let (result, took) = sent.expect("work that is awaited runs");
                return Some((result.unwrap_or_else(|panic| resume_unwind(panic)), took));
            }
            left = limit.checked_sub(began.get().map_or(Duration::ZERO, |began| now() - *began))?;
        }
    }

    /// Its length is bounded by the callers.
    fn queue() -> &'static Sender<Work> {
        static QUEUE: OnceLock<Sender<Work>> = OnceLock::new();
        QUEUE.get_or_init(|| {
            let (sender, receiver) = channel::<Work>();
            let receiver = Arc::new(Mutex::new(receiver));
            for _ in 0..std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).max(1)) {
                let receiver = receiver.clone();
                let next = move || receiver.lock().unwrap_or_else(PoisonError::into_inner).recv().ok();
                thread("function", move || std::iter::from_fn(next).for_each(|work| work()));
            }
            sender
        })
    }
}
