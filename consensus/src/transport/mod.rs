//! The peer transport: best-effort Raft messages, and requests whose errors state whether they may have been delivered.
//!
//! Each node dials every other node and sends on that connection; responses return on the same one. Heartbeats have a
//! second one. Both sides authenticate with the cluster secret first. See `docs/internals/wire.md`.

mod accept;
mod connection;
mod control;
#[cfg(not(madsim))]
mod crypto;
mod delay;
mod dial;
mod disconnect;
mod frame;
mod handshake;
mod lane;
mod peers;
mod send_queue;
#[cfg(test)]
mod tests;
#[cfg_attr(madsim, path = "tls_simulated.rs")]
mod tls;

pub(crate) use control::Channel;
#[cfg(not(madsim))]
pub use crypto::crypto_provider;
pub use delay::LinkDelay;
pub(crate) use handshake::Endpoint;
pub(crate) use lane::Lane;

use crate::{Error, Result};
use accept::InboundConnections;
use dial::Peer;
use disconnect::LogThrottle;
use handshake::{Credentials, LoopbackDetector};
use peers::Peers;
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tls::Tls;
use tokio::net::TcpListener;
use uuid::Uuid;
use vivarium_storage::Epoch;
use vivarium_storage::runtime::{
    Instant, MessageFault, Runtime, Task, Threads, message_fault, now, sleep, spawn, timeout,
};
use vivarium_storage::wal::GroupId;

/// How often a request's wait policy is re-evaluated: a fraction of an election timeout.
const WAIT_POLICY_INTERVAL: Duration = Duration::from_millis(50);

/// A timeout that depends on a peer lasts at least so many round trips to it.
const ROUND_TRIPS_PER_TIMEOUT: u32 = 4;
/// The longest round trip that timeouts follow. The handshake's fixed timeout allows no more.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(500);

/// The id under which a new folder listens until it is assigned one. It accepts connections only from non-members.
pub(crate) const UNASSIGNED: u64 = u64::MAX;

/// The 32 secret bytes of a cluster. Never printed.
#[derive(Clone)]
pub(crate) struct Secret(pub [u8; 32]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// A node's certificate, key and trust roots as PEM, used as both client and server.
#[derive(Clone, PartialEq, Eq)]
pub struct PeerTls {
    /// The certificate for the host that peers dial, followed by its intermediates.
    pub certificate: Vec<u8>,
    /// Its private key.
    pub key: Vec<u8>,
    /// The authorities that sign the certificates of the cluster's nodes.
    pub authority: Vec<u8>,
}

impl fmt::Debug for PeerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerTls(..)")
    }
}

/// The identity and listen address of a transport.
#[derive(Clone, Debug)]
pub(crate) struct TransportOptions {
    /// Nodes of other clusters are refused.
    pub cluster: Uuid,
    /// This node's id, never 0.
    pub node: u64,
    /// Nodes of the cluster before its last recovery are refused.
    pub epoch: Epoch,
    /// The secret that both sides of a connection must prove they know.
    pub secret: Secret,
    /// `host:port`; port 0 selects a free port.
    pub listen: String,
    /// TLS, when the network is not private. All nodes of a cluster have it, or none.
    pub tls: Option<PeerTls>,
    /// Simulated links, by the address that is dialled.
    pub link_delays: BTreeMap<String, LinkDelay>,
    /// Nonces and the jitter between attempts.
    pub runtime: Runtime,
}

/// The response that a handler will produce.
pub(crate) type ResponseFuture = Pin<Box<dyn Future<Output = Vec<u8>> + Send>>;

/// Handles inbound messages and requests.
pub(crate) trait InboundHandler: Send + Sync + 'static {
    /// Raft messages of one peer, in the order in which it sent them on one connection. Must not block.
    fn messages(&self, from: u64, messages: Vec<(GroupId, Vec<u8>)>);
    /// Serves a request. `from` is 0 for a non-member. The future is cancelled if its connection closes.
    fn request(&self, from: u64, body: Vec<u8>) -> ResponseFuture;
    /// How a request is served. Must not block.
    fn lane(&self, _body: &[u8]) -> Lane {
        Lane::Single
    }
    /// A peer reports that this node was removed from the cluster, which is final. Must not block.
    fn removed(&self, by: u64);
    /// A caller expected another node of this cluster at this address. It is not authenticated. Must not block.
    fn misdialled(&self) {}
}

/// Why a request has no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RequestError {
    /// It definitely did not reach the peer.
    #[error("not sent: {0}")]
    NotSent(String),
    /// It may have reached the peer.
    #[error("sent, but the response was lost")]
    Unknown,
    /// It is larger than a frame. It was not sent.
    #[error("larger than a frame")]
    TooLarge,
    /// The transport has closed. It was not sent.
    #[error("the node is closing")]
    Stopped,
}

/// How long a request is worth waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitPolicy {
    /// Until its deadline.
    Wait,
    /// Keep waiting if it was sent; otherwise withdraw it.
    OnlyWhenSent,
    /// Stop waiting.
    GiveUp,
}

/// The state of the connection to a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PeerStatus {
    pub node: u64,
    pub address: String,
    pub connected: bool,
    /// When `connected` last changed, in microseconds since 1970.
    pub since_micros: u64,
    /// Why the newest attempt failed, or the newest connection ended.
    pub last_error: Option<String>,
    /// Bytes of messages and requests queued for sending.
    pub queued_bytes: usize,
    /// Total Raft messages dropped locally.
    pub dropped_messages: u64,
    /// As last measured; `None` before that.
    pub round_trip: Option<Duration>,
}

/// The connections of one node. Clones share them; they end with `close`, or with the last clone.
#[derive(Clone)]
pub(crate) struct Transport {
    inner: Arc<TransportState>,
}

struct TransportState {
    address: String,
    local: Arc<Credentials>,
    throttle: Arc<LogThrottle>,
    peers: Arc<Peers>,
    inbound: Arc<InboundConnections>,
    listening: Mutex<Option<Task>>,
}

impl Transport {
    /// Listens, and passes inbound traffic to `receiver`. No peer is dialled before `set_peers`. Connections run on the
    /// runtime's priority threads, request handlers on the caller's, except those of [`Lane::Commits`].
    ///
    /// # Errors
    /// `Listen` when the address cannot be bound.
    pub async fn start(options: TransportOptions, receiver: Arc<dyn InboundHandler>) -> Result<Transport> {
        let TransportOptions { cluster, node, epoch, secret, listen, tls, link_delays, runtime } = options;
        assert!(node != 0, "a node that listens has a number");
        let tls = load_tls(&listen, tls.as_ref())?;
        let failed = |error: std::io::Error| Error::Listen { address: listen.clone(), reason: error.to_string() };
        let threads = runtime.priority_threads();
        let listener = bind(&threads, &listen).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?.to_string();
        let loopback = LoopbackDetector::default();
        let local = Arc::new(Credentials { cluster, node, epoch, secret, tls, link_delays, runtime, loopback });
        let throttle = Arc::new(LogThrottle::default());
        let peers = Arc::new(Peers::new(threads.clone()));
        let inbound = Arc::new(InboundConnections::new(local.clone(), receiver, peers.clone(), throttle.clone()));
        let listening = threads.spawn("peer listener", accept::listen(inbound.clone(), listener));
        let listening = Mutex::new(Some(listening));
        Ok(Transport { inner: Arc::new(TransportState { address, local, throttle, peers, inbound, listening }) })
    }

    /// Where it listens, with the port that was chosen.
    pub fn address(&self) -> &str {
        &self.inner.address
    }

    /// Uses other certificates for new connections. Peers dial this node at `address`.
    ///
    /// # Errors
    /// Why they are not usable, as a message fragment.
    pub fn replace_tls(&self, files: &PeerTls, address: &str) -> std::result::Result<(), String> {
        let local = &self.inner.local;
        local.tls.as_ref().ok_or("this node was started without it")?.replace(
            files,
            address,
            local.runtime.now_micros(),
        )
    }

    /// Replaces the set of peers, ignoring this node's own entry. Closes connections to dropped peers and changed
    /// addresses.
    pub fn set_peers(&self, peers: BTreeMap<u64, String>) {
        self.inner.peers.set(peers, &self.inner.local, &self.inner.throttle);
    }

    /// Drops a removed peer, and sends it a removal notice if it is connected.
    pub fn notify_removed(&self, node: u64) {
        self.inner.peers.notify_removed(node);
    }

    /// Sends a Raft message, or drops it if the peer is unknown or its queue is full. Never blocks.
    pub fn send(&self, to: u64, channel: Channel, group: GroupId, message: Vec<u8>) {
        let peer = match self.inner.peers.get(to) {
            Ok(peer) => peer,
            Err(error) => return tracing::debug!(to, group = group.0, %error, "a message is dropped"),
        };
        let channel = if channel == Channel::Control && peer.control.is_open() { channel } else { Channel::Data };
        match message_fault(self.inner.local.node, to) {
            MessageFault::Deliver => peer.queue_of(channel).push(group, message),
            MessageFault::Drop => {}
            MessageFault::Duplicate => {
                peer.queue_of(channel).push(group, message.clone());
                peer.queue_of(channel).push(group, message);
            }
            MessageFault::Delay(duration) => spawn("delayed message", async move {
                sleep(duration).await;
                peer.queue_of(channel).push(group, message);
            })
            .detach(),
        }
    }

    /// Sends a request and awaits the response, waiting for a connection until the deadline. Dropping the future
    /// withdraws an unsent request.
    ///
    /// # Errors
    /// The error states whether the request may have been delivered.
    pub async fn request(
        &self,
        to: u64,
        body: Vec<u8>,
        deadline: Instant,
    ) -> std::result::Result<Vec<u8>, RequestError> {
        self.request_while(to, Lane::Single, body, deadline, || WaitPolicy::Wait).await
    }

    /// As [`Transport::request`], but polls `wait_policy` to decide whether to keep waiting.
    ///
    /// # Errors
    /// As [`Transport::request`].
    pub async fn request_while(
        &self,
        to: u64,
        lane: Lane,
        body: Vec<u8>,
        deadline: Instant,
        mut wait_policy: impl FnMut() -> WaitPolicy,
    ) -> std::result::Result<Vec<u8>, RequestError> {
        let peer = self.inner.peers.get(to)?;
        if deadline <= now() {
            return Err(RequestError::NotSent("its deadline has passed".to_owned()));
        }
        let mut pending = peer.queue.push_request(lane, body)?;
        loop {
            let left = deadline.saturating_duration_since(now());
            match timeout(left.min(WAIT_POLICY_INTERVAL), &mut pending.response).await {
                Ok(Ok(response)) => return response,
                Ok(Err(_)) => return Err(RequestError::Unknown),
                Err(_) => {}
            }
            let wait_policy = if deadline <= now() { WaitPolicy::GiveUp } else { wait_policy() };
            if wait_policy != WaitPolicy::Wait && pending.withdraw() {
                return Err(peer.not_sent());
            }
            if wait_policy == WaitPolicy::GiveUp {
                return Err(RequestError::Unknown);
            }
        }
    }

    /// Finds out which node of the cluster listens at an address.
    ///
    /// # Errors
    /// Why the probe failed.
    pub async fn find(&self, address: &str) -> std::result::Result<Endpoint, String> {
        dial::find(&self.inner.local, address).await.map_err(|disconnect| disconnect.to_string())
    }

    /// True if there is a connection to `node`.
    pub fn is_connected(&self, node: u64) -> bool {
        self.peers().iter().any(|peer| peer.connected && peer.node == node)
    }

    /// The shortest timeout that suits the distance to `node`; zero while that is unknown.
    pub fn timeout_min(&self, node: u64) -> Duration {
        let round_trip = self.inner.peers.get(node).ok().and_then(|peer| peer.control.round_trip());
        ROUND_TRIPS_PER_TIMEOUT * round_trip.unwrap_or_default().min(ROUND_TRIP_MAX)
    }

    /// The status of every peer, by ascending id.
    pub fn peers(&self) -> Vec<PeerStatus> {
        self.inner.peers.statuses()
    }

    /// Stops listening, closes every connection and waits for their tasks to exit. The address is then free.
    pub async fn close(&self) {
        let peers = self.inner.peers.close();
        // Stop the listener first, so that no connection is added afterwards.
        let listening = self.inner.listening.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(listening) = listening {
            listening.end().await;
        }
        for task in self.inner.inbound.take_all() {
            task.end().await;
        }
        self.inner.inbound.idle().await;
        peers.end().await;
    }
}

/// Binds a listener that is driven by `threads`.
#[cfg(not(madsim))]
async fn bind(threads: &Threads, address: &str) -> std::io::Result<TcpListener> {
    let listener = TcpListener::bind(address).await?.into_std()?;
    threads.within(|| TcpListener::from_std(listener))
}

/// Binds a listener.
#[cfg(madsim)]
async fn bind(_threads: &Threads, address: &str) -> std::io::Result<TcpListener> {
    TcpListener::bind(address).await
}

impl Drop for TransportState {
    fn drop(&mut self) {
        // Break the reference cycle between the connection tasks and their registry.
        drop(self.inbound.take_all());
    }
}

/// Parses the TLS configuration, if any.
fn load_tls(address: &str, tls: Option<&PeerTls>) -> Result<Option<Tls>> {
    let unusable = |reason| Error::Listen { address: address.to_owned(), reason: format!("TLS, {reason}") };
    tls.map(Tls::new).transpose().map_err(unusable)
}

/// The credentials of a node that has no id yet.
pub(crate) struct JoiningPeer<'a> {
    pub cluster: Uuid,
    pub secret: &'a Secret,
    pub tls: Option<&'a PeerTls>,
    pub runtime: &'a Runtime,
}

/// Sends one request to an address as a non-member.
///
/// # Errors
/// `Peer` when it definitely did not arrive, `UnknownOutcome` when it may have, `Listen` when TLS cannot be used.
pub(crate) async fn request_once(
    outsider: JoiningPeer<'_>,
    address: &str,
    body: Vec<u8>,
    deadline: Instant,
) -> Result<Vec<u8>> {
    let JoiningPeer { cluster, secret, tls, runtime } = outsider;
    let tls = load_tls(address, tls)?;
    let (secret, runtime) = (secret.clone(), runtime.clone());
    let local = Credentials {
        cluster,
        node: 0,
        epoch: Epoch::default(),
        secret,
        tls,
        link_delays: BTreeMap::new(),
        runtime,
        loopback: LoopbackDetector::default(),
    };
    let peer = Peer::new(0, address.to_owned(), &local);
    dial::request_once(&local, &peer, body, deadline).await.map_err(|error| match error {
        RequestError::Unknown => Error::UnknownOutcome,
        RequestError::NotSent(reason) => Error::Peer { address: address.to_owned(), reason },
        error => Error::Peer { address: address.to_owned(), reason: error.to_string() },
    })
}
