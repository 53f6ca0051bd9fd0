//! `/hooks/NAME`: the signed requests of other services, for the function that a `@hook` names.
//!
//! Invariant: the caller is public, whatever credential it sends. The function gets the body as it was sent.

use super::accept::ResponseMediaType;
use super::body::{self, BodyError};
use super::context::RequestContext;
use super::credential::{FORWARDED, percent_decode};
use super::execution::Allowance;
use super::graphql::body_refusal;
use super::response::{self, HttpError};
use crate::auth::Caller;
use crate::running::{Failure, Operation, Work};
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use tokio::time::Instant;
use vivarium_schema::database::{HookRequest, PAYLOAD_BYTES_MAX};
use vivarium_schema::{ApiError, Code};

/// Runs the hook's function, and answers with its result once that is committed.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    mut request: Request,
) -> Result<Response, HttpError> {
    if request.method() != Method::POST {
        let refusal = HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, "A hook only accepts POST.");
        return Err(refusal.with_header(header::ALLOW, HeaderValue::from_static("POST")));
    }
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
        headers: headers.collect(),
        body,
        request_id: context.request_id.to_owned(),
        timeout: Some(allowance.timeout),
        has_diagnostics: context.is_development(),
    };
    let began = Instant::now();
    let answer = service.admission().run_write(slot, database.call_hook(call)).await;
    let (elapsed, code) = (began.elapsed(), answer.as_ref().err().map(|failure| failure.code));
    service.counters().answered(true, elapsed, &[]);
    database.counters().count_operation(elapsed, answer.is_err());
    if elapsed >= service.options().slow() {
        let work = Work::Hook(format!("POST /hooks/{name}"));
        Operation::new(caller, context.address(), context.request_id, began, work).log_slow(code.map(Failure::Code));
    }
    if code == Some(Code::Unauthenticated) {
        context.audit("hook.refused", &format!("the request to {name} was not verified"));
    }
    let body = answer.map_err(refusal)?.into_bytes();
    tracing::debug!(context.request_id, hook = name, duration_ms = elapsed.as_secs_f64() * 1e3, "hook answered");
    Ok(response::respond(StatusCode::OK, ResponseMediaType::Json, body, context.request_id))
}

async fn read_text(context: &RequestContext<'_>, caller: &Caller, request: &mut Request) -> Result<String, HttpError> {
    let bytes_max = context.service.options().http.body_bytes_max.min(PAYLOAD_BYTES_MAX);
    let body = body::read_counted(context, caller, request, bytes_max).await.map_err(|error| match error {
        // No setting raises this bound.
        BodyError::TooLarge if bytes_max == PAYLOAD_BYTES_MAX => {
            let message = format!("The body of a hook has at most {PAYLOAD_BYTES_MAX} bytes.");
            HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, Code::BadUserInput, message)
        }
        error => body_refusal(error, bytes_max),
    })?;
    String::from_utf8(body.into()).map_err(|_| HttpError::bad_request("The body of a hook must be UTF-8."))
}

/// Providers retry after a 5xx, so that is the status of every failure that is not the request's fault.
fn refusal(failure: ApiError) -> HttpError {
    use Code::{NotFound, RateLimited, Rejected, Unauthenticated, Unavailable};
    let mut refusal = HttpError::from(failure);
    if !matches!(refusal.code, Rejected | Unauthenticated | NotFound | RateLimited | Unavailable) {
        refusal.status = StatusCode::INTERNAL_SERVER_ERROR;
    }
    refusal
}
