//! Inbound connections: delivers their messages and serves their requests.
//!
//! A response is never dropped silently: losing one closes its connection, which the peer notices.

use super::connection::{Duplex, Incoming, Outgoing, first, halves};
use super::disconnect::{DisconnectReason, LogThrottle};
use super::frame::{self, BODY_BYTES_MAX, FRAME_BYTES_MAX, Frame, RefusalReason};
use super::handshake::{Credentials, accept};
use super::peers::Peers;
use super::send_queue::{BATCH_BYTES_MAX, COMMITS_IN_FLIGHT_MAX, IN_FLIGHT_MAX};
use super::{Channel, InboundHandler, Lane, ResponseFuture};
use futures_util::stream::{FuturesUnordered, StreamExt};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use vivarium_storage::runtime::{Task, Threads, reset_due, sleep, sometimes, spawn};

/// The maximum number of open connections: many times the cluster size, to allow for reconnects and joins.
const CONNECTIONS_MAX: usize = 256;
/// How long to wait when the operating system runs out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A connection with more unanswered requests is closed.
pub(super) const OPEN_MAX: usize = IN_FLIGHT_MAX + COMMITS_IN_FLIGHT_MAX;
/// Requests being served at once, across all connections.
const HANDLERS_MAX: usize = CONNECTIONS_MAX * OPEN_MAX;

/// All inbound connections.
pub(super) struct InboundConnections {
    local: Arc<Credentials>,
    receiver: Arc<dyn InboundHandler>,
    peers: Arc<Peers>,
    throttle: Arc<LogThrottle>,
    connections: Mutex<BTreeMap<u64, InboundConnection>>,
    handlers: Arc<Semaphore>,
    /// The threads that serve requests, which may block on the store.
    threads: Threads,
}

struct InboundConnection {
    /// 0 during the handshake, and for a non-member.
    from: u64,
    channel: Channel,
    remote: SocketAddr,
    task: Task,
}

impl InboundConnections {
    pub fn new(
        local: Arc<Credentials>,
        receiver: Arc<dyn InboundHandler>,
        peers: Arc<Peers>,
        throttle: Arc<LogThrottle>,
    ) -> InboundConnections {
        let handlers = Arc::new(Semaphore::new(HANDLERS_MAX));
        InboundConnections {
            local,
            receiver,
            peers,
            throttle,
            connections: Mutex::default(),
            handlers,
            threads: Threads::here(),
        }
    }

    fn connections(&self) -> MutexGuard<'_, BTreeMap<u64, InboundConnection>> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the tasks of all connections, for the caller to cancel.
    pub fn take_all(&self) -> Vec<Task> {
        std::mem::take(&mut *self.connections()).into_values().map(|connection| connection.task).collect()
    }

    /// Waits until all request handlers have exited. The connections must already be closed.
    pub async fn idle(&self) {
        // The semaphore is never closed.
        let _ = self.handlers.acquire_many(HANDLERS_MAX as u32).await;
    }

    /// Records the peer of a connection, and closes its older connection of that channel, which is or will be half-open.
    fn identify_peer(&self, number: u64, from: u64, channel: Channel) {
        let mut connections = self.connections();
        let Some(remote) = connections.get_mut(&number).map(|connection| {
            connection.from = from;
            connection.channel = channel;
            connection.remote
        }) else {
            return;
        };
        connections.retain(|other, older| {
            let replaced = from != 0 && older.from == from && older.channel == channel && *other < number;
            if replaced && older.remote.ip() != remote.ip() && self.throttle.is_due(from, "two addresses") {
                tracing::warn!(from, %remote, earlier = %older.remote, "a peer connected from another address: is its data \
                     directory used by two processes?");
            }
            !replaced
        });
    }

    fn log_disconnect(&self, from: u64, remote: SocketAddr, disconnect: &DisconnectReason) {
        // An ordinary disconnect is logged by the outbound connection to that peer.
        let plain = matches!(
            disconnect,
            DisconnectReason::Closed | DisconnectReason::Broken(_) | DisconnectReason::IdleTimeout(_)
        );
        if plain {
            tracing::debug!(from, %remote, reason = %disconnect, "an inbound peer connection closed");
        } else if self.throttle.is_due(from, disconnect.key()) {
            tracing::warn!(from, %remote, reason = %disconnect, "closed a connection to the peer port");
        }
    }
}

/// The accept loop.
pub(super) async fn listen(inbound: Arc<InboundConnections>, listener: TcpListener) {
    for number in 1..u64::MAX {
        let (stream, remote) = loop {
            match listener.accept().await {
                Ok(inbound) => break inbound,
                Err(error) => {
                    tracing::debug!(%error, "cannot accept connections");
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        };
        let mut connections = inbound.connections();
        connections.retain(|_, connection| !connection.task.is_finished());
        if connections.len() >= CONNECTIONS_MAX {
            drop(connections);
            inbound.log_disconnect(0, remote, &DisconnectReason::TooManyConnections(CONNECTIONS_MAX));
            continue;
        }
        let task = spawn("peer connection", serve(inbound.clone(), number, stream, remote));
        connections.insert(number, InboundConnection { from: 0, channel: Channel::Data, remote, task });
    }
}

async fn serve(inbound: Arc<InboundConnections>, number: u64, stream: TcpStream, remote: SocketAddr) {
    // A failure only adds latency.
    let _ = stream.set_nodelay(true);
    let local = &inbound.local;
    let stream: Box<dyn Duplex> = match &local.tls {
        Some(tls) => match tls.accept(stream).await {
            Ok(stream) => stream,
            Err(disconnect) => return inbound.log_disconnect(0, remote, &disconnect),
        },
        None => Box::new(stream),
    };
    let (mut incoming, mut outgoing) = halves(stream);
    let (from, channel) = match accept(local, &mut incoming, &mut outgoing).await {
        Ok(accepted) => accepted,
        Err(disconnect) => {
            if matches!(&disconnect, DisconnectReason::Refusing(refusal, _) if refusal.reason == RefusalReason::OtherNode)
            {
                inbound.receiver.misdialled();
            }
            return inbound.log_disconnect(0, remote, &disconnect);
        }
    };
    inbound.identify_peer(number, from, channel);
    inbound.peers.on_inbound_connection(from);
    let responses = Arc::new(ResponseQueue::default());
    let reading = read_loop(from, channel, &inbound, &responses, &mut incoming);
    let disconnect = first(reading, write_loop(local, from, &responses, &mut outgoing)).await;
    if let Some(refusal) = disconnect.goodbye(local) {
        outgoing.goodbye(&mut incoming, &Frame::Refusal(refusal).bytes()).await;
    }
    inbound.log_disconnect(from, remote, &disconnect);
}

/// The outgoing responses of one connection.
#[derive(Default)]
struct ResponseQueue {
    state: Mutex<State>,
    wake: Notify,
}

#[derive(Default)]
struct State {
    /// Requests that are not answered yet.
    open: usize,
    ready: Vec<(u64, Vec<u8>)>,
    pong_due: bool,
    lost: Option<DisconnectReason>,
}

impl ResponseQueue {
    fn change<T>(&self, act: impl FnOnce(&mut State) -> T) -> T {
        let result = act(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner));
        self.wake.notify_one();
        result
    }

    /// Appends the responses that are ready. `Ok(false)` when there are none.
    fn take_now(&self, out: &mut Vec<u8>) -> Result<bool, DisconnectReason> {
        let (ready, pong_due) = {
            let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(disconnect) = &state.lost {
                return Err(disconnect.clone());
            }
            let mut bytes = 0;
            let taken = state.ready.iter().take_while(|(_, body)| {
                let fits = bytes < BATCH_BYTES_MAX;
                bytes += body.len();
                fits
            });
            let count = taken.count();
            state.open -= count;
            (state.ready.drain(..count).collect::<Vec<_>>(), std::mem::take(&mut state.pong_due))
        };
        if pong_due {
            Frame::Pong.put(out);
        }
        for (number, body) in &ready {
            frame::put_response(out, *number, body);
        }
        Ok(!out.is_empty())
    }
}

/// A request that is being served. Dropping it without a response closes the connection.
struct InFlightRequest {
    responses: Arc<ResponseQueue>,
    number: u64,
    answered: bool,
    _permit: OwnedSemaphorePermit,
}

/// Serves requests of one connection concurrently. Responses that are ready together leave in one write.
async fn serve_batch(batch: Vec<(InFlightRequest, ResponseFuture)>) {
    let count = batch.len();
    if count > 1 {
        sometimes("requests of a peer are served as a batch");
    }
    let serving = batch.into_iter().map(|(request, response)| async move { (request, response.await) });
    let mut answers = serving.collect::<FuturesUnordered<_>>().ready_chunks(count);
    while let Some(ready) = answers.next().await {
        let responses = ready[0].0.responses.clone();
        responses.change(|state| ready.into_iter().for_each(|(request, body)| request.respond(body, state)));
    }
}

impl InFlightRequest {
    fn respond(mut self, body: Vec<u8>, state: &mut State) {
        self.answered = true;
        match body.len() {
            bytes if bytes > BODY_BYTES_MAX => state.lost = Some(DisconnectReason::ResponseTooLarge(bytes)),
            _ => state.ready.push((self.number, body)),
        }
    }
}

impl Drop for InFlightRequest {
    fn drop(&mut self) {
        if !self.answered {
            self.responses.change(|state| state.lost = Some(DisconnectReason::ResponseDropped));
        }
    }
}

async fn read_loop(
    from: u64,
    channel: Channel,
    inbound: &InboundConnections,
    responses: &Arc<ResponseQueue>,
    incoming: &mut Incoming,
) -> DisconnectReason {
    let mut handlers: Vec<Task> = Vec::new();
    let (mut commits, mut reads) = (Vec::new(), Vec::new());
    loop {
        if !incoming.has_frame() {
            if !commits.is_empty() {
                handlers.push(spawn("commits of a peer", serve_batch(std::mem::take(&mut commits))));
            }
            if !reads.is_empty() {
                handlers.push(inbound.threads.spawn("reads of a peer", serve_batch(std::mem::take(&mut reads))));
            }
        }
        let frame = match channel {
            Channel::Data => incoming.frame_or_ping(FRAME_BYTES_MAX).await,
            // A pong without a ping would count as a short round trip.
            Channel::Control => incoming.frame(FRAME_BYTES_MAX).await,
        };
        match frame {
            Ok(Frame::Messages(messages)) if from != 0 => inbound.receiver.messages(from, messages),
            Ok(Frame::Request { number, body }) => {
                let open = responses.change(|state| {
                    state.open += 1;
                    state.open
                });
                if open > OPEN_MAX {
                    return DisconnectReason::UnexpectedFrame("too many concurrent requests");
                }
                handlers.retain(|task| !task.is_finished());
                // Handlers of recently closed connections may briefly still hold permits.
                let Ok(_permit) = inbound.handlers.clone().try_acquire_owned() else {
                    return DisconnectReason::UnexpectedFrame("too many concurrent requests");
                };
                let open = InFlightRequest { responses: responses.clone(), number, answered: false, _permit };
                let lane = inbound.receiver.lane(&body);
                let request = (open, inbound.receiver.request(from, body));
                match lane {
                    Lane::Single => {
                        handlers.push(inbound.threads.spawn("response to a peer", serve_batch(vec![request])))
                    }
                    Lane::Commits => commits.push(request),
                    Lane::Reads => reads.push(request),
                }
            }
            Ok(Frame::Ping) => responses.change(|state| state.pong_due = true),
            Ok(Frame::Refusal(refusal)) => {
                if refusal.reason == RefusalReason::Removed && from != 0 {
                    inbound.receiver.removed(from);
                }
                return refusal.refused(&inbound.local, from);
            }
            Ok(_) => return DisconnectReason::UnexpectedFrame("a frame other than messages or requests"),
            Err(disconnect) => return disconnect,
        }
    }
}

async fn write_loop(
    local: &Credentials,
    from: u64,
    responses: &ResponseQueue,
    outgoing: &mut Outgoing,
) -> DisconnectReason {
    let mut batch = Vec::new();
    loop {
        batch.clear();
        batch.shrink_to(2 * BATCH_BYTES_MAX);
        match responses.take_now(&mut batch) {
            Ok(true) => {}
            Ok(false) => {
                responses.wake.notified().await;
                continue;
            }
            Err(disconnect) => return disconnect,
        }
        if reset_due(local.node, from) {
            return DisconnectReason::Simulated;
        }
        if let Err(disconnect) = outgoing.write(&batch).await {
            return disconnect;
        }
    }
}
