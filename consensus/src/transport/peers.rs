//! The address book as connections: one to each peer, dialled by us.

use super::dial::{self, Peer};
use super::disconnect::LogThrottle;
use super::handshake::Credentials;
use super::{PeerStatus, RequestError};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime::{Task, Threads, sometimes, timeout};

/// The longest that closing waits for somebody to hear that it was dismissed.
const REMOVAL_NOTICE_TIME_MAX: Duration = Duration::from_secs(1);

/// Whom we dial.
pub(super) struct Peers {
    state: Mutex<State>,
    /// Where connections are kept up: the address book changes on the applier's thread, which waits for the disk.
    threads: Threads,
}

#[derive(Default)]
struct State {
    dialled: BTreeMap<u64, (Arc<Peer>, Task)>,
    /// Connections to those that were dismissed: they end by themselves.
    removed: Vec<Task>,
    closed: bool,
}

impl Peers {
    /// Nobody yet.
    pub fn new(threads: Threads) -> Peers {
        Peers { state: Mutex::default(), threads }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // Every change is whole before the lock is released, also when its holder panicked.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The whole address book; our own entry is left out. Connections to others, and to addresses that changed, end.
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

    /// Takes a node out of the address book for good, and tells it so if we are connected to it.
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

    /// A node dialled us: the way between us is open again, and we need not wait before we dial it.
    pub fn on_inbound_connection(&self, node: u64) {
        if let Some((peer, _)) = self.state().dialled.get(&node)
            && peer.reconnect_now()
        {
            sometimes("a peer that called is called back at once");
        }
    }

    /// How it stands with every peer, in the order of their numbers.
    pub fn statuses(&self) -> Vec<PeerStatus> {
        self.state().dialled.values().map(|(peer, _)| peer.status()).collect()
    }

    /// Takes no more of them from now on.
    pub fn close(&self) -> Closing {
        let mut state = self.state();
        state.closed = true;
        Closing { dialled: std::mem::take(&mut state.dialled), removed: std::mem::take(&mut state.removed) }
    }
}

/// What is left of the connections to peers.
pub(super) struct Closing {
    dialled: BTreeMap<u64, (Arc<Peer>, Task)>,
    removed: Vec<Task>,
}

impl Closing {
    /// Ends them all. Requests that wait were not sent. Who was dismissed has a moment to hear it.
    pub async fn end(self) {
        for (peer, task) in self.dialled.into_values() {
            task.end().await;
            peer.queue.close(RequestError::Stopped);
        }
        for task in self.removed {
            // Told or not, it is over.
            let _ = timeout(REMOVAL_NOTICE_TIME_MAX, task.finish()).await;
        }
    }
}

fn not_known(node: u64) -> RequestError {
    RequestError::NotSent(format!("node {node} is not in the address book"))
}
