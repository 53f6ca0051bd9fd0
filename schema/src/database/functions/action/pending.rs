//! The requests and calls that an action waits for. Requests leave as soon as their destination has a slot; calls
//! and reads of files run one at a time, in their order.
//!
//! Invariant: each is handed on once. A call never runs while its action has an engine, so they cannot wait for each other.

use super::effects::{Effect, Queued};
use super::file::Attached;
use super::{Action, Asked, check_not_paused};
use crate::database::functions::operation::{FailedOperation, is_fatal};
use crate::database::functions::payload::Payload;
use crate::database::functions::{Meter, Outgoing};
use crate::database::jobs::Reply;
use crate::database::request::response;
use crate::memory::Reservation;
use crate::{ApiError, Code, TransactionError};
use serde_json::json;
use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use vivarium_consensus::Error;
use vivarium_storage::runtime::{self, BoxFuture, Instant, mutant, sometimes};

pub(super) struct Pending<'a> {
    action: &'a Action,
    meter: Arc<Meter>,
    unsent: Vec<Unsent>,
    fetches: Vec<Fetch>,
    /// Each with its number.
    queued: VecDeque<(usize, Queued)>,
    /// The files of the requests that have no answer yet, by the numbers of those.
    attached: BTreeMap<usize, Attached>,
    /// For the texts of its request, and of all that it has started.
    memory: Reservation,
}

/// A request that waits for a slot of its destination.
struct Unsent {
    number: usize,
    request: Outgoing,
    slot: BoxFuture<'static, OwnedSemaphorePermit>,
}

enum Event {
    Reply(Fetch, Result<Reply, String>),
    Slot(Unsent, OwnedSemaphorePermit),
    Queued,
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
    /// Of a call or a read that has failed.
    pub(super) failure: Option<FailedOperation>,
    /// The size in base64 of the file that it has.
    pub(super) read_bytes: usize,
}

impl<'a> Pending<'a> {
    pub(super) fn new(action: &'a Action, meter: Arc<Meter>) -> Pending<'a> {
        let mut memory = action.asked.database.inner.shared.engines.pool.running.reserve();
        memory.set(action.asked.request.text_bytes() + action.arguments.len());
        Pending {
            action,
            meter,
            unsent: Vec::new(),
            fetches: Vec::new(),
            queued: VecDeque::new(),
            attached: BTreeMap::new(),
            memory,
        }
    }

    /// Sends the requests that have no files, and queues all else.
    pub(super) async fn start(&mut self, effects: Vec<(usize, Effect)>) -> Result<(), TransactionError> {
        let bytes = self.memory.bytes() + effects.iter().map(|(_, effect)| effect.bytes()).sum::<usize>();
        self.memory.resize(bytes).map_err(|short| {
            let message = format!("There is no memory left for an action in {}.", short.name);
            ApiError::new(Code::Unavailable, message).with("limit", short.bytes_max)
        })?;
        if effects.iter().any(|(_, effect)| matches!(effect, Effect::Fetch(_))) {
            self.action.asked.bounded(self.action.next_deadline(), Asked::check_may_send).await?;
        }
        for (number, effect) in effects {
            match effect {
                Effect::Fetch(request) => self.send_or_hold(number, request),
                Effect::Queued(queued) => self.queued.push_back((number, queued)),
            }
        }
        Ok(())
    }

    /// An answer that has come, or else that of the next call, or else the next that comes.
    pub(super) async fn next(&mut self) -> Result<Answer, TransactionError> {
        loop {
            if let Some(answer) = self.advance().await? {
                return Ok(answer);
            }
        }
    }

    /// Runs the calls and sends the requests that are left when the action has returned.
    pub(super) async fn finish(&mut self) -> Result<(), TransactionError> {
        while !self.queued.is_empty() || !self.unsent.is_empty() {
            self.advance().await?;
        }
        Ok(())
    }

    /// The destination of the oldest request without an answer.
    pub(super) fn awaited_destination(&self) -> Option<&str> {
        let sent = self.fetches.first().map(|fetch| &fetch.request);
        sent.or(self.unsent.first().map(|unsent| &unsent.request)).map(|request| request.destination.as_str())
    }

    async fn advance(&mut self) -> Result<Option<Answer>, TransactionError> {
        let left = self.action.deadline.saturating_duration_since(runtime::now());
        let event = runtime::timeout(left, std::future::poll_fn(|context| self.poll_event(context))).await;
        match event.map_err(|_| Error::DeadlineExceeded)? {
            Event::Reply(fetch, Err(_)) if mutant("action-sends-request-again") => {
                self.send_or_hold(fetch.number, fetch.request);
            }
            Event::Reply(fetch, outcome) => {
                self.attached.remove(&fetch.number);
                return Ok(Some(self.answer_of(&fetch, outcome)));
            }
            Event::Slot(unsent, slot) => {
                self.action.asked.bounded(self.action.next_deadline(), Asked::check_may_send).await?;
                self.send(unsent.number, unsent.request, Some(slot));
            }
            Event::Queued => return self.run_queued().await,
        }
        Ok(None)
    }

    fn send_or_hold(&mut self, number: usize, request: Outgoing) {
        let database = &self.action.asked.database;
        if !database.destination_limits(&request.destination).counts_actions {
            return self.send(number, request, None);
        }
        let slots = database.destination_slots(&request.destination);
        if let Ok(slot) = slots.clone().try_acquire_owned() {
            return self.send(number, request, Some(slot));
        }
        let slot = Box::pin(async move { slots.acquire_owned().await.expect("the semaphore is never closed") });
        self.unsent.push(Unsent { number, request, slot });
    }

    fn send(&mut self, number: usize, request: Outgoing, slot: Option<OwnedSemaphorePermit>) {
        let Asked { database, .. } = &self.action.asked;
        let id = database.node().runtime().document_id();
        #[cfg(madsim)]
        self.action.asked.witness_request(id);
        sometimes("an action sends a request");
        let traced = request.traced(self.action.asked.request.trace.as_deref());
        let files = self.attached.get(&number).map(|attached| attached.files.clone()).unwrap_or_default();
        self.fetches.push(Fetch { number, outcome: database.hand_over_fetch(id, traced, files, slot), request });
    }

    fn poll_event(&mut self, context: &mut Context<'_>) -> Poll<Event> {
        for at in 0..self.unsent.len() {
            if let Poll::Ready(slot) = self.unsent[at].slot.as_mut().poll(context) {
                return Poll::Ready(Event::Slot(self.unsent.remove(at), slot));
            }
        }
        for at in 0..self.fetches.len() {
            if let Poll::Ready(outcome) = Pin::new(&mut self.fetches[at].outcome).poll(context) {
                let outcome = outcome.unwrap_or_else(|_| Err("the server is stopping".to_owned()));
                return Poll::Ready(Event::Reply(self.fetches.remove(at), outcome));
            }
        }
        if self.queued.is_empty() { Poll::Pending } else { Poll::Ready(Event::Queued) }
    }

    fn answer_of(&self, Fetch { number, request, .. }: &Fetch, outcome: Result<Reply, String>) -> Answer {
        let name = &request.destination;
        let limits = self.action.asked.database.destination_limits(name);
        let outcome = outcome.map_err(|reason| format!("No response: {reason}."));
        let json = match outcome.and_then(|reply| reply.members_with_bytes(&limits)) {
            Ok(members) => format!(r#"{{"number":{number},"data":{{{members}}}}}"#),
            Err(reason) => {
                sometimes("a request of an action has no answer");
                json!({ "number": number, "unanswered": format!("ctx.fetch({name:?}): {reason}") }).to_string()
            }
        };
        Answer { json, failure: None, read_bytes: 0 }
    }

    /// `None` for a request that is on its way now.
    async fn run_queued(&mut self) -> Result<Option<Answer>, TransactionError> {
        let (number, queued) = self.queued.pop_front().expect("an effect is queued");
        match queued {
            Queued::Call(export, argument) => self.run_call(number, export, argument).await.map(Some),
            Queued::Read(file) => self.read_file(number, file).await.map(Some),
            Queued::Fetch(request, payload) => self.send_with_files(number, *request, payload).await,
        }
    }

    async fn run_call(&mut self, number: usize, export: String, argument: String) -> Result<Answer, TransactionError> {
        let is_mutation = self.action.plan.mutation;
        let call = super::call::Transactional { export, argument, is_mutation };
        let ran = self.action.asked.bounded(self.action.next_deadline(), |asked, until| call.run(asked, until)).await;
        for line in ran.console {
            self.meter.count_line(line);
        }
        match ran.result {
            Ok(result) => {
                Ok(Answer { json: format!(r#"{{"number":{number},"data":{result}}}"#), failure: None, read_bytes: 0 })
            }
            Err(failure) => Answer::of_failure(number, failure),
        }
    }

    async fn read_file(&mut self, number: usize, file: String) -> Result<Answer, TransactionError> {
        match self.action.read_file(file).await {
            Ok(base64) => {
                let json = format!(r#"{{"number":{number},"data":"{base64}"}}"#);
                Ok(Answer { json, failure: None, read_bytes: base64.len() })
            }
            Err(abort) => Answer::of_failure(number, response::failure(abort)),
        }
    }

    /// Returns an answer only if a file cannot be read. The request is then not sent.
    async fn send_with_files(
        &mut self,
        number: usize,
        mut request: Outgoing,
        payload: Payload,
    ) -> Result<Option<Answer>, TransactionError> {
        let attached = match self.action.attach(&mut request, payload).await {
            Ok(attached) => attached,
            Err(abort) => return Answer::of_failure(number, response::failure(abort)).map(Some),
        };
        self.action.asked.bounded(self.action.next_deadline(), Asked::check_may_send).await?;
        self.attached.insert(number, attached);
        self.send_or_hold(number, request);
        Ok(None)
    }
}

impl Answer {
    /// The exception for the code, unless the failure ends the action.
    fn of_failure(number: usize, failure: ApiError) -> Result<Answer, TransactionError> {
        if is_fatal(failure.code) {
            return Err(failure.into());
        }
        let failed = FailedOperation { failures: failure.all(), is_admin: false };
        let json = json!({ "number": number, "errors": failed.errors() }).to_string();
        Ok(Answer { json, failure: Some(failed), read_bytes: 0 })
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
