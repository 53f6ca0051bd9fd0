//! `/graphql`, the data plane.
//!
//! Invariant: every response carries its request id and the version that it read or committed.

use super::accept::{self, ResponseMediaType};
use super::admission::no_memory;
use super::body::{self, BodyError};
use super::context::RequestContext;
use super::operation::Operation;
use super::response::{self, HttpError, TIMING, VERSION};
use super::{action, batch, execution, files, stream};
use crate::auth::Caller;
use bytes::Bytes;
use poem::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use std::time::Duration;
use vivarium_schema::catalog::Scalar;
use vivarium_schema::{ApiError, Code, ErrorKind, Explain, Input, scalar};
use vivarium_storage::{Value, Version};

/// Limited because an `Idempotency-Key` is stored with the outcome for a day.
const IDEMPOTENCY_KEY_BYTES_MAX: usize = 255;

static PREFER_STALENESS: HeaderName = HeaderName::from_static("prefer-staleness");
static PREFER_VERSION: HeaderName = HeaderName::from_static("prefer-version");
static EXPLAIN: HeaderName = HeaderName::from_static("x-explain");
static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// Answers a request to `/graphql`.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &mut Request,
    media: Option<ResponseMediaType>,
) -> Result<Response, HttpError> {
    if media.is_none() && accept::stream_format(accept::header_of(request).as_deref()).is_none() {
        return Err(not_acceptable());
    }
    if media == Some(ResponseMediaType::Html) && is_get(request) && request.uri().query().is_none() {
        return Ok(super::playground::home(context.service));
    }
    if files::upload::is_upload(request) {
        let media = media.filter(|media| *media != ResponseMediaType::Html).unwrap_or(ResponseMediaType::Json);
        let answer = Box::pin(files::upload::handle(context, caller, request)).await?;
        return respond(context, caller, answer, request, media);
    }
    let operation = match (read_body(context, caller, request).await?, media) {
        (Some(body), Some(media)) if batch::is_batch(&body) => {
            let media = if media == ResponseMediaType::Html { ResponseMediaType::Json } else { media };
            return Box::pin(batch::handle(context, caller, request, (&body, media))).await;
        }
        (Some(body), _) => Operation::from_body(&body)?,
        (None, _) => Operation::from_request(request)?,
    };
    let operation = prepare(context, caller, request, operation)?;
    let Some(media) = media.filter(|_| !operation.is_subscription()) else {
        return Box::pin(stream::handle(context, caller, request, operation)).await;
    };
    let media = if media == ResponseMediaType::Html { ResponseMediaType::Json } else { media };
    let answer = execution::execute(context, caller, operation, None, Some(request.headers())).await?;
    if answer.pending_action.is_some() && action::prefers_async(request.headers()) {
        return Ok(action::accepted(answer, media, context.request_id));
    }
    respond(context, caller, answer, request, media)
}

fn respond(
    context: &RequestContext<'_>,
    caller: &Caller,
    answer: vivarium_schema::Response,
    request: &Request,
    media: ResponseMediaType,
) -> Result<Response, HttpError> {
    let reservation = context.service.response_memory().reserve(caller.class(), answer.body.len(), answer.mutation)?;
    let mut response = into_response(answer, is_get(request), media, context.request_id);
    if let Some(reservation) = reservation {
        response.extensions_mut().insert(reservation);
    }
    Ok(response)
}

/// The media type that `Accept` prefers; `None` if it allows none of ours.
pub fn media_type(request: &Request) -> Option<ResponseMediaType> {
    accept::negotiate(accept::header_of(request).as_deref())
}

/// HEAD is handled as GET; the HTTP library omits the body.
pub(super) fn is_get(request: &Request) -> bool {
    matches!(*request.method(), Method::GET | Method::HEAD)
}

fn not_acceptable() -> HttpError {
    HttpError::new(
        StatusCode::NOT_ACCEPTABLE,
        Code::BadUserInput,
        "Accept must allow application/graphql-response+json, application/json, text/event-stream or \
         application/x-ndjson.",
    )
}

/// The body of a POST; `None` for a GET.
async fn read_body(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &mut Request,
) -> Result<Option<Bytes>, HttpError> {
    match *request.method() {
        Method::POST => {
            require_json(request.headers())?;
            let bytes_max = context.service.options().http.body_bytes_max;
            let body = body::read_counted(context, caller, request, bytes_max).await;
            body.map(Some).map_err(|error| body_refusal(error, bytes_max))
        }
        Method::GET | Method::HEAD => Ok(None),
        _ => {
            let message = "Send operations with POST, or queries with GET.";
            let refusal = HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, message);
            Err(refusal.with_header(header::ALLOW, HeaderValue::from_static("GET, HEAD, POST")))
        }
    }
}

/// The database request of an operation, except for its id.
pub(super) fn prepare(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &Request,
    mut operation: Operation,
) -> Result<vivarium_schema::Request, HttpError> {
    if let Some(hash) = operation.hash.take() {
        operation.query = context.service.persisted_queries().resolve(caller, &hash, operation.query)?;
    }
    Ok(vivarium_schema::Request {
        read_only: is_get(request),
        at_least: prefer_version(request.headers())?,
        staleness_max: prefer_staleness(request.headers())?,
        idempotency_key: idempotency_key(request.headers())?,
        explain: explain(request.headers())?,
        ..operation.into()
    })
}

/// Prevents cross-site requests: browsers send JSON across origins only after a preflight, which only allowed
/// origins pass.
pub(super) fn require_json(headers: &HeaderMap) -> Result<(), HttpError> {
    require_uncompressed(headers)?;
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
    let refusal = HttpError::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        Code::BadUserInput,
        "The body must be JSON in UTF-8. Send it with Content-Type: application/json.",
    );
    Err(refusal.with_header(HeaderName::from_static("accept-post"), HeaderValue::from_static("application/json")))
}

pub(super) fn require_uncompressed(headers: &HeaderMap) -> Result<(), HttpError> {
    let encoding =
        headers.get(header::CONTENT_ENCODING).filter(|name| !name.as_bytes().eq_ignore_ascii_case(b"identity"));
    if encoding.is_some() {
        let message = "The body is compressed. Send it uncompressed, without Content-Encoding.";
        let refusal = HttpError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, Code::BadUserInput, message);
        return Err(refusal.with_header(header::ACCEPT_ENCODING, HeaderValue::from_static("identity")));
    }
    Ok(())
}

pub(super) fn body_refusal(error: BodyError, bytes_max: usize) -> HttpError {
    match error {
        BodyError::TooLarge => HttpError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            Code::BadUserInput,
            format!(
                "The body is larger than {bytes_max} bytes. Send a smaller request, or raise http.body_bytes_max in the \
                 server's configuration."
            ),
        ),
        BodyError::TooSlow => {
            HttpError::new(StatusCode::REQUEST_TIMEOUT, Code::BadUserInput, "The body did not arrive in time.")
        }
        BodyError::NoMemory => no_memory(),
        BodyError::Broken(reason) => {
            HttpError::new(StatusCode::BAD_REQUEST, Code::BadUserInput, format!("The body is incomplete: {reason}."))
        }
    }
}

pub(super) fn prefer_version(headers: &HeaderMap) -> Result<Option<Version>, HttpError> {
    let Some(value) = headers.get(&PREFER_VERSION) else { return Ok(None) };
    let version = value.to_str().ok().and_then(|text| text.trim().parse().ok()).ok_or_else(|| {
        let message = "Prefer-Version must be a number, such as the Vivarium-Version of an earlier response.";
        ApiError::new(Code::BadUserInput, message).of_kind(ErrorKind::InvalidVersion)
    })?;
    Ok(Some(Version(version)))
}

pub(super) fn prefer_staleness(headers: &HeaderMap) -> Result<Option<Duration>, HttpError> {
    let Some(value) = headers.get(&PREFER_STALENESS) else { return Ok(None) };
    let text = Input::String(value.to_str().unwrap_or_default().trim().into());
    match scalar::coerce(Scalar::Duration, None, &text) {
        Ok(Value::Duration(micros)) if micros >= 0 => Ok(Some(Duration::from_micros(micros.unsigned_abs()))),
        _ => {
            let message = "Prefer-Staleness (maxStaleness in a client) must be a duration, such as PT5S.";
            Err(HttpError::new(StatusCode::BAD_REQUEST, Code::BadUserInput, message))
        }
    }
}

fn explain(headers: &HeaderMap) -> Result<Option<Explain>, HttpError> {
    let Some(value) = headers.get(&EXPLAIN) else { return Ok(None) };
    match value.to_str().map(str::trim) {
        Ok(word) if word.eq_ignore_ascii_case("plan") => Ok(Some(Explain::Plan)),
        Ok(word) if word.eq_ignore_ascii_case("analyze") => Ok(Some(Explain::Analyze)),
        _ => Err(HttpError::new(StatusCode::BAD_REQUEST, Code::BadUserInput, "X-Explain must be plan or analyze.")),
    }
}

pub(super) fn idempotency_key(headers: &HeaderMap) -> Result<Option<String>, HttpError> {
    let Some(value) = headers.get(&IDEMPOTENCY_KEY) else { return Ok(None) };
    match value.to_str() {
        Ok(key) if (1..=IDEMPOTENCY_KEY_BYTES_MAX).contains(&key.len()) => Ok(Some(key.to_owned())),
        _ => Err(HttpError::new(
            StatusCode::BAD_REQUEST,
            Code::BadUserInput,
            format!("Idempotency-Key must have 1 to {IDEMPOTENCY_KEY_BYTES_MAX} visible ASCII characters."),
        )),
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
