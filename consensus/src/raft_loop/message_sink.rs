//! The destination of outgoing Raft messages.

use crate::raft::Message;
use crate::transport::Transport;
use vivarium_storage::wal::GroupId;

/// Delivers Raft messages to peers. A trait, so that the in-process network of the tests can live above this layer.
pub(crate) trait MessageSink: Send + Sync {
    /// Sends a message or drops it; Raft retransmits. Must not block.
    fn send(&self, group: GroupId, message: Message);
}

impl MessageSink for Transport {
    fn send(&self, group: GroupId, message: Message) {
        Transport::send(self, message.to(), message.channel(), group, message.encode());
    }
}

/// The sink of a standalone node.
pub(crate) struct NoPeers;

impl MessageSink for NoPeers {
    fn send(&self, group: GroupId, message: Message) {
        tracing::debug!(group = group.0, to = message.to(), "no transport to a peer");
    }
}
