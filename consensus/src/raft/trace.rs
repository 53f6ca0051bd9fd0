//! Emits a group's [`RaftEvent`]s for the simulator. A no-op outside simulation.

use super::entry::Committed;
use super::group::Group;
use super::message::Message;
use crate::events::{self, RaftEvent};
use raft::eraftpb::MessageType;

impl Group {
    /// Emits the votes and acknowledgements in messages that are about to be sent.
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
                MessageType::MsgHeartbeatResponse if message.index > 0 => {
                    Some(RaftEvent::Persisted { term: message.term, index: message.index })
                }
                _ => None,
            });
        }
    }

    /// Emits [`RaftEvent::BecameLeader`].
    pub fn trace_became_leader(&self) {
        let term_of = |index| self.term_of(index);
        events::emit(self.options.node, || {
            Some(RaftEvent::BecameLeader { term: self.term(), committed: self.committed_index(), term_of: &term_of })
        });
    }

    /// Emits the leader's commit index.
    pub fn trace_committed(&self) {
        events::emit(self.options.node, || {
            let index = self.committed_index();
            let (entry_term, voters) = (self.term_of(index), self.voters());
            Some(RaftEvent::Committed { term: self.term(), index, entry_term, voters })
        });
    }

    /// Emits [`RaftEvent::Reconfigured`].
    pub(super) fn trace_reconfigured(&self, before: &[u64]) {
        events::emit(self.options.node, || {
            Some(RaftEvent::Reconfigured { before: before.to_vec(), after: self.voters() })
        });
    }

    /// Emits [`RaftEvent::Applied`].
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
