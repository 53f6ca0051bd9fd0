//! A request during its first millisecond. It runs on its caller's thread, and on a thread that has just finished isolated
//! work for it. So a function's operations run on the engine's thread, and need no other thread to wake up.
//!
//! Invariant: one thread polls it at a time, no thread waits for that, and every other wake-up reaches its caller.

use super::meter::Observed;
use super::{BoxFuture, now};
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

/// The running time after which a request counts as long. Most take less, and switching threads would cost them a
/// tenth of their time.
pub(super) const SHORT: Duration = Duration::from_millis(1);

thread_local! {
    static CATCH: Cell<Catch> = const { Cell::new(Catch::Off) };
}

/// Polls a request for its caller. Dropping it cancels the request at its next suspension.
pub(super) struct ShortRequest<T>(Arc<Shared<T>>);

/// How the time as a short request has ended.
pub(super) enum Outcome<T> {
    Finished(T),
    Long(BoxFuture<'static, T>),
}

/// A request whose wake-up [`catch_wake`] has kept from its caller.
pub(super) trait Woken {
    /// Polls it on this thread if it is short and idle. Returns its caller's waker if the caller has to go on with it.
    fn run_here(self: Arc<Self>) -> Option<Waker>;

    /// The waker of its caller.
    fn caller(&self) -> Waker;
}

enum Catch {
    Off,
    Ready,
    Caught(Arc<dyn Woken>),
}

struct Shared<T> {
    state: Mutex<State<T>>,
    observed: Observed,
}

struct State<T> {
    phase: Phase<T>,
    worked: Duration,
    caller: Waker,
    /// The caller has polled it while another thread had it.
    has_missed_poll: bool,
}

enum Phase<T> {
    Idle(BoxFuture<'static, T>),
    /// A thread polls it, or its caller is done with it.
    Taken,
    Ended(std::thread::Result<T>),
}

/// Runs `wake`, and returns the short request that it wakes instead of waking that request's caller.
pub(super) fn catch_wake(wake: impl FnOnce()) -> Option<Arc<dyn Woken>> {
    CATCH.set(Catch::Ready);
    wake();
    if let Catch::Caught(request) = CATCH.replace(Catch::Off) { Some(request) } else { None }
}

impl<T> ShortRequest<T> {
    pub(super) fn new(request: BoxFuture<'static, T>) -> ShortRequest<T> {
        let caller = Waker::noop().clone();
        let state = State { phase: Phase::Idle(request), worked: Duration::ZERO, caller, has_missed_poll: false };
        ShortRequest(Arc::new(Shared { state: Mutex::new(state), observed: Observed::of_caller() }))
    }
}

impl<T: Send + 'static> Future for ShortRequest<T> {
    type Output = Outcome<T>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Outcome<T>> {
        let mut state = self.0.state();
        state.caller.clone_from(context.waker());
        let mut request = match std::mem::replace(&mut state.phase, Phase::Taken) {
            Phase::Idle(request) if state.worked >= SHORT => return Poll::Ready(Outcome::Long(request)),
            Phase::Idle(request) => request,
            Phase::Taken => {
                state.has_missed_poll = true;
                return Poll::Pending;
            }
            Phase::Ended(ended) => {
                return Poll::Ready(Outcome::Finished(ended.unwrap_or_else(|panic| resume_unwind(panic))));
            }
        };
        drop(state);

        let began = now();
        if let Poll::Ready(result) = request.as_mut().poll(&mut Context::from_waker(&self.0.clone().into())) {
            return Poll::Ready(Outcome::Finished(result));
        }

        let mut state = self.0.state();
        state.worked += now() - began;
        if state.worked >= SHORT {
            return Poll::Ready(Outcome::Long(request));
        }
        state.phase = Phase::Idle(request);
        Poll::Pending
    }
}

impl<T> Drop for ShortRequest<T> {
    fn drop(&mut self) {
        self.0.observed.abandon();
        // The request holds wakers that refer to this state, and may wake them as it is dropped.
        let phase = std::mem::replace(&mut self.0.state().phase, Phase::Taken);
        drop(phase);
    }
}

impl<T> Shared<T> {
    /// No holder of this lock leaves the state half changed.
    fn state(&self) -> MutexGuard<'_, State<T>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T: Send + 'static> Woken for Shared<T> {
    fn run_here(self: Arc<Self>) -> Option<Waker> {
        let mut state = self.state();
        let mut request = match std::mem::replace(&mut state.phase, Phase::Taken) {
            Phase::Idle(request) if state.worked < SHORT => request,
            phase => {
                state.phase = phase;
                return Some(state.caller.clone());
            }
        };
        drop(state);

        let began = now();
        let waker = Waker::from(self.clone());
        let poll = || self.observed.run(|| request.as_mut().poll(&mut Context::from_waker(&waker)));
        let phase = match catch_unwind(AssertUnwindSafe(poll)) {
            Ok(Poll::Pending) => Phase::Idle(request),
            Ok(Poll::Ready(result)) => Phase::Ended(Ok(result)),
            Err(panic) => Phase::Ended(Err(panic)),
        };

        let mut state = self.state();
        if self.observed.is_abandoned() {
            drop(state);
            return None;
        }
        let is_due = std::mem::take(&mut state.has_missed_poll) || matches!(phase, Phase::Ended(_));
        state.worked += now() - began;
        state.phase = phase;
        is_due.then(|| state.caller.clone())
    }

    fn caller(&self) -> Waker {
        self.state().caller.clone()
    }
}

impl<T: Send + 'static> Wake for Shared<T> {
    fn wake(self: Arc<Self>) {
        let is_caught = CATCH.try_with(|catch| {
            let before = catch.replace(Catch::Off);
            let is_ready = matches!(before, Catch::Ready);
            catch.set(if is_ready { Catch::Caught(self.clone()) } else { before });
            is_ready
        });
        if !is_caught.unwrap_or(false) {
            self.caller().wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::runtime::{isolate, offload, sleep, timeout};
    use std::future::poll_fn;
    use std::pin::Pin;
    use std::sync::mpsc::channel;
    use std::thread::{ThreadId, current};
    use std::time::Duration;
    use tokio::sync::oneshot;

    const LIMIT: Duration = Duration::from_secs(30);

    /// Isolated work that ends only after its request has been suspended. Returns its thread.
    async fn step() -> ThreadId {
        let work = || {
            std::thread::park_timeout(Duration::from_millis(5));
            current().id()
        };
        isolate(LIMIT, work).await.unwrap().0
    }

    /// On a busy machine a request may count as long, or its thread may get other work, so a test tries again.
    const TRIES_MAX: usize = 200;

    #[tokio::test]
    async fn a_request_continues_on_the_thread_of_its_isolated_work() {
        for _ in 0..TRIES_MAX {
            let request = async { [step().await, current().id(), step().await, current().id()] };
            let threads = offload(Duration::ZERO, Box::pin(request)).await;
            if threads == [threads[0]; 4] {
                return;
            }
        }
        panic!("the request has always changed threads");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_wake_up_is_lost() {
        for _ in 0..500 {
            let request = async {
                for _ in 0..3 {
                    isolate(LIMIT, || ()).await.unwrap();
                    tokio::task::yield_now().await;
                }
            };
            timeout(LIMIT, offload(Duration::ZERO, Box::pin(request))).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_panic_after_isolated_work_reaches_the_caller() {
        let request = async {
            step().await;
            panic!("a broken invariant");
        };
        let task = crate::runtime::spawn("request", offload(Duration::ZERO, Box::pin(request)));
        assert!(task.finish().await.unwrap_err().contains("a broken invariant"));
    }

    #[tokio::test]
    async fn a_caller_leaves_a_request_that_another_thread_runs_and_that_thread_drops_it() {
        for _ in 0..TRIES_MAX {
            let (started, mut has_started) = oneshot::channel();
            let (resume, resumed) = channel::<()>();
            let (alive, is_dropped) = oneshot::channel::<()>();
            let request = async move {
                let _alive = alive;
                let is_elsewhere = step().await == current().id();
                started.send(is_elsewhere).unwrap();
                if is_elsewhere {
                    resumed.recv().unwrap();
                }
                sleep(10 * LIMIT).await;
            };

            let mut call = Box::pin(offload(Duration::ZERO, Box::pin(request)));
            let until_started = poll_fn(|context| {
                assert!(call.as_mut().poll(context).is_pending(), "the request sleeps");
                Pin::new(&mut has_started).poll(context)
            });
            let is_elsewhere = until_started.await.unwrap();
            drop(call);

            if is_elsewhere {
                resume.send(()).unwrap();
                timeout(LIMIT, is_dropped).await.unwrap().unwrap_err();
                return;
            }
        }
        panic!("the request has always changed threads");
    }
}
