//! Measures how long a request has run on the threads for long requests, so that admission control can react to it.

use super::BoxFuture;
use std::future::Future;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

tokio::task_local! {
    static CURRENT: WorkMeter;
    static OFFLOADED: Observed;
}

/// What a request on the pool shares with the task that waits for it.
struct Observed {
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
}

impl WorkMeter {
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
        observed.meter.as_ref().is_some_and(|meter| meter.add_steps(steps))
            || observed.is_abandoned.load(Ordering::Relaxed)
    });
    match on_pool.or_else(|_| CURRENT.try_with(|meter| meter.add_steps(steps))) {
        Ok(true) => ControlFlow::Break(()),
        Ok(false) | Err(_) => ControlFlow::Continue(()),
    }
}

/// Charges the running time of a section that goes on, so that its query changes lanes before it is suspended.
pub(super) fn count_turn(work: Duration) {
    // Only a request on the pool has an observer that runs meanwhile.
    let _ = OFFLOADED.try_with(|observed| observed.meter.iter().for_each(|meter| meter.charge(work)));
}

/// Wraps `request` so that it charges the calling task's meter, if there is one, wherever it is polled.
pub(super) fn metered<T>(mut request: BoxFuture<'static, T>, is_abandoned: Arc<AtomicBool>) -> impl Future<Output = T> {
    let meter = CURRENT.try_with(WorkMeter::clone).ok();
    let observed = Observed { meter: meter.clone(), is_abandoned };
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
