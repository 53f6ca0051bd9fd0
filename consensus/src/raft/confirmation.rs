//! The heartbeats with which a leader confirms read indexes: one round at a time, for the requests of all nodes.
//!
//! raft-rs queues each request, and answers it once a quorum has echoed its context or that of a later one. This file
//! only chooses when heartbeats leave and to whom, so no request is answered by a round that began before it.

use super::group::Group;
use super::role::Role;
use raft::eraftpb::{Message, MessageType};
use vivarium_storage::runtime::{mutant, sometimes};

/// A leader's rounds since the last tick. Each tick resets it, so that a lost message or a dead voter delays no longer.
#[derive(Default)]
pub(super) struct Confirmation {
    /// The context of the newest round.
    context: Vec<u8>,
    /// The nodes that answered a round before it had its quorum.
    fastest: Vec<u64>,
}

impl Group {
    /// Passes a read index request to raft-rs, and discards the heartbeats that a leader would broadcast for it.
    pub(super) fn queue_read(&mut self, request: impl FnOnce(&mut Group)) {
        let earlier = self.raw.raft.msgs.len();
        request(self);
        self.discard_heartbeats(earlier, |_| true);
        // A planted bug: requests get the index of a round that began before them.
        if mutant("leader-answers-from-older-round") {
            let pending = &mut self.raw.raft.read_only.pending_read_index;
            let oldest = pending.values().map(|read| read.index).min().unwrap_or_default();
            pending.values_mut().for_each(|read| read.index = oldest);
        }
    }

    /// Begins a round for all queued requests, unless one is in flight. The first after a tick goes to all voters, and
    /// the others to those that answered it first.
    pub(super) fn confirm_reads(&mut self) {
        if self.role() != Role::Leader || self.is_confirming() {
            return;
        }
        let Some(context) = self.raw.raft.read_only.last_pending_request_ctx() else { return };
        if self.raw.raft.pending_read_count() > 1 {
            sometimes("one round confirms several read indexes");
        }
        self.confirmation.context = context;
        let fastest = &self.confirmation.fastest;
        let are_enough = self.raw.raft.prs().has_quorum(&fastest.iter().copied().chain([self.node()]).collect());
        let recipients = if are_enough { fastest.clone() } else { self.voters() };
        let earlier = self.raw.raft.msgs.len();
        self.raw.ping();
        self.discard_heartbeats(earlier, |to| !recipients.contains(&to));
    }

    /// Notes the sender of an answer that the round in flight still needs. Must precede the step of that message.
    pub(super) fn record_confirmation(&mut self, message: &Message) {
        if message.context == self.confirmation.context
            && !self.confirmation.fastest.contains(&message.from)
            && self.raw.raft.prs().conf().voters().contains(message.from)
            && self.is_confirming()
        {
            self.confirmation.fastest.push(message.from);
        }
    }

    fn is_confirming(&self) -> bool {
        self.raw.raft.read_only.pending_read_index.contains_key(&self.confirmation.context)
    }

    /// Removes heartbeats from the output of raft-rs, apart from its first `kept` messages.
    fn discard_heartbeats(&mut self, kept: usize, is_spared: impl Fn(u64) -> bool) {
        let is_surplus =
            |message: &mut Message| message.get_msg_type() == MessageType::MsgHeartbeat && is_spared(message.to);
        self.raw.raft.msgs.extract_if(kept.., is_surplus).for_each(drop);
    }
}
