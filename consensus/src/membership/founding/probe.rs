//! The probe that asks a seed whether it is new or a member, and the handlers for both cases: docs/internals/wire.md.

use crate::membership::changes::read_table;
use crate::membership::join::JoinClient;
use crate::progress::RETRY_WITHOUT_LEADER;
use crate::rpc::{Request, Response};
use crate::running_node::RunningNode;
use crate::transaction::{Consistency, Transaction};
use crate::transport::{InboundHandler, ResponseFuture};
use crate::{Error, Result};
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime::{Instant, Runtime, now};
use vivarium_storage::wal::GroupId;

/// How long a member may wait for its leader. The rest of the timeout is for connecting, and for the response.
const LEADER_TIME_MAX: Duration = Duration::from_secs(2);
const PROBE_TIME_MAX: Duration = Duration::from_secs(5);
/// How long a new folder remembers that a member dialled it: longer than a member's pause between two attempts.
const DIALLED_TIME_MAX: Duration = Duration::from_secs(4);

/// The state that a node reports in response to a probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum SeedState {
    /// A new folder. The random `incarnation` changes with each start and each attempt to join.
    New { incarnation: u64, seeds: Vec<String> },
    /// A new folder that may be about to receive a node id.
    Joining { incarnation: u64 },
    /// A new folder at an address where a member looks for one of its peers.
    Dialled,
    /// A member of a cluster that has a leader.
    Member { holder: Option<Holder> },
}

/// The member that is registered under the probing node's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holder {
    pub node: u64,
    pub is_reachable: bool,
}

/// The outcome of a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ProbeResult {
    State(SeedState),
    /// A member that cannot admit a node now.
    Leaderless,
    /// No node with the token responded, for this reason.
    Silent(String),
}

impl SeedState {
    fn into_response(self) -> Response {
        Response::Bytes(postcard::to_vec(&self).expect("bytes in memory can always be encoded"))
    }
}

/// Probes the node at `address`.
pub(super) async fn ask(client: &JoinClient<'_>, address: &str) -> ProbeResult {
    let body = Request::Probe(client.options.address().to_owned()).encode(LEADER_TIME_MAX);
    match client.send(body, address, now() + PROBE_TIME_MAX).await {
        Ok(Response::Bytes(bytes)) => match postcard::from_bytes(&bytes) {
            Ok(standing) => ProbeResult::State(standing),
            Err(error) => ProbeResult::Silent(format!("its response cannot be decoded: {error}")),
        },
        Ok(_) => ProbeResult::Silent("it sent an unexpected response".to_owned()),
        Err(Error::Unavailable { .. } | Error::DeadlineExceeded) => ProbeResult::Leaderless,
        Err(Error::Peer { reason, .. }) => ProbeResult::Silent(reason),
        Err(Error::UnknownOutcome) => ProbeResult::Silent("its response was lost".to_owned()),
        Err(error) => ProbeResult::Silent(error.to_string()),
    }
}

/// A member's response to the node at `address`. The read is strong: a stale table could hide the member to replace.
///
/// # Errors
/// Transaction errors.
pub(crate) async fn answer_probe(node: &Arc<RunningNode>, address: &str, deadline: Instant) -> Result<Response> {
    let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, deadline).await?;
    let member_table = read_table(&mut transaction).await?;
    let raft_status = node.raft_status.load();
    let holders = member_table.present().filter(|(_, row)| row.address == address).map(|(id, _)| id);
    let is_connected = |id| node.address_book.transport().is_some_and(|transport| transport.is_connected(id));
    // If there are several, prefer a voter: a dead voter does the most harm.
    let holder = holders
        .max_by_key(|id| raft_status.voters.contains(id))
        .map(|id| Holder { node: id, is_reachable: id == node.identity.node || is_connected(id) });
    Ok(SeedState::Member { holder }.into_response())
}

/// Responds to probes at the peer address while the folder is new.
pub(super) struct Newcomer {
    seeds: Vec<String>,
    runtime: Runtime,
    state: Mutex<State>,
}

struct State {
    incarnation: u64,
    is_joining: bool,
    dialled_at: Option<Instant>,
}

impl Newcomer {
    pub fn new(seeds: Vec<String>, runtime: Runtime) -> Newcomer {
        let state = Mutex::new(State { incarnation: runtime.random(), is_joining: false, dialled_at: None });
        Newcomer { seeds, runtime, state }
    }

    /// The number by which this process recognises its own response.
    pub fn incarnation(&self) -> u64 {
        self.state().incarnation
    }

    /// Stops reporting the folder as new, and invalidates earlier responses.
    pub fn begin_join(&self) {
        let mut state = self.state();
        (state.incarnation, state.is_joining) = (self.runtime.random(), true);
    }

    /// The caller has given up its requests, and will not read a late response.
    pub fn abandon_join(&self) {
        self.state().is_joining = false;
    }

    fn standing(&self) -> SeedState {
        let State { incarnation, is_joining, dialled_at } = *self.state();
        if is_joining {
            SeedState::Joining { incarnation }
        } else if dialled_at.is_some_and(|at| now() < at + DIALLED_TIME_MAX) {
            SeedState::Dialled
        } else {
            SeedState::New { incarnation, seeds: self.seeds.clone() }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // Poisoning is harmless: no update leaves the state inconsistent.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The handshake admits no member, so only requests of non-members arrive.
impl InboundHandler for Newcomer {
    fn messages(&self, _from: u64, _messages: Vec<(GroupId, Vec<u8>)>) {}

    fn removed(&self, _by: u64) {}

    fn misdialled(&self) {
        self.state().dialled_at = Some(now());
    }

    fn request(&self, _from: u64, body: Vec<u8>) -> ResponseFuture {
        let response = match Request::decode(&body) {
            Ok((Request::Probe(_), _)) => self.standing().into_response(),
            _ => Response::Failed(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }.into()),
        };
        Box::pin(std::future::ready(response.encode()))
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_is_stable() {
        let bytes = |standing: SeedState| standing.into_response().encode();
        assert_eq!(Request::Probe("a:1".into()).encode(Duration::ZERO), [1, 0, 11, 3, b'a', b':', b'1']);
        assert_eq!(bytes(SeedState::New { incarnation: 9, seeds: vec!["a".into()] }), [1, 3, 5, 0, 9, 1, 1, b'a']);
        assert_eq!(bytes(SeedState::Joining { incarnation: 9 }), [1, 3, 2, 1, 9]);
        assert_eq!(bytes(SeedState::Dialled), [1, 3, 1, 2]);
        let holder = Some(Holder { node: 4, is_reachable: true });
        assert_eq!(bytes(SeedState::Member { holder }), [1, 3, 4, 3, 1, 4, 1]);
    }

    #[test]
    fn a_folder_is_not_new_during_a_join_and_is_another_incarnation_after_it() {
        let newcomer = Newcomer::new(Vec::new(), Runtime::seeded(1));
        let before = newcomer.standing();
        newcomer.begin_join();
        assert!(matches!(newcomer.standing(), SeedState::Joining { .. }));
        newcomer.abandon_join();
        assert!(matches!(newcomer.standing(), SeedState::New { .. }));
        assert_ne!(newcomer.standing(), before);
    }
}
