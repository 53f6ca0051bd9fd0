//! `/admin/graphql`, the control plane over HTTP. Only JSON by POST is accepted, which prevents cross-site requests.

use super::accept::ResponseMediaType;
use super::context::RequestContext;
use super::graphql::{body_refusal, require_json};
use super::handlers::{AdminOperation, AdminResponse};
use super::response::{HttpError, respond};
use super::service::HttpService;
use super::{body, guard};
use crate::auth::Caller;
use bytes::Bytes;
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use vivarium_schema::{Code, OperationKind};

/// Enough for an SDL document with thousands of collections.
const BODY_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Enough for what a person types or pastes.
const POSTED_BYTES_MAX: usize = 1 << 20;

/// Answers a request to the control plane.
pub async fn handle(context: &RequestContext<'_>, mut caller: Caller, request: Request) -> Result<Response, HttpError> {
    let (service, request_id) = (context.service, context.request_id);
    let client = request.remote_addr().as_socket_addr().copied();
    let decoded = decode(service, request).await?;
    guard::try_confirm(context, &mut caller).await?;
    // The local admin of an open database may also read without a leader: it has no credential to revoke.
    caller.confirmed |= !caller.session.is_revocable() && decoded.kind == Some(OperationKind::Query);
    // A schema change can outlast the connection's request timeout.
    let exemptions = service.exemptions();
    let _exemption = client.map(|client| exemptions.begin(client));
    let mut answer = (decoded.execute)(caller.clone()).await;
    // An unconfirmed caller can only read the status, so the request can be repeated after waiting for an election.
    if !caller.confirmed && caller.database.is_some() && has_error(&answer, "UNAVAILABLE") {
        match guard::confirm(context, &mut caller).await {
            Ok(()) => answer = (decoded.execute)(caller.clone()).await,
            Err(refusal) if refusal.is_outage() => {}
            Err(refusal) => return Err(refusal),
        }
    }
    if has_error(&answer, "FORBIDDEN") {
        guard::audit_refusal(context, &caller);
    }
    for error in &answer.errors {
        let message = caller.database.as_ref().map_or(&*error.message, |database| database.loggable(&error.message));
        tracing::debug!(request_id, %message, "control plane error");
    }
    Ok(respond(StatusCode::OK, ResponseMediaType::Json, answer.body, request_id))
}

/// Reads the JSON that an admin posts to another route. Confirms the caller, and applies `Vivarium-As`.
pub async fn read_posted(
    context: &RequestContext<'_>,
    mut caller: Caller,
    request: &mut Request,
) -> Result<(Caller, Bytes), HttpError> {
    if request.method() != Method::POST {
        let methods = context.route.methods();
        let message = format!("{} only accepts {methods}.", context.route.path);
        let refusal = HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, message);
        return Err(refusal.with_header(header::ALLOW, HeaderValue::from_static(methods)));
    }
    require_json(request.headers())?;
    let body = body::read(request, POSTED_BYTES_MAX, context.service.options().http.arrival_max()).await;
    let body = body.map_err(|error| body_refusal(error, POSTED_BYTES_MAX))?;
    guard::confirm(context, &mut caller).await?;
    Ok((guard::view_as(context, request, caller)?, body))
}

fn has_error(answer: &AdminResponse, code: &str) -> bool {
    answer.errors.iter().any(|error| error.code.as_deref() == Some(code))
}

async fn decode(service: &HttpService, mut request: Request) -> Result<AdminOperation, HttpError> {
    if request.method() != Method::POST {
        let message = "The control plane only accepts POST with JSON.";
        let refusal = HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, message);
        return Err(refusal.with_header(header::ALLOW, HeaderValue::from_static("POST")));
    }
    require_json(request.headers())?;
    let body = body::read(&mut request, BODY_BYTES_MAX, service.options().http.arrival_max())
        .await
        .map_err(|error| body_refusal(error, BODY_BYTES_MAX))?;
    // An array would be parsed as a batch or, worse, as positional members of one request.
    if body.iter().find(|byte| !byte.is_ascii_whitespace()) != Some(&b'{') {
        let message = "The body must be a JSON object with a \"query\".";
        return Err(HttpError::new(StatusCode::BAD_REQUEST, Code::BadUserInput, message));
    }
    let content_type = request.content_type().unwrap_or_default();
    (service.handlers().admin)(content_type, &body).map_err(|error| {
        let message = format!("The body is not a single GraphQL request in JSON: {error}.");
        HttpError::new(StatusCode::BAD_REQUEST, Code::BadUserInput, message)
    })
}
