//! The requests and calls that an action waits for. Requests leave at once; calls run one at a time, in their order.
//!
//! Invariant: each is handed on once. A call never runs while its action has an engine, so they cannot wait for each other.

use super::effects::Effect;
use super::{Action, Asked, check_not_paused};
use crate::database::functions::operation::{FailedOperation, is_fatal};
use crate::database::functions::{Meter, Outgoing};
use crate::database::jobs::Reply;
use crate::memory::Reservation;
use crate::{ApiError, Code, TransactionError};
use serde_json::json;
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::sync::oneshot;
use vivarium_consensus::Error;
use vivarium_storage::runtime::{self, Instant, mutant, sometimes};

pub(super) struct Pending<'a> {
    action: &'a Action,
    meter: Arc<Meter>,
    fetches: Vec<Fetch>,
    /// Each with its number, its export and its argument.
    calls: VecDeque<(usize, String, String)>,
    /// For the texts of its request, and of all that it has started.
    memory: Reservation,
}

struct Fetch {
    number: usize,
    request: Outgoing,
    outcome: oneshot::Receiver<Result<Reply, String>>,
}

/// How one request or call has ended.
pub(super) struct Answer {
    /// For the prelude: `{ number }` with `data`, `errors` or `unanswered`.
    pub(super) json: String,
    /// Of a call that has failed.
    pub(super) failure: Option<FailedOperation>,
}

impl<'a> Pending<'a> {
    pub(super) fn new(action: &'a Action, meter: Arc<Meter>) -> Pending<'a> {
        let mut memory = action.asked.database.inner.shared.engines.pool.running.reserve();
        memory.set(action.asked.request.text_bytes());
        Pending { action, meter, fetches: Vec::new(), calls: VecDeque::new(), memory }
    }

    /// Sends the requests, and queues the calls.
    pub(super) async fn start(&mut self, effects: Vec<(usize, Effect)>) -> Result<(), TransactionError> {
        let bytes = self.memory.bytes() + effects.iter().map(|(_, effect)| effect.bytes()).sum::<usize>();
        self.memory.resize(bytes).map_err(|short| {
            let message = format!("There is no memory left for an action in {}.", short.name);
            ApiError::new(Code::Unavailable, message).with("limit", short.bytes_max)
        })?;
        if effects.iter().any(|(_, effect)| matches!(effect, Effect::Fetch(_))) {
            self.action.asked.bounded(self.next_deadline(), Asked::check_may_send).await?;
        }
        for (number, effect) in effects {
            match effect {
                Effect::Fetch(request) => self.send(number, request),
                Effect::Call(export, argument) => self.calls.push_back((number, export, argument)),
            }
        }
        Ok(())
    }

    /// An answer that has come, or else that of the next call, or else the next that comes.
    pub(super) async fn next(&mut self) -> Result<Answer, TransactionError> {
        loop {
            let left = self.action.deadline.saturating_duration_since(runtime::now());
            let has_call = !self.calls.is_empty();
            let replied = std::future::poll_fn(|context| match self.poll_fetches(context) {
                Poll::Pending if has_call => Poll::Ready(None),
                polled => polled.map(Some),
            });
            match runtime::timeout(left, replied).await.map_err(|_| Error::DeadlineExceeded)? {
                Some((fetch, Err(_))) if mutant("action-sends-request-again") => self.send(fetch.number, fetch.request),
                Some((fetch, outcome)) => return Ok(self.answer_of(&fetch, outcome)),
                None => return self.run_call().await,
            }
        }
    }

    /// Runs the calls that are left when the action has returned.
    pub(super) async fn finish_calls(&mut self) -> Result<(), TransactionError> {
        while !self.calls.is_empty() {
            self.run_call().await?;
        }
        Ok(())
    }

    /// The destination of the oldest request without an answer.
    pub(super) fn awaited_destination(&self) -> Option<&str> {
        self.fetches.first().map(|fetch| fetch.request.destination.as_str())
    }

    fn send(&mut self, number: usize, request: Outgoing) {
        let Asked { database, .. } = &self.action.asked;
        let id = database.node().runtime().document_id();
        #[cfg(madsim)]
        self.action.asked.witness_request(id);
        sometimes("an action sends a request");
        self.fetches.push(Fetch { number, outcome: database.hand_over_fetch(id, request.clone()), request });
    }

    fn poll_fetches(&mut self, context: &mut Context<'_>) -> Poll<(Fetch, Result<Reply, String>)> {
        for at in 0..self.fetches.len() {
            if let Poll::Ready(outcome) = Pin::new(&mut self.fetches[at].outcome).poll(context) {
                let outcome = outcome.unwrap_or_else(|_| Err("the server is stopping".to_owned()));
                return Poll::Ready((self.fetches.remove(at), outcome));
            }
        }
        Poll::Pending
    }

    fn answer_of(&self, Fetch { number, request, .. }: &Fetch, outcome: Result<Reply, String>) -> Answer {
        let name = &request.destination;
        let limits = self.action.asked.database.endpoints().unwrap_or_default().limits(name);
        let outcome = outcome.map_err(|reason| format!("No answer: {reason}."));
        let json = match outcome.and_then(|reply| reply.members_with_bytes(&limits)) {
            Ok(members) => format!(r#"{{"number":{number},"data":{{{members}}}}}"#),
            Err(reason) => {
                sometimes("a request of an action has no answer");
                json!({ "number": number, "unanswered": format!("ctx.fetch({name:?}): {reason}") }).to_string()
            }
        };
        Answer { json, failure: None }
    }

    async fn run_call(&mut self) -> Result<Answer, TransactionError> {
        let (number, export, argument) = self.calls.pop_front().expect("a call is queued");
        let is_mutation = self.action.plan.mutation;
        let call = super::call::Transactional { export, argument, is_mutation };
        let ran = self.action.asked.bounded(self.next_deadline(), |asked, until| call.run(asked, until)).await;
        for line in ran.console {
            self.meter.count_line(line);
        }
        match ran.result {
            Ok(result) => Ok(Answer { json: format!(r#"{{"number":{number},"data":{result}}}"#), failure: None }),
            Err(failure) if is_fatal(failure.code) => Err(failure.into()),
            Err(failure) => {
                let failed = FailedOperation { failures: failure.all(), is_admin: false };
                let json = json!({ "number": number, "errors": failed.errors() }).to_string();
                Ok(Answer { json, failure: Some(failed) })
            }
        }
    }

    fn next_deadline(&self) -> Instant {
        self.action.asked.next_deadline().min(self.action.deadline)
    }
}

impl Asked {
    /// Fails once the action is cancelled, its caller's credential has ended, or its database is paused.
    async fn check_may_send(self, until: Instant) -> Result<(), TransactionError> {
        let (_, mut transaction) = self.database.authorize_newest(&self.session, until).await?;
        check_not_paused(&self.database, &mut transaction)?;
        Ok(self.request.cancellation.begin_attempt()?)
    }
}
