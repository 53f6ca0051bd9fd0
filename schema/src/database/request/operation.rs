//! One request from its text to its response. Queries run here, mutations in `mutate`.

use super::begin::begin;
use super::execution::Execution;
use super::mutate::{self, MutationResult};
use super::prepared_operation::PreparedOperation;
use super::response::{self, DATA};
use super::{Explain, Request, Response, Timing};
use crate::database::Database;
use crate::database::access::authorize::CHANGES_MAX;
use crate::database::catch_panic::catch_panic;
use crate::database::past::name_collection;
use crate::execute::{JsonWriter, Resolver, ResponseData, ResponseSize, Returned, read_roots};
use crate::plan::bound::Bound;
use crate::plan::{Limits, index_usage};
use crate::query::Reader;
use crate::{ApiError, Code, Session, TransactionError};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::Version;
use vivarium_storage::engine::Quoted;
use vivarium_storage::meter::{self, Holding};
use vivarium_storage::runtime::{self, BoxFuture, Instant, mutant};

/// The time to parse, validate and plan one byte of a document, or to read one byte of variables.
const PREPARING_A_BYTE: Duration = Duration::from_nanos(50);
/// The time for an introspection query, since the schema may be large.
const INTROSPECTING: Duration = Duration::from_millis(10);

/// The estimated CPU time of a request before its first read.
pub(in crate::database) fn preparing(request: &Request) -> Duration {
    let introspecting = if request.query.contains("__schema") { INTROSPECTING } else { Duration::ZERO };
    introspecting + PREPARING_A_BYTE * u32::try_from(request.text_bytes()).unwrap_or(u32::MAX)
}

/// Executes a request. A panic is caught and reported as an error.
pub(in crate::database) fn execute(
    database: Database,
    request: Arc<Request>,
    session: Session,
) -> BoxFuture<'static, Response> {
    // Keeps its log lines in the request's span on any thread.
    let span = tracing::Span::current();
    // From now, because it may wait for a thread of the pool before it is first polled.
    let deadline = deadline(&database.inner.limits, &request);
    Box::pin(async move {
        let running = pin!(run(&database, &request, &session, deadline));
        let claim = database.claim_memory(deadline).of_visitor(request.visitor_percent);
        let answered = claim.scope(catch_panic(running)).instrument(span).await;
        answered.unwrap_or_else(|failure| response::refused(&request, request.is_mutation(), vec![failure]))
    })
}

/// The plan of an operation as text.
pub(in crate::database) fn explain(
    database: Database,
    request: Request,
    session: Session,
) -> BoxFuture<'static, Result<String, Response>> {
    let deadline = deadline(&database.inner.limits, &request);
    Box::pin(async move {
        let request = Request { explain: Some(Explain::Plan), ..request };
        let (ready, _) = begin(&database, &request, &session, deadline).await?;
        Ok(ready.explained().to_string())
    })
}

async fn run(database: &Database, request: &Request, session: &Session, deadline: Instant) -> Response {
    let began = runtime::now();
    if let Err(failure) = hold_input(request).await {
        return response::refused(request, request.is_mutation(), vec![failure]);
    }
    for _ in 0..=CHANGES_MAX {
        let (ready, mut transaction) = match begin(database, request, session, deadline).await {
            Ok(begun) => begun,
            Err(refused) if mutant("repeat-refused-after-schema-change") => return refused,
            // A mutation that is invalid now may have committed under an earlier schema.
            Err(refused) => {
                return match Box::pin(mutate::remembered(database, request, session, deadline)).await {
                    Ok(earlier) => earlier.unwrap_or(refused),
                    Err(abort) => response::refused(request, true, vec![database.failure_to_begin(abort)]),
                };
            }
        };
        let begun = runtime::now();
        let snapshot = (begun - began).saturating_sub(ready.prepare);
        let timing = Timing { known: ready.known, prepare: ready.prepare, snapshot, execute: Duration::ZERO };
        let timed = |response: Response| {
            let timing = Timing { execute: runtime::now() - begun, ..timing };
            Response { timing: (response.refused.is_none() && ready.has_diagnostics()).then_some(timing), ..response }
        };
        if request.explain == Some(Explain::Plan) {
            let (version, extensions) = (transaction.version(), ready.extensions(request));
            return response::planned(request, &extensions, version, ready.plan.mutation);
        }
        if ready.prepared.operation.is_subscription() {
            let message =
                "A subscription needs a stream: use a WebSocket, or accept text/event-stream or application/x-ndjson.";
            return response::refused(request, false, vec![ApiError::new(Code::OperationNotAllowed, message)]);
        }
        if ready.plan.is_action {
            return response::before_action(request, ready.plan.mutation);
        }
        if !ready.plan.mutation {
            transaction.read_only();
            let version = ready.caller.as_of.unwrap_or(transaction.version());
            match query(database, (request, &ready), &mut transaction, deadline).await {
                Ok(data) => {
                    return timed(response::executed(request, data, &ready.extensions(request), version, false));
                }
                Err(TransactionError::Consensus(Error::Reopened)) => {
                    runtime::sometimes("a query is run again on a node that was opened again");
                    continue;
                }
                Err(abort) => return response::refused(request, false, vec![response::failure(abort)]),
            }
        }
        match Box::pin(mutate::run(database, (request, session), &ready, transaction, deadline)).await {
            MutationResult::Answered(response) => return timed(response),
            MutationResult::Replan => {}
        }
    }
    response::rolled_back(request, vec![response::write_failure(Error::Conflict.into())])
}

/// Waits until the node has the memory to parse a request.
pub(in crate::database) async fn hold_input(request: &Request) -> Result<(), ApiError> {
    match request.parsed_bytes() {
        0 => Ok(()),
        bytes => meter::hold(Holding::Input, bytes).await.map_err(|exceeded| response::failure(exceeded.into())),
    }
}

pub(in crate::database) fn deadline(limits: &Limits, request: &Request) -> Instant {
    let longest = Duration::from_millis(limits.timeout_ms);
    runtime::now() + request.timeout.map_or(longest, |timeout| timeout.min(longest))
}

/// Reads the data of a query, or one result of a live query.
pub(in crate::database) async fn query(
    database: &Database,
    (request, ready): (&Request, &PreparedOperation),
    transaction: &mut Transaction,
    deadline: Instant,
) -> Result<ResponseData, TransactionError> {
    transaction.limit_reads(database.inner.limits.read_limit(deadline));
    let (mut returned, mut logs) = (Vec::new(), Vec::new());
    if ready.plan.calls_function() {
        let mut execution = Box::new(Execution::new(database, ready.caller.clone(), deadline).of_request(request));
        returned = execution.call_query_roots(transaction, ready).await?;
        logs = execution.console();
    }
    Ok(ResponseData { logs, ..read(database, (ready, returned), transaction, deadline).await? })
}

/// Reads the root fields of a query whose functions have returned.
pub(in crate::database) async fn read(
    database: &Database,
    (ready, returned): (&PreparedOperation, Vec<Returned>),
    transaction: &mut Transaction,
    deadline: Instant,
) -> Result<ResponseData, TransactionError> {
    let limits = &database.inner.limits;
    let introspection = ready.introspection();
    let PreparedOperation { plan, bound, caller, .. } = ready;
    let mut newest = caller.view(database, transaction);
    let mut old = caller.as_of.map(|version| newest.fork(version).map(Box::new)).transpose()?;
    let view = match &mut old {
        Some(old) if mutant("past-read-ignores-history-rules") => newest.through(old),
        Some(old) => newest.past(old),
        None => newest.reborrow(),
    };
    let mut out = new_json_writer(bound, view.version(), limits);
    out.introspection = introspection.as_deref();
    out.is_past = caller.as_of.is_some();
    let mut resolver = Resolver::new(Reader::new(view, deadline, limits.memory_bytes_max), bound);
    let levels = read_roots(&mut resolver, &plan.roots, returned)
        .await
        .map_err(|abort| name_collection(&caller.api.catalog, abort))?;
    let is_live = ready.prepared.operation.is_subscription();
    if is_live {
        out.size.limit_as_live();
    }
    let mut written = out.whole_query(&plan.roots, &levels, &mut resolver).await?;
    if is_live {
        // A live query keeps its result, so not even its last value may cross the limit.
        written = out.check_size().and(written);
    }
    if let Some(refusal) = out.refusal {
        return Err(TransactionError::Failed(refusal));
    }
    if written.is_err() {
        out.answer.data.truncate(DATA.len());
        out.answer.data.extend_from_slice(b"null");
    }
    database.note_use(&index_usage::indexes(plan, bound));
    Ok(out.answer)
}

/// An empty response, preallocated to a typical size.
pub(in crate::database) fn new_json_writer<'a>(
    bound: &'a Bound,
    version: Version,
    limits: &'a Limits,
) -> JsonWriter<'a> {
    let mut data = Vec::with_capacity(1024);
    data.extend_from_slice(DATA);
    let answer = ResponseData { data, ..ResponseData::default() };
    JsonWriter {
        answer,
        bound,
        version,
        shown: version,
        is_past: false,
        introspection: None,
        size: ResponseSize::new(limits),
        refusal: None,
        quoted: Quoted::Any,
    }
}
