//! Multiplexes the operations of an authenticated socket.
//!
//! Invariants: a subscription is polled only after its last message was written. Running operations make progress while
//! the client does not read, so they never pin an admission slot or a snapshot.

use super::protocol::{self, ClientMessage, Close, CloseCode, Id};
use super::transport::{Received, Transport};
use crate::auth::Caller;
use crate::http::context::RequestContext;
use crate::http::execution::{self, AdmittedSubscription};
use crate::http::response::HttpError;
use crate::http::service::HttpService;
use crate::http::{guard, response_memory};
use bytes::Bytes;
use futures_util::future::{AbortHandle, Abortable, BoxFuture, abortable};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use vivarium_schema::file::Uploads;
use vivarium_schema::{Code, ConnectedSession, Database, EndReason, OperationKind, Request, SubscriptionEnd};
use vivarium_storage::meter::BodyClaim;

/// While this many messages wait for the client to read, its own messages are not read either.
const QUEUED_MAX: usize = 256;

/// The state of one socket.
pub struct SocketSession<'a> {
    context: &'a RequestContext<'a>,
    caller: &'a Caller,
    database: &'a Database,
    connected: &'a Arc<ConnectedSession>,
    /// The socket is older than one interval between pings.
    is_established: bool,
    operations: BTreeMap<Id, (Kind, AbortHandle)>,
    running: FuturesUnordered<Abortable<BoxFuture<'a, (Id, Step)>>>,
    queue: VecDeque<Outgoing>,
    /// The subscription whose message is being written.
    sending: Option<(Id, Box<AdmittedSubscription>)>,
    /// Set while the last queries and mutations finish.
    closing: Option<Close>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    SingleResult,
    Subscription,
}

/// What a running operation yields.
enum Step {
    Message(Bytes, Box<AdmittedSubscription>),
    Result(Bytes),
    /// A response with errors only.
    Error(Vec<u8>),
    /// The errors of a subscription for which the node has no room.
    Full(Vec<u8>),
    Close(Close),
}

struct Outgoing {
    id: Option<Id>,
    text: Bytes,
    subscription: Option<Box<AdmittedSubscription>>,
}

impl<'a> SocketSession<'a> {
    pub fn new(
        context: &'a RequestContext<'a>,
        caller: &'a Caller,
        database: &'a Database,
        connected: &'a Arc<ConnectedSession>,
    ) -> SocketSession<'a> {
        let (operations, running, queue) = Default::default();
        SocketSession {
            context,
            caller,
            database,
            connected,
            is_established: false,
            operations,
            running,
            queue,
            sending: None,
            closing: None,
        }
    }

    /// Acknowledges the connection and serves it until it must close.
    pub async fn run(&mut self, transport: &mut Transport, mut rights_changed: BoxFuture<'_, Close>) -> Close {
        let mut stopping = pin!(self.context.service.stopping());
        let mut session_ended = self.connected.ended();
        self.enqueue(None, protocol::ack(self.context.service.options().http.socket_operations_max));
        loop {
            if transport.is_idle() {
                self.send_next(transport);
            }
            if let Some(close) = self.closing.take_if(|_| transport.is_idle() && self.operations.is_empty()) {
                return close;
            }
            let may_read = self.queue.len() < QUEUED_MAX;
            let exchange =
                async { if may_read { transport.exchange().await } else { transport.flush().await.map(|()| None) } };
            tokio::select! {
                received = exchange => {
                    if let Err(close) = received.and_then(|sent| sent.map_or(Ok(()), |sent| self.on_message(sent))) {
                        return close;
                    }
                }
                Some(step) = self.running.next() => {
                    if let Ok((id, step)) = step {
                        self.is_established = transport.has_pinged();
                        self.on_step(id, step);
                    }
                }
                () = &mut stopping, if self.closing.is_none() => self.begin_close(Close::stopping()),
                end = &mut session_ended, if self.closing.is_none() => self.on_session_end(&end),
                close = &mut rights_changed, if self.closing.is_none() => self.begin_close(close),
            }
        }
    }

    fn send_next(&mut self, transport: &mut Transport) {
        if let Some((id, subscription)) = self.sending.take() {
            self.spawn(id.clone(), Kind::Subscription, pull(self.context.service, id, subscription));
        }
        if let Some(Outgoing { id, text, subscription }) = self.queue.pop_front() {
            self.sending = id.zip(subscription);
            transport.send(text);
        }
    }

    fn on_message(&mut self, Received { text, claim }: Received) -> Result<(), Close> {
        match ClientMessage::parse(&text)? {
            ClientMessage::Complete(id) => self.cancel(&id),
            // The client sends unanswered operations again after it has reconnected.
            _ if self.closing.is_some() => {}
            ClientMessage::Init(_) => {
                return Err(Close::new(CloseCode::TooManyInits, "Send connection_init only once."));
            }
            ClientMessage::Subscribe { id, .. } if self.operations.contains_key(&id) => {
                return Err(Close::new(CloseCode::SubscriberExists, format!("Subscriber for {id} already exists")));
            }
            ClientMessage::Subscribe { id, request } => {
                if let Err(refusal) = request.and_then(|request| self.start(id.clone(), *request, claim)) {
                    self.on_step(id, Step::Error(record_refusal(self.context, &refusal)));
                }
            }
            ClientMessage::Ping => self.enqueue(None, protocol::PONG),
            ClientMessage::Pong => {}
        }
        Ok(())
    }

    /// The operation keeps the memory of its message until it is answered or subscribed.
    fn start(&mut self, id: Id, mut request: Request, claim: Option<BodyClaim>) -> Result<(), HttpError> {
        let (context, caller) = (self.context, self.caller);
        let limit = context.service.options().http.socket_operations_max;
        if self.operations.len() >= limit {
            let message =
                format!("This socket has {limit} operations (http.socket_operations_max). Complete one first.");
            return Err(HttpError::of(Code::RateLimited, message));
        }
        guard::charge(context, caller, self.database)?;
        // A syntax error gets the same message on both paths, so the document is not parsed here.
        if request.kind() == Some(OperationKind::Subscription) {
            self.spawn(id.clone(), Kind::Subscription, subscribe(context, caller, self.connected, id, request, claim));
        } else {
            // The request carries the claim, so that an action can lower it, and keep it beyond the socket.
            if claim.is_some() {
                request.uploads = Uploads::new(Vec::new(), claim);
            }
            let step = execute(context, caller, id.clone(), request);
            let step = step.map(|step| step.unwrap_or_else(|refusal| Step::Error(record_refusal(context, &refusal))));
            self.spawn(id, Kind::SingleResult, step);
        }
        Ok(())
    }

    fn spawn(&mut self, id: Id, kind: Kind, step: impl Future<Output = Step> + Send + 'a) {
        let key = id.clone();
        let (step, abort) = abortable(step.map(|step| (id, step)).boxed());
        self.operations.insert(key, (kind, abort));
        self.running.push(step);
    }

    fn on_step(&mut self, id: Id, step: Step) {
        if !matches!(step, Step::Message(..)) {
            self.operations.remove(&id);
        }
        match step {
            Step::Message(text, subscription) => {
                self.queue.push_back(Outgoing { id: Some(id), text, subscription: Some(subscription) });
            }
            Step::Result(text) => {
                self.enqueue(Some(&id), text);
                self.enqueue(Some(&id), protocol::complete(&id));
            }
            Step::Full(response) if !self.is_being_served() => {
                self.begin_close(Close::ended(EndReason::Unavailable, &response));
            }
            Step::Error(response) | Step::Full(response) => self.enqueue(Some(&id), protocol::error(&id, &response)),
            Step::Close(close) => self.begin_close(close),
        }
    }

    /// Whether a full node keeps this socket. Clients subscribe again only after a close, so a newcomer gets one, also
    /// if some of its first subscriptions have found room.
    fn is_being_served(&self) -> bool {
        self.is_established && !self.subscriptions().is_empty()
    }

    fn enqueue(&mut self, id: Option<&Id>, text: impl Into<Bytes>) {
        self.queue.push_back(Outgoing { id: id.cloned(), text: text.into(), subscription: None });
    }

    fn cancel(&mut self, id: &Id) {
        if let Some((_, abort)) = self.operations.remove(id) {
            abort.abort();
        }
        self.queue.retain(|message| message.id.as_ref() != Some(id));
        self.sending.take_if(|(sending, _)| sending == id);
    }

    /// Ends the subscriptions now. Mutations must be answered first, or the client would repeat them on its next socket.
    fn begin_close(&mut self, close: Close) {
        self.closing.get_or_insert(close);
        for id in self.subscriptions() {
            self.cancel(&id);
        }
    }

    /// A dropped database has the close code of an ended credential, so its subscriptions get the error first.
    fn on_session_end(&mut self, end: &SubscriptionEnd) {
        let failed = if end.reason == EndReason::Failed { self.subscriptions() } else { Vec::new() };
        self.begin_close(Close::ended(end.reason, &end.response.body));
        for id in failed {
            self.enqueue(Some(&id), protocol::error(&id, &end.response.body));
        }
    }

    fn subscriptions(&self) -> Vec<Id> {
        let subscriptions = self.operations.iter().filter(|(_, (kind, _))| *kind == Kind::Subscription);
        subscriptions.map(|(id, _)| id.clone()).collect()
    }
}

/// An outage is reported as an error here: after a close, the client would repeat a mutation whose outcome is unknown.
async fn execute(context: &RequestContext<'_>, caller: &Caller, id: Id, request: Request) -> Result<Step, HttpError> {
    let answer = execution::execute_boxed(context, caller, request, None).await?;
    if let Some(code) = answer.refused {
        return Ok(refused(caller, code, answer.body));
    }
    let memory = context.service.response_memory().reserve(caller.class(), answer.body.len(), answer.mutation)?;
    Ok(Step::Result(response_memory::hold(protocol::next(&id, &answer.body), memory)))
}

async fn subscribe(
    context: &RequestContext<'_>,
    caller: &Caller,
    connected: &Arc<ConnectedSession>,
    id: Id,
    request: Request,
    claim: Option<BodyClaim>,
) -> Step {
    let subscribed = execution::subscribe(context, caller, connected, request).await;
    drop(claim);
    let (code, response) = match subscribed {
        Ok(Ok(subscription)) => return pull(context.service, id, Box::new(subscription)).await,
        Ok(Err(answer)) if answer.refused == Some(Code::RateLimited) => return Step::Full(answer.body),
        Ok(Err(answer)) => (answer.refused.unwrap_or(Code::InternalServerError), answer.body),
        Err(refusal) => (refusal.code, record_refusal(context, &refusal)),
    };
    // Clients subscribe again after a close, but never after an error.
    let is_cut_off = || code == Code::DeadlineExceeded && context.service.state().not_ready_reason().is_some();
    if code == Code::Unavailable || is_cut_off() {
        return Step::Close(Close::ended(EndReason::Unavailable, &response));
    }
    refused(caller, code, response)
}

async fn pull(service: &HttpService, id: Id, mut subscription: Box<AdmittedSubscription>) -> Step {
    match subscription.next(service).await {
        Ok(message) => match service.response_memory().reserve_message(subscription.class, message.body.len()) {
            Ok(memory) => {
                Step::Message(response_memory::hold(protocol::next(&id, &message.body), memory), subscription)
            }
            Err(refusal) => Step::Close(Close::new(CloseCode::TryAgainLater, refusal.message)),
        },
        Err(end) if end.reason == EndReason::Failed => Step::Error(end.response.body),
        Err(end) => Step::Close(Close::ended(end.reason, &end.response.body)),
    }
}

fn refused(caller: &Caller, code: Code, response: Vec<u8>) -> Step {
    if code == Code::Unauthenticated && caller.session.is_revocable() {
        Step::Close(Close::ended(EndReason::Unauthenticated, &response))
    } else {
        Step::Error(response)
    }
}

/// Counts a refusal in the metrics, and returns it as a response.
fn record_refusal(context: &RequestContext<'_>, refusal: &HttpError) -> Vec<u8> {
    context.service.counters().refused(refusal.code);
    refusal.body(context.request_id)
}
