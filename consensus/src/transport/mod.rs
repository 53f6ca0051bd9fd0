//! The way to other nodes: Raft messages, which may be lost, and requests, which are answered or surely not sent.
//!
//! Every node dials every other one and says on that connection what it has to say; answers come back on it.
//! Both sides prove that they know the cluster's secret before anything else is said. See `docs/wire.md`.

mod accept;
mod connection;
mod dial;
mod disconnect;
mod frame;
mod handshake;
mod peers;
mod send_queue;
#[cfg(test)]
mod tests;
#[cfg_attr(madsim, path = "tls_simulated.rs")]
mod tls;

pub(crate) use handshake::Endpoint;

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

/// Between two looks whether a request is still worth waiting for: a part of an election's time.
const WAIT_POLICY_INTERVAL: Duration = Duration::from_millis(50);

/// The 32 secret bytes of a cluster. Never printed.
#[derive(Clone)]
pub(crate) struct Secret(pub [u8; 32]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// What a node shows to the others, and whom it believes: PEM, as files hold it. Both directions use the same.
#[derive(Clone, PartialEq, Eq)]
pub struct PeerTls {
    /// The certificate, for the host that other nodes dial, with those between it and the authority.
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

/// Who we are and where we listen.
#[derive(Clone, Debug)]
pub(crate) struct TransportOptions {
    /// Nodes of other clusters are refused.
    pub cluster: Uuid,
    /// This node's number, never 0.
    pub node: u64,
    /// Nodes of the cluster before its last recovery are refused.
    pub epoch: Epoch,
    /// What both sides of a connection prove that they know.
    pub secret: Secret,
    /// `host:port`; port 0 takes a free one.
    pub listen: String,
    /// TLS, when the network is not private. All nodes of a cluster have it, or none.
    pub tls: Option<PeerTls>,
    /// Nonces and the jitter between attempts.
    pub runtime: Runtime,
}

/// The answer to a request, on its way.
pub(crate) type ResponseFuture = Pin<Box<dyn Future<Output = Vec<u8>> + Send>>;

/// Who takes what peers send.
pub(crate) trait InboundHandler: Send + Sync + 'static {
    /// Raft messages of one peer, in the order in which it sent them on one connection. Must not block.
    fn messages(&self, from: u64, messages: Vec<(GroupId, Vec<u8>)>);
    /// Answers a request. `from` is 0 for one who is no member yet. The answer is dropped, wherever it is, when its
    /// connection ends.
    fn request(&self, from: u64, body: Vec<u8>) -> ResponseFuture;
    /// A peer says that this node was removed from the cluster, which is final. Must not block.
    fn removed(&self, by: u64);
}

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RequestError {
    /// It surely never reached the peer.
    #[error("not sent: {0}")]
    NotSent(String),
    /// It may have reached the peer.
    #[error("sent, and the answer is lost")]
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
    /// For an answer, when it was written; else it is taken back.
    OnlyWhenSent,
    /// No longer.
    GiveUp,
}

/// How it stands with one peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PeerStatus {
    pub node: u64,
    pub address: String,
    pub connected: bool,
    /// Since when it is, or is not, connected: microseconds since 1970.
    pub since_micros: u64,
    /// Why the newest attempt failed, or the newest connection ended.
    pub last_error: Option<String>,
    /// Bytes of messages and requests that wait for the connection.
    pub queued_bytes: usize,
    /// Raft messages that were dropped here, ever.
    pub dropped_messages: u64,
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
    /// Listens, and gives what arrives to `receiver`. Nobody is dialled before `set_peers`. Connections have the runtime's prompt
    /// threads; requests are answered on those of the caller.
    ///
    /// # Errors
    /// `Listen` when the address cannot be bound.
    pub async fn start(options: TransportOptions, receiver: Arc<dyn InboundHandler>) -> Result<Transport> {
        let TransportOptions { cluster, node, epoch, secret, listen, tls, runtime } = options;
        assert!(node != 0, "a node that listens has a number");
        let tls = load_tls(&listen, tls.as_ref())?;
        let failed = |error: std::io::Error| Error::Listen { address: listen.clone(), reason: error.to_string() };
        let threads = runtime.priority_threads();
        let listener = bind(&threads, &listen).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?.to_string();
        let local =
            Arc::new(Credentials { cluster, node, epoch, secret, tls, runtime, loopback: LoopbackDetector::default() });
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

    /// The whole address book; this node's own entry is left out. Connections to others, and to addresses that
    /// changed, end.
    pub fn set_peers(&self, peers: BTreeMap<u64, String>) {
        self.inner.peers.set(peers, &self.inner.local, &self.inner.throttle);
    }

    /// Takes a node that was removed out of the address book, and tells it so if there is a connection to it.
    pub fn notify_removed(&self, node: u64) {
        self.inner.peers.notify_removed(node);
    }

    /// Sends a Raft message, or drops it: when the peer is unknown, or too much waits for it. Never blocks.
    pub fn send(&self, to: u64, group: GroupId, message: Vec<u8>) {
        let peer = match self.inner.peers.get(to) {
            Ok(peer) => peer,
            Err(error) => return tracing::debug!(to, group = group.0, %error, "a message is dropped"),
        };
        match message_fault(self.inner.local.node, to) {
            MessageFault::Deliver => peer.queue.push(group, message),
            MessageFault::Drop => {}
            MessageFault::Duplicate => {
                peer.queue.push(group, message.clone());
                peer.queue.push(group, message);
            }
            MessageFault::Delay(duration) => spawn("delayed message", async move {
                sleep(duration).await;
                peer.queue.push(group, message);
            })
            .detach(),
        }
    }

    /// Asks a peer and waits for its answer. The request waits for a connection until its deadline. Dropping this
    /// future takes a request back that was not written yet.
    ///
    /// # Errors
    /// Says whether the request may have reached the peer.
    pub async fn request(
        &self,
        to: u64,
        body: Vec<u8>,
        deadline: Instant,
    ) -> std::result::Result<Vec<u8>, RequestError> {
        self.request_while(to, body, deadline, || WaitPolicy::Wait).await
    }

    /// As [`Transport::request`], for as long as `wait_policy` says: it is asked again and again.
    ///
    /// # Errors
    /// As [`Transport::request`].
    pub async fn request_while(
        &self,
        to: u64,
        body: Vec<u8>,
        deadline: Instant,
        mut wait_policy: impl FnMut() -> WaitPolicy,
    ) -> std::result::Result<Vec<u8>, RequestError> {
        let peer = self.inner.peers.get(to)?;
        if deadline <= now() {
            return Err(RequestError::NotSent("its deadline has passed".to_owned()));
        }
        let mut pending = peer.queue.push_request(body)?;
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
    /// Why none answers there.
    pub async fn find(&self, address: &str) -> std::result::Result<Endpoint, String> {
        dial::find(&self.inner.local, address).await.map_err(|disconnect| disconnect.to_string())
    }

    /// True if there is a connection to `node`.
    pub fn is_connected(&self, node: u64) -> bool {
        self.peers().iter().any(|peer| peer.connected && peer.node == node)
    }

    /// How it stands with every peer, in the order of their numbers.
    pub fn peers(&self) -> Vec<PeerStatus> {
        self.inner.peers.statuses()
    }

    /// Stops listening, ends every connection and waits until all of that has ended. Then the address is free.
    pub async fn close(&self) {
        let peers = self.inner.peers.close();
        // First the listener: whatever it accepted is then known.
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

/// Takes an address for tasks on these threads.
#[cfg(not(madsim))]
async fn bind(threads: &Threads, address: &str) -> std::io::Result<TcpListener> {
    let listener = TcpListener::bind(address).await?.into_std()?;
    threads.within(|| TcpListener::from_std(listener))
}

/// Takes an address.
#[cfg(madsim)]
async fn bind(_threads: &Threads, address: &str) -> std::io::Result<TcpListener> {
    TcpListener::bind(address).await
}

impl Drop for TransportState {
    fn drop(&mut self) {
        // The connections hold what holds them.
        drop(self.inbound.take_all());
    }
}

/// Reads what TLS needs.
fn load_tls(address: &str, tls: Option<&PeerTls>) -> Result<Option<Tls>> {
    let unusable = |reason| Error::Listen { address: address.to_owned(), reason: format!("TLS, {reason}") };
    tls.map(Tls::new).transpose().map_err(unusable)
}

/// Somebody who is no member yet, and where it asks.
pub(crate) struct JoiningPeer<'a> {
    pub cluster: Uuid,
    pub secret: &'a Secret,
    pub tls: Option<&'a PeerTls>,
    pub runtime: &'a Runtime,
}

/// One request to an address, by somebody who is no member yet.
///
/// # Errors
/// `Peer` when it surely did not arrive, `UnknownOutcome` when it may have, `Listen` when TLS cannot be used.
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
