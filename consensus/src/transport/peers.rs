//! The outbound connections: one to each peer in the address book.

use super::dial::{self, Peer};
use super::disconnect::LogThrottle;
use super::handshake::Credentials;
use super::{PeerStatus, RequestError};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime::{Task, Threads, sometimes, timeout};

/// How long closing waits for a removal notice to be sent.
const REMOVAL_NOTICE_TIME_MAX: Duration = Duration::from_secs(1);

/// The set of outbound connections.
pub(super) struct Peers {
    state: Mutex<State>,
    /// The threads for connection tasks. The caller's are unsuitable: the applier updates the peers, and it blocks on
    /// the disk.
    threads: Threads,
}

#[derive(Default)]
struct State {
    dialled: BTreeMap<u64, (Arc<Peer>, Task)>,
    /// Connections that are sending a removal notice; they end by themselves.
    removed: Vec<Task>,
    closed: bool,
}

impl Peers {
    /// An empty set.
    pub fn new(threads: Threads) -> Peers {
        Peers { state: Mutex::default(), threads }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // Poisoning is harmless: no update leaves the state inconsistent.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the set of peers, ignoring this node's own entry. Closes connections to dropped peers and changed
    /// addresses.
    pub fn set(&self, address_book: BTreeMap<u64, String>, local: &Arc<Credentials>, throttle: &Arc<LogThrottle>) {
        let mut state = self.state();
        if state.closed {
            return;
        }
        state.dialled.retain(|node, (peer, _)| {
            let stays = address_book.contains_key(node);
            if !stays {
                peer.queue.close(not_known(*node));
            }
            stays
        });
        for (node, address) in address_book.into_iter().filter(|(node, _)| *node != local.node) {
            if let Some((peer, _)) = state.dialled.get(&node) {
                peer.set_address(&address);
                continue;
            }
            let peer = Arc::new(Peer::new(node, address, local));
            let task = dial::maintain_connection(local.clone(), peer.clone(), throttle.clone());
            state.dialled.insert(node, (peer, self.threads.spawn("peer", task)));
        }
    }

    /// Drops a removed peer, and sends it a removal notice if it is connected.
    pub fn notify_removed(&self, node: u64) {
        let mut state = self.state();
        let Some((peer, task)) = state.dialled.remove(&node) else { return };
        peer.queue.close(not_known(node));
        if peer.notify_removed() {
            state.removed.retain(|task| !task.is_finished());
            state.removed.push(task);
        }
    }

    /// The peer of this number.
    ///
    /// # Errors
    /// `Stopped` after `close`, `NotSent` when the address book has none.
    pub fn get(&self, node: u64) -> Result<Arc<Peer>, RequestError> {
        let state = self.state();
        match state.dialled.get(&node) {
            _ if state.closed => Err(RequestError::Stopped),
            Some((peer, _)) => Ok(peer.clone()),
            None => Err(not_known(node)),
        }
    }

    /// An inbound connection shows that `node` is reachable again, so skip the reconnect backoff.
    pub fn on_inbound_connection(&self, node: u64) {
        if let Some((peer, _)) = self.state().dialled.get(&node)
            && peer.reconnect_now()
        {
            sometimes("a peer that called is called back at once");
        }
    }

    /// The status of every peer, by ascending id.
    pub fn statuses(&self) -> Vec<PeerStatus> {
        self.state().dialled.values().map(|(peer, _)| peer.status()).collect()
    }

    /// Stops accepting peers, and returns the connections to close.
    pub fn close(&self) -> Closing {
        let mut state = self.state();
        state.closed = true;
        Closing { dialled: std::mem::take(&mut state.dialled), removed: std::mem::take(&mut state.removed) }
    }
}

/// Connections that remain to be closed.
pub(super) struct Closing {
    dialled: BTreeMap<u64, (Arc<Peer>, Task)>,
    removed: Vec<Task>,
}

impl Closing {
    /// Closes all connections, failing queued requests as not sent. Removal notices get a short grace period.
    pub async fn end(self) {
        for (peer, task) in self.dialled.into_values() {
            task.end().await;
            peer.queue.close(RequestError::Stopped);
        }
        for task in self.removed {
            // Best effort.
            let _ = timeout(REMOVAL_NOTICE_TIME_MAX, task.finish()).await;
        }
    }
}

fn not_known(node: u64) -> RequestError {
    RequestError::NotSent(format!("node {node} is not in the address book"))
}
