//! Fault injection for messages between nodes. Outside simulation every message is delivered.
//!
//! The simulator installs process-wide callbacks before any node starts.

#[cfg(madsim)]
pub use simulated::{message_fault, note_sent, reset_due, set_network, set_wiretap};

use std::time::Duration;

/// The fault injected into one Raft message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageFault {
    /// It is delivered normally.
    Deliver,
    /// It is lost.
    Drop,
    /// It arrives twice.
    Duplicate,
    /// It is delayed until after later messages.
    Delay(Duration),
}

/// The fault for a Raft message from `from` to `to`. Called once per message, before it is queued.
#[cfg(not(madsim))]
#[inline(always)]
pub const fn message_fault(_from: u64, _to: u64) -> MessageFault {
    MessageFault::Deliver
}

/// Whether to reset the connection now. Called before each write; the write and pending requests or responses are then
/// lost.
#[cfg(not(madsim))]
#[inline(always)]
pub const fn reset_due(_from: u64, _to: u64) -> bool {
    false
}

#[cfg(madsim)]
mod simulated {
    use super::MessageFault;
    use std::sync::{Arc, Mutex, OnceLock, PoisonError};

    type FaultFn = dyn Fn(u64, u64) -> MessageFault + Send + Sync;
    type ResetFn = dyn Fn(u64, u64) -> bool + Send + Sync;

    static NETWORK: Mutex<Option<(Arc<FaultFn>, Arc<ResetFn>)>> = Mutex::new(None);

    static WIRETAP: OnceLock<fn(&[u8])> = OnceLock::new();

    /// Installs a function that sees all bytes that nodes send to each other.
    pub fn set_wiretap(wiretap: fn(&[u8])) {
        WIRETAP.get_or_init(|| wiretap);
    }

    /// Called before each write to a peer.
    pub fn note_sent(bytes: &[u8]) {
        WIRETAP.get().inspect(|wiretap| wiretap(bytes));
    }

    /// Installs the callbacks: `message_fault(from, to)` for each Raft message, `reset_due(from, to)` before each
    /// write.
    pub fn set_network(
        message_fault: impl Fn(u64, u64) -> MessageFault + Send + Sync + 'static,
        reset_due: impl Fn(u64, u64) -> bool + Send + Sync + 'static,
    ) {
        *NETWORK.lock().unwrap_or_else(PoisonError::into_inner) = Some((Arc::new(message_fault), Arc::new(reset_due)));
    }

    fn network() -> Option<(Arc<FaultFn>, Arc<ResetFn>)> {
        NETWORK.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The fault for a Raft message from `from` to `to`. Called once per message, before it is queued.
    pub fn message_fault(from: u64, to: u64) -> MessageFault {
        network().map_or(MessageFault::Deliver, |(message_fault, _)| message_fault(from, to))
    }

    /// Whether to reset the connection now. Called before each write; the write and pending requests or responses are
    /// then lost.
    pub fn reset_due(from: u64, to: u64) -> bool {
        network().is_some_and(|(_, reset_due)| reset_due(from, to))
    }
}
