//! Runs operations for every transport: within the caller's limits, through admission control, and with statistics.

use super::action;
use super::admission::{Quota, Slot};
use super::context::RequestContext;
use super::guard;
use super::occupancy::HolderSlot;
use super::response::HttpError;
use super::service::HttpService;
use super::supervision::{RestRoute, Supervision};
use crate::auth::Caller;
use crate::query_stats::Execution;
use futures_util::FutureExt;
use poem::http::HeaderMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tracing::Instrument;
use vivarium_schema::database::naming_timeout;
use vivarium_schema::{
    Code, ConnectedSession, Database, ErrorKind, Message, OperationKind, Request, Response, Subscription,
    SubscriptionEnd,
};
use vivarium_storage::fair_queue::Class;
use vivarium_storage::runtime::BoxFuture;

/// The limits of one operation of a caller.
pub struct Allowance {
    pub timeout: Duration,
    /// The setting that `timeout` comes from.
    pub timeout_setting: &'static str,
    /// The lower of the limits on cost of `public` and of the database, and its name.
    pub cost_max: Option<(u64, &'static str)>,
    pub visitor_percent: Option<usize>,
    /// Enforces the database's quota of concurrent operations.
    pub quota: Option<Arc<Quota>>,
}

/// A subscription that counts against its caller's limit.
pub struct AdmittedSubscription {
    subscription: Subscription,
    /// The class of its caller.
    pub class: Class,
    _slots: Vec<HolderSlot>,
}

impl Allowance {
    pub fn of(service: &HttpService, caller: &Caller, database: &Database) -> Allowance {
        let (options, quotas) = (service.options(), database.quotas());
        let is_public = guard::is_public(caller);
        let public = |limit: u64| (limit > 0 && is_public).then_some(limit);
        let timeout = public(options.rate_limits.public_timeout_ms).map_or(Duration::MAX, Duration::from_millis);
        let timeout_setting =
            if timeout < options.operation_max { "rate_limits.public_timeout_ms" } else { "limits.timeout_ms" };
        let cost_limits = [
            quotas.cost.map(|limit| (limit, "the database's cost quota")),
            public(options.rate_limits.public_cost_max).map(|limit| (limit, "rate_limits.public_cost_max")),
        ];
        Allowance {
            timeout: timeout.min(options.operation_max),
            timeout_setting,
            cost_max: cost_limits.into_iter().flatten().min_by_key(|(limit, _)| *limit),
            visitor_percent: is_public.then(|| options.rate_limits.public_percent()),
            quota: quotas.concurrent_operations.map(|slots| service.admission().database_quota(database.id(), slots)),
        }
    }

    /// What is left of it after a large body has waited for memory, and was read and decoded.
    pub fn left(context: &RequestContext<'_>, caller: &Caller, database: &Database) -> Allowance {
        let mut allowance = Allowance::of(context.service, caller, database);
        if let Some(body) = context.body.get() {
            allowance.timeout = allowance.timeout.saturating_sub(body.since.elapsed());
        }
        allowance
    }

    /// Puts its limits into a request, which keeps a shorter timeout of its own. Returns the timeout.
    fn apply(&self, request: &mut Request) -> Duration {
        let timeout = request.timeout.map_or(self.timeout, |asked| asked.min(self.timeout));
        request.timeout = Some(timeout);
        request.timeout_setting = Some(self.timeout_setting);
        (request.cost_max, request.cost_setting) = self.cost_max.unzip();
        request.visitor_percent = self.visitor_percent;
        timeout
    }

    /// Names its timeout's setting in an error, if that is an exceeded deadline.
    pub fn explain(&self, error: HttpError) -> HttpError {
        if !ErrorKind::OperationTimeout.matches(error.extra.get(ErrorKind::MEMBER)) {
            return error;
        }
        HttpError { message: naming_timeout(&error.message, self.timeout_setting).into(), ..error }
    }

    /// Waits for a slot of the database's quota, then for one of the server.
    ///
    /// # Errors
    /// 503 when a queue is full.
    pub async fn admit<'a>(&'a self, service: &'a HttpService) -> Result<(Option<Slot<'a>>, Slot<'a>), HttpError> {
        let class = if self.visitor_percent.is_some() { Class::Public } else { Class::Client };
        let within_quota = match &self.quota {
            Some(quota) => Some(quota.enter_within(class, self.timeout).await?),
            None => None,
        };
        let admission = service.admission();
        let slot = if class == Class::Public { admission.admit_public().await? } else { admission.admit().await? };
        Ok((within_quota, slot))
    }
}

impl AdmittedSubscription {
    /// As [`Subscription::next`], and counts the errors that end the subscription.
    #[expect(clippy::result_large_err, reason = "the end holds the last response, and is returned once")]
    pub async fn next(&mut self, service: &HttpService) -> Result<Message, SubscriptionEnd> {
        self.subscription.next().await.inspect_err(|end| service.counters().failed(&end.response.errors))
    }
}

/// Starts a subscription; the inner error is the database's refusal. Only the first message holds an admission slot.
///
/// # Errors
/// 429 when the caller has too many subscriptions; 503 when the server is busy or not ready.
pub fn subscribe<'a>(
    context: &'a RequestContext<'_>,
    caller: &'a Caller,
    connected: &'a Arc<ConnectedSession>,
    mut request: Request,
) -> BoxFuture<'a, Result<Result<AdmittedSubscription, Response>, HttpError>> {
    Box::pin(async move {
        let (service, database) = (context.service, context.service.database(caller)?);
        let slots = guard::hold(context, caller, database)?;
        let allowance = Allowance::of(service, caller, database);
        let (_within_quota, slot) = allowance.admit(service).await?;
        let timeout = allowance.apply(&mut request);
        context.request_id.clone_into(&mut request.request_id);
        let start = || connected.subscribe(request.clone());
        let started = service.admission().run_query(slot, Instant::now() + timeout, start).await?;
        if let Err(refused) = &started {
            service.counters().failed(&refused.errors);
            audit_errors(context, caller, &refused.errors);
        }
        Ok(started.map(|subscription| AdmittedSubscription { subscription, class: caller.class(), _slots: slots }))
    })
}

/// Runs a query or a mutation. `preferences` are the headers of a request that can be answered with 202.
///
/// # Errors
/// 503 when the server is busy or not ready.
pub async fn execute(
    context: &RequestContext<'_>,
    caller: &Caller,
    mut request: Request,
    rest: Option<RestRoute<'_>>,
    preferences: Option<&HeaderMap>,
) -> Result<Response, HttpError> {
    let (service, request_id, session) = (context.service, context.request_id, &caller.session);
    let (database, admission) = (service.database(caller)?, service.admission());
    let allowance = Allowance::left(context, caller, database);
    let (_within_quota, slot) = allowance.admit(service).await?;
    let asked_timeout = request.timeout;
    let timeout = allowance.apply(&mut request);
    request_id.clone_into(&mut request.request_id);
    request.trace.clone_from(&context.trace);
    let request = Arc::new(request);

    let span = tracing::debug_span!("request", request_id, operation = request.operation_name.as_deref());
    let began = Instant::now();
    let supervision = Supervision { context, caller, request: &request, rest, began };
    let mut answer = if request.read_only || request.kind() == Some(OperationKind::Query) {
        let deadline = began + timeout;
        let mut first = Some(Arc::clone(&request));
        let with_time_left = || {
            let timeout = Some(deadline.saturating_duration_since(Instant::now()));
            Arc::new(Request { timeout, ..Request::clone(&request) })
        };
        let start = || database.execute_unless_action(first.take().unwrap_or_else(with_time_left), session);
        let query = pin!(admission.run_query(slot, deadline, start).instrument(span.clone()));
        supervision.run(query).await?
    } else {
        let mutation = admission.run_write(slot, database.execute_unless_action(Arc::clone(&request), session));
        let mutation = pin!(mutation.instrument(span.clone()).map(Ok::<_, HttpError>));
        supervision.run(mutation).await?
    };
    if answer.pending_action.is_some() {
        answer = action::run(&supervision, database, asked_timeout, preferences).instrument(span.clone()).await;
    }
    let elapsed = began.elapsed();
    service.counters().answered(answer.mutation, elapsed, &answer.errors);
    database.counters().count_operation(elapsed, !answer.errors.is_empty());
    audit_errors(context, caller, &answer.errors);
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
    span.in_scope(|| report(&answer, elapsed));
    Ok(answer)
}

/// As [`execute`], for all callers but the plain `/graphql` request: they share one compiled copy.
pub fn execute_boxed<'a>(
    context: &'a RequestContext<'_>,
    caller: &'a Caller,
    request: Request,
    rest: Option<RestRoute<'a>>,
) -> BoxFuture<'a, Result<Response, HttpError>> {
    Box::pin(execute(context, caller, request, rest, None))
}

/// Logs an audit event if the database refused the caller.
pub fn audit_errors(context: &RequestContext<'_>, caller: &Caller, errors: &[Code]) {
    if errors.iter().any(|code| matches!(code, Code::Forbidden | Code::Unauthenticated)) {
        guard::audit_refusal(context, caller);
    }
}

/// Whether the document was valid. Invalid documents are unbounded in variety and stay out of the statistics.
fn is_operation(answer: &Response) -> bool {
    use Code::{GraphqlParseFailed, GraphqlValidationFailed, OperationResolutionFailure, Unauthenticated};
    !matches!(
        answer.refused,
        Some(GraphqlParseFailed | GraphqlValidationFailed | OperationResolutionFailure | Unauthenticated)
    )
}

fn report(answer: &Response, elapsed: Duration) {
    let duration_ms = elapsed.as_secs_f64() * 1e3;
    let code = answer.errors.first();
    tracing::debug!(duration_ms, ?code, mutation = answer.mutation, bytes = answer.body.len(), "request completed");
}
