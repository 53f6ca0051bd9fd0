//! The control connection to a peer: it carries heartbeats and votes past the data, and measures the round trip.
//!
//! Invariant: it lives only as long as the data connection, so a leader that cannot replicate is not heard either.

use super::connection::first;
use super::dial::{self, Peer};
use super::handshake::{Credentials, open_control};
use super::send_queue::SendQueue;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime::{Instant, now, sleep};

/// The round trip is the least of so many, so that a busy moment does not count as distance.
const SAMPLES_MAX: usize = 3;

/// Which of the two connections to a peer something travels on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Channel {
    /// Entries, their acknowledgements, and all requests.
    Data,
    /// Small messages that must not wait behind those. While there is no such connection, they travel with the data.
    Control,
}

/// The state of the control connection to one peer.
pub(super) struct Control {
    pub queue: SendQueue,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    is_open: bool,
    /// When the oldest unanswered ping left.
    pinged_at: Option<Instant>,
    /// The newest round trips. They outlast the connection.
    samples: VecDeque<Duration>,
}

impl Control {
    pub fn new() -> Control {
        Control { queue: SendQueue::new(), state: Mutex::default() }
    }

    pub fn is_open(&self) -> bool {
        self.state().is_open
    }

    /// The measured round trip; `None` before the first answer to a ping.
    pub fn round_trip(&self) -> Option<Duration> {
        self.state().samples.iter().min().copied()
    }

    pub fn note_ping(&self) {
        self.state().pinged_at.get_or_insert_with(now);
    }

    pub fn note_pong(&self) {
        let mut state = self.state();
        let Some(pinged_at) = state.pinged_at.take() else { return };
        if state.samples.len() == SAMPLES_MAX {
            state.samples.pop_front();
        }
        state.samples.push_back(pinged_at.elapsed());
    }

    /// Notes that the connection has ended. Raft repeats what was queued.
    pub fn close(&self) {
        let mut state = self.state();
        state.is_open = false;
        state.pinged_at = None;
        drop(state);
        self.queue.drop_messages();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Keeps a control connection to the peer, until the task is cancelled.
pub(super) async fn maintain(local: Arc<Credentials>, peer: Arc<Peer>) {
    let mut failures = 0;
    loop {
        let opened = async {
            let (mut incoming, mut outgoing) = dial::connected(&local, &peer.address()).await?;
            open_control(&local, peer.node, &mut incoming, &mut outgoing).await.map(|()| (incoming, outgoing))
        };
        let disconnect = match opened.await {
            Ok((mut incoming, mut outgoing)) => {
                failures = 0;
                peer.control.state().is_open = true;
                let reading = dial::read_loop(&local, &peer, Channel::Control, &mut incoming);
                first(reading, dial::write_loop(&local, &peer, Channel::Control, &mut outgoing)).await
            }
            Err(disconnect) => disconnect,
        };
        peer.control.close();
        tracing::debug!(peer = peer.node, reason = %disconnect, "no control connection to a peer");
        sleep(dial::backoff(failures, local.runtime.random())).await;
        failures += 1;
    }
}
