//! `/graphql`, the data plane: one operation a request.
//!
//! Invariant: every response carries its request id and the version that it read or committed.

use super::accept::{self, ResponseMediaType};
use super::admission::may_mutate;
use super::body::{self, BodyError};
use super::context::RequestContext;
use super::guard;
use super::operation::Operation;
use super::response::{self, Refusal, TIMING, VERSION};
use super::service::HttpService;
use crate::auth::Caller;
use crate::query_stats::Execution;
use poem::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use std::borrow::Cow;
use std::pin::pin;
use std::time::Duration;
use tokio::time::Instant;
use tracing::Instrument;
use vivarium_schema::database::Quotas;
use vivarium_schema::{Code, Explain};
use vivarium_storage::Version;

/// An `Idempotency-Key` is kept with the outcome for a day, so it has a bound.
const IDEMPOTENCY_KEY_BYTES_MAX: usize = 255;

static PREFER_VERSION: HeaderName = HeaderName::from_static("prefer-version");
static EXPLAIN: HeaderName = HeaderName::from_static("x-explain");
static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// Answers a request to `/graphql`.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    mut request: Request,
    media: Option<ResponseMediaType>,
) -> Result<Response, Refusal> {
    let media = media.ok_or_else(not_acceptable)?;
    if media == ResponseMediaType::Html && is_get(&request) && request.uri().query().is_none() {
        return Ok(super::playground::home(context.service.nonce()));
    }
    let media = if media == ResponseMediaType::Html { ResponseMediaType::Json } else { media };
    execute(context, caller, decode(context.service, &mut request).await?, media).await
}

/// The media type that `Accept` prefers; `None` if it allows none of ours.
pub fn media_type(request: &Request) -> Option<ResponseMediaType> {
    accept::negotiate(accept_of(request).as_deref())
}

/// Joins repeated `Accept` headers into one list.
fn accept_of(request: &Request) -> Option<Cow<'_, str>> {
    let mut lines = request.headers().get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let first = Cow::Borrowed(lines.next()?.trim());
    Some(lines.fold(first, |all, line| Cow::Owned(format!("{all}, {line}"))))
}

/// HEAD is handled as GET; the HTTP library omits the body.
pub(super) fn is_get(request: &Request) -> bool {
    matches!(*request.method(), Method::GET | Method::HEAD)
}

fn not_acceptable() -> Refusal {
    Refusal::new(
        StatusCode::NOT_ACCEPTABLE,
        Code::BadUserInput,
        "Answers are application/graphql-response+json or application/json, and Accept allows neither.",
    )
}

/// Decodes a database request, except for its id.
async fn decode(service: &HttpService, request: &mut Request) -> Result<vivarium_schema::Request, Refusal> {
    let operation = match *request.method() {
        Method::POST => {
            require_json(request.headers())?;
            let limits = &service.options().http;
            let body = body::read(request, limits.body_bytes_max, limits.arrival_max())
                .await
                .map_err(|error| body_refusal(error, limits.body_bytes_max))?;
            Operation::from_body(&body)?
        }
        Method::GET | Method::HEAD => Operation::from_request(request)?,
        _ => {
            let message = "Send operations with POST, or queries with GET.";
            let refusal = Refusal::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, message);
            return Err(refusal.with_header(header::ALLOW, HeaderValue::from_static("GET, HEAD, POST")));
        }
    };
    Ok(vivarium_schema::Request {
        query: operation.query,
        operation_name: operation.operation_name,
        variables: operation.variables,
        read_only: is_get(request),
        timeout: None,
        cost_max: None,
        at_least: prefer_version(request.headers())?,
        idempotency_key: idempotency_key(request.headers())?,
        request_id: String::new(),
        want_version: operation.want_version,
        explain: explain(request.headers())?,
    })
}

/// Prevents cross-site requests: browsers send JSON across origins only after a preflight, which only allowed
/// origins pass.
pub(super) fn require_json(headers: &HeaderMap) -> Result<(), Refusal> {
    let encoding =
        headers.get(header::CONTENT_ENCODING).filter(|name| !name.as_bytes().eq_ignore_ascii_case(b"identity"));
    if encoding.is_some() {
        let message = "The body is compressed. Send it as it is, without Content-Encoding.";
        let refusal = Refusal::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, Code::BadUserInput, message);
        return Err(refusal.with_header(header::ACCEPT_ENCODING, HeaderValue::from_static("identity")));
    }
    let given = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if given == "application/json" {
        return Ok(());
    }
    let mut parts = given.split(';');
    let is_json = parts.next().is_some_and(|name| name.trim().eq_ignore_ascii_case("application/json"));
    let is_utf8 = parts.all(|part| match part.trim().split_once('=') {
        Some((name, value)) if name.trim().eq_ignore_ascii_case("charset") => {
            matches!(value.trim().trim_matches('"').to_ascii_lowercase().as_str(), "utf-8" | "utf8")
        }
        _ => true,
    });
    if is_json && is_utf8 {
        return Ok(());
    }
    let refusal = Refusal::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        Code::BadUserInput,
        "The body must be JSON in UTF-8. Send it with Content-Type: application/json.",
    );
    Err(refusal.with_header(HeaderName::from_static("accept-post"), HeaderValue::from_static("application/json")))
}

pub(super) fn body_refusal(error: BodyError, bytes_max: usize) -> Refusal {
    match error {
        BodyError::TooLarge => Refusal::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            Code::BadUserInput,
            format!(
                "The body is larger than {bytes_max} bytes. Send less at once, or raise http.body_bytes_max in the \
                 server's configuration."
            ),
        ),
        BodyError::TooSlow => {
            Refusal::new(StatusCode::REQUEST_TIMEOUT, Code::BadUserInput, "The body did not arrive in time.")
        }
        BodyError::Broken(reason) => {
            Refusal::new(StatusCode::BAD_REQUEST, Code::BadUserInput, format!("The body broke off: {reason}."))
        }
    }
}

fn prefer_version(headers: &HeaderMap) -> Result<Option<Version>, Refusal> {
    let Some(value) = headers.get(&PREFER_VERSION) else { return Ok(None) };
    value.to_str().ok().and_then(|text| text.trim().parse().ok()).map(|version| Some(Version(version))).ok_or_else(
        || {
            Refusal::new(
                StatusCode::BAD_REQUEST,
                Code::BadUserInput,
                "Prefer-Version must be a number, as Vivarium-Version of an earlier answer was.",
            )
        },
    )
}

fn explain(headers: &HeaderMap) -> Result<Option<Explain>, Refusal> {
    let Some(value) = headers.get(&EXPLAIN) else { return Ok(None) };
    match value.to_str().map(str::trim) {
        Ok(word) if word.eq_ignore_ascii_case("plan") => Ok(Some(Explain::Plan)),
        Ok(word) if word.eq_ignore_ascii_case("analyze") => Ok(Some(Explain::Analyze)),
        _ => Err(Refusal::new(StatusCode::BAD_REQUEST, Code::BadUserInput, "X-Explain must be plan or analyze.")),
    }
}

fn idempotency_key(headers: &HeaderMap) -> Result<Option<String>, Refusal> {
    let Some(value) = headers.get(&IDEMPOTENCY_KEY) else { return Ok(None) };
    match value.to_str() {
        Ok(key) if (1..=IDEMPOTENCY_KEY_BYTES_MAX).contains(&key.len()) => Ok(Some(key.to_owned())),
        _ => Err(Refusal::new(
            StatusCode::BAD_REQUEST,
            Code::BadUserInput,
            format!("Idempotency-Key must have 1 to {IDEMPOTENCY_KEY_BYTES_MAX} visible ASCII characters."),
        )),
    }
}

/// The duration and cost that a caller's operation may have.
fn bounds(service: &HttpService, caller: &Caller, quotas: Quotas) -> (Duration, Option<u64>) {
    let options = service.options();
    let public = |limit: u64| (limit > 0 && guard::is_public(caller)).then_some(limit);
    let timeout = public(options.rate_limits.public_timeout_ms).map_or(Duration::MAX, Duration::from_millis);
    let costs = [public(options.rate_limits.public_cost_max), quotas.cost];
    (timeout.min(options.operation_max), costs.into_iter().flatten().min())
}

async fn execute(
    context: &RequestContext<'_>,
    caller: &Caller,
    mut request: vivarium_schema::Request,
    media: ResponseMediaType,
) -> Result<Response, Refusal> {
    let (service, request_id, session) = (context.service, context.request_id, &caller.session);
    let (database, admission) = (service.database(caller)?, service.admission());
    let quotas = database.quotas();
    let (timeout, cost_max) = bounds(service, caller, quotas);
    (request.timeout, request.cost_max) = (Some(timeout), cost_max);
    let quota = quotas.concurrent_operations.map(|slots| admission.database_lane(database.id(), slots));
    let _within_quota = match &quota {
        Some(lane) => Some(lane.enter_within(timeout).await?),
        None => None,
    };
    let slot = if guard::is_public(caller) { admission.admit_public().await? } else { admission.admit().await? };
    request_id.clone_into(&mut request.request_id);
    let by_get = request.read_only;

    let span = tracing::debug_span!("request", request_id, operation = request.operation_name.as_deref());
    let began = Instant::now();
    let answer = if by_get || !may_mutate(&request.query) {
        let deadline = began + timeout;
        let start = || {
            let timeout = Some(deadline.saturating_duration_since(Instant::now()));
            database.execute(vivarium_schema::Request { timeout, ..request.clone() }, session)
        };
        pin!(admission.run_query(slot, deadline, start)).instrument(span.clone()).await?
    } else {
        // A mutation keeps its slot: cancelling it could leave its outcome unknown.
        let variables = request.variables.take();
        database
            .execute(vivarium_schema::Request { variables, ..request.clone() }, session)
            .instrument(span.clone())
            .await
    };
    let elapsed = began.elapsed();
    service.counters().answered(answer.mutation, elapsed, &answer.errors);
    if answer.errors.iter().any(|code| matches!(code, Code::Forbidden | Code::Unauthenticated)) {
        guard::audit_refusal(context, caller);
    }
    // Explained operations stay out of the statistics: `plan` does not execute, and `analyze` is slower.
    if request.explain.is_none() && is_operation(&answer) {
        let (mutation, failed) = (answer.mutation, !answer.errors.is_empty());
        let answer_bytes = answer.body.len();
        service.operations().record(&Execution {
            database: database.id(),
            document: &request.query,
            name: request.operation_name.as_deref(),
            mutation,
            failed,
            elapsed,
            answer_bytes,
        });
    }
    span.in_scope(|| report(service, &answer, elapsed));
    let reservation = service.response_memory().reserve(answer.body.len(), answer.mutation)?;
    let mut response = into_response(answer, by_get, media, request_id);
    if let Some(reservation) = reservation {
        response.extensions_mut().insert(reservation);
    }
    Ok(response)
}

/// Whether the document was valid. Invalid documents are unbounded in variety and stay out of the statistics.
fn is_operation(answer: &vivarium_schema::Response) -> bool {
    use Code::{GraphqlParseFailed, GraphqlValidationFailed, OperationResolutionFailure, Unauthenticated};
    !matches!(
        answer.refused,
        Some(GraphqlParseFailed | GraphqlValidationFailed | OperationResolutionFailure | Unauthenticated)
    )
}

fn report(service: &HttpService, answer: &vivarium_schema::Response, elapsed: Duration) {
    let duration_ms = elapsed.as_secs_f64() * 1e3;
    let code = answer.errors.first();
    if elapsed >= Duration::from_millis(service.options().http.slow_ms) {
        tracing::warn!(duration_ms, ?code, mutation = answer.mutation, "slow request");
    } else {
        tracing::debug!(duration_ms, ?code, mutation = answer.mutation, bytes = answer.body.len(), "request answered");
    }
}

fn into_response(
    answer: vivarium_schema::Response,
    by_get: bool,
    media: ResponseMediaType,
    request_id: &str,
) -> Response {
    let mutation_by_get = by_get && answer.refused == Some(Code::OperationNotAllowed);
    let status = match answer.refused {
        _ if mutation_by_get => StatusCode::METHOD_NOT_ALLOWED,
        Some(code) => response::status_of(code, media),
        None => StatusCode::OK,
    };
    let mut response = response::respond(status, media, answer.body, request_id);
    let headers = response.headers_mut();
    if let Some(version) = answer.version {
        headers.insert(VERSION, HeaderValue::from(version.0));
    }
    if let Some(timing) = &answer.timing {
        headers.insert(TIMING, response::server_timing(timing));
    }
    if let Some(wait) = answer.retry_after {
        headers.insert(header::RETRY_AFTER, response::retry_after(wait));
    }
    if mutation_by_get {
        headers.insert(header::ALLOW, HeaderValue::from_static("POST"));
    }
    if by_get {
        headers.insert(header::VARY, HeaderValue::from_static("Accept"));
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    }
    response
}
