//! Raft events that the simulator's safety checkers observe: votes, acknowledgements and commits.
//!
//! Outside simulation there is no listener, and events are not even constructed.

#[cfg(madsim)]
pub(crate) use listener::emit;
#[cfg(madsim)]
pub use listener::set_listener;

/// A safety-relevant action of a node.
pub enum RaftEvent<'a> {
    /// The node grants its vote to `candidate`, which is the node itself when it requests votes.
    Voted {
        /// The term of the election.
        term: u64,
        /// The node voted for.
        candidate: u64,
    },
    /// The node acknowledges that all entries up to `index` are durable.
    Persisted {
        /// The term of the leader that receives the acknowledgement.
        term: u64,
        /// The last of the entries.
        index: u64,
    },
    /// The node becomes leader.
    BecameLeader {
        /// The term.
        term: u64,
        /// The last entry that it knows to be committed.
        committed: u64,
        /// Looks up the term of an entry of its log; `None` when the log does not have it, or not any more.
        term_of: &'a dyn Fn(u64) -> Option<u64>,
    },
    /// The leader considers all entries up to `index` committed. May be emitted repeatedly.
    Committed {
        /// The term in which it leads.
        term: u64,
        /// The last of the entries.
        index: u64,
        /// The term of that entry; `None` when it is purged.
        entry_term: Option<u64>,
        /// The voters in the leader's configuration.
        voters: Vec<u64>,
    },
    /// The node switches to a new configuration.
    Reconfigured {
        /// The previous voters.
        before: Vec<u64>,
        /// The new voters.
        after: Vec<u64>,
    },
    /// The node passes a committed entry to the applier.
    Applied {
        /// The index of the entry.
        index: u64,
        /// Its term.
        term: u64,
        /// Its payload, as the log keeps it.
        payload: Vec<u8>,
    },
}

/// Emits an event to the listener, if there is one.
#[cfg(not(madsim))]
#[inline(always)]
pub(crate) fn emit<'a>(_node: u64, _event: impl FnOnce() -> Option<RaftEvent<'a>>) {}

#[cfg(madsim)]
mod listener {
    use super::RaftEvent;
    use std::sync::{Arc, Mutex, PoisonError};

    type Listener = dyn Fn(u64, &RaftEvent<'_>) + Send + Sync;

    static LISTENER: Mutex<Option<Arc<Listener>>> = Mutex::new(None);

    /// Installs the process-wide listener, which receives each event with the id of its node.
    pub fn set_listener(listener: impl Fn(u64, &RaftEvent<'_>) + Send + Sync + 'static) {
        *LISTENER.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(listener));
    }

    /// Emits an event to the listener, if there is one.
    pub(crate) fn emit<'a>(node: u64, event: impl FnOnce() -> Option<RaftEvent<'a>>) {
        let listener = LISTENER.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some((listener, event)) = listener.zip(event()) {
            listener(node, &event);
        }
    }
}
