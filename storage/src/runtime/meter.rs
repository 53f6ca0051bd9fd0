//! Measures how long a request has run on the threads for long requests, so that admission control can react to it.

use super::BoxFuture;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

tokio::task_local! {
    static CURRENT: WorkMeter;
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
}

impl WorkMeter {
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

    fn charge(&self, work: Duration) {
        let micros = work.as_micros() as u64;
        let worked = self.0.worked_micros.fetch_add(micros, Ordering::SeqCst) + micros;
        if worked > self.0.budget_micros.load(Ordering::SeqCst) {
            self.0.exceeded.notify_one();
        }
    }
}

/// Wraps `request` so that it charges the calling task's meter, if there is one, wherever it is polled.
pub(super) fn metered<T>(mut request: BoxFuture<'static, T>) -> impl Future<Output = T> {
    let meter = CURRENT.try_with(WorkMeter::clone).ok();
    std::future::poll_fn(move |context| {
        let began = super::now();
        let polled = request.as_mut().poll(context);
        // The last slice is free: a finished request must not be cancelled for it.
        if let Some(meter) = meter.as_ref().filter(|_| polled.is_pending()) {
            meter.charge(super::now() - began);
        }
        polled
    })
}
