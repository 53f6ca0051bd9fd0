//! What a leader says about the past and this node's log contradicts. Raft rules that out, unless an older copy of a data folder
//! was put in its place: its node no longer knows what it acknowledged.

use super::group::Group;
use super::message::Message;
use raft::eraftpb::MessageType;
use std::iter::once;

/// How the past of a node and that of its leader differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Divergence {
    /// This node acknowledged entries up to `acknowledged`, but its log ends at `last`.
    LostEntries { last: u64, acknowledged: u64 },
    /// The entry at `index` is committed here, and the leader has another one there.
    ConflictingEntry { leader: u64, index: u64 },
    /// This node decides alone and never met another, and `peer` speaks to it as to a member of its cluster.
    UnknownPeer { peer: u64 },
}

impl Group {
    /// The contradiction in a message, if there is one: then the message must not be taken, for raft-rs would panic, or count
    /// this node among those that have what the leader has.
    pub fn divergence(&self, Message(message): &Message) -> Option<Divergence> {
        if message.term < self.term() {
            return None;
        }
        match message.get_msg_type() {
            // A leader names at most what this node has acknowledged to it.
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
    /// That a node speaks to one that decides alone and never had it join. `knows` says which nodes the directory has, as of
    /// the whole log.
    pub fn unknown_peer(&self, Message(message): &Message, knows: impl FnOnce(u64) -> bool) -> Option<Divergence> {
        (self.is_lone_voter() && !knows(message.from)).then_some(Divergence::UnknownPeer { peer: message.from })
    }
}
