//! Subscriptions: live queries and change streams. This folder implements part of [`Database`].
//!
//! Subscribers pull: nothing is queued for a slow one, and a waiting one holds no snapshot.

mod change_batch;
mod change_stream;
mod clock_step;
mod connected_session;
mod continuity;
mod dependency;
mod footprint;
mod heartbeat;
mod live_query;
mod message;
mod monitor;
mod own_basis;
mod race;
mod read_fields;
mod related_changes;
mod shared_live_query;
mod stream_keys;
mod stream_reader;
mod stream_routes;
mod subscriber;
mod subscription_registry;
mod way_back;

pub use connected_session::ConnectedSession;
pub use message::{EndReason, Message, SubscriptionEnd};
pub use subscription_registry::LiveMetrics;
pub(super) use subscription_registry::SubscriptionRegistry;

use super::catch_panic::catch_panic;
use super::request::operation;
use super::request::prepared_operation::PreparedOperation;
use super::request::response;
use super::{Database, Request, Response};
use crate::shared_pool::Portion;
use crate::{ApiError, Code, Session};
use change_stream::ChangeStream;
use continuity::Continuity;
use live_query::LiveQuery;
use message::Interruption;
use monitor::Monitor;
use race::race;
use std::pin::pin;
use std::sync::Arc;
use subscriber::Subscriber;
use subscription_registry::class_of;
use tracing::Instrument;
use vivarium_storage::fair_queue::{Class, Party};
use vivarium_storage::meter::Claim;
use vivarium_storage::runtime::{BoxFuture, Instant};

/// A running subscription. Dropping it unsubscribes.
pub struct Subscription {
    /// The work on the next message, which outlives a cancelled call of [`Subscription::next`].
    next: Result<Step, SubscriptionEnd>,
    is_change_stream: bool,
}

type Step = BoxFuture<'static, Result<(Box<Active>, Message), SubscriptionEnd>>;

struct Active {
    subscriber: Arc<Subscriber>,
    /// Whose turns its evaluations take.
    party: Party,
    producer: Producer,
    monitor: Arc<Monitor>,
    _reserved: Vec<Portion>,
}

enum Producer {
    LiveQuery(LiveQuery),
    ChangeStream(ChangeStream),
}

impl Database {
    /// Starts a subscription at the newest version, and produces its first message.
    ///
    /// # Errors
    /// The same request errors as [`Database::execute`]; `RATE_LIMITED` if the node is at a limit of subscriptions.
    pub fn subscribe<'f>(
        &'f self,
        request: Request,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<Subscription, Response>> {
        ConnectedSession::local(self, session, class_of(&request)).subscribe(request)
    }

    /// Resolves when the session's credential is revoked or expires, the database is dropped, or the node stops.
    pub fn session_ended<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, SubscriptionEnd> {
        Box::pin(async move { ConnectedSession::local(self, session, Class::Client).ended().await })
    }

    /// An empty memory claim for a later run of a subscription.
    fn claim_for(&self, request: &Request) -> Claim {
        self.untimed_claim().of_visitor(request.visitor_percent)
    }

    /// The counters of the subscriptions of all databases of this node.
    pub fn live_metrics(&self) -> LiveMetrics {
        self.inner.shared.subscriptions.metrics()
    }
}

impl Subscription {
    /// Waits for the next message; the first one is ready immediately. Cancelling the call loses nothing.
    ///
    /// # Errors
    /// Why the subscription has ended. Later calls return the same.
    #[expect(clippy::should_implement_trait, reason = "it returns a future")]
    pub fn next(&mut self) -> BoxFuture<'_, Result<Message, SubscriptionEnd>> {
        Box::pin(async move {
            match self.next.as_mut().map_err(|end| end.clone())?.await {
                Ok((active, message)) => {
                    active.subscriber.database.inner.shared.subscriptions.messages.increment();
                    self.next = Ok(active.step());
                    Ok(message)
                }
                Err(end) => {
                    self.next = Err(end.clone());
                    Err(end)
                }
            }
        })
    }

    /// Whether it is a change stream, which can be resumed after the version of any message.
    pub fn is_change_stream(&self) -> bool {
        self.is_change_stream
    }
}

impl Active {
    fn step(mut self: Box<Active>) -> Step {
        Box::pin(async move {
            let Active { subscriber, party, producer, monitor, .. } = &mut *self;
            let produce = async {
                match producer {
                    Producer::LiveQuery(query) => query.next(subscriber, party).await,
                    Producer::ChangeStream(stream) => stream.next(subscriber, party).await,
                }
            };
            let outcome = race(pin!(async { Err(monitor.failed().await) }), pin!(produce)).await;
            match outcome {
                Ok(message) => Ok((self, message)),
                Err(interruption) => Err(interruption.into_end(&self.subscriber.request)),
            }
        })
    }
}

fn start_or_refuse(
    subscriber: Arc<Subscriber>,
    session: Session,
) -> BoxFuture<'static, Result<Subscription, Response>> {
    let deadline = operation::deadline(subscriber.database.limits(), &subscriber.request);
    let starting = async move {
        let claim = subscriber.database.claim_memory(deadline).of_visitor(subscriber.request.visitor_percent);
        let started = claim.scope(catch_panic(pin!(start(&subscriber, &session, deadline)))).await;
        let started = started.unwrap_or_else(|panic| Err(panic.into()));
        started.map_err(|interruption| response::refused(&subscriber.request, false, interruption.failures))
    };
    Box::pin(starting.in_current_span())
}

async fn start(
    subscriber: &Arc<Subscriber>,
    session: &Session,
    deadline: Instant,
) -> Result<Subscription, Interruption> {
    let Subscriber { database, request, .. } = &**subscriber;
    operation::hold_input(request).await?;
    let (subscriptions, limits) = (&database.inner.shared.subscriptions, &database.inner.limits);
    let mut reserved =
        vec![subscriptions.admit_subscription(limits, request)?, subscriptions.reserve_subscription(limits, request)?];
    let (caller, mut transaction) = database.authorize_newest(session, deadline).await?;
    let ready = PreparedOperation::new(database, caller, request)?;
    if !ready.prepared.operation.is_subscription() {
        let message = "This operation is not a subscription: send it as an ordinary request.";
        return Err(ApiError::new(Code::OperationNotAllowed, message).into());
    }
    let party = ready.caller.party(database.id());
    let is_change_stream = ready.bound.change_stream().is_some();
    let (producer, first) = if let Some((collection, after)) = ready.bound.change_stream() {
        reserved.push(subscriptions.count_change_stream(request));
        let (newest, token) = (transaction.version(), request.resume_after.or(after));
        if let Some(token) = token {
            Box::pin(Continuity::new(subscriber, &ready, collection, token).check_caller(&mut transaction)).await?;
        }
        drop(transaction);
        let (stream, first) = ChangeStream::start(subscriber, token, newest).await?;
        (Producer::ChangeStream(stream), first)
    } else {
        let (query, first) = LiveQuery::start(subscriber, ready, transaction.version(), transaction).await?;
        (Producer::LiveQuery(query), first)
    };
    let monitor = subscriptions.monitor(database.node());
    let active = Box::new(Active { subscriber: subscriber.clone(), party, producer, monitor, _reserved: reserved });
    Ok(Subscription { next: Ok(Box::pin(std::future::ready(Ok((active, first))))), is_change_stream })
}
