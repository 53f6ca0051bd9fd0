//! Why a connection failed or ended, with advice for the operator. Each reason is logged at most every 30 seconds.

use super::UNASSIGNED;
use super::frame::{Hello, MalformedFrame, PROTOCOLS, PeerRefusal, RefusalReason};
use super::handshake::Credentials;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use vivarium_storage::Epoch;
use vivarium_storage::runtime::{Instant, now};

/// Advice for a node of an earlier epoch, whose folder may hold the only copy of acknowledged writes.
const REJOIN_ADVICE: &str = "move its data directory aside, keep that until its writes are known to be elsewhere, and \
    join again with an empty one";

/// Why a connection ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum DisconnectReason {
    #[error("cannot connect: {0}")]
    Unreachable(String),
    #[error("no {0} within {1:?}: is this the peer address of a running node?")]
    TimedOut(&'static str, Duration),
    #[error("the other side closed the connection")]
    Closed,
    #[error("the connection broke: {0}")]
    Broken(String),
    #[error("nothing was received for {0:?}")]
    IdleTimeout(Duration),
    #[error(
        "the other side does not speak Vivarium's peer protocol, it began with {0}: give the peer address of a node"
    )]
    ForeignProtocol(String),
    #[error(
        "TLS: {0}; all nodes of a cluster have TLS or none, and each has a certificate of one authority for the host \
         that is dialled"
    )]
    Tls(String),
    #[error("the other side sent {0}")]
    MalformedFrame(#[from] MalformedFrame),
    #[error("the other side sent {0} unexpectedly")]
    UnexpectedFrame(&'static str),
    /// The peer refuses this node.
    #[error("{1}")]
    Refused(&'static str, String),
    /// This node refuses the peer.
    #[error("{1}")]
    Refusing(PeerRefusal, String),
    #[error("a response of {0} bytes is larger than a frame")]
    ResponseTooLarge(usize),
    #[error("a request was dropped before it got a response")]
    ResponseDropped,
    #[error("{0} connections are open: is something else dialling the peer port?")]
    TooManyConnections(usize),
    #[error("the address changed")]
    AddressChanged,
    #[error("the simulator broke the connection")]
    Simulated,
}

impl DisconnectReason {
    /// The key by which log lines are throttled.
    pub fn key(&self) -> &'static str {
        match self {
            DisconnectReason::Unreachable(_) => "unreachable",
            DisconnectReason::TimedOut(what, _) => what,
            DisconnectReason::Closed => "closed",
            DisconnectReason::Broken(_) => "broken",
            DisconnectReason::IdleTimeout(_) => "silent",
            DisconnectReason::ForeignProtocol(_) => "foreign",
            DisconnectReason::Tls(_) => "TLS",
            DisconnectReason::MalformedFrame(_) => "garbled",
            DisconnectReason::UnexpectedFrame(what) => what,
            DisconnectReason::Refused(key, _) => key,
            DisconnectReason::Refusing(refusal, _) => refusal.reason.key(),
            DisconnectReason::ResponseTooLarge(_) => "response too large",
            DisconnectReason::ResponseDropped => "response lost",
            DisconnectReason::TooManyConnections(_) => "crowded",
            DisconnectReason::AddressChanged => "moved",
            DisconnectReason::Simulated => "simulated",
        }
    }

    /// The reason that notifies a peer of its removal.
    pub fn removal_notice(local: &Credentials, node: u64) -> DisconnectReason {
        DisconnectReason::Refusing(
            refusal(RefusalReason::Removed, local),
            format!("node {node} was removed from the cluster"),
        )
    }

    /// The refusal to send before closing, if any.
    pub fn goodbye(&self, local: &Credentials) -> Option<PeerRefusal> {
        match self {
            DisconnectReason::Refusing(refusal, _) => Some(refusal.clone()),
            DisconnectReason::MalformedFrame(_) | DisconnectReason::UnexpectedFrame(_) => {
                Some(refusal(RefusalReason::MalformedFrame, local))
            }
            _ => None,
        }
    }
}

/// A refusal by this node.
pub(super) fn refusal(reason: RefusalReason, local: &Credentials) -> PeerRefusal {
    let (protocol_min, protocol_max) = PROTOCOLS;
    PeerRefusal { reason, cluster: local.cluster, epoch: local.epoch, node: local.node, protocol_min, protocol_max }
}

impl RefusalReason {
    fn key(self) -> &'static str {
        match self {
            RefusalReason::OtherCluster => "other cluster",
            RefusalReason::WrongSecret => "wrong secret",
            RefusalReason::ProtocolTooOld => "protocol too old",
            RefusalReason::ProtocolTooNew => "protocol too new",
            RefusalReason::OtherNode => "other node",
            RefusalReason::MalformedFrame => "garbled for the other side",
            RefusalReason::OtherEpoch => "other epoch",
            RefusalReason::Removed => "removed",
            RefusalReason::Unknown(_) => "unknown rejection",
        }
    }

    /// The local reason for refusing `hello`.
    pub fn refusing(self, hello: &Hello, local: &Credentials) -> DisconnectReason {
        let Credentials { cluster, node, epoch, .. } = local;
        let Hello { protocol_min: low, protocol_max: high, from, to, .. } = hello;
        let (min, max) = PROTOCOLS;
        let text = match self {
            RefusalReason::OtherCluster => format!(
                "node {from} of cluster {} called, this is cluster {cluster}: correct the address there, or join this \
                 cluster with an empty data directory",
                hello.cluster
            ),
            RefusalReason::WrongSecret => format!(
                "node {from} does not know the secret of this cluster: join it again with a token from \
                 `vivarium cluster token`"
            ),
            RefusalReason::ProtocolTooOld => format!(
                "node {from} speaks the peer protocols {low} to {high}, this node {min} to {max}: upgrade node {from}"
            ),
            RefusalReason::ProtocolTooNew => format!(
                "node {from} speaks the peer protocols {low} to {high}, this node {min} to {max}: upgrade this node"
            ),
            RefusalReason::OtherNode if *node == UNASSIGNED => {
                format!("node {from} looks for node {to} at this address, where the data directory is new")
            }
            RefusalReason::OtherNode => {
                format!("node {from} looks for node {to} at this address, which is node {node}: correct its address")
            }
            RefusalReason::OtherEpoch if hello.epoch < *epoch => format!(
                "node {from} belongs to the cluster before its recovery of {}: stop node {from}, {REJOIN_ADVICE}",
                instant(*epoch)
            ),
            RefusalReason::OtherEpoch => format!(
                "this node belongs to the cluster before its recovery of {}, node {from} to the one after it: stop \
                 this node, {REJOIN_ADVICE}",
                instant(hello.epoch)
            ),
            RefusalReason::Removed => format!("node {from} was removed from this cluster"),
            RefusalReason::MalformedFrame | RefusalReason::Unknown(_) => "its message cannot be decoded".to_owned(),
        };
        DisconnectReason::Refusing(refusal(self, local), text)
    }
}

impl PeerRefusal {
    /// The local reason for having been refused, where `to` is the node that was expected.
    pub fn refused(&self, local: &Credentials, to: u64) -> DisconnectReason {
        let Credentials { cluster, epoch, .. } = local;
        let PeerRefusal { node, protocol_min: low, protocol_max: high, .. } = self;
        let (min, max) = PROTOCOLS;
        let text = match self.reason {
            RefusalReason::OtherCluster => format!(
                "it belongs to cluster {}, this node to {cluster}: correct the address, or join that cluster with an \
                 empty data directory",
                self.cluster
            ),
            RefusalReason::WrongSecret => format!(
                "node {node} knows another secret for this cluster: join again with a token from `vivarium cluster token`"
            ),
            RefusalReason::ProtocolTooOld => format!(
                "node {node} speaks the peer protocols {low} to {high}, this node {min} to {max}: upgrade this node"
            ),
            RefusalReason::ProtocolTooNew => format!(
                "node {node} speaks the peer protocols {low} to {high}, this node {min} to {max}: upgrade node {node}"
            ),
            RefusalReason::OtherNode if *node == UNASSIGNED => {
                format!("the data directory at the address of node {to} is new, and waits to replace it")
            }
            RefusalReason::OtherNode => {
                format!(
                    "the address belongs to node {node}, not to node {to}: correct the address of node {to}, or, if \
                     its data is lost, run `vivarium cluster remove {to}`"
                )
            }
            RefusalReason::OtherEpoch if *epoch < self.epoch => format!(
                "this node belongs to the cluster before its recovery of {}: stop this node, {REJOIN_ADVICE}",
                instant(self.epoch)
            ),
            RefusalReason::OtherEpoch => format!(
                "node {node} belongs to the cluster before its recovery of {}: stop node {node}, {REJOIN_ADVICE}",
                instant(*epoch)
            ),
            RefusalReason::Removed => format!("node {node} reports that this node was removed from its cluster"),
            RefusalReason::MalformedFrame => {
                format!("node {node} could not understand what this node sent: look at its log")
            }
            RefusalReason::Unknown(code) => {
                format!("node {node} rejects the connection for a reason that only a newer version knows, code {code}")
            }
        };
        DisconnectReason::Refused(self.reason.key(), text)
    }
}

/// Formats an epoch as a timestamp.
fn instant(epoch: Epoch) -> String {
    let micros = i64::try_from(epoch.0).unwrap_or(i64::MAX);
    match jiff::Timestamp::from_microsecond(micros) {
        Ok(time) => time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        Err(_) => format!("{micros} microseconds after 1970"),
    }
}

/// The minimum interval between log lines for the same peer, address and reason.
const REPEAT_AFTER: Duration = Duration::from_secs(30);
/// Bound on throttle entries: far more than there are peers and reasons.
const ENTRIES_MAX: usize = 1024;

/// Rate-limits log lines, so that a persistent fault does not flood the log.
#[derive(Default)]
pub(super) struct LogThrottle(Mutex<BTreeMap<(u64, String, &'static str), Instant>>);

impl LogThrottle {
    /// True if this peer and reason were not logged recently; records them as logged.
    pub fn is_due(&self, peer: u64, what: &'static str) -> bool {
        self.is_due_at(peer, String::new(), what)
    }

    /// The same for a call to an address, so that the first failure at a new address is logged at once.
    pub fn is_due_at(&self, peer: u64, address: String, what: &'static str) -> bool {
        let mut throttle = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = now();
        if throttle.len() >= ENTRIES_MAX {
            throttle.retain(|_, at| now.duration_since(*at) < REPEAT_AFTER);
        }
        let key = (peer, address, what);
        let due =
            throttle.get(&key).is_none_or(|at| now.duration_since(*at) >= REPEAT_AFTER) && throttle.len() < ENTRIES_MAX;
        if due {
            throttle.insert(key, now);
        }
        due
    }
}
