//! The outbound connection to one peer, maintained for as long as the peer is in the address book.

use super::connection::{Duplex, Incoming, Outgoing, first, halves};
use super::control::{self, Channel, Control};
use super::disconnect::{DisconnectReason, LogThrottle};
use super::frame::{FRAME_BYTES_MAX, Frame};
use super::handshake::{Credentials, Endpoint, identify, open};
use super::send_queue::SendQueue;
use super::{Lane, PeerStatus, RequestError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use vivarium_storage::runtime::{Instant, now, reset_due, sleep, sometimes, spawn, timeout};

/// How long the operating system may take to connect.
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// The ping interval: a broken link is detected within three seconds.
const PING_EVERY: Duration = Duration::from_secs(1);
/// The bounds of the exponential reconnect backoff, before jitter.
const BACKOFF_MS_MIN: u64 = 50;
const BACKOFF_MS_MAX: u64 = 2_000;
/// A connection that lasts this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(2);
/// The capacity of the batch buffer that is kept for reuse.
const BATCH_BYTES_KEPT: usize = 2 << 20;

/// One peer of the address book.
pub(super) struct Peer {
    pub node: u64,
    pub queue: SendQueue,
    pub control: Control,
    state: Mutex<PeerState>,
    moved: Notify,
    /// Signalled when the peer connects to this node while the outbound connection is down.
    called: Notify,
}

struct PeerState {
    address: String,
    connected: bool,
    /// The peer was removed, and is notified on the existing connection.
    removed: bool,
    since_micros: u64,
    last_error: Option<String>,
}

impl Peer {
    pub fn new(node: u64, address: String, local: &Credentials) -> Peer {
        let since_micros = local.runtime.now_micros();
        let state = PeerState { address, connected: false, removed: false, since_micros, last_error: None };
        Peer {
            node,
            queue: SendQueue::new(),
            control: Control::new(),
            state: Mutex::new(state),
            moved: Notify::new(),
            called: Notify::new(),
        }
    }

    pub fn queue_of(&self, channel: Channel) -> &SendQueue {
        match channel {
            Channel::Data => &self.queue,
            Channel::Control => &self.control.queue,
        }
    }

    fn state(&self) -> MutexGuard<'_, PeerState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn address(&self) -> String {
        self.state().address.clone()
    }

    /// Switches to a new address. Queued data is sent there.
    pub fn set_address(&self, address: &str) {
        let mut state = self.state();
        if state.address != address {
            address.clone_into(&mut state.address);
            self.moved.notify_one();
        }
    }

    /// Closes the connection with a removal notice. False if there is no connection to send it on.
    pub fn notify_removed(&self) -> bool {
        let mut state = self.state();
        state.removed = true;
        self.moved.notify_one();
        state.connected
    }

    fn is_removed(&self) -> bool {
        self.state().removed
    }

    /// Skips the current or next backoff. False if already connected.
    pub fn reconnect_now(&self) -> bool {
        let state = self.state();
        if !state.connected {
            self.called.notify_one();
        }
        !state.connected
    }

    fn set_connected(&self, local: &Credentials, connected: bool, error: Option<&DisconnectReason>) {
        let mut state = self.state();
        if state.connected != connected {
            state.connected = connected;
            state.since_micros = local.runtime.now_micros();
        }
        if let Some(error) = error {
            state.last_error = Some(error.to_string());
        }
    }

    /// Why a request could not be written in time.
    pub fn not_sent(&self) -> RequestError {
        let state = self.state();
        let reason = match &state.last_error {
            _ if state.connected => "too many requests to it are in flight",
            Some(error) => error,
            None => "not connected yet",
        };
        RequestError::NotSent(format!("node {} at {}: {reason}", self.node, state.address))
    }

    pub fn status(&self) -> PeerStatus {
        let (queued_bytes, dropped_messages) = self.queue.statistics();
        let (control_bytes, control_messages) = self.control.queue.statistics();
        let state = self.state();
        PeerStatus {
            node: self.node,
            address: state.address.clone(),
            connected: state.connected,
            since_micros: state.since_micros,
            last_error: state.last_error.clone(),
            queued_bytes: queued_bytes + control_bytes,
            dropped_messages: dropped_messages + control_messages,
            round_trip: self.control.round_trip(),
        }
    }
}

/// Keeps reconnecting to the peer, until the task is cancelled or the peer is removed.
pub(super) async fn maintain_connection(local: Arc<Credentials>, peer: Arc<Peer>, throttle: Arc<LogThrottle>) {
    let mut failures = 0;
    loop {
        let disconnect = match dialled(&local, &peer).await {
            Ok((mut incoming, mut outgoing)) => {
                let began = now();
                peer.set_connected(&local, true, None);
                if throttle.is_due_at(peer.node, peer.address(), "connected") {
                    tracing::info!(peer = peer.node, address = peer.address(), "connected to a peer");
                }
                let control = spawn("peer control", control::maintain(local.clone(), peer.clone()));
                let disconnect = run_connection(&local, &peer, &mut incoming, &mut outgoing).await;
                peer.queue.lost();
                peer.set_connected(&local, false, Some(&disconnect));
                control.end().await;
                peer.control.close();
                if let Some(refusal) = disconnect.goodbye(&local) {
                    outgoing.goodbye(&mut incoming, &Frame::Refusal(refusal).bytes()).await;
                }
                if now().duration_since(began) >= STABLE_AFTER {
                    failures = 0;
                }
                disconnect
            }
            Err(disconnect) => {
                peer.queue.drop_messages();
                peer.set_connected(&local, false, Some(&disconnect));
                disconnect
            }
        };
        if peer.is_removed() {
            return;
        }
        if disconnect == DisconnectReason::AddressChanged {
            failures = 0;
            continue;
        }
        if throttle.is_due_at(peer.node, peer.address(), disconnect.key()) {
            tracing::warn!(peer = peer.node, address = peer.address(), reason = %disconnect, "no connection to a peer");
        }
        let backoff = backoff(failures, local.runtime.random());
        failures += 1;
        let called = async {
            peer.called.notified().await;
            true
        };
        let waited = async {
            first(sleep(backoff), peer.moved.notified()).await;
            false
        };
        if first(called, waited).await {
            failures = 0;
        }
    }
}

/// Exponential backoff, jittered between half and all of its value.
pub(super) fn backoff(failures: u32, random: u64) -> Duration {
    let whole = BACKOFF_MS_MIN.saturating_mul(1 << failures.min(16)).min(BACKOFF_MS_MAX);
    Duration::from_millis(whole / 2 + random % (whole / 2 + 1))
}

async fn dialled(local: &Credentials, peer: &Peer) -> Result<(Incoming, Outgoing), DisconnectReason> {
    let (mut incoming, mut outgoing) = connected(local, &peer.address()).await?;
    open(local, peer.node, &mut incoming, &mut outgoing).await?;
    Ok((incoming, outgoing))
}

/// Finds out which node listens at an address.
///
/// # Errors
/// The address is unreachable, or not that of a node of this cluster.
pub(super) async fn find(local: &Credentials, address: &str) -> Result<Endpoint, DisconnectReason> {
    let (mut incoming, mut outgoing) = connected(local, address).await?;
    identify(local, &mut incoming, &mut outgoing).await
}

pub(super) async fn connected(local: &Credentials, address: &str) -> Result<(Incoming, Outgoing), DisconnectReason> {
    let connecting = timeout(CONNECT_MAX, TcpStream::connect(address)).await;
    let unreachable = |error: std::io::Error| DisconnectReason::Unreachable(error.to_string());
    let stream = connecting.map_err(|_| DisconnectReason::TimedOut("connection", CONNECT_MAX))?.map_err(unreachable)?;
    // A batch is one write: nothing is gained by waiting for more.
    stream.set_nodelay(true).map_err(unreachable)?;
    let stream: Box<dyn Duplex> = match &local.tls {
        Some(tls) => tls.dial(address, stream).await?,
        None => Box::new(stream),
    };
    Ok(halves(match local.link_delays.get(address) {
        Some(delay) => delay.apply(stream),
        None => stream,
    }))
}

/// Sends queued data and receives responses until the connection ends.
async fn run_connection(
    local: &Credentials,
    peer: &Peer,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> DisconnectReason {
    let moved = async {
        peer.moved.notified().await;
        if peer.is_removed() {
            DisconnectReason::removal_notice(local, peer.node)
        } else {
            DisconnectReason::AddressChanged
        }
    };
    let reading = read_loop(local, peer, Channel::Data, incoming);
    first(first(reading, write_loop(local, peer, Channel::Data, outgoing)), moved).await
}

pub(super) async fn read_loop(
    local: &Credentials,
    peer: &Peer,
    channel: Channel,
    incoming: &mut Incoming,
) -> DisconnectReason {
    loop {
        match incoming.frame(FRAME_BYTES_MAX).await {
            Ok(Frame::Response { number, body }) => {
                if !peer.queue_of(channel).respond(number, body) {
                    return DisconnectReason::UnexpectedFrame("a response without a request");
                }
            }
            Ok(Frame::Pong) if channel == Channel::Control => peer.control.note_pong(),
            Ok(Frame::Pong) => {}
            Ok(Frame::Refusal(refusal)) => return refusal.refused(local, peer.node),
            Ok(_) => return DisconnectReason::UnexpectedFrame("a frame other than a response"),
            Err(disconnect) => return disconnect,
        }
    }
}

pub(super) async fn write_loop(
    local: &Credentials,
    peer: &Peer,
    channel: Channel,
    outgoing: &mut Outgoing,
) -> DisconnectReason {
    let mut batch = Vec::new();
    let mut ping_at = if channel == Channel::Control { now() } else { now() + PING_EVERY };
    loop {
        batch.clear();
        batch.shrink_to(BATCH_BYTES_KEPT);
        let waited = timeout(ping_at.saturating_duration_since(now()), peer.queue_of(channel).take(&mut batch)).await;
        if waited.is_err() || now() >= ping_at {
            Frame::Ping.put(&mut batch);
            ping_at = now() + PING_EVERY;
            if channel == Channel::Control {
                peer.control.note_ping();
            }
        }
        if reset_due(local.node, peer.node) {
            return DisconnectReason::Simulated;
        }
        if let Err(disconnect) = outgoing.write(&batch).await {
            return disconnect;
        }
    }
}

/// Sends one request to the address of `peer`, on a dedicated connection.
///
/// # Errors
/// The error states whether the request may have been delivered.
pub(super) async fn request_once(
    local: &Credentials,
    peer: &Peer,
    body: Vec<u8>,
    deadline: Instant,
) -> Result<Vec<u8>, RequestError> {
    let mut pending = peer.queue.push_request(Lane::Single, body)?;
    let answered = async { (&mut pending.response).await.unwrap_or(Err(RequestError::Unknown)) };
    let talking = async {
        let disconnect = match dialled(local, peer).await {
            Ok((mut incoming, mut outgoing)) => run_connection(local, peer, &mut incoming, &mut outgoing).await,
            Err(disconnect) => disconnect,
        };
        Err(RequestError::NotSent(disconnect.to_string()))
    };
    match timeout(deadline.saturating_duration_since(now()), first(answered, talking)).await {
        Ok(Err(RequestError::NotSent(reason))) if pending.withdraw() => Err(RequestError::NotSent(reason)),
        Err(_) if pending.withdraw() => Err(RequestError::NotSent("no connection before the deadline".to_owned())),
        Ok(Ok(response)) => Ok(response),
        _ => {
            sometimes("a connection was reset under a request");
            Err(RequestError::Unknown)
        }
    }
}
