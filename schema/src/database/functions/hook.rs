//! `@hook`: a request from outside, which counts only once its function has verified its sender.

use super::JSON_BYTES_MAX;
use super::call::Invocation;
use super::encoding::Fields;
use super::outgoing::checked_headers;
use super::secret::Credentials;
use super::tx::Purpose;
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::database::catch_panic::catch_panic;
use crate::database::lock::lock;
use crate::database::request::execution::Execution;
use crate::database::request::response;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Database, TransactionError};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use vivarium_storage::fair_queue::{Class, Party};
use vivarium_storage::runtime::{self, BoxFuture, Instant};

/// They are credentials, and never a signature.
const WITHHELD_HEADERS: [&str; 3] = ["authorization", "cookie", "proxy-authorization"];
/// The starts of the names of headers that would act on the server's other routes, or change what the body means.
const RESERVED_RESPONSE_HEADERS: [&str; 5] =
    ["access-control-", "content-encoding", "content-security-policy", "set-cookie", "x-content-type-options"];

/// A request to `/hooks/NAME`.
#[derive(Clone, Debug, Default)]
pub struct HookRequest {
    /// The hook's name.
    pub name: String,
    /// In capitals. Empty means POST.
    pub method: String,
    /// The path and the query, as they were sent.
    pub url: String,
    /// The decoded pairs of the query.
    pub query: Vec<(String, String)>,
    /// All headers. The function gets no credentials, and the values of a repeated header joined by commas.
    pub headers: Vec<(String, String)>,
    /// As it was sent.
    pub body: String,
    /// For the log.
    pub request_id: String,
    /// As [`crate::Request::trace`].
    pub trace: Option<Box<crate::database::TraceContext>>,
    /// Defaults to the configured limit.
    pub timeout: Option<Duration>,
    /// Whether a verified sender gets the message and the stack of a failure.
    pub has_diagnostics: bool,
    /// As [`crate::Request::visitor_percent`]: anybody can call a hook.
    pub visitor_percent: Option<usize>,
    /// Lets the simulator find out whether the function committed, as it does for a call of an action.
    #[cfg(madsim)]
    pub witness: Option<Arc<crate::database::Witness>>,
}

/// The answer of a hook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HookResponse {
    /// From 200 to 599.
    pub status: u16,
    /// With names in lower case. Without `content-type`, the body is JSON.
    pub headers: Vec<(String, String)>,
    /// The text of `tx.respond`, or else the function's result.
    pub body: String,
}

/// The part of one attempt's request and response that its `tx` works on.
pub(super) struct HookCall {
    credentials: Credentials,
    response: Mutex<Chosen>,
}

/// The argument of `tx.respond`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object like { status: 202 }")]
pub(super) struct RespondOptions {
    status: Option<u16>,
    headers: Option<Fields>,
    body: Option<String>,
}

/// What `tx.respond` has chosen.
#[derive(Default)]
struct Chosen {
    status: Option<u16>,
    headers: Vec<(String, String)>,
    body: Option<String>,
}

impl Purpose {
    pub(super) fn credentials(&self) -> Option<&Credentials> {
        if let Purpose::Hook(hook) = self { Some(&hook.credentials) } else { None }
    }
}

impl HookCall {
    /// The error is a message fragment.
    pub(super) fn respond(&self, RespondOptions { status, headers, body }: RespondOptions) -> Result<(), String> {
        if status.is_some_and(|status| !(200..600).contains(&status)) {
            return Err("status is from 200 to 599".to_owned());
        }
        if body.as_ref().is_some_and(|body| body.len() > JSON_BYTES_MAX) {
            return Err(format!("body has more than {JSON_BYTES_MAX} bytes"));
        }
        if matches!(status, Some(204 | 205 | 304)) && body.as_ref().is_some_and(|body| !body.is_empty()) {
            return Err("a response with this status has no body".to_owned());
        }
        let mut headers = checked_headers(headers.iter().flat_map(|headers| &headers.0))?;
        let is_reserved = |name: &str| RESERVED_RESPONSE_HEADERS.iter().any(|start| name.starts_with(start));
        if let Some((name, _)) = headers.iter().find(|(name, _)| is_reserved(name)) {
            return Err(format!("a hook cannot set the header {name}"));
        }
        if body.is_some() && headers.iter().all(|(name, _)| name != "content-type") {
            headers.push(("content-type".to_owned(), "text/plain; charset=utf-8".to_owned()));
        }
        *lock(&self.response) = Chosen { status, headers, body };
        Ok(())
    }

    fn response(&self, result: String) -> HookResponse {
        let Chosen { status, headers, body } = std::mem::take(&mut *lock(&self.response));
        let usual = if matches!(status, Some(204 | 205 | 304)) { String::new() } else { result };
        HookResponse { status: status.unwrap_or(200), headers, body: body.unwrap_or(usual) }
    }
}

impl Database {
    /// Runs a hook in a transaction, and returns its response after the commit.
    ///
    /// # Errors
    /// `NOT_FOUND` for an unknown hook; `BAD_USER_INPUT` with `allow` for another method; `UNAUTHENTICATED` unless it has
    /// verified its sender; `REJECTED`; as a mutation.
    pub fn call_hook(&self, request: HookRequest) -> BoxFuture<'_, Result<HookResponse, ApiError>> {
        let database = self.clone();
        Box::pin(runtime::offload(
            Duration::ZERO,
            Box::pin(async move {
                catch_panic(pin!(database.commit_hook(&request))).await?.map_err(response::write_failure)
            }),
        ))
    }

    async fn commit_hook(&self, request: &HookRequest) -> Result<HookResponse, TransactionError> {
        let deadline = request
            .timeout
            .map_or(self.default_deadline(), |timeout| self.default_deadline().min(runtime::now() + timeout));
        let options = TransactOptions::until(deadline).on_unknown_outcome(OnUnknownOutcome::Resolve);
        let committed = self.transact(options, |attempt| Box::pin(attempt_hook(attempt, request, deadline)));
        self.claim_memory(deadline).of_visitor(request.visitor_percent).scope(pin!(committed)).await
    }
}

async fn attempt_hook<'a>(
    attempt: &mut Attempt<'a>,
    request: &'a HookRequest,
    deadline: Instant,
) -> Result<HookResponse, TransactionError> {
    let (database, catalog) = (attempt.database, attempt.catalog.clone());
    catalog.migrations.check_online()?;
    let hook = catalog.logic.hooks.iter().find(|hook| hook.name == request.name);
    let hook = hook.ok_or_else(|| ApiError::new(Code::NotFound, "There is no hook of this name."))?;
    let method = if request.method.is_empty() { "POST" } else { &request.method };
    if !hook.accepted_methods().contains(&method) {
        let allow = hook.accepted_methods().join(", ");
        let message = format!("This hook only accepts {allow}: see `methods` of @hook.");
        return Err(ApiError::new(Code::BadUserInput, message).with("allow", allow).into());
    }
    let mut execution = Execution::anonymous(database, attempt.schema.clone(), deadline);
    (execution.request_id, execution.has_diagnostics) = (&request.request_id, request.has_diagnostics);
    execution.trace.clone_from(&request.trace);
    execution.party =
        Some(Party { class: Class::Public, database: database.id(), name: format!("hook:{}", hook.name) });
    let endpoints = database.endpoints().unwrap_or_default();
    if !endpoints.secrets.contains_key(&hook.secret) {
        let (secret, section) = (&hook.secret, &endpoints.section);
        let reason =
            format!("This node's configuration has no secret \"{secret}\" in [functions{section}.secret_files].");
        return Err(execution.failed(&hook.run, reason + &endpoints.secret_advice(), Vec::new()).into());
    }
    if let Err(reason) = endpoints.verifying_secret(&hook.secret) {
        return Err(execution.failed(&hook.run, format!("The hook cannot run: {reason}."), Vec::new()).into());
    }
    let mut headers = header_object(&request.headers);
    let authorization = headers.get("authorization").and_then(Value::as_str).map(str::to_owned);
    headers.retain(|name, _| !WITHHELD_HEADERS.contains(&name.as_str()));
    let credentials = Credentials { secret: hook.secret.clone(), authorization };
    let call = Arc::new(HookCall { credentials, response: Mutex::default() });
    let query = BTreeMap::from_iter(request.query.iter().cloned());
    let HookRequest { url, body, .. } = request;
    let argument =
        json!({ "method": method, "url": url, "query": query, "headers": headers, "body": body }).to_string();
    let invocation = Invocation { export: &hook.run, argument, purpose: Purpose::Hook(call.clone()) };
    let result = execution.call_and_queue(&mut attempt.transaction, invocation).await?;
    attempt.execution = Some(Box::new(execution));
    #[cfg(madsim)]
    if let Some(witness) = &request.witness {
        let witnessed = super::WitnessedCall { export: hook.run.clone(), argument: body.clone() };
        witness.note_call(database, witnessed, &result, &mut attempt.transaction);
    }
    Ok(call.response(result))
}

/// Headers as code gets them: with names in lower case, and the values of a repeated one joined by commas.
pub(in crate::database) fn header_object(given: &[(String, String)]) -> Map<String, Value> {
    let mut headers = Map::new();
    for (name, value) in given {
        let name = name.to_ascii_lowercase();
        match headers.get_mut(&name) {
            Some(Value::String(earlier)) => earlier.extend([", ", value]),
            _ => drop(headers.insert(name, value.as_str().into())),
        }
    }
    headers
}
