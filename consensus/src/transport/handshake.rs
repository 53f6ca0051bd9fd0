//! Mutual authentication: both nodes prove that they know the cluster secret, without sending it.
//!
//! A proof is an HMAC-SHA-256, keyed by the secret, over the side, the hello, and the acceptor's protocol, id and
//! nonce. It is valid once, in one direction, for these two nodes and this protocol.

use super::connection::{Incoming, Outgoing};
use super::control::Channel;
use super::disconnect::{DisconnectReason, refusal};
use super::frame::{Challenge, Frame, HANDSHAKE_FRAME_BYTES_MAX, Hello, MAGIC, PROTOCOLS, RefusalReason};
use super::tls::Tls;
use super::{LinkDelay, Secret, UNASSIGNED};
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use uuid::Uuid;
use vivarium_storage::Epoch;
use vivarium_storage::runtime::{Runtime, mutant, sometimes, timeout};

/// How long the whole handshake may take, between nodes that may be on two continents.
pub(super) const HANDSHAKE_MAX: Duration = Duration::from_secs(2);
/// The `protocol_min` of a hello tells the two connections apart, as release 0.5.0 expects.
const DATA_PROTOCOL_MIN: u16 = 1;
const CONTROL_PROTOCOL_MIN: u16 = 3;

/// This node's identity and the means to prove it.
pub(super) struct Credentials {
    pub cluster: Uuid,
    /// 0 for a non-member.
    pub node: u64,
    pub epoch: Epoch,
    pub secret: Secret,
    pub tls: Option<Tls>,
    /// Simulated links, by the address that is dialled.
    pub link_delays: BTreeMap<String, LinkDelay>,
    pub runtime: Runtime,
    pub loopback: LoopbackDetector,
}

/// Detects that a probed address is this process's own: holds the latest probe's nonce, and whether it arrived here.
#[derive(Default)]
pub(super) struct LoopbackDetector(Mutex<([u8; 32], bool)>);

impl LoopbackDetector {
    fn newest(&self) -> MutexGuard<'_, ([u8; 32], bool)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn observe(&self, hello: &Hello) {
        let mut newest = self.newest();
        newest.1 |= newest.0 == hello.nonce;
    }
}

/// Which node listens at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    /// This very process.
    Itself,
    /// The node with this id. If that is this node's own id, another process is using it.
    Node(u64),
}

/// Which side's proof it is.
#[derive(Clone, Copy)]
enum Side {
    Acceptor = 1,
    Dialer = 2,
}

impl Credentials {
    fn nonce(&self) -> [u8; 32] {
        let mut nonce = [0; 32];
        for part in nonce.as_chunks_mut::<8>().0 {
            part.copy_from_slice(&self.runtime.random().to_le_bytes());
        }
        nonce
    }

    fn mac(&self, role: Side, hello: &Hello, challenge: &Challenge) -> Hmac<Sha256> {
        let mut transcript = b"vivarium peer handshake".to_vec();
        transcript.push(role as u8);
        hello.put(&mut transcript);
        transcript.extend_from_slice(&challenge.protocol.to_le_bytes());
        transcript.extend_from_slice(&challenge.node.to_le_bytes());
        transcript.extend_from_slice(&challenge.nonce);
        let mut mac = Hmac::<Sha256>::new_from_slice(&self.secret.0).expect("HMAC takes keys of any length");
        mac.update(&transcript);
        mac
    }

    fn proof(&self, role: Side, hello: &Hello, challenge: &Challenge) -> [u8; 32] {
        self.mac(role, hello, challenge).finalize().into_bytes().into()
    }

    /// Compares in constant time.
    fn verify(&self, role: Side, hello: &Hello, challenge: &Challenge, proof: &[u8; 32]) -> bool {
        self.mac(role, hello, challenge).verify_slice(proof).is_ok()
    }

    /// The hello for node `to`.
    fn hello(&self, to: u64) -> Hello {
        Hello {
            protocol_min: DATA_PROTOCOL_MIN,
            protocol_max: PROTOCOLS.1,
            cluster: self.cluster,
            epoch: self.epoch,
            from: self.node,
            to,
            nonce: self.nonce(),
        }
    }

    /// Validates a hello, and builds a challenge with the newest common protocol.
    fn challenge(&self, hello: &Hello) -> Result<Challenge, DisconnectReason> {
        let (min, max) = PROTOCOLS;
        let reason = if hello.protocol_max < min {
            Some(RefusalReason::ProtocolTooOld)
        } else if hello.protocol_min > max {
            Some(RefusalReason::ProtocolTooNew)
        } else if hello.cluster != self.cluster {
            Some(RefusalReason::OtherCluster)
        } else if hello.from != 0 && self.node == UNASSIGNED {
            Some(RefusalReason::OtherNode)
        } else if hello.from != 0 && hello.epoch != self.epoch && !mutant("old-epoch-node-accepted") {
            // A non-member is exempt: it receives the epoch with its node id.
            Some(RefusalReason::OtherEpoch)
        } else if hello.to != 0 && hello.to != self.node {
            Some(RefusalReason::OtherNode)
        } else {
            None
        };
        if let Some(reason) = reason {
            return Err(reason.refusing(hello, self));
        }
        let protocol = hello.protocol_max.min(max);
        let mut challenge = Challenge { protocol, node: self.node, nonce: self.nonce(), proof: [0; 32] };
        challenge.proof = self.proof(Side::Acceptor, hello, &challenge);
        Ok(challenge)
    }

    /// Verifies the acceptor's challenge, and returns the dialer's proof.
    fn respond(&self, hello: &Hello, challenge: &Challenge) -> Result<[u8; 32], DisconnectReason> {
        if !self.verify(Side::Acceptor, hello, challenge, &challenge.proof) {
            let text = format!(
                "node {} does not know this node's secret: one of the two must join again with a token from \
                 `vivarium cluster token`",
                challenge.node
            );
            return Err(DisconnectReason::Refusing(refusal(RefusalReason::WrongSecret, self), text));
        }
        if challenge.protocol < PROTOCOLS.0 {
            let Challenge { node, protocol, .. } = challenge;
            let text = format!("node {node} speaks only the peer protocol {protocol} or older: upgrade node {node}");
            return Err(DisconnectReason::Refusing(refusal(RefusalReason::ProtocolTooOld, self), text));
        }
        if challenge.protocol > hello.protocol_max {
            return Err(DisconnectReason::UnexpectedFrame("a protocol that was not offered"));
        }
        Ok(self.proof(Side::Dialer, hello, challenge))
    }
}

/// Performs the dialer's handshake with node `to`, or with any node if `to` is 0.
///
/// # Errors
/// Either side refused. A local refusal is sent to the peer first.
pub(super) async fn open(
    local: &Credentials,
    to: u64,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> Result<(), DisconnectReason> {
    greet(local, local.hello(to), incoming, outgoing).await.map(drop)
}

/// As [`open`], for a control connection.
///
/// # Errors
/// As [`open`].
pub(super) async fn open_control(
    local: &Credentials,
    to: u64,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> Result<(), DisconnectReason> {
    greet(local, Hello { protocol_min: CONTROL_PROTOCOL_MIN, ..local.hello(to) }, incoming, outgoing).await.map(drop)
}

/// Performs a handshake as a non-member, to learn which node is listening.
///
/// # Errors
/// As [`open`].
pub(super) async fn identify(
    local: &Credentials,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> Result<Endpoint, DisconnectReason> {
    let hello = Hello { from: 0, ..local.hello(0) };
    *local.loopback.newest() = (hello.nonce, false);
    let node = greet(local, hello, incoming, outgoing).await?.node;
    Ok(if local.loopback.newest().1 { Endpoint::Itself } else { Endpoint::Node(node) })
}

async fn greet(
    local: &Credentials,
    hello: Hello,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> Result<Challenge, DisconnectReason> {
    let opened = timeout(HANDSHAKE_MAX, dialer_handshake(local, hello, incoming, outgoing)).await;
    let opened = opened.unwrap_or(Err(DisconnectReason::TimedOut("response to the handshake", HANDSHAKE_MAX)));
    finished(local, opened, incoming, outgoing).await
}

/// Exchanges the handshake frames, and returns the peer's verified challenge.
async fn dialer_handshake(
    local: &Credentials,
    hello: Hello,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> Result<Challenge, DisconnectReason> {
    let to = hello.to;
    let mut first = MAGIC.to_vec();
    Frame::Hello(hello.clone()).put(&mut first);
    outgoing.write(&first).await?;
    incoming.magic().await?;
    let challenge = match incoming.frame(HANDSHAKE_FRAME_BYTES_MAX).await? {
        Frame::Challenge(challenge) => challenge,
        Frame::Refusal(refusal) => return Err(refusal.refused(local, to)),
        _ => return Err(DisconnectReason::UnexpectedFrame("a frame other than the handshake response")),
    };
    let proof = local.respond(&hello, &challenge)?;
    outgoing.write(&Frame::Proof(proof).bytes()).await?;
    match incoming.frame(HANDSHAKE_FRAME_BYTES_MAX).await? {
        Frame::Welcome => Ok(challenge),
        Frame::Refusal(refusal) => Err(refusal.refused(local, to)),
        _ => Err(DisconnectReason::UnexpectedFrame("a frame other than the end of the handshake")),
    }
}

/// Performs the acceptor's handshake, and returns the peer's id, 0 for a non-member, and what the connection is for.
///
/// # Errors
/// Either side refused. A local refusal is sent to the peer first.
pub(super) async fn accept(
    local: &Credentials,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> Result<(u64, Channel), DisconnectReason> {
    let taken = timeout(HANDSHAKE_MAX, acceptor_handshake(local, incoming, outgoing)).await;
    finished(local, taken.unwrap_or(Err(DisconnectReason::TimedOut("handshake", HANDSHAKE_MAX))), incoming, outgoing)
        .await
}

async fn acceptor_handshake(
    local: &Credentials,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> Result<(u64, Channel), DisconnectReason> {
    incoming.magic().await?;
    // Send the magic first, so that the peer can decode a refusal.
    outgoing.write(&MAGIC).await?;
    let Frame::Hello(hello) = incoming.frame(HANDSHAKE_FRAME_BYTES_MAX).await? else {
        return Err(DisconnectReason::UnexpectedFrame("a frame other than a hello"));
    };
    local.loopback.observe(&hello);
    let challenge = local.challenge(&hello)?;
    outgoing.write(&Frame::Challenge(challenge.clone()).bytes()).await?;
    let proof = match incoming.frame(HANDSHAKE_FRAME_BYTES_MAX).await? {
        Frame::Proof(proof) => proof,
        Frame::Refusal(refusal) => return Err(refusal.refused(local, hello.from)),
        _ => return Err(DisconnectReason::UnexpectedFrame("a frame other than a proof")),
    };
    if !local.verify(Side::Dialer, &hello, &challenge, &proof) {
        return Err(RefusalReason::WrongSecret.refusing(&hello, local));
    }
    outgoing.write(&Frame::Welcome.bytes()).await?;
    Ok((hello.from, if hello.protocol_min == CONTROL_PROTOCOL_MIN { Channel::Control } else { Channel::Data }))
}

/// The response to an HTTP client that connects to the peer port.
const MISDIRECTED_RESPONSE: &[u8] =
    b"HTTP/1.1 421 Misdirected Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n\
    This port is for other nodes of the cluster. Give clients the HTTP address instead.\n";

async fn finished<T>(
    local: &Credentials,
    result: Result<T, DisconnectReason>,
    incoming: &mut Incoming,
    outgoing: &mut Outgoing,
) -> Result<T, DisconnectReason> {
    if let Err(disconnect) = &result {
        if matches!(disconnect, DisconnectReason::Refused(..) | DisconnectReason::Refusing(..)) {
            sometimes("a handshake between nodes was refused");
        }
        if let Some(refusal) = disconnect.goodbye(local) {
            outgoing.goodbye(incoming, &Frame::Refusal(refusal).bytes()).await;
        } else if matches!(disconnect, DisconnectReason::ForeignProtocol(_)) {
            outgoing.goodbye(incoming, MISDIRECTED_RESPONSE).await;
        }
    }
    result
}

#[cfg(test)]
mod tests {
    //! What each side refuses, decided without a connection.

    use super::*;

    fn identity(node: u64, secret: u8) -> Credentials {
        let runtime = Runtime::seeded(node);
        Credentials {
            cluster: Uuid::from_u128(7),
            node,
            epoch: Epoch(1_795_000_000_000_000),
            secret: Secret([secret; 32]),
            tls: None,
            link_delays: BTreeMap::new(),
            runtime,
            loopback: LoopbackDetector::default(),
        }
    }

    #[test]
    fn both_sides_authenticate_and_proofs_cannot_be_replayed() {
        let (one, two) = (identity(1, 9), identity(2, 9));
        let hello = one.hello(2);
        let challenge = two.challenge(&hello).unwrap();
        let proof = one.respond(&hello, &challenge).unwrap();
        assert!(two.verify(Side::Dialer, &hello, &challenge, &proof));
        // A proof is valid only once: not for the other role, another nonce or another hello.
        assert!(!two.verify(Side::Acceptor, &hello, &challenge, &proof));
        assert!(!two.verify(Side::Dialer, &hello, &two.challenge(&hello).unwrap(), &proof));
        assert!(!two.verify(Side::Dialer, &one.hello(2), &challenge, &proof));
        assert!(!two.verify(Side::Dialer, &Hello { protocol_max: 1, ..hello }, &challenge, &proof));
    }

    #[test]
    fn the_dialer_detects_a_wrong_secret_first() {
        let hello = identity(1, 9).hello(2);
        let challenge = identity(2, 8).challenge(&hello).unwrap();
        let disconnect = identity(1, 9).respond(&hello, &challenge).unwrap_err();
        assert!(
            matches!(&disconnect, DisconnectReason::Refusing(refusal, _) if refusal.reason == RefusalReason::WrongSecret)
        );
        assert!(disconnect.to_string().starts_with("node 2 does not know this node's secret"), "{disconnect}");
    }

    #[test]
    fn the_dialer_refuses_an_acceptor_of_an_older_protocol() {
        let one = identity(1, 9);
        let two = identity(2, 9);
        let hello = one.hello(2);
        let mut challenge = Challenge { protocol: 2, ..two.challenge(&hello).unwrap() };
        challenge.proof = two.proof(Side::Acceptor, &hello, &challenge);
        let refusal = one.respond(&hello, &challenge).unwrap_err().to_string();
        assert_eq!(refusal, "node 2 speaks only the peer protocol 2 or older: upgrade node 2");
    }

    #[test]
    fn a_refused_hello_yields_advice_on_both_sides() {
        let local = identity(2, 9);
        let hello = identity(1, 9).hello(2);
        let refused = |hello: Hello| {
            let Err(DisconnectReason::Refusing(refusal, text)) = local.challenge(&hello) else {
                panic!("{hello:?} is taken")
            };
            let there = Credentials { cluster: hello.cluster, epoch: hello.epoch, ..identity(1, 9) };
            let DisconnectReason::Refused(_, there) = refusal.refused(&there, hello.to) else { panic!() };
            (text, there)
        };
        let (here, there) = refused(Hello { cluster: Uuid::from_u128(8), ..hello.clone() });
        assert!(here.contains("node 1 of cluster 00000000-0000-0000-0000-000000000008 called"), "{here}");
        assert!(there.contains("belongs to cluster 00000000-0000-0000-0000-000000000007, this node to 0"), "{there}");
        let (here, there) = refused(Hello { to: 3, ..hello.clone() });
        assert_eq!(here, "node 1 looks for node 3 at this address, which is node 2: correct its address");
        assert_eq!(
            there,
            "the address belongs to node 2, not to node 3: correct the address of node 3, or, if its data is lost, run \
             `vivarium cluster remove 3`"
        );
        let (here, there) = refused(Hello { protocol_min: 4, protocol_max: 5, ..hello.clone() });
        assert_eq!(here, "node 1 speaks the peer protocols 4 to 5, this node 3 to 3: upgrade this node");
        assert_eq!(there, "node 2 speaks the peer protocols 3 to 3, this node 3 to 3: upgrade node 2");
        let (here, _) = refused(Hello { protocol_max: 2, ..hello.clone() });
        assert_eq!(here, "node 1 speaks the peer protocols 1 to 2, this node 3 to 3: upgrade node 1");
        let before = "belongs to the cluster before its recovery of 2026-11-18T11:06:40Z";
        let anew = "move its data directory aside, keep that until its writes are known to be elsewhere, and join \
                    again with an empty one";
        let (here, there) = refused(Hello { epoch: Epoch(0), ..hello.clone() });
        assert_eq!(here, format!("node 1 {before}: stop node 1, {anew}"));
        assert_eq!(there, format!("this node {before}: stop this node, {anew}"));
        let before = before.replace(":40Z", ":41Z");
        let (here, there) = refused(Hello { epoch: Epoch(local.epoch.0 + 1_000_000), ..hello.clone() });
        let after = "node 1 to the one after it";
        assert_eq!(here, format!("this node {before}, {after}: stop this node, {anew}"));
        assert_eq!(there, format!("node 2 {before}: stop node 2, {anew}"));
        assert_eq!(local.challenge(&Hello { protocol_max: 9, ..hello.clone() }).unwrap().protocol, 3);
        assert_eq!(local.challenge(&Hello { to: 0, from: 0, epoch: Epoch(0), ..hello }).unwrap().node, 2);
    }
}
