//! Measures how long a request has run on the threads for long requests, and whether it waits in a queue, so that
//! admission control can react to it.

use super::BoxFuture;
use std::future::Future;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

tokio::task_local! {
    static CURRENT: WorkMeter;
    static OFFLOADED: Observed;
}

/// What a request on another thread shares with the task that waits for it.
#[derive(Clone)]
pub(super) struct Observed {
    meter: Option<WorkMeter>,
    is_abandoned: Arc<AtomicBool>,
}

/// The running time that [`super::offload`] has charged to one request. Time spent suspended does not count.
#[derive(Clone, Debug, Default)]
pub struct WorkMeter(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    worked_micros: AtomicU64,
    /// The observer is woken only beyond this, not after every time slice.
    budget_micros: AtomicU64,
    exceeded: Notify,
    steps: AtomicUsize,
    steps_max: Option<usize>,
    /// Bounds the requests that are queued at once.
    places: Option<Arc<Semaphore>>,
    is_queued: AtomicBool,
    queued_changed: Notify,
}

/// Marks a request as queued until it is dropped.
pub struct Queued {
    meter: Option<WorkMeter>,
    _place: Option<OwnedSemaphorePermit>,
}

/// Notes that the calling request begins to wait for a resource that only some requests need. It waits for one at a
/// time. `None` if its meter has no place left for that.
pub fn enter_queue() -> Option<Queued> {
    let on_pool = OFFLOADED.try_with(|observed| observed.meter.clone()).ok().flatten();
    let Some(meter) = on_pool.or_else(|| CURRENT.try_with(WorkMeter::clone).ok()) else {
        return Some(Queued { meter: None, _place: None });
    };
    let place = meter.0.places.clone().map(Semaphore::try_acquire_owned).transpose().ok()?;
    meter.0.is_queued.store(true, Ordering::SeqCst);
    meter.0.queued_changed.notify_one();
    Some(Queued { meter: Some(meter), _place: place })
}

impl Drop for Queued {
    fn drop(&mut self) {
        if let Some(meter) = &self.meter {
            meter.0.is_queued.store(false, Ordering::SeqCst);
            meter.0.queued_changed.notify_one();
        }
    }
}

impl Observed {
    /// For a request of the calling task.
    pub(super) fn of_caller() -> Observed {
        Observed { meter: CURRENT.try_with(WorkMeter::clone).ok(), is_abandoned: Arc::default() }
    }

    /// Ends the request's running section, because nobody waits for its result.
    pub(super) fn abandon(&self) {
        self.is_abandoned.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_abandoned(&self) -> bool {
        self.is_abandoned.load(Ordering::Relaxed)
    }

    /// Runs one poll of the request outside its caller's task.
    pub(super) fn run<T>(&self, poll: impl FnOnce() -> T) -> T {
        OFFLOADED.sync_scope(self.clone(), poll)
    }
}

impl WorkMeter {
    /// A meter whose request needs one of these permits while it is queued.
    pub fn with_places(places: Arc<Semaphore>) -> WorkMeter {
        WorkMeter(Arc::new(Shared { places: Some(places), ..Shared::default() }))
    }

    /// Whether the request is in [`enter_queue`]'s wait.
    pub fn is_queued(&self) -> bool {
        self.0.is_queued.load(Ordering::SeqCst)
    }

    /// Resolves once the request is queued. This and [`WorkMeter::until_dequeued`] support one observer at a time.
    pub async fn until_queued(&self) {
        while !self.is_queued() {
            self.0.queued_changed.notified().await;
        }
    }

    /// Resolves once the request is not queued.
    pub async fn until_dequeued(&self) {
        while self.is_queued() {
            self.0.queued_changed.notified().await;
        }
    }

    /// A meter that ends a request after so many [steps](crate::meter::charge), as its deadline would on any machine.
    pub fn with_steps_max(steps: usize) -> WorkMeter {
        WorkMeter(Arc::new(Shared { steps_max: Some(steps), ..Shared::default() }))
    }

    /// The steps that the request's sections have charged so far.
    pub fn steps(&self) -> usize {
        self.0.steps.load(Ordering::Relaxed)
    }

    /// Runs `request` and charges the work that it offloads to this meter.
    pub fn measure<F: Future>(&self, request: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(self.clone(), request)
    }

    /// Resolves once more than `budget` has been charged in total. Supports one observer at a time.
    pub async fn exceeds(&self, budget: Duration) {
        let budget = budget.as_micros() as u64;
        self.0.budget_micros.store(budget, Ordering::SeqCst);
        while self.0.worked_micros.load(Ordering::SeqCst) <= budget {
            self.0.exceeded.notified().await;
        }
    }

    /// Returns whether they are too many.
    fn add_steps(&self, steps: usize) -> bool {
        let total = self.0.steps.fetch_add(steps, Ordering::Relaxed).saturating_add(steps);
        self.0.steps_max.is_some_and(|most| total > most)
    }

    fn charge(&self, work: Duration) {
        let micros = work.as_micros() as u64;
        let worked = self.0.worked_micros.fetch_add(micros, Ordering::SeqCst) + micros;
        if worked > self.0.budget_micros.load(Ordering::SeqCst) {
            self.0.exceeded.notify_one();
        }
    }
}

/// Adds steps to the meter of the current request. Breaks if that must end.
pub(crate) fn count_steps(steps: usize) -> ControlFlow<()> {
    let on_pool = OFFLOADED.try_with(|observed| {
        observed.meter.as_ref().is_some_and(|meter| meter.add_steps(steps)) || observed.is_abandoned()
    });
    match on_pool.or_else(|_| CURRENT.try_with(|meter| meter.add_steps(steps))) {
        Ok(true) => ControlFlow::Break(()),
        Ok(false) | Err(_) => ControlFlow::Continue(()),
    }
}

/// Charges the running time of a section that goes on, so that its query changes lanes before it is suspended.
pub(super) fn count_turn(work: Duration) {
    // Only a request on another thread has an observer that runs meanwhile.
    let _ = OFFLOADED.try_with(|observed| observed.meter.iter().for_each(|meter| meter.charge(work)));
}

/// Wraps `request` so that it charges its caller's meter, if there is one, wherever it is polled.
pub(super) fn metered<T>(mut request: BoxFuture<'static, T>, observed: Observed) -> impl Future<Output = T> {
    let meter = observed.meter.clone();
    let polling = std::future::poll_fn(move |context| {
        let began = super::now();
        let polled = request.as_mut().poll(context);
        // The last slice is free: a finished request must not be cancelled for it.
        if let Some(meter) = meter.as_ref().filter(|_| polled.is_pending()) {
            meter.charge(super::now() - began);
        }
        polled
    });
    OFFLOADED.scope(observed, polling)
}
