//! Mutations: one transaction per operation, retried on conflict, with the response stored under its idempotency key.

use super::bound_mutation::BoundMutation;
use super::execution::Execution;
use super::fingerprint;
use super::prepared_operation::PreparedOperation;
use super::response::{self, Extensions};
use super::{Request, Response};
use crate::commit::{OpenTransaction, RetryCause, TransactOptions};
use crate::database::Database;
use crate::database::access::authorize::Authorization;
use crate::database::functions::Meter;
use crate::database::hash::{Fingerprint, hash};
use crate::database::transact::{Attempt, Committed};
use crate::error::bad_input;
use crate::execute::{Placeholder, ResponseData};
use crate::{ApiError, Code, Input, Session, TransactionError};
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex, PoisonError};
use vivarium_consensus::{CommitOutcome, IdempotencyKey, Transaction};
use vivarium_storage::engine::Quoted;
use vivarium_storage::runtime::{self, Instant, mutant};

/// Maximum characters in an idempotency key.
const KEY_CHARS_MAX: usize = 255;

/// The stored response for the idempotency key in the request's header, if any.
///
/// # Errors
/// If the outcome cannot be read. The mutation may then have committed, so the caller must not report a final refusal.
pub(in crate::database) async fn remembered(
    database: &Database,
    request: &Request,
    session: &Session,
    deadline: Instant,
) -> Result<Option<Response>, TransactionError> {
    let Some(text) = &request.idempotency_key else { return Ok(None) };
    let (caller, _) = database.authorize_newest(session, deadline).await?;
    let Ok(key) = scoped(database, &caller, text) else { return Ok(None) };
    let Some(earlier) = database.node().outcome(&key, deadline).await? else { return Ok(None) };
    match replayed(request, &database.open_answer(Some(&key), earlier)?, Vec::new()) {
        Ok(response) => {
            runtime::sometimes("a mutation that the schema forbids by now is answered as it was");
            Ok(Some(response))
        }
        // The key belongs to another operation, so this one was not executed.
        Err(TransactionError::Failed(failure)) if failure.code == Code::BadUserInput => Ok(None),
        Err(abort) => Err(abort),
    }
}

/// A response as it is stored under an idempotency key, with placeholders for the commit's version and time.
#[derive(Default, Serialize, Deserialize)]
struct StoredResponse {
    /// Covers the request as sent: a different request under the same key is an error. The canonical fingerprint
    /// follows the encoded struct, where older releases ignore it. They omit it if it is the same.
    fingerprint: Fingerprint,
    data: Vec<u8>,
    versions: Vec<u32>,
    times: Vec<u32>,
    cost: u64,
    warnings: Vec<String>,
}

/// How a mutation ends.
pub(super) enum MutationResult {
    Answered(Response),
    /// The catalog or the caller's rights changed after planning: plan it again.
    Replan,
}

/// Runs a mutation to completion.
pub(super) async fn run(
    database: &Database,
    (request, session): (&Request, &Session),
    ready: &PreparedOperation,
    transaction: OpenTransaction,
    deadline: Instant,
) -> MutationResult {
    let mutation = match Mutation::new(database, request, session, ready, deadline) {
        Ok(mutation) => mutation,
        Err(failures) => return MutationResult::Answered(response::refused(request, true, failures)),
    };
    MutationResult::Answered(match mutation.outcome(transaction).await {
        Ok(Some(response)) => response,
        Ok(None) => return MutationResult::Replan,
        Err(abort) => {
            let (mut failure, logs) = (response::write_failure(abort), mutation.console());
            failure.extra.extend((!logs.is_empty()).then(|| ("logs", logs.into())));
            match failure.code {
                // These map to HTTP statuses.
                Code::DeadlineExceeded
                | Code::Unavailable
                | Code::Unauthenticated
                | Code::Forbidden
                | Code::DiskFull => response::refused(request, true, failure.all()),
                Code::Cancelled => response::refused(request, true, failure.all()),
                _ => response::rolled_back(request, failure.all()),
            }
        }
    })
}

pub(super) struct Mutation<'a> {
    pub(super) database: &'a Database,
    pub(super) request: &'a Request,
    session: &'a Session,
    pub(super) ready: &'a PreparedOperation,
    bound: BoundMutation<'a>,
    /// Of the last attempt, if it could call a function. Its triggers run after its response is written.
    meter: Mutex<Option<Arc<Meter>>>,
    key: Option<IdempotencyKey>,
    deadline: Instant,
}

impl<'a> Mutation<'a> {
    fn new(
        database: &'a Database,
        request: &'a Request,
        session: &'a Session,
        ready: &'a PreparedOperation,
        deadline: Instant,
    ) -> Result<Mutation<'a>, Vec<ApiError>> {
        let bound = BoundMutation::new(database, ready)?;
        let key = key(database, request, ready).map_err(|failure| vec![failure])?;
        Ok(Mutation { database, request, session, ready, bound, meter: Mutex::default(), key, deadline })
    }

    /// The response; `None` if the operation must be planned again.
    async fn outcome(&self, first: OpenTransaction) -> Result<Option<Response>, TransactionError> {
        let is_confirmed = first.is_newest() || !self.session.is_revocable();
        let first = Attempt::new(self.database, first, self.ready.caller.schema.clone());
        let options = self.options();
        let committed = self.database.transact_request(options, Some(first), |attempt| Box::pin(self.attempt(attempt)));
        let (answer, extensions, outcome) = match committed.await? {
            Committed::Earlier(outcome) => {
                // No commit validates the credential of a replay.
                if !is_confirmed && !mutant("replay-skips-credential-check") {
                    Box::pin(self.database.authorize_newest(self.session, self.deadline)).await?;
                }
                return self.replayed(&outcome).map(Some);
            }
            Committed::Now(None, _) => return Ok(None),
            Committed::Now(Some((answer, extensions)), outcome) => (answer, extensions, outcome),
        };
        self.database.note_use(&self.bound.indexes());
        if self.key.is_some() {
            // An earlier commit with the same key may have won: return its response.
            return self.replayed(&outcome).map(Some);
        }
        let answer = ResponseData { logs: self.console(), ..answer };
        Ok(Some(response::executed(self.request, answer, &extensions, outcome.version, true)))
    }

    fn options(&self) -> TransactOptions {
        let (options, plan) = (TransactOptions::until(self.deadline), &self.ready.plan);
        // A preview, and a commit that is compared with one, fire their triggers in the attempt.
        match (plan.is_preview, plan.skips_triggers || self.request.if_preview.is_some()) {
            (true, _) => options.dry_run().without_triggers(),
            (false, true) => options.without_triggers(),
            (false, false) => options,
        }
    }

    /// Runs the operation once; `None` if the catalog or the rights that it was planned with no longer hold.
    async fn attempt(&self, attempt: &mut Attempt<'a>) -> Result<Option<(ResponseData, Extensions)>, TransactionError> {
        self.request.cancellation.begin_attempt()?;
        if let Some(cause) = attempt.retry_cause {
            match cause {
                RetryCause::Reopened => runtime::sometimes("a mutation is run again on a node that was opened again"),
                RetryCause::StaleRefusal => {
                    runtime::sometimes("a mutation is refused at a snapshot that may be old, and tried again");
                }
                RetryCause::Conflict | RetryCause::UnknownOutcome => {}
            }
            let caller = self.database.authorize_under(attempt.schema.clone(), self.session, &mut attempt.transaction);
            if !caller.await?.is_equivalent(&self.ready.caller) {
                return Ok(None);
            }
        }
        if let Some(key) = &self.key {
            attempt.use_key(key.clone())?;
        }
        attempt.has_diagnostics = self.ready.caller.has_diagnostics();
        if self.ready.plan.is_preview {
            return Box::pin(self.preview(&mut attempt.transaction)).await.map(Some);
        }
        let mut execution = self.execution();
        let (answer, quoted) = self.execute(&mut execution, &mut attempt.transaction).await?;
        if let Some(token) = &self.request.if_preview {
            Box::pin(self.compare_with_preview(token, &mut execution, &mut attempt.transaction)).await?;
        }
        attempt.execution = (!attempt.catalog.logic.triggers.is_empty()).then(|| Box::new(execution));
        let extensions = self.ready.extensions(self.request);
        if self.key.is_some() {
            attempt.store_answer(self.remembered(&answer, &extensions)?);
            attempt.quoted = quoted;
        }
        self.request.cancellation.begin_commit(self.key.is_some())?;
        Ok(Some((answer, extensions)))
    }

    pub(super) fn execution(&self) -> Execution<'a> {
        let mut execution =
            Execution::new(self.database, self.ready.caller.clone(), self.deadline).of_request(self.request);
        #[cfg(madsim)]
        if let Some(witness) = &self.request.witness {
            (execution.runtime, execution.sequences) = witness.begin(self.database, self.key.as_ref());
            execution.now_micros = i64::try_from(execution.runtime.now_micros()).unwrap_or(i64::MAX);
        }
        if self.ready.caller.schema.catalog.logic.module.is_some() {
            *self.meter.lock().unwrap_or_else(PoisonError::into_inner) = Some(execution.meter());
        }
        execution
    }

    pub(super) async fn execute(
        &self,
        execution: &mut Execution<'_>,
        transaction: &mut Transaction,
    ) -> Result<(ResponseData, Quoted), TransactionError> {
        if let Some(analysis) = &self.ready.bound.analysis {
            analysis.clear();
        }
        transaction.limit_reads(self.database.inner.limits.read_limit(self.deadline));
        let quoted = if self.key.is_some() { Quoted::NOTHING } else { Quoted::Any };
        self.bound.run(execution, transaction, quoted).await
    }

    /// What the functions of the last attempt have logged, if the caller may see it.
    fn console(&self) -> Vec<String> {
        self.meter
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
            .map(|meter| meter.console())
            .unwrap_or_default()
    }

    fn remembered(&self, answer: &ResponseData, extensions: &Extensions) -> Result<Vec<u8>, TransactionError> {
        let places = |wanted: Placeholder| {
            let place =
                |(at, patch): &(usize, Placeholder)| (*patch == wanted).then(|| u32::try_from(*at).ok()).flatten();
            answer.patches.iter().filter_map(place).collect()
        };
        let remembered = StoredResponse {
            fingerprint: fingerprint::verbatim(self.request),
            data: answer.data.clone(),
            versions: places(Placeholder::Version),
            times: places(Placeholder::Time),
            cost: extensions.cost.unwrap_or(0),
            warnings: answer.warnings.iter().chain(&extensions.warnings).cloned().collect(),
        };
        let mut bytes = postcard::to_vec(&remembered).map_err(|error| unreadable(&error))?;
        // Always, or an older release would take the list of quoted records for it.
        bytes.extend(fingerprint::of(self.request));
        #[cfg(madsim)]
        if let Some(witness) = &self.request.witness {
            witness.sign(&mut bytes);
        }
        Ok(bytes)
    }

    /// The response to the first request with the key.
    fn replayed(&self, outcome: &CommitOutcome) -> Result<Response, TransactionError> {
        replayed(self.request, outcome, self.console())
    }
}

/// The response to the first request with a key. `logs` are not stored: they are what this request's code printed.
pub(in crate::database) fn replayed(
    request: &Request,
    outcome: &CommitOutcome,
    logs: Vec<String>,
) -> Result<Response, TransactionError> {
    let (remembered, _) = stored(request, outcome)?;
    if remembered.data.is_empty() {
        return Ok(response::rolled_back(request, vec![interrupted_action()]));
    }
    let place = |patch: Placeholder| move |at: u32| (at as usize, patch);
    let mut patches: Vec<(usize, Placeholder)> =
        remembered.versions.into_iter().map(place(Placeholder::Version)).collect();
    patches.extend(remembered.times.into_iter().map(place(Placeholder::Time)));
    patches.sort_unstable_by_key(|(at, _)| *at);
    let answer = ResponseData { data: remembered.data, patches, logs, ..ResponseData::default() };
    let extensions = Extensions { cost: Some(remembered.cost), warnings: remembered.warnings, ..Extensions::default() };
    Ok(response::executed(request, answer, &extensions, outcome.version, true))
}

/// What the key of this very request holds, and the bytes behind its fingerprints.
fn stored<'o>(request: &Request, outcome: &'o CommitOutcome) -> Result<(StoredResponse, &'o [u8]), TransactionError> {
    check_not_erased(outcome)?;
    let (remembered, rest) =
        postcard::take_from_bytes::<StoredResponse>(&outcome.answer).map_err(|error| unreadable(&error))?;
    let (canonical, rest) = rest.split_first_chunk().unwrap_or((&remembered.fingerprint, &[][..]));
    if !fingerprint::is_of(canonical, request) {
        let message = "The idempotency key was used with another operation: choose a new key for each.";
        return Err(ApiError::new(Code::BadUserInput, message).into());
    }
    Ok((remembered, rest))
}

/// How the answer begins with which an action claims its key: as a response without data.
pub(in crate::database) fn claim_of(request: &Request) -> Result<Vec<u8>, TransactionError> {
    let empty = StoredResponse { fingerprint: fingerprint::verbatim(request), ..StoredResponse::default() };
    let mut bytes = postcard::to_vec(&empty).map_err(|error| unreadable(&error))?;
    bytes.extend(fingerprint::of(request));
    Ok(bytes)
}

/// What follows [`claim_of`] in an outcome; `None` for that of a mutation.
pub(in crate::database) fn claim_in<'o>(
    request: &Request,
    outcome: &'o CommitOutcome,
) -> Result<Option<&'o [u8]>, TransactionError> {
    stored(request, outcome).map(|(remembered, rest)| remembered.data.is_empty().then_some(rest))
}

/// The error for a key that an action has claimed, and that has no response.
pub(in crate::database) fn interrupted_action() -> ApiError {
    let message = "The action of this idempotency key has begun, and its response is lost. It is not run again: check \
                   what it has done.";
    ApiError::new(Code::Unavailable, message).with("outcome", "UNKNOWN")
}

pub(in crate::database) fn check_not_erased(outcome: &CommitOutcome) -> Result<(), ApiError> {
    if !outcome.answer.is_empty() {
        return Ok(());
    }
    let message = "A request with this idempotency key has committed, and an erasure has removed its response. Do not \
                   send it again.";
    // Clients take the codes of constraints and preconditions as proof that nothing has committed.
    let failure = ApiError::new(Code::NotFound, message).with("outcome", "COMMITTED");
    Err(failure.with("version", outcome.version.to_string()))
}

pub(in crate::database) fn unreadable(error: &impl std::fmt::Display) -> TransactionError {
    ApiError::new(Code::InternalServerError, format!("a stored response cannot be used: {error}")).into()
}

/// The operation's idempotency key, scoped to its database and its caller. A preview has none.
pub(in crate::database) fn key(
    database: &Database,
    request: &Request,
    ready: &PreparedOperation,
) -> Result<Option<IdempotencyKey>, ApiError> {
    if ready.plan.is_preview {
        return Ok(None);
    }
    let directive = ready.plan.idempotency.as_ref().and_then(|template| template.bind(&ready.variables));
    let text = match (directive.as_deref(), &request.idempotency_key) {
        (Some(Input::String(text)), _) => text,
        (Some(_), _) => return Err(bad_input("An idempotency key is a string.", &[])),
        (None, Some(text)) => text,
        (None, None) => return Ok(None),
    };
    scoped(database, &ready.caller, text).map(Some)
}

pub(in crate::database) fn scoped(
    database: &Database,
    caller: &Authorization,
    text: &str,
) -> Result<IdempotencyKey, ApiError> {
    if text.is_empty() || text.chars().count() > KEY_CHARS_MAX {
        return Err(bad_input(&format!("An idempotency key has 1 to {KEY_CHARS_MAX} characters."), &[]));
    }
    let mut scope = database.id().0.to_be_bytes().to_vec();
    // An admin without a credential has the database's scope alone, under which earlier releases stored their keys.
    if !mutant("idempotency-key-shared-by-callers") {
        scope.extend(caller.policy().map(|_| 0));
        scope.extend(caller.principal.user.iter().flat_map(|user| user.0));
        scope.extend(caller.principal.name.bytes());
    }
    Ok(IdempotencyKey(hash([scope.as_slice(), text.as_bytes()].into_iter()).to_vec()))
}
