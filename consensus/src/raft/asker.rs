//! A voter that asks for a read index counts towards the quorum of its own request: docs/decisions/clusters.md#regions.
//!
//! Invariant: it counts for no other request. Its request left after its own readers had arrived, but maybe before those
//! of other nodes. So such answers bypass the queue of raft-rs, in which a confirmed request confirms all earlier ones.

use super::group::Group;
use super::message::Message;
use super::role::Role;
use raft::eraftpb::{self, MessageType};
use vivarium_storage::runtime::{buggify_setting, sometimes};

impl Group {
    /// Requests a read index. The request names this node's term in `log_term`, since raft-rs allows it no `term`.
    pub(super) fn ask_for_read_index(&mut self, context: Vec<u8>) {
        let earlier = self.raw.raft.msgs.len();
        let term = if buggify_setting("buggify: a read request names no term") { 0 } else { self.term() };
        self.queue_read(|group| group.raw.read_index(context));
        for request in &mut self.raw.raft.msgs[earlier..] {
            if request.get_msg_type() == MessageType::MsgReadIndex {
                request.log_term = term;
            }
        }
    }

    /// Answers the request of another node at once if that node and this leader are a quorum. Otherwise it is queued.
    pub(super) fn receive_read_request(&mut self, request: eraftpb::Message) {
        if self.role() != Role::Leader || !self.can_read_index() || !self.is_confirmed(&request, &[self.node()]) {
            return self.queue_read(|group| group.receive(Message(request)));
        }
        self.answer_asker(request, self.committed_index());
    }

    /// Answers the queued requests that have a quorum with their askers and the voters that have echoed `context`.
    pub(super) fn answer_askers(&mut self, context: &[u8]) {
        let reads = &self.raw.raft.read_only;
        let Some(round) = reads.pending_read_index.get(context) else { return };
        let confirmers: Vec<u64> = round.acks.iter().copied().collect();
        // The heartbeat left after its own request and the earlier ones had arrived, but not after the later ones.
        let covered = reads.read_index_queue.iter().position(|queued| queued == context).map_or(0, |last| last + 1);
        let is_confirmed = |queued: &&Vec<u8>| self.is_confirmed(&reads.pending_read_index[*queued].req, &confirmers);
        let confirmed: Vec<Vec<u8>> =
            reads.read_index_queue.iter().take(covered).filter(is_confirmed).cloned().collect();
        for context in confirmed {
            let read = self.raw.raft.read_only.pending_read_index.get_mut(&context).expect("it was just found");
            let (request, index) = (read.req.clone(), read.index);
            // It stays queued, as heartbeats with its context confirm earlier requests. Without a sender it is not
            // answered again.
            read.req.from = raft::INVALID_ID;
            self.answer_asker(request, index);
        }
    }

    /// Whether the sender of `request` was in this term, and is a quorum with `confirmers`.
    fn is_confirmed(&self, request: &eraftpb::Message, confirmers: &[u64]) -> bool {
        let is_of_this_term = request.log_term == self.term();
        if request.from == raft::INVALID_ID || request.from == self.node() || !is_of_this_term {
            return false;
        }
        let nodes = confirmers.iter().copied().chain([request.from]).collect();
        self.raw.raft.prs().has_quorum(&nodes)
    }

    fn answer_asker(&mut self, request: eraftpb::Message, index: u64) {
        sometimes("a voter confirms its own read");
        let answer = eraftpb::Message {
            msg_type: MessageType::MsgReadIndexResp,
            to: request.from,
            from: self.node(),
            term: self.term(),
            index,
            entries: request.entries,
            ..Default::default()
        };
        self.raw.raft.msgs.push(answer);
    }
}
