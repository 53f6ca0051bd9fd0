//! What a group does that others build on, for a simulator that listens. Outside simulation none of this does anything.

use super::entry::Committed;
use super::group::Group;
use super::message::Message;
use crate::events::{self, RaftEvent};
use raft::eraftpb::MessageType;

impl Group {
    /// Tells what these messages promise of this node's disk, when they are about to be sent.
    pub fn trace_messages(&self, messages: &[Message]) {
        for Message(message) in messages {
            events::emit(self.options.node, || match message.get_msg_type() {
                MessageType::MsgRequestVote => Some(RaftEvent::Voted { term: message.term, candidate: message.from }),
                MessageType::MsgRequestVoteResponse if !message.reject => {
                    Some(RaftEvent::Voted { term: message.term, candidate: message.to })
                }
                MessageType::MsgAppendResponse if !message.reject => {
                    Some(RaftEvent::Persisted { term: message.term, index: message.index })
                }
                _ => None,
            });
        }
    }

    /// Tells that this node begins to lead.
    pub fn trace_became_leader(&self) {
        let term_of = |index| self.term_of(index);
        events::emit(self.options.node, || {
            Some(RaftEvent::BecameLeader { term: self.term(), committed: self.committed_index(), term_of: &term_of })
        });
    }

    /// Tells up to where this node, as a leader, counts entries as committed.
    pub fn trace_committed(&self) {
        events::emit(self.options.node, || {
            let index = self.committed_index();
            let (entry_term, voters) = (self.term_of(index), self.voters());
            Some(RaftEvent::Committed { term: self.term(), index, entry_term, voters })
        });
    }

    /// Tells that others vote now than those before.
    pub(super) fn trace_reconfigured(&self, before: &[u64]) {
        events::emit(self.options.node, || {
            Some(RaftEvent::Reconfigured { before: before.to_vec(), after: self.voters() })
        });
    }

    /// Tells that a committed entry is handed on.
    pub fn trace_applied(&self, entry: &Committed) {
        events::emit(self.options.node, || {
            let Committed { index, term, payload } = entry;
            Some(RaftEvent::Applied { index: *index, term: *term, payload: payload.to_log() })
        });
    }

    /// The term of an entry of the log; `None` when the log does not have it, or not any more.
    fn term_of(&self, index: u64) -> Option<u64> {
        self.raw.raft.raft_log.term(index).ok().filter(|term| *term > 0)
    }
}
