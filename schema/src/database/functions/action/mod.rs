//! `@action`: an export that runs outside any transaction. See docs/decisions/functions.md#actions.
//!
//! Invariant: an action begins at most once for a request, and for an idempotency key. While it waits it holds a place
//! among the actions, its texts and the files that it sends, but no snapshot, engine or claim on the memory of requests.

mod call;
mod drive;
mod effects;
mod file;
mod once;
mod pending;
mod places;
#[cfg(madsim)]
mod witness;

pub(super) use effects::{Effect, Effects, Queued};
pub(super) use places::Places;
#[cfg(madsim)]
pub use witness::{WitnessedCall, WitnessedRead};

use super::operation::is_fatal;
use crate::database::access::authorize::Authorization;
use crate::database::catch_panic::catch_panic;
use crate::database::jobs::{Control, Pause};
use crate::database::request::begin::begin;
use crate::database::request::execution::Execution;
use crate::database::request::operation::{self, hold_input};
use crate::database::request::{mutate, response};
use crate::execute::ResponseData;
use crate::execute::mutation::abort_at_root;
use crate::plan::Plan;
use crate::{ApiError, Code, Database, ErrorKind, Request, Response, Session, TransactionError};
use serde_json::Value;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use vivarium_consensus::{IdempotencyKey, Transaction};
use vivarium_storage::runtime::{self, BoxFuture, Instant, mutant};

/// Why a response is not that of its action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PendingAction {
    /// [`Database::execute_unless_action`] has left it to [`Database::execute_action`].
    NotBegun,
    /// An earlier request with the same idempotency key has begun it, and it still runs.
    Running,
}

/// A request for an action. Cheap to clone.
#[derive(Clone)]
struct Asked {
    database: Database,
    request: Arc<Request>,
    session: Session,
}

/// An action that its caller may run.
struct Action {
    asked: Asked,
    caller: Authorization,
    plan: Arc<Plan>,
    name: String,
    /// A JSON object.
    arguments: String,
    key: Option<IdempotencyKey>,
    deadline: Instant,
    timeout: Duration,
}

/// What the code of an action has left.
struct Ended {
    /// JSON.
    result: Result<String, ApiError>,
    logs: Vec<String>,
}

impl Database {
    /// Runs the action for which [`Database::execute_unless_action`] has returned [`PendingAction::NotBegun`].
    /// `timeout` shortens the limit of the whole action; that of the request applies to each of its transactions.
    ///
    /// Dropping the future ends the action wherever it is.
    pub fn execute_action(
        &self,
        request: Arc<Request>,
        session: &Session,
        timeout: Option<Duration>,
    ) -> BoxFuture<'static, Response> {
        let asked = Asked { database: self.clone(), request, session: session.clone() };
        Box::pin(async move {
            let answered = catch_panic(pin!(asked.answer(timeout))).await;
            answered.unwrap_or_else(|panic| response::rolled_back(&asked.request, vec![panic]))
        })
    }
}

impl Asked {
    async fn answer(&self, timeout: Option<Duration>) -> Response {
        let prepared = self.bounded(self.next_deadline(), move |asked, until| asked.prepare(timeout, until));
        let action = match prepared.await {
            Ok(action) => action,
            Err(refused) => return refused,
        };
        let party = action.caller.party(self.database.id());
        let place = match self.database.inner.shared.engines.actions.take(&party) {
            Ok(place) => place,
            Err(full) => return self.refused(full),
        };
        match &action.key {
            Some(key) if !mutant("repeated-key-runs-action-again") => action.run_once(key, &place).await,
            _ => action.run().await,
        }
    }

    #[expect(clippy::result_large_err, reason = "a refusal is the response itself, and is returned once per request")]
    async fn prepare(self, timeout: Option<Duration>, until: Instant) -> Result<Action, Response> {
        let Asked { database, request, session } = &self;
        hold_input(request).await.map_err(|failure| self.refused(failure))?;
        let (ready, mut transaction) = begin(database, request, session, until).await?;
        let changed = || ApiError::new(Code::Unavailable, "The schema has changed just now. Try again.");
        let (_, call) = ready.plan.action().ok_or_else(|| self.refused(changed()))?;
        let key = ready.plan.mutation.then(|| mutate::key(database, request, &ready));
        let key = key.transpose().map_err(|failure| self.refused(failure))?.flatten();
        // With a key, an earlier response goes first.
        if key.is_none() {
            check_not_paused(database, &mut transaction).map_err(|abort| self.refused(abort.into_failure()))?;
        }
        let limits = database.limits();
        // A client that has waited for longer than a query may take sends it again.
        let longest_ms = if ready.plan.mutation { u64::MAX } else { limits.timeout_ms };
        let longest = Duration::from_millis(limits.action_timeout_ms.min(longest_ms));
        let timeout = timeout.map_or(longest, |asked| asked.min(longest));
        Ok(Action {
            name: call.name.to_string(),
            arguments: ready.bound.call(call.slot).arguments.clone(),
            caller: ready.caller.clone(),
            plan: ready.plan.clone(),
            asked: self.clone(),
            key,
            deadline: runtime::now() + timeout,
            timeout,
        })
    }

    /// Reads the records that an action has returned, as its caller sees them now.
    async fn read_result(self, ended: Ended, until: Instant) -> Result<Response, ApiError> {
        let Ended { result, logs } = ended;
        let Asked { database, request, session } = &self;
        let begun = begin(database, request, session, until).await;
        let (ready, mut transaction) = begun.map_err(|refused| unreadable(&refused))?;
        let changed = || ApiError::new(Code::FunctionFailed, "The action has returned, but the schema has lost it.");
        let (_, call) = ready.plan.action().ok_or_else(changed)?;
        let mut execution = Execution::new(database, ready.caller.clone(), until);
        execution.request_id = &request.request_id;
        let returned = result.map_err(Box::new).and_then(|result| execution.returned(&call.name, &result));
        transaction.read_only();
        transaction.limit_reads(database.limits().read_limit(until));
        let read = operation::read(database, (&ready, vec![returned]), &mut transaction, until).await;
        let read = read.map_err(response::failure)?;
        let answer = ResponseData { failures: read.failures.into_iter().map(partial).collect(), logs, ..read };
        Ok(response::executed(request, answer, &ready.extensions(request), transaction.version(), ready.plan.mutation))
    }

    /// Runs one transaction as a request of its own: with a claim on memory, and off the network's threads if it is long.
    async fn bounded<T, F>(&self, until: Instant, work: impl FnOnce(Asked, Instant) -> F) -> T
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let claim = self.database.claim_memory(until).of_visitor(self.request.visitor_percent);
        let work: BoxFuture<'static, T> = Box::pin(work(self.clone(), until));
        runtime::offload(Duration::ZERO, Box::pin(claim.scope(work))).await
    }

    /// The deadline of a transaction that begins now.
    fn next_deadline(&self) -> Instant {
        operation::deadline(self.database.limits(), &self.request)
    }

    fn refused(&self, failure: ApiError) -> Response {
        response::refused(&self.request, self.request.is_mutation(), failure.all())
    }
}

impl Action {
    /// Runs the export, and reads its result.
    async fn run(&self) -> Response {
        let Asked { database, request, .. } = &self.asked;
        request.cancellation.begin_action();
        database.counters().function_actions.fetch_add(1, Relaxed);
        let mut execution = Execution::new(database, self.caller.clone(), self.deadline);
        execution.request_id = &request.request_id;
        let returned = self.call_export(&mut execution).await;
        let logs = execution.console();
        let answered = match returned {
            // As for a function, only the field of a query is null.
            Err(failure) if self.plan.mutation || is_fatal(failure.code) => Err(failure),
            result => {
                let ended = Ended { result, logs: logs.clone() };
                self.asked.bounded(self.asked.next_deadline(), |asked, until| asked.read_result(ended, until)).await
            }
        };
        answered.unwrap_or_else(|failure| self.failure_response(failure, logs))
    }

    /// The deadline of a call or a read that begins now.
    fn next_deadline(&self) -> Instant {
        self.asked.next_deadline().min(self.deadline)
    }

    /// It has the status of a response with data, so that no proxy or client sends the request again.
    fn failure_response(&self, mut failure: ApiError, logs: Vec<String>) -> Response {
        failure.extra.extend((!logs.is_empty()).then(|| ("logs", logs.into())));
        let (root, _) = self.plan.action().expect("it was planned as an action");
        let failures = abort_at_root(failure.into(), root).into_failure().all().into_iter().map(partial);
        Response { mutation: self.plan.mutation, ..response::rolled_back(&self.asked.request, failures.collect()) }
    }
}

/// A copy of a database must not act as the original, and a pause stops all requests. The cell joins the read set.
fn check_not_paused(database: &Database, transaction: &mut Transaction) -> Result<(), TransactionError> {
    let reason = match Control::pause(database, transaction)? {
        None => return Ok(()),
        Some(Pause::Restored) => "this database is a restored copy",
        Some(_) => "the jobs of this database are paused",
    };
    let message =
        format!("Actions do not run, because {reason}. An admin can resume them with `vivarium jobs resume`.");
    Err(ApiError::new(Code::Unavailable, message).of_kind(ErrorKind::ActionsPaused).into())
}

/// Marks an error of an action that has begun, which also makes it one that is not retryable.
fn partial(mut failure: ApiError) -> ApiError {
    failure.extra.retain(|(name, _)| *name != "retryAfterMs");
    if failure.extra.iter().any(|(name, _)| *name == "outcome") { failure } else { failure.with("outcome", "PARTIAL") }
}

/// The error for a result that its operation can no longer read.
fn unreadable(refused: &Response) -> ApiError {
    let body: Value = serde_json::from_slice(&refused.body).unwrap_or_default();
    let reason = body["errors"][0]["message"].as_str().unwrap_or_default();
    let code = refused.refused.unwrap_or(Code::InternalServerError);
    ApiError::new(code, format!("The action has returned, but its result cannot be read. {reason}"))
}
