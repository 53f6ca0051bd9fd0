//! The host of one engine: holds it to its limits, and runs its steps on threads that take turns at the cores.
//!
//! Invariant: an engine's permit and memory are given back only when the engine is gone or reset, also if it was abandoned.

use super::PAYLOAD_BYTES_MAX;
use super::meter::{Meter, exceeded};
use super::pool::Pool;
use super::scheduler::{Abandoned, Origin, Scheduler};
use super::tx::Tx;
use crate::database::MAIN;
use crate::database::lock::lock;
use crate::memory::Reservation;
use crate::plan::Limits;
use crate::{ApiError, Code, Database, TransactionError};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;
use tokio::sync::oneshot::{self, error::TryRecvError};
use vivarium_consensus::Error;
use vivarium_script::{HEAP_STEP_BYTES, Host};
use vivarium_storage::fair_queue::{Party, Ticket};
use vivarium_storage::meter::wait_unless_blocking;
use vivarium_storage::runtime::{self, Instant};

/// A turn at a core: about a millisecond, beside which the change of threads is cheap.
const TURN_INTERRUPTS: u32 = 5;
/// Enough for the worst case, a list of empty objects.
const HEAP_BYTES_PER_JSON_BYTE: usize = 64;

/// The handle of an engine's owner. Dropping it stops the engine at its next interrupt.
pub(super) struct Engine {
    host: Arc<EngineHost>,
    meter: Arc<Meter>,
    deadline: Instant,
    /// Its CPU time so far.
    pub(super) took: Duration,
}

struct EngineHost(Mutex<State>);

struct State {
    meter: Arc<Meter>,
    heap_bytes_max: usize,
    /// What the heap was last allowed.
    heap_bytes: usize,
    claim: Claim,
    /// `None` if it could not wait for one, because their holders may wait for its request's memory.
    _permit: Option<Ticket>,
    /// Its place in the queue for a core, or the core. `None` between its steps.
    turn: Option<Ticket>,
    /// Since it last joined that queue.
    interrupts: u32,
    /// Set from when its owner has left a running step, until that step notices.
    abandoned: Option<Abandoned>,
    /// `None` for top-level code alone.
    tx: Option<Tx>,
    /// `None` unless the call may be replayed.
    record: Option<Record>,
    /// Why the call has to end. Whatever it does afterwards is ignored.
    stop: Option<ApiError>,
}

/// The answers that `tx` has given, in order.
#[derive(Default)]
struct Record {
    answers: Vec<String>,
    /// The next one to give again. It is behind the last, except during a replay.
    position: usize,
    /// They may take as much as the heap.
    answer_bytes: usize,
    /// Of the inputs of the call's steps, which have limits of their own.
    input_bytes: usize,
}

impl Record {
    fn bytes(&self) -> usize {
        self.answer_bytes + self.input_bytes
    }
}

/// Who wants an engine, and what it draws on.
pub(super) struct Claim {
    scheduler: Arc<Scheduler>,
    party: Party,
    origin: Origin,
    /// With the kept engines, which make room for it. `None` while a module is checked for a schema change.
    memory: Option<(Reservation, Arc<Pool>)>,
}

impl Claim {
    pub(super) fn new(database: &Database, party: Party, export: &str) -> Claim {
        let engines = &database.inner.shared.engines;
        let budget = engines.memory_of(&party);
        Claim {
            scheduler: engines.scheduler.clone(),
            origin: Origin::new(&party, export),
            party,
            memory: Some((budget.reserve(), engines.pool.clone())),
        }
    }

    /// For the check of a module, which needs no node. The checks of a process share engines of their own.
    pub(super) fn for_check(digest: &str) -> Claim {
        static CHECKS: LazyLock<Arc<Scheduler>> = LazyLock::new(|| Scheduler::new(&Limits::default()));
        let party = Party::background(MAIN);
        Claim { scheduler: CHECKS.clone(), origin: Origin::new(&party, digest), party, memory: None }
    }

    pub(super) fn party(&self) -> &Party {
        &self.party
    }
}

impl Engine {
    /// Waits until it is the claim's turn for an engine. Meanwhile its request needs no slot of admission control.
    pub(super) async fn admit(claim: Claim, meter: Arc<Meter>, deadline: Instant) -> Result<Engine, TransactionError> {
        claim.scheduler.check_abandoned(&claim.origin)?;
        let message =
            "Too many calls wait for an engine (limits.engines_max and http.requests_waiting_max). Try again later.";
        let overloaded = || ApiError::new(Code::Unavailable, message);
        let joined = claim.scheduler.engines.join(&claim.party);
        let permit = await_permit(joined, || runtime::enter_queue().ok_or_else(overloaded), deadline).await?;
        let mut state = State {
            meter: meter.clone(),
            heap_bytes_max: meter.heap_bytes_max,
            heap_bytes: 0,
            claim,
            _permit: permit,
            turn: None,
            interrupts: 0,
            abandoned: None,
            tx: None,
            record: None,
            stop: None,
        };
        state.grow(HEAP_STEP_BYTES)?;
        Ok(Engine { host: Arc::new(EngineHost(Mutex::new(state))), meter, deadline, took: Duration::ZERO })
    }

    /// Makes room in the heap for a large argument, such as the records of a trigger.
    pub(super) fn allow_argument(&self, bytes: usize) {
        let mut state = lock(&self.host.0);
        let room = bytes.saturating_sub(PAYLOAD_BYTES_MAX) * HEAP_BYTES_PER_JSON_BYTE;
        state.heap_bytes_max = state.heap_bytes_max.saturating_add(room);
    }

    /// Makes room in the heap for so many more bytes of base64, which it holds twice while a file arrives.
    pub(super) fn allow_base64(&self, bytes: usize) {
        let mut state = lock(&self.host.0);
        state.heap_bytes_max = state.heap_bytes_max.saturating_add(2 * bytes);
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
        let host = self.host.clone();
        let in_turns = move || {
            let value = host.take_turn().then(|| work(&(host.clone() as Arc<dyn Host>)));
            lock(&host.0).turn = None;
            value
        };
        let left = self.meter.time_left();
        let ran = until(self.deadline, runtime::isolate(left, in_turns)).await?;
        let took = ran.as_ref().map_or(left, |(_, took)| *took);
        self.meter.count_time(took);
        self.took += took;
        let stop = lock(&self.host.0).stop.clone();
        match (stop, ran) {
            (Some(stop), _) => Err(stop.into()),
            (None, Some((Some(value), took))) if took <= left => Ok(value),
            (None, _) => Err(self.meter.out_of_time().into()),
        }
    }

    /// Waits no longer than the call may take.
    pub(super) async fn wait<T>(&self, future: impl Future<Output = T>) -> Result<T, Error> {
        until(self.deadline, future).await
    }

    /// As [`Engine::step`], for work that is not the call's own: it counts against `meter`.
    pub(super) async fn step_aside<T: Send + 'static>(
        &mut self,
        meter: Meter,
        work: impl FnOnce(&Arc<dyn Host>) -> T + Send + 'static,
    ) -> Result<T, TransactionError> {
        let own = self.replace_meter(Arc::new(meter));
        // After a failure the work may still run, and the call is over.
        let value = self.step(work).await?;
        self.replace_meter(own);
        Ok(value)
    }

    fn replace_meter(&mut self, meter: Arc<Meter>) -> Arc<Meter> {
        lock(&self.host.0).meter = meter.clone();
        std::mem::replace(&mut self.meter, meter)
    }

    pub(super) fn record_answers(&self) {
        lock(&self.host.0).record = Some(Record::default());
    }

    /// Counts a text that is kept for a replay. The next step reserves the memory.
    pub(super) fn count_recorded(&self, bytes: usize) {
        lock(&self.host.0).record.as_mut().expect("the call is recorded").input_bytes += bytes;
    }

    /// As [`Engine::step_aside`], for work that asks the recorded questions again. They do not reach `tx`.
    pub(super) async fn replay<T: Send + 'static>(
        &mut self,
        meter: Meter,
        work: impl FnOnce(&Arc<dyn Host>) -> T + Send + 'static,
    ) -> Result<T, TransactionError> {
        lock(&self.host.0).record.as_mut().expect("the call is recorded").position = 0;
        self.step_aside(meter, work).await
    }

    /// Gives back the permit, and all memory but the record's. For a call that has left its engine.
    pub(super) fn release(&self) {
        let state = &mut *lock(&self.host.0);
        state._permit = None;
        if let (Some((reservation, _)), Some(record)) = (&mut state.claim.memory, &state.record) {
            reservation.set(record.bytes());
        }
    }

    /// Waits for a permit again. The call has had effects, so a full queue does not refuse it.
    pub(super) async fn readmit(&self) -> Result<(), TransactionError> {
        let joined = {
            let claim = &lock(&self.host.0).claim;
            claim.scheduler.engines.join(&claim.party)
        };
        let permit = await_permit(joined, || Ok(runtime::enter_queue()), self.deadline).await?;
        let mut state = lock(&self.host.0);
        state._permit = permit;
        Ok(state.grow(HEAP_STEP_BYTES)?)
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        let state = &mut *lock(&self.host.0);
        state.stop.get_or_insert_with(|| ApiError::new(Code::Cancelled, String::new()));
        if state.turn.as_ref().is_some_and(Ticket::has_permit) {
            state.abandoned = Some(state.claim.scheduler.abandon(&state.claim.origin));
        }
        // The next step gets the core. If this one waits for it, that wakes it.
        state.turn = None;
    }
}

impl EngineHost {
    /// Blocks the engine's thread until it has a core, after those whose turn comes first. False if the call has to end.
    fn take_turn(&self) -> bool {
        let joined = lock(&self.0).unless_stopped(|state| {
            // Before it gives up its core, so that it keeps that if its turn is next again.
            let (turn, granted) = state.claim.scheduler.cores.join(&state.claim.party);
            state.turn = Some(turn);
            state.interrupts = 0;
            Ok(granted)
        });
        let Some(mut granted) = joined else { return false };
        let has_core = match granted.try_recv() {
            Err(TryRecvError::Empty) => granted.blocking_recv().is_ok(),
            received => received.is_ok(),
        };
        let check = |state: &mut State| state.claim.scheduler.check_abandoned(&state.claim.origin);
        has_core && lock(&self.0).unless_stopped(check).is_some()
    }
}

impl State {
    fn answer(&mut self, question: &str) -> Result<String, ApiError> {
        let Some(tx) = &mut self.tx else {
            return Err(ApiError::new(Code::InternalServerError, "top-level code has reached the host"));
        };
        let Some(record) = &mut self.record else { return tx.answer(question, &self.meter) };
        record.position += 1;
        if let Some(answer) = record.answers.get(record.position - 1) {
            return Ok(answer.clone());
        }
        let answer = tx.answer(question, &self.meter)?;
        record.answer_bytes += size_of::<String>() + answer.len();
        let limit = self.heap_bytes_max;
        if record.answer_bytes > limit {
            let what = format!(
                "gets more than {limit} bytes of times, random numbers, settings and errors from ctx \
                 (limits.function_heap_bytes_max)"
            );
            return Err(exceeded(&what, limit));
        }
        record.answers.push(answer.clone());
        self.reserve()?;
        Ok(answer)
    }

    fn grow(&mut self, heap_bytes: usize) -> Result<(), ApiError> {
        let limit = self.heap_bytes_max;
        if heap_bytes > limit.max(HEAP_STEP_BYTES) {
            return Err(self.meter.exceeded(
                &format!("needs more than {limit} bytes of memory (limits.function_heap_bytes_max)"),
                limit,
            ));
        }
        self.heap_bytes = heap_bytes;
        self.reserve()
    }

    /// Takes the memory of the heap and the record from the budget.
    fn reserve(&mut self) -> Result<(), ApiError> {
        let Some((reservation, pool)) = &mut self.claim.memory else { return Ok(()) };
        let bytes = self.heap_bytes.saturating_add(self.record.as_ref().map_or(0, Record::bytes));
        if bytes > reservation.bytes() {
            pool.yield_to(bytes - reservation.bytes());
        }
        reservation.resize(bytes).map_err(|short| {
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
        lock(&self.0).unless_stopped(|state| state.answer(question))
    }

    fn may_continue(&self) -> bool {
        let mut state = lock(&self.0);
        // An engine that is interrupted is in no built-in.
        state.abandoned = None;
        if state.unless_stopped(|state| state.meter.count_interrupt()).is_none() {
            return false;
        }
        state.interrupts += 1;
        let has_turn_left = state.interrupts < TURN_INTERRUPTS;
        drop(state);
        has_turn_left || self.take_turn()
    }

    fn may_grow(&self, heap_bytes: usize) -> bool {
        lock(&self.0).unless_stopped(|state| state.grow(heap_bytes)).is_some()
    }
}

/// If it has to wait, it holds what `enter_queue` returns for so long. `None` if its request must go on without.
async fn await_permit<T>(
    (permit, mut granted): (Ticket, oneshot::Receiver<()>),
    enter_queue: impl FnOnce() -> Result<T, ApiError>,
    deadline: Instant,
) -> Result<Option<Ticket>, TransactionError> {
    if granted.try_recv().is_ok() {
        return Ok(Some(permit));
    }
    let _queued = enter_queue()?;
    let granted = until(deadline, wait_unless_blocking(granted)).await?;
    Ok(granted.map(|granted| granted.map(|()| permit).expect("the ticket is alive")))
}

async fn until<T>(deadline: Instant, future: impl Future<Output = T>) -> Result<T, Error> {
    runtime::timeout(deadline.saturating_duration_since(runtime::now()), future)
        .await
        .map_err(|_| Error::DeadlineExceeded)
}
