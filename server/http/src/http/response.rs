//! Builds HTTP responses, with status and headers, from database results and refusals.

use super::accept::ResponseMediaType;
use poem::Response;
use poem::http::{HeaderName, HeaderValue, StatusCode, header};
use serde::Serialize;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_schema::{ApiError, Code, Timing, TransactionError};

/// `Retry-After` of an unavailable node: about one election.
const UNAVAILABLE_RETRY: Duration = Duration::from_secs(1);

/// An error for a request that does not reach the database.
#[derive(Debug, PartialEq, Eq)]
pub struct HttpError {
    /// The HTTP status.
    pub status: StatusCode,
    /// The GraphQL error code.
    pub code: Code,
    /// A sentence that says what to do.
    pub message: Cow<'static, str>,
    /// A header that the status calls for: `Allow`, `Accept-Post`, `Retry-After`.
    pub header: Option<Box<(HeaderName, HeaderValue)>>,
    /// Further members of `extensions`.
    pub extra: BTreeMap<&'static str, Value>,
}

/// The response's version, for `Prefer-Version` in a later request.
pub const VERSION: HeaderName = HeaderName::from_static("vivarium-version");
/// What an export leaves out, for the person who asked for it.
pub const WARNING: HeaderName = HeaderName::from_static("vivarium-warning");
/// W3C Server Timing, which browsers show in their developer tools.
pub const TIMING: HeaderName = HeaderName::from_static("server-timing");
/// The request id.
pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

impl HttpError {
    /// A refusal without a special header.
    pub fn new(status: StatusCode, code: Code, message: impl Into<Cow<'static, str>>) -> HttpError {
        HttpError { status, code, message: message.into(), header: None, extra: BTreeMap::new() }
    }

    /// A refusal whose status follows from its code, and is never 200.
    pub fn of(code: Code, message: impl Into<Cow<'static, str>>) -> HttpError {
        let status = match (code, status_of(code, ResponseMediaType::GraphqlResponse)) {
            (Code::NotFound, _) => StatusCode::NOT_FOUND,
            (Code::CheckViolation | Code::Rejected, _) => StatusCode::BAD_REQUEST,
            (Code::FunctionFailed, _) => StatusCode::INTERNAL_SERVER_ERROR,
            (_, StatusCode::OK) => StatusCode::CONFLICT,
            (_, status) => status,
        };
        let refusal = HttpError::new(status, code, message);
        if code == Code::Unavailable {
            refusal.with_header(header::RETRY_AFTER, retry_after(UNAVAILABLE_RETRY))
        } else {
            refusal
        }
    }

    /// 400 `BAD_USER_INPUT`.
    pub fn bad_request(message: impl Into<Cow<'static, str>>) -> HttpError {
        HttpError::of(Code::BadUserInput, message)
    }

    /// Whether the node or its leader did not answer.
    pub fn is_outage(&self) -> bool {
        matches!(self.code, Code::Unavailable | Code::DeadlineExceeded)
    }

    /// Adds the header that the status calls for.
    pub fn with_header(mut self, name: HeaderName, value: HeaderValue) -> HttpError {
        self.header = Some(Box::new((name, value)));
        self
    }

    /// Ends a stream at shutdown.
    pub fn stopping() -> HttpError {
        HttpError::of(Code::Unavailable, "This node is stopping. Resubscribe on any node.")
    }

    /// The refusal as the JSON of a GraphQL response.
    pub fn body(&self, request_id: &str) -> Vec<u8> {
        // A write with an unknown outcome is safe to repeat only with an idempotency key.
        let retryable = (self.is_outage() || self.code == Code::RateLimited) && !self.extra.contains_key("outcome");
        let body = RefusalBody {
            errors: [RefusalError {
                message: &self.message,
                extensions: RefusalExtensions { code: self.code, retryable, request_id, extra: &self.extra },
            }],
        };
        serde_json::to_vec(&body).expect("strings and a bool always have a JSON form")
    }

    /// The refusal as a GraphQL response.
    pub fn into_response(self, media: ResponseMediaType, request_id: &str) -> Response {
        let media = if media == ResponseMediaType::Html { ResponseMediaType::Json } else { media };
        let mut response = respond(self.status, media, self.body(request_id), request_id);
        if let Some((name, value)) = self.header.map(|header| *header) {
            response.headers_mut().insert(name, value);
        }
        response
    }
}

impl From<ApiError> for HttpError {
    fn from(failure: ApiError) -> HttpError {
        if failure.code == Code::InternalServerError {
            tracing::error!(reason = failure.message, "request failed");
            return HttpError::of(failure.code, "Internal server error. See the server's log.");
        }
        let extra = failure.extra.into_iter().filter(|(name, _)| *name != "retryable").collect();
        HttpError { extra, ..HttpError::of(failure.code, failure.message) }
    }
}

impl From<TransactionError> for HttpError {
    fn from(abort: TransactionError) -> HttpError {
        abort.into_failure().into()
    }
}

#[derive(Serialize)]
struct RefusalBody<'a> {
    errors: [RefusalError<'a>; 1],
}

#[derive(Serialize)]
struct RefusalError<'a> {
    message: &'a str,
    extensions: RefusalExtensions<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RefusalExtensions<'a> {
    code: Code,
    retryable: bool,
    request_id: &'a str,
    #[serde(flatten)]
    extra: &'a BTreeMap<&'static str, Value>,
}

/// A JSON response.
pub fn json(status: StatusCode, body: &impl Serialize, request_id: &str) -> Response {
    let body = serde_json::to_vec(body).expect("answers have string keys and no fallible parts");
    respond(status, ResponseMediaType::Json, body, request_id)
}

/// A response with the common headers.
pub fn respond(status: StatusCode, media: ResponseMediaType, body: Vec<u8>, request_id: &str) -> Response {
    let mut response = Response::builder().status(status).body(body);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media.content_type()));
    if let Ok(id) = HeaderValue::from_str(request_id) {
        headers.insert(REQUEST_ID, id);
    }
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// The status when nothing was executed. With `application/json` a well-formed request gets 200 whatever its document;
/// server-side errors keep their status, because proxies and retry logic act on it.
pub fn status_of(code: Code, media: ResponseMediaType) -> StatusCode {
    match code {
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::Forbidden | Code::OperationNotAllowed => StatusCode::FORBIDDEN,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        Code::Cancelled => StatusCode::CONFLICT,
        Code::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DiskFull => StatusCode::INSUFFICIENT_STORAGE,
        Code::InternalServerError => StatusCode::INTERNAL_SERVER_ERROR,
        Code::PersistedQueryNotFound
        | Code::NotFound
        | Code::UniqueViolation
        | Code::ReferenceViolation
        | Code::CheckViolation
        | Code::Rejected
        | Code::FunctionFailed
        | Code::PreconditionFailed
        | Code::AffectedLimitExceeded
        | Code::TransactionConflict => StatusCode::OK,
        Code::GraphqlParseFailed
        | Code::GraphqlValidationFailed
        | Code::BadUserInput
        | Code::OperationResolutionFailure
        | Code::PersistedQueryNotSupported
        | Code::QueryTooComplex
        | Code::PageTooLarge
        | Code::InvalidCursor => {
            if media == ResponseMediaType::GraphqlResponse {
                StatusCode::BAD_REQUEST
            } else {
                StatusCode::OK
            }
        }
    }
}

/// Formats an operation's phases in milliseconds.
pub fn server_timing(timing: &Timing) -> HeaderValue {
    let Timing { known, prepare, snapshot, execute } = *timing;
    let first = if known { "prepare;desc=\"known\";dur=" } else { "prepare;dur=" };
    let total = prepare + snapshot + execute;
    let mut text = Vec::with_capacity(128);
    for (name, time) in
        [(first, prepare), (", snapshot;dur=", snapshot), (", execute;dur=", execute), (", total;dur=", total)]
    {
        text.extend_from_slice(name.as_bytes());
        write_millis(time, &mut text);
    }
    HeaderValue::try_from(text).expect("numbers and names are visible ASCII")
}

/// Up to three decimals. Formatting floats would take a twentieth of a short request's time.
fn write_millis(time: Duration, out: &mut Vec<u8>) {
    serde_json::to_writer(&mut *out, &(time.as_millis() as u64)).expect("a Vec takes every write");
    let decimals = [100, 10, 1].map(|unit| b'0' + (time.subsec_micros() / unit % 10) as u8);
    if let Some(last) = decimals.iter().rposition(|digit| *digit != b'0') {
        out.push(b'.');
        out.extend_from_slice(&decimals[..=last]);
    }
}

/// Whole seconds, rounded up so that the retry is not early.
pub fn retry_after(wait: Duration) -> HeaderValue {
    HeaderValue::from(wait.as_secs() + u64::from(wait.subsec_nanos() > 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_follows_the_code_and_the_media_type() {
        assert_eq!(status_of(Code::GraphqlParseFailed, ResponseMediaType::Json), 200);
        assert_eq!(status_of(Code::GraphqlParseFailed, ResponseMediaType::GraphqlResponse), 400);
        assert_eq!(status_of(Code::Unavailable, ResponseMediaType::Json), 503);
        assert_eq!(status_of(Code::UniqueViolation, ResponseMediaType::GraphqlResponse), 200);
    }

    #[test]
    fn server_timing_is_in_milliseconds() {
        let micros = Duration::from_micros;
        let timing = Timing { known: true, prepare: micros(12), snapshot: micros(0), execute: micros(1_900) };
        assert_eq!(
            server_timing(&timing),
            "prepare;desc=\"known\";dur=0.012, snapshot;dur=0, execute;dur=1.9, total;dur=1.912"
        );
    }

    #[test]
    fn a_wait_is_rounded_up() {
        assert_eq!(retry_after(Duration::from_millis(1)), "1");
        assert_eq!(retry_after(Duration::from_secs(2)), "2");
        assert_eq!(retry_after(Duration::from_millis(2001)), "3");
    }
}
