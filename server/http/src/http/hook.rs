//! `/hooks/NAME`: the requests of other services, for the function that a `@hook` names.
//!
//! Invariant: the caller is public, whatever credential it sends. The function gets the body as it was sent.

use super::accept::ResponseMediaType;
use super::body;
use super::context::RequestContext;
use super::credential::{FORWARDED, percent_decode};
use super::execution::Allowance;
use super::graphql::body_refusal;
use super::response::{self, HttpError};
use crate::auth::Caller;
use crate::running::{Failure, Operation, Work};
use poem::http::{HeaderName, HeaderValue, StatusCode, header};
use poem::{Request, Response};
use tokio::time::Instant;
use vivarium_schema::database::{HookRequest, HookResponse};
use vivarium_schema::{ApiError, Code};

/// Runs the hook's function, and answers with its result once that is committed.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    mut request: Request,
) -> Result<Response, HttpError> {
    let (service, database) = (context.service, context.service.database(caller)?);
    let name = percent_decode(context.route.split(request.uri().path()).1).filter(|name| !name.is_empty());
    let name = name.ok_or_else(|| HttpError::of(Code::NotFound, "The path of a hook is /hooks/NAME."))?;
    let body = read_text(context, caller, &mut request).await?;
    let allowance = Allowance::left(context, caller, database);
    let (_within_quota, slot) = allowance.admit(service).await?;
    let headers = request.headers().iter().filter(|(name, _)| **name != FORWARDED);
    let headers = headers.map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into()));
    let call = HookRequest {
        name: name.clone(),
        method: request.method().to_string(),
        url: request.original_uri().path_and_query().map(ToString::to_string).unwrap_or_default(),
        query: query_pairs(request.uri().query().unwrap_or_default()),
        headers: headers.collect(),
        body,
        request_id: context.request_id.to_owned(),
        trace: context.trace.clone(),
        timeout: Some(allowance.timeout),
        has_diagnostics: context.is_development(),
        visitor_percent: allowance.visitor_percent,
    };
    let began = Instant::now();
    let answer = service.admission().run_write(slot, database.call_hook(call)).await;
    let (elapsed, code) = (began.elapsed(), answer.as_ref().err().map(|failure| failure.code));
    service.counters().answered(true, elapsed, &[]);
    database.counters().count_operation(elapsed, answer.is_err());
    if elapsed >= service.options().slow() {
        let work = Work::Hook(format!("{} /hooks/{name}", request.method()));
        Operation::new(caller, context.address(), context.request_id, began, work)
            .traced(context.trace.as_deref())
            .log_slow(code.map(Failure::Code));
    }
    if code == Some(Code::Unauthenticated) {
        context.audit("hook.refused", &format!("the request to {name} was not verified"));
    }
    let answer = answer.map_err(|failure| allowance.explain(refusal(failure)))?;
    tracing::debug!(context.request_id, hook = name, duration_ms = elapsed.as_secs_f64() * 1e3, "hook responded");
    Ok(respond(answer, context.request_id))
}

fn respond(HookResponse { status, headers, body }: HookResponse, request_id: &str) -> Response {
    let status = StatusCode::from_u16(status).expect("the database has checked the status");
    let mut response = response::respond(status, ResponseMediaType::Json, body.into_bytes(), request_id);
    // They replace the usual ones, and a name may repeat among them.
    for (name, _) in &headers {
        response.headers_mut().remove(name.as_str());
    }
    for (name, value) in headers {
        let name = HeaderName::try_from(name).expect("the database has checked the name");
        response.headers_mut().append(name, HeaderValue::try_from(value).expect("the database has checked the value"));
    }
    // A handshake quotes its request, and a page of this origin could read the playground's key.
    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox"));
    response
}

/// A part that is not percent-encoded UTF-8 stays as it was sent.
fn query_pairs(query: &str) -> Vec<(String, String)> {
    let decode = |text: &str| percent_decode(&text.replace('+', " ")).unwrap_or_else(|| text.to_owned());
    let pairs = query.split('&').filter(|pair| !pair.is_empty()).map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(name, value)| (decode(name), decode(value))).collect()
}

async fn read_text(context: &RequestContext<'_>, caller: &Caller, request: &mut Request) -> Result<String, HttpError> {
    let bytes_max = context.service.options().http.body_bytes_max;
    let body = body::read_counted(context, caller, request, bytes_max).await;
    let body = body.map_err(|error| body_refusal(error, bytes_max))?;
    String::from_utf8(body.into()).map_err(|_| HttpError::bad_request("The body of a hook must be UTF-8."))
}

/// Providers retry after a 5xx, so that is the status of every failure that is not the request's fault.
fn refusal(failure: ApiError) -> HttpError {
    use Code::{NotFound, RateLimited, Rejected, Unauthenticated, Unavailable};
    let mut refusal = HttpError::from(failure);
    if let Some(allow) = refusal.extra.get("allow").and_then(|allow| HeaderValue::from_str(allow.as_str()?).ok()) {
        refusal.status = StatusCode::METHOD_NOT_ALLOWED;
        return refusal.with_header(header::ALLOW, allow);
    }
    if !matches!(refusal.code, Rejected | Unauthenticated | NotFound | RateLimited | Unavailable) {
        refusal.status = StatusCode::INTERNAL_SERVER_ERROR;
    }
    refusal
}
