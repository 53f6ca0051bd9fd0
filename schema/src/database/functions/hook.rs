//! `@hook`: a request from outside, which counts only once its function has verified its signature.

use super::PAYLOAD_BYTES_MAX;
use super::call::Invocation;
use super::fair_queue::{Class, Party};
use super::tx::Purpose;
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::database::request::execution::Execution;
use crate::database::request::operation::catch_panic;
use crate::database::request::response;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Database, TransactionError};
use serde_json::{Map, Value, json};
use std::pin::pin;
use std::time::Duration;
use vivarium_storage::runtime::{self, BoxFuture, Instant};

/// They are credentials, and never a signature.
const WITHHELD_HEADERS: [&str; 3] = ["authorization", "cookie", "proxy-authorization"];

/// A request to `/hooks/NAME`.
#[derive(Clone, Debug, Default)]
pub struct HookRequest {
    /// The hook's name.
    pub name: String,
    /// All headers. The function gets no credentials, and the values of a repeated header joined by commas.
    pub headers: Vec<(String, String)>,
    /// As it was sent.
    pub body: String,
    /// For the log.
    pub request_id: String,
    /// Defaults to the configured limit.
    pub timeout: Option<Duration>,
    /// Whether a verified sender gets the message and the stack of a failure.
    pub has_diagnostics: bool,
}

impl Database {
    /// Runs a hook in a transaction, and returns its result as JSON after the commit.
    ///
    /// # Errors
    /// `NOT_FOUND` for an unknown hook; `UNAUTHENTICATED` unless it has verified a signature; `REJECTED`; as a mutation.
    pub fn call_hook(&self, request: HookRequest) -> BoxFuture<'_, Result<String, ApiError>> {
        let database = self.clone();
        Box::pin(runtime::offload(
            Duration::ZERO,
            Box::pin(async move {
                catch_panic(pin!(database.commit_hook(&request))).await?.map_err(response::write_failure)
            }),
        ))
    }

    async fn commit_hook(&self, request: &HookRequest) -> Result<String, TransactionError> {
        if request.body.len() > PAYLOAD_BYTES_MAX {
            let message = format!("The body of a hook has at most {PAYLOAD_BYTES_MAX} bytes.");
            return Err(ApiError::new(Code::QueryTooComplex, message).with("limit", PAYLOAD_BYTES_MAX).into());
        }
        let deadline = request
            .timeout
            .map_or(self.default_deadline(), |timeout| self.default_deadline().min(runtime::now() + timeout));
        let options = TransactOptions::until(deadline).on_unknown_outcome(OnUnknownOutcome::Resolve);
        let committed = self.transact(options, |attempt| Box::pin(attempt_hook(attempt, request, deadline)));
        self.claim_memory(deadline).scope(committed).await
    }
}

async fn attempt_hook<'a>(
    attempt: &mut Attempt<'a>,
    request: &'a HookRequest,
    deadline: Instant,
) -> Result<String, TransactionError> {
    let (database, catalog) = (attempt.database, attempt.catalog.clone());
    let hook = catalog.logic.hooks.iter().find(|hook| hook.name == request.name);
    let hook = hook.ok_or_else(|| ApiError::new(Code::NotFound, "There is no hook of this name."))?;
    let mut execution = Execution::anonymous(database, attempt.schema.clone(), deadline);
    (execution.request_id, execution.has_diagnostics) = (&request.request_id, request.has_diagnostics);
    execution.party =
        Some(Party { class: Class::Public, database: database.id(), name: format!("hook:{}", hook.name) });
    let Some(secret) = database.endpoints().and_then(|endpoints| endpoints.secrets.get(&hook.secret).cloned()) else {
        let reason =
            format!("This node's configuration has no secret \"{}\" in [functions.secret_files].", hook.secret);
        return Err(execution.failed(&hook.run, reason, Vec::new()).into());
    };
    let invocation = Invocation { export: &hook.run, argument: argument(request), purpose: Purpose::Hook(secret) };
    let result = execution.call_and_queue(&mut attempt.transaction, invocation).await?;
    attempt.execution = Some(Box::new(execution));
    Ok(result)
}

fn argument(request: &HookRequest) -> String {
    let mut headers = Map::new();
    for (name, value) in &request.headers {
        let name = name.to_ascii_lowercase();
        match headers.get_mut(&name) {
            Some(Value::String(earlier)) => earlier.extend([", ", value]),
            _ if WITHHELD_HEADERS.contains(&name.as_str()) => {}
            _ => drop(headers.insert(name, value.as_str().into())),
        }
    }
    json!({ "headers": headers, "body": request.body }).to_string()
}
