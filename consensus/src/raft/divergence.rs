//! Detects messages that contradict the local log. Raft rules this out unless a data folder was replaced by an older
//! copy, so that its node has lost entries that it acknowledged.

use super::group::Group;
use super::message::Message;
use raft::eraftpb::MessageType;
use std::iter::once;

/// How a node's history differs from its cluster's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Divergence {
    /// This node acknowledged entries up to `acknowledged`, but its log ends at `last`.
    LostEntries { last: u64, acknowledged: u64 },
    /// The entry at `index` is committed here, and the leader has another one there.
    ConflictingEntry { leader: u64, index: u64 },
    /// This node is a sole voter, yet `peer`, which never joined it, addresses it as a fellow member.
    UnknownPeer { peer: u64 },
}

impl Group {
    /// Checks a message against the local log. A contradicting message must not be stepped: raft-rs would panic, or
    /// wrongly count this node as matching the leader.
    pub fn divergence(&self, Message(message): &Message) -> Option<Divergence> {
        if message.term < self.term() {
            return None;
        }
        match message.get_msg_type() {
            // A heartbeat's commit index never exceeds what this node acknowledged.
            MessageType::MsgHeartbeat if message.commit > self.last_index() => {
                Some(Divergence::LostEntries { last: self.last_index(), acknowledged: message.commit })
            }
            MessageType::MsgAppend => {
                let entries = message.entries.iter().map(|entry| (entry.index, entry.term));
                let committed = self.first_index() + 1..=self.committed_index();
                let differs = |index, term| self.raw.raft.raft_log.term(index).is_ok_and(|own| own != term);
                once((message.index, message.log_term))
                    .chain(entries)
                    .take_while(|(index, _)| *index <= *committed.end())
                    .find(|(index, term)| committed.contains(index) && differs(*index, *term))
                    .map(|(index, _)| Divergence::ConflictingEntry { leader: message.from, index })
            }
            _ => None,
        }
    }
    /// Detects a message to a sole voter from a node that never joined. `knows` looks a node up in the member table as
    /// of the end of the log.
    pub fn unknown_peer(&self, Message(message): &Message, knows: impl FnOnce(u64) -> bool) -> Option<Divergence> {
        (self.is_sole_voter() && !knows(message.from)).then_some(Divergence::UnknownPeer { peer: message.from })
    }
}
