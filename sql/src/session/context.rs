//! The session state that a running statement needs: settings, deadline, and a way to wait for the database.

use super::settings::Settings;
use super::sqlstate::{cancelled_by_admin, of_abort, of_failure, timed_out};
use crate::catalog::{SessionUser, SystemCatalog};
use crate::port::{Backend, Departure, Guard, Permit, Port, RunningStatement, StatementText, lock};
use crate::scan::Schema;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Poll;
use std::time::Duration;
use vivarium_schema::{Database, TransactionError};
use vivarium_sql_engine::{Error, Result, Session, SqlState, TextStyle, TimeZone};
use vivarium_storage::runtime::{self, Instant};

/// After this long a statement needs a long-query slot. These slots bound the total memory of all statements.
const SHORT_MAX: Duration = Duration::from_millis(100);
/// After this long a query first checks that its client is still there, as over HTTP.
const ABANDONED_AFTER: Duration = Duration::from_secs(1);
/// The time between two such checks.
const PROBE_INTERVAL: Duration = Duration::from_millis(100);

/// Shared by a session and the scans of its statements.
pub(crate) struct Context {
    pub port: Arc<Port>,
    pub database: Database,
    pub database_name: String,
    pub user: String,
    pub(super) backend: Arc<Backend>,
    pub(super) guard: Arc<dyn Guard>,
    pub(super) has_left: Departure,
    pub(super) settings: Mutex<Settings>,
    pub(super) turn: Mutex<Turn>,
    /// The system catalogs of the schema that was used last.
    pub(super) system: Mutex<Option<(Arc<Schema>, Arc<SystemCatalog>)>>,
}

/// The deadline and admission state of the current statement.
pub(super) struct Turn {
    began: Instant,
    began_micros: i64,
    deadline: Instant,
    /// `None` once it has a long-query slot.
    long_at: Option<Instant>,
    permit: Option<Permit>,
    cost: u64,
    cost_max: Option<u64>,
    running: Option<Arc<RunningStatement>>,
    /// An admin's cancel waits, so that it does not stop a schema change between two of its steps.
    pub defers_cancel: bool,
    /// When to check the connection next; `None` if the statement outlives its client.
    probe_at: Option<Instant>,
}

impl Turn {
    /// A turn that begins now, without a slot.
    pub fn new(port: &Port, deadline: Instant) -> Turn {
        let (began, began_micros) = (runtime::now(), port.runtime.now_micros().cast_signed());
        Turn {
            began,
            began_micros,
            deadline,
            long_at: Some(began + SHORT_MAX),
            permit: None,
            cost: 0,
            cost_max: None,
            running: None,
            defers_cancel: false,
            probe_at: None,
        }
    }

    /// Begins anew. A statement that is running stays listed: after a schema change it goes on in a new turn.
    pub fn restart(&mut self, port: &Port, deadline: Instant) {
        *self = Turn { running: self.running.take(), ..Turn::new(port, deadline) };
    }

    fn is_cancelled(&self) -> bool {
        !self.defers_cancel && self.running.as_ref().is_some_and(|running| running.is_cancelled())
    }
}

impl Context {
    pub fn settings(&self) -> MutexGuard<'_, Settings> {
        lock(&self.settings)
    }

    pub fn deadline(&self) -> Instant {
        lock(&self.turn).deadline
    }

    pub(super) fn began(&self) -> Instant {
        lock(&self.turn).began
    }

    pub(super) fn elapsed(&self) -> Duration {
        runtime::now() - self.began()
    }

    /// The system catalogs of a schema, as this session sees them.
    pub fn system_catalog(&self, schema: &Arc<Schema>) -> Arc<SystemCatalog> {
        let mut cached = lock(&self.system);
        cached.take_if(|(of, _)| !Arc::ptr_eq(of, schema));
        let new = || {
            let is_admin = !schema.catalog.is_restricted;
            let session_user = SessionUser { database: self.database_name.clone(), name: self.user.clone(), is_admin };
            (
                schema.clone(),
                Arc::new(SystemCatalog::new(schema.tables.clone(), session_user, schema.search_path.clone())),
            )
        };
        cached.get_or_insert_with(new).1.clone()
    }

    /// Charges scanned rows against the database's cost quota.
    pub fn charge(&self, rows: usize) -> Result<()> {
        let mut turn = lock(&self.turn);
        turn.cost += rows as u64;
        match turn.cost_max.filter(|limit| turn.cost > *limit) {
            Some(limit) => Err(Error::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("the statement reads more than {limit} rows, the database's cost quota"),
            )),
            None => Ok(()),
        }
    }

    /// The maximum size of the rows that a session buffers for its client.
    pub fn held_bytes_max(&self) -> usize {
        self.database.limits().answer_bytes_max
    }

    /// Fails once the statement is cancelled or has timed out. A long-running statement waits here for its slot.
    pub fn check(&self) -> Result<()> {
        if !self.is_due() {
            return Ok(());
        }
        if self.backend.cancelled.swap(false, Relaxed) {
            return Err(Error::new(SqlState::QUERY_CANCELED, "canceling statement due to user request"));
        }
        self.check_cancelled()?;
        self.probe()?;
        let left = self.deadline().checked_duration_since(runtime::now()).ok_or_else(timed_out)?;
        if lock(&self.turn).long_at.take_if(|long_at| runtime::now() > *long_at).is_some() {
            let long = self.guard.admit_long(left).map_err(of_failure)?;
            let mut turn = lock(&self.turn);
            turn.permit = Some(Box::new((turn.permit.take(), long)));
        }
        Ok(())
    }

    /// Fails once an admin has cancelled the statement.
    pub(super) fn check_cancelled(&self) -> Result<()> {
        if lock(&self.turn).is_cancelled() { Err(cancelled_by_admin()) } else { Ok(()) }
    }

    /// Waits for a call that may be abandoned, and checks the statement whenever the call yields.
    pub fn wait<T>(&self, call: impl Future<Output = Result<T, TransactionError>>) -> Result<T> {
        let mut call = pin!(call);
        loop {
            self.check()?;
            let step = poll_fn(|waker| match call.as_mut().poll(waker) {
                Poll::Pending if self.is_due() => Poll::Ready(None),
                polled => polled.map(Some),
            });
            if let Some(result) = self.port.handle.block_on(step) {
                return result.map_err(of_abort);
            }
        }
    }

    /// Counts the statement against the rate limits, and takes its slots.
    pub(super) fn admit(&self) -> Result<()> {
        if lock(&self.turn).permit.is_some() {
            return Ok(());
        }
        let permit = self.guard.admit(self.deadline().saturating_duration_since(runtime::now())).map_err(of_failure)?;
        let mut turn = lock(&self.turn);
        turn.cost_max = self.database.quotas().cost;
        (turn.permit, turn.long_at) = (Some(permit), Some(runtime::now() + SHORT_MAX));
        Ok(())
    }

    /// Lists the statement of this turn, unless it has one: the `EXECUTE` that runs it.
    pub(super) fn start(&self, text: &StatementText) {
        let mut turn = lock(&self.turn);
        if turn.running.is_none() {
            self.guard.started(Arc::clone(turn.running.insert(Arc::new(RunningStatement::new(text.clone())))));
        }
    }

    /// Makes the statement fail if its client hangs up.
    pub(super) fn end_with_client(&self) {
        let mut turn = lock(&self.turn);
        turn.probe_at = Some(turn.began + ABANDONED_AFTER);
    }

    /// Frees the statement's slots. Returns whether an admin has cancelled it.
    pub(super) fn leave(&self, error: Option<SqlState>) -> bool {
        let mut turn = lock(&self.turn);
        (turn.permit, turn.probe_at) = (None, None);
        let Some(running) = turn.running.take() else { return false };
        drop(turn);
        self.guard.ended(error);
        running.is_cancelled()
    }

    fn probe(&self) -> Result<()> {
        let (mut turn, now) = (lock(&self.turn), runtime::now());
        if let Some(probe_at) = turn.probe_at.as_mut().filter(|probe_at| now > **probe_at) {
            *probe_at = now + PROBE_INTERVAL;
            if (self.has_left)() {
                return Err(Error::new(SqlState::QUERY_CANCELED, "canceling statement because the client has left"));
            }
        }
        Ok(())
    }

    fn is_due(&self) -> bool {
        let (turn, now) = (lock(&self.turn), runtime::now());
        self.backend.cancelled.load(Relaxed)
            || turn.is_cancelled()
            || [Some(turn.deadline), turn.long_at, turn.probe_at].into_iter().flatten().any(|at| now > at)
    }
}

/// For values that are read and written outside a transaction.
impl Session for Context {
    fn time_zone(&self) -> TimeZone {
        self.settings().zone()
    }

    fn style(&self) -> TextStyle {
        self.settings().style()
    }

    fn now(&self) -> i64 {
        lock(&self.turn).began_micros
    }
}
