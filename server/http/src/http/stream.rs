//! Operations whose results are streamed in the response body, as server-sent events or newline-delimited JSON.
//!
//! Invariant: the next message is produced only when the connection polls the body.

use super::accept::{self, ResponseMediaType, StreamFormat};
use super::context::{DetachedContext, RequestContext};
use super::encoding::Streamed;
use super::execution::{self, AdmittedSubscription};
use super::occupancy::StreamSlot;
use super::response::{self, HttpError};
use super::service::HttpService;
use super::{credential, reload, response_memory, tls};
use crate::auth::Caller;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use poem::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use poem::{Body, Request, Response};
use std::net::SocketAddr;
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::Duration;
use vivarium_schema::auth::Secret;
use vivarium_schema::{Code, Database, EndReason, ResumeToken, Session};

static LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
/// `EventSource` ignores an event without a `data` field.
const COMPLETE: &[u8] = b"event: complete\ndata:\n\n";
/// The memory of an idle stream's connection, without its session, its subscription and TLS.
const STREAM_BYTES: usize = 20 << 10;
/// `Retry-After` of a node that has no memory for a further stream.
const FULL_RETRY: Duration = Duration::from_secs(1);

/// The body of a subscription's response.
struct ResponseStream {
    service: HttpService,
    subscription: AdmittedSubscription,
    format: StreamFormat,
    client: Option<SocketAddr>,
    request_id: String,
    rights_changed: BoxFuture<'static, HttpError>,
    _slot: StreamSlot,
}

/// Runs an operation of any kind and streams its results.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &Request,
    mut operation: vivarium_schema::Request,
) -> Result<Response, HttpError> {
    let (service, request_id) = (context.service, context.request_id);
    let format = accept::stream_format(accept::header_of(request).as_deref()).ok_or_else(|| {
        let message = "A subscription needs a WebSocket, or Accept: text/event-stream or application/x-ndjson. On the \
                       command line, use `vivarium watch`.";
        HttpError::new(StatusCode::NOT_ACCEPTABLE, Code::OperationNotAllowed, message)
    })?;
    if !operation.is_subscription() {
        return single_result(
            context,
            caller,
            format,
            execution::execute_boxed(context, caller, operation, None).await?,
        );
    }
    operation.resume_after = last_event_id(request)?;
    let slot = service.occupancy().open_stream(&service.metrics().live.http_streams)?;
    slot.check(caller.class())?;
    let token = caller.session.as_jwt().map(|_| credential::token_text(request));
    let token_bytes = token.as_ref().map_or(0, |token| token.expose().len());
    let bytes = STREAM_BYTES + tls::connection_bytes(request) + token_bytes;
    let database = service.database(caller)?;
    let connected = database.connect_session(&caller.session, caller.class(), bytes);
    let connected = connected
        .map_err(|full| HttpError::from(full).with_header(header::RETRY_AFTER, response::retry_after(FULL_RETRY)))?;
    let subscription = match execution::subscribe(context, caller, &connected, operation).await? {
        Ok(subscription) => subscription,
        Err(refused) => return single_result(context, caller, format, refused),
    };
    if request.method() == Method::HEAD {
        return Ok(respond(format, Body::empty(), request_id));
    }
    let stream = ResponseStream {
        service: service.clone(),
        subscription,
        format,
        client: request.remote_addr().as_socket_addr().copied(),
        request_id: request_id.to_owned(),
        rights_changed: watch_rights(context, database.clone(), caller.session.clone(), token),
        _slot: slot,
    };
    let (stalls, client) = (Arc::clone(service.stalls()), stream.client);
    let chunks = futures_util::stream::unfold(Some(stream), |stream| async {
        let mut stream = stream?;
        Some(match stream.next_chunk().await {
            Continue(chunk) => (chunk, Some(stream)),
            Break(last) => (Bytes::from(last), None),
        })
    });
    let pieces = chunks.flat_map(move |chunk| response_memory::in_pieces(chunk, Arc::clone(&stalls), client));
    Ok(respond(format, Body::from_bytes_stream(pieces), request_id))
}

/// [`reload::rights_changed`] for a response's body, which can borrow nothing from its request.
fn watch_rights(
    context: &RequestContext<'_>,
    database: Database,
    session: Session,
    token: Option<Secret>,
) -> BoxFuture<'static, HttpError> {
    if token.is_none() {
        return Box::pin(std::future::pending());
    }

    let mut reloads = context.service.services().auth.reloads();
    // A reload may have come since the token was verified, for example while the request's body arrived.
    reloads.mark_changed();
    let detached = DetachedContext::of(context);
    Box::pin(async move {
        let context = detached.context();
        reload::rights_changed(&context, &database, &session, token, reloads).await
    })
}

/// Whether an `EventSource` is reconnecting. It gives up permanently on any status but 200.
pub fn is_reconnect(request: &Request) -> bool {
    request.method() == Method::GET
        && request.headers().contains_key(&LAST_EVENT_ID)
        && accept::stream_format(accept::header_of(request).as_deref()) == Some(StreamFormat::EventStream)
}

/// Replaces a temporary refusal with an empty stream, after which an `EventSource` tries again.
pub fn keep_reconnecting(response: Response, request_id: &str) -> Response {
    match response.status() {
        status @ (StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT) => {
            respond(StreamFormat::EventStream, format!(": {status}\n\n").into(), request_id)
        }
        _ => response,
    }
}

impl ResponseStream {
    /// A message or a keep-alive; `Break` has the last chunk.
    async fn next_chunk(&mut self) -> ControlFlow<Vec<u8>, Bytes> {
        let ResponseStream { service, subscription, format, client, request_id, rights_changed, .. } = self;
        let refused = |refusal: HttpError| Break(format.interruption(&refusal.body(request_id)));
        // Held only during the wait for a message, so that a client that stops reading still times out.
        let exemptions = service.exemptions();
        let _exemption = client.map(|client| exemptions.begin(client));
        let next = tokio::select! {
            biased;
            () = service.stopping() => return refused(HttpError::stopping()),
            refusal = rights_changed => return refused(refusal),
            next = subscription.next(service) => next,
            () = tokio::time::sleep(service.options().http.keep_alive_interval()) => return Continue(format.keep_alive()),
        };
        match next {
            Ok(message) => match service.response_memory().reserve_message(subscription.class, message.body.len()) {
                Ok(memory) => {
                    Continue(response_memory::hold(format.message(&message.body, Some(message.event_id)), memory))
                }
                Err(refusal) => refused(refusal),
            },
            Err(end) if matches!(end.reason, EndReason::Failed | EndReason::Internal) => {
                Break(format.last_message(&end.response.body))
            }
            Err(end) => Break(format.interruption(&end.response.body)),
        }
    }
}

impl StreamFormat {
    fn message(self, json: &[u8], id: Option<ResumeToken>) -> Vec<u8> {
        match (self, id) {
            (StreamFormat::Ndjson, _) => one_line("", json, "\n"),
            (StreamFormat::EventStream, None) => one_line("event: next\ndata: ", json, "\n\n"),
            (StreamFormat::EventStream, Some(id)) => one_line(&format!("event: next\nid: {id}\ndata: "), json, "\n\n"),
        }
    }

    /// Ends the stream so that clients do not reconnect.
    fn last_message(self, json: &[u8]) -> Vec<u8> {
        let mut chunk = self.message(json, None);
        if self == StreamFormat::EventStream {
            chunk.extend_from_slice(COMPLETE);
        }
        chunk
    }

    /// Ends the stream so that clients reconnect. An event stream gets the errors as a comment.
    fn interruption(self, errors: &[u8]) -> Vec<u8> {
        match self {
            StreamFormat::Ndjson => self.message(errors, None),
            StreamFormat::EventStream => one_line(": ", errors, "\n\n"),
        }
    }

    fn keep_alive(self) -> Bytes {
        Bytes::from(if self == StreamFormat::EventStream { ":\n\n" } else { "\n" })
    }
}

/// A raw line break in JSON is always whitespace, but it would end the message in both formats.
fn one_line(prefix: &str, json: &[u8], suffix: &str) -> Vec<u8> {
    let json = json.iter().map(|&byte| if matches!(byte, b'\n' | b'\r') { b' ' } else { byte });
    prefix.bytes().chain(json).chain(suffix.bytes()).collect()
}

/// The result of a query or a mutation, or the refusal of any operation.
fn single_result(
    context: &RequestContext<'_>,
    caller: &Caller,
    format: StreamFormat,
    answer: vivarium_schema::Response,
) -> Result<Response, HttpError> {
    let status =
        answer.refused.map_or(StatusCode::OK, |code| response::status_of(code, ResponseMediaType::GraphqlResponse));
    // SSE clients cannot read the body of an error status, so the operation's own errors travel as an event.
    let is_event =
        format == StreamFormat::EventStream && matches!(status, StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN);
    let mut response = if status == StatusCode::OK || is_event {
        let memory = context.service.response_memory().reserve(caller.class(), answer.body.len(), answer.mutation)?;
        let mut response = respond(format, format.last_message(&answer.body).into(), context.request_id);
        if let Some(memory) = memory {
            response.extensions_mut().insert(memory);
        }
        response
    } else {
        response::respond(status, ResponseMediaType::Json, one_line("", &answer.body, "\n"), context.request_id)
    };
    let headers = response.headers_mut();
    headers.extend(answer.version.map(|version| (response::VERSION, HeaderValue::from(version.0))));
    headers.extend(answer.retry_after.map(|wait| (header::RETRY_AFTER, response::retry_after(wait))));
    Ok(response)
}

fn respond(format: StreamFormat, body: Body, request_id: &str) -> Response {
    let mut response = response::respond(StatusCode::OK, ResponseMediaType::Json, Vec::new(), request_id);
    response.set_body(body);
    response.extensions_mut().insert(Streamed);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(format.name()));
    // Otherwise nginx holds messages back until its buffer is full.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

fn last_event_id(request: &Request) -> Result<Option<ResumeToken>, HttpError> {
    let Some(value) = request.headers().get(&LAST_EVENT_ID).filter(|value| !value.is_empty()) else { return Ok(None) };
    match value.to_str().map(ResumeToken::parse) {
        Ok(Some(token)) => Ok(Some(token)),
        _ => {
            Err(HttpError::bad_request("Last-Event-ID must be the token or the version of the last message received."))
        }
    }
}
