//! Supervises a running GraphQL operation: lists it, ends it when it is cancelled, and logs it if it was slow.
//!
//! Invariant: an operation that ends before it is listed costs at most a timer here, and no allocation.

use super::context::RequestContext;
use super::response::HttpError;
use crate::auth::Caller;
use crate::running::{CHECK_INTERVAL, Failure, LISTED_AFTER, Listed, Operation, Work};
use poem::http::Method;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use vivarium_schema::{OperationKind, Request, Response};

/// A query ends no earlier than this when its client hangs up. TCP does not tell such a client from one that only
/// closes its sending side and still reads, as `nc` does.
pub(super) const ABANDONED_AFTER: Duration = Duration::from_secs(1);

/// The method and the collection's path of the REST request that an operation was translated from.
pub type RestRoute<'a> = (&'a Method, &'a str);

type Execution<'a> = Pin<&'a mut (dyn Future<Output = Result<Response, HttpError>> + Send + 'a)>;

/// An operation that has been admitted.
pub struct Supervision<'a> {
    pub context: &'a RequestContext<'a>,
    pub caller: &'a Caller,
    pub request: &'a Arc<Request>,
    pub rest: Option<RestRoute<'a>>,
    pub began: Instant,
}

/// Logs a slow operation that its transport drops, as HTTP/2 and WebSockets do when the client leaves.
struct Unanswered {
    listed: Option<Listed>,
    slow: Duration,
}

impl Supervision<'_> {
    /// Drives the execution of the request until it ends or is cancelled.
    pub async fn run(&self, mut execution: Execution<'_>) -> Result<Response, HttpError> {
        let early = tokio::select! {
            biased;
            answer = &mut execution => Some(answer),
            // In a block, so that an operation that never waits creates no timer.
            () = async { sleep(LISTED_AFTER).await } => None,
        };
        let answer = match early {
            Some(answer) => answer,
            None => Box::pin(self.run_listed(execution)).await,
        };
        if self.began.elapsed() >= self.context.service.options().slow() {
            let code = answer.as_ref().map_or_else(|refusal| Some(refusal.code), |it| it.errors.first().copied());
            self.operation().log_slow(code.map(Failure::Code));
        }
        answer
    }

    async fn run_listed(&self, mut execution: Execution<'_>) -> Result<Response, HttpError> {
        let (service, request) = (self.context.service, self.request);
        let listed = service.running().add(service.request_ids().take(None), self.operation());
        let mut unanswered = Unanswered { listed: Some(listed), slow: service.options().slow() };
        // A mutation outlives its client, which may count on it without waiting for the answer.
        let is_query = request.read_only || request.kind() == Some(OperationKind::Query);
        let client = self.context.client.filter(|_| is_query);
        let answer = loop {
            if let Ok(answer) = timeout(CHECK_INTERVAL, &mut execution).await {
                break answer;
            }
            let has_departed = |client| service.running().has_departed(client);
            if self.began.elapsed() >= ABANDONED_AFTER && client.is_some_and(has_departed) {
                request.cancellation.abandon();
            }
            if let Some(response) = request.cancelled() {
                break Ok(response);
            }
        };
        drop(unanswered.listed.take());
        answer
    }

    pub(super) fn operation(&self) -> Operation {
        let request = Arc::clone(self.request);
        let work = match self.rest {
            Some((method, path)) => Work::Rest(format!("{method} {path}"), request),
            None => Work::Graphql(request),
        };
        Operation::new(self.caller, self.context.address(), self.context.request_id, self.began, work)
            .traced(self.context.trace.as_deref())
    }
}

impl Drop for Unanswered {
    fn drop(&mut self) {
        if let Some(listed) = self.listed.take().filter(|listed| listed.operation.began.elapsed() >= self.slow) {
            listed.operation.log_slow(Some(Failure::Unanswered));
        }
    }
}
