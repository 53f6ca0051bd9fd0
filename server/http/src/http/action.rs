//! Runs an action outside admission control, in a task of its own.
//!
//! Invariant: an action of `Mutation` outlives its request on every transport, so that a client that leaves cannot part
//! a payment from its record. Only its deadline, an admin or the end of the process stops it.

use super::accept::ResponseMediaType;
use super::body::{CountedBody, KEPT_WEIGHT};
use super::response;
use super::supervision::{ABANDONED_AFTER, Supervision};
use crate::running::{CHECK_INTERVAL, Listed, RunningOperations};
use poem::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tracing::Instrument;
use vivarium_schema::{Database, Request, Response};
use vivarium_storage::meter::BodyClaim;
use vivarium_storage::runtime::BoxFuture;

/// A client that prefers it is told after this time that its action is running. Its later writes wait for that long.
const ACCEPTED_AFTER: Duration = Duration::from_millis(250);
const RESPOND_ASYNC: &str = "respond-async";
/// Every request is searched for it, and a text would be parsed each time.
static PREFER: HeaderName = HeaderName::from_static("prefer");

/// What ends the task of an action early.
struct Watch {
    request: Arc<Request>,
    running: Arc<RunningOperations>,
    client: Option<SocketAddr>,
    began: Instant,
    _listed: Listed,
    _body: Option<Arc<BodyClaim>>,
}

/// Runs the action that a supervised operation has turned out to be. `preferences` are the headers of a request that
/// can be answered with 202.
pub fn run<'a>(
    supervision: &'a Supervision<'_>,
    database: &'a Database,
    asked_timeout: Option<Duration>,
    preferences: Option<&'a HeaderMap>,
) -> BoxFuture<'a, Response> {
    Box::pin(async move {
        let Supervision { context, caller, request, began, .. } = *supervision;
        let service = context.service;
        let exemptions = service.exemptions();
        let _exemption = context.client.map(|client| exemptions.begin(client));
        let text_bytes = request.query.len() + request.variables.as_ref().map_or(0, String::len);
        request.uploads.shrink_claim(text_bytes * KEPT_WEIGHT);
        let watch = Watch {
            request: Arc::clone(request),
            running: Arc::clone(service.running()),
            client: context.client,
            began,
            _listed: service.running().add(service.request_ids().take(None), supervision.operation()),
            _body: context.body.get().map(CountedBody::keep_for_action),
        };
        let action = database.execute_action(Arc::clone(request), &caller.session, asked_timeout);
        let (sender, mut receiver) = oneshot::channel();
        tokio::spawn(watch.drive(action, sender).in_current_span());
        let may_accept = preferences.is_some_and(prefers_async) && request.idempotency_key.is_some();
        let mut answer = loop {
            match timeout(ACCEPTED_AFTER, &mut receiver).await {
                Ok(answer) => break answer.expect("the task answers while anybody waits"),
                Err(_) if may_accept && request.is_mutation() && request.cancellation.has_action_begun() => {
                    break request.still_running();
                }
                Err(_) => {}
            }
        };
        if may_accept && answer.pending_action.is_some() {
            // It is no failure for the metrics.
            answer.errors.clear();
        }
        answer
    })
}

/// Whether a request has `Prefer: respond-async` (RFC 7240).
pub fn prefers_async(headers: &HeaderMap) -> bool {
    prefers(headers, RESPOND_ASYNC)
}

/// Whether the header `Prefer` has this token.
pub fn prefers(headers: &HeaderMap, preference: &str) -> bool {
    let values = headers.get_all(&PREFER).into_iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|each| each.trim().eq_ignore_ascii_case(preference))
}

/// 202, for an action that is still running.
pub fn accepted(answer: Response, media: ResponseMediaType, request_id: &str) -> poem::Response {
    let mut accepted = response::respond(StatusCode::ACCEPTED, media, answer.body, request_id);
    let applied = HeaderName::from_static("preference-applied");
    accepted.headers_mut().insert(applied, HeaderValue::from_static(RESPOND_ASYNC));
    accepted
}

impl Watch {
    async fn drive(self, mut action: BoxFuture<'static, Response>, sender: oneshot::Sender<Response>) {
        let outlives_client = self.request.is_mutation();
        let answer = loop {
            if let Ok(answer) = timeout(CHECK_INTERVAL, &mut action).await {
                break answer;
            }
            let has_departed = |client| self.began.elapsed() >= ABANDONED_AFTER && self.running.has_departed(client);
            if !outlives_client && (sender.is_closed() || self.client.is_some_and(has_departed)) {
                self.request.cancellation.abandon();
            }
            if let Some(cancelled) = self.request.cancelled() {
                break cancelled;
            }
        };
        drop((action, self));
        // The client may have left.
        let _ = sender.send(answer);
    }
}
