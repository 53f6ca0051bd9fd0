//! The host of one engine: holds it to its limits, and runs its steps on the threads for functions.
//!
//! Invariant: an engine's permit and memory are given back only when the engine is gone, also if it was abandoned.

use super::lock;
use super::meter::{Meter, exceeded};
use super::tx::Tx;
use crate::memory::Reservation;
use crate::{ApiError, Code, Database, TransactionError};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use vivarium_consensus::Error;
use vivarium_script::{Call, HEAP_STEP_BYTES, Host};
use vivarium_storage::runtime::{self, Instant};

/// The handle of an engine's owner. Dropping it stops the engine at its next interrupt.
pub(super) struct Engine {
    host: Arc<EngineHost>,
    meter: Arc<Meter>,
    deadline: Instant,
    /// Its time so far.
    pub(super) took: Duration,
}

/// An engine after its call, for a planted bug.
pub(super) struct Kept(Call, Arc<EngineHost>);

struct EngineHost(Mutex<State>);

struct State {
    meter: Arc<Meter>,
    /// `None` while a module is checked for a schema change, of which a database has one at a time.
    share: Option<(OwnedSemaphorePermit, Reservation)>,
    /// `None` for top-level code alone.
    tx: Option<Tx>,
    /// Why the call has to end. Whatever it does afterwards is ignored.
    stop: Option<ApiError>,
}

impl Engine {
    /// Waits until the node has room for another engine.
    pub(super) async fn admit(
        database: &Database,
        meter: Arc<Meter>,
        deadline: Instant,
    ) -> Result<Engine, TransactionError> {
        let permit = until(deadline, database.inner.shared.engines.permits.clone().acquire_owned()).await?;
        let engine = Engine::unaccounted(meter, deadline);
        let mut state = lock(&engine.host.0);
        state.share = Some((permit.expect("the semaphore is never closed"), database.memory().reserve()));
        state.grow(HEAP_STEP_BYTES)?;
        drop(state);
        Ok(engine)
    }

    /// An engine that takes no permit, and no share of the node's memory.
    pub(super) fn unaccounted(meter: Arc<Meter>, deadline: Instant) -> Engine {
        let state = State { meter: meter.clone(), share: None, tx: None, stop: None };
        Engine { host: Arc::new(EngineHost(Mutex::new(state))), meter, deadline, took: Duration::ZERO }
    }

    pub(super) fn connect(&self, tx: Tx) {
        lock(&self.host.0).tx = Some(tx);
    }

    pub(super) fn with_tx<T>(&self, act: impl FnOnce(&mut Tx) -> T) -> T {
        act(lock(&self.host.0).tx.as_mut().expect("a call is connected first"))
    }

    /// Runs code in the engine.
    ///
    /// # Errors
    /// The limit that it has reached, `tx.fail`, or the deadline.
    pub(super) async fn step<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&Arc<dyn Host>) -> T + Send + 'static,
    ) -> Result<T, TransactionError> {
        let (host, left): (Arc<dyn Host>, _) = (self.host.clone(), self.meter.time_left());
        let ran = until(self.deadline, runtime::isolate(left, move || work(&host))).await?;
        let took = ran.as_ref().map_or(left, |(_, took)| *took);
        self.meter.count_time(took);
        self.took += took;
        match (lock(&self.host.0).stop.clone(), ran) {
            (Some(stop), _) => Err(stop.into()),
            (None, Some((value, took))) if took <= left => Ok(value),
            (None, _) => Err(self.meter.out_of_time().into()),
        }
    }

    pub(super) fn keep(&self, call: Call) -> Kept {
        Kept(call, self.host.clone())
    }

    /// Continues in an engine that has had a call already.
    pub(super) fn reuse(&mut self, Kept(call, host): Kept) -> Call {
        std::mem::swap(&mut *lock(&host.0), &mut *lock(&self.host.0));
        self.host = host;
        call
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        lock(&self.host.0).stop.get_or_insert_with(|| ApiError::new(Code::Cancelled, String::new()));
    }
}

impl State {
    fn grow(&mut self, heap_bytes: usize) -> Result<(), ApiError> {
        let limit = self.meter.heap_bytes_max;
        if heap_bytes > limit.max(HEAP_STEP_BYTES) {
            return Err(exceeded(
                &format!("needs more than {limit} bytes of memory (limits.function_heap_bytes_max)"),
                limit,
            ));
        }
        let Some((_, reservation)) = &mut self.share else { return Ok(()) };
        reservation.resize(heap_bytes).map_err(|short| {
            let message = format!("There is no memory left for a function in {}. Try again later.", short.name);
            ApiError::new(Code::Unavailable, message).with("limit", short.bytes_max)
        })
    }

    /// Runs `act` unless the call is stopped, and stops it if that fails.
    fn unless_stopped<T>(&mut self, act: impl FnOnce(&mut State) -> Result<T, ApiError>) -> Option<T> {
        if self.stop.is_some() {
            return None;
        }
        act(self).map_err(|stop| self.stop = Some(stop)).ok()
    }
}

impl Host for EngineHost {
    fn answer(&self, question: &str) -> Option<String> {
        lock(&self.0).unless_stopped(|state| match &mut state.tx {
            Some(tx) => tx.answer(question, &state.meter),
            None => Err(ApiError::new(Code::InternalServerError, "top-level code has reached the host")),
        })
    }

    fn may_continue(&self) -> bool {
        lock(&self.0).unless_stopped(|state| state.meter.count_interrupt()).is_some()
    }

    fn may_grow(&self, heap_bytes: usize) -> bool {
        lock(&self.0).unless_stopped(|state| state.grow(heap_bytes)).is_some()
    }
}

async fn until<T>(deadline: Instant, future: impl Future<Output = T>) -> Result<T, Error> {
    runtime::timeout(deadline.saturating_duration_since(runtime::now()), future)
        .await
        .map_err(|_| Error::DeadlineExceeded)
}
