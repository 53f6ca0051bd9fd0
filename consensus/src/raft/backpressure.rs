//! Backpressure from the log's write queue, for a disk that is slower than the incoming entries.
//!
//! A slow disk is not a failure. A follower truncates appends, and Raft resends the rest; a leader refuses proposals.

use super::group::Group;
use raft::eraftpb::{Message, MessageType};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::wal::Backlog;

impl Group {
    /// True if a leader can propose `bytes` now. Repeats the conditions of raft-rs, which consumes a proposal that it drops.
    pub fn admits(&self, bytes: usize) -> bool {
        let uncommitted =
            Backlog { bytes: self.raw.raft.uncommitted_size(), bytes_max: self.options.uncommitted_bytes_max };
        self.raw.raft.lead_transferee.is_none() && uncommitted.takes(bytes) && self.has_capacity(bytes)
    }

    /// True if the log's queue can take `bytes` more, counting the unstable entries in raft-rs.
    pub(super) fn has_capacity(&self, bytes: usize) -> bool {
        let mut backlog = self.raw.store().backlog();
        backlog.bytes += self.raw.raft.raft_log.unstable.entries_size;
        backlog.takes(bytes)
    }

    /// Truncates an append to the entries that fit into the log's queue.
    pub(super) fn truncate_append(&self, message: &mut Message) {
        if message.get_msg_type() != MessageType::MsgAppend {
            return;
        }
        let last = self.last_index();
        let mut bytes = 0;
        let taken = message.entries.iter().take_while(|entry| {
            // Entries already in the log are not written again.
            let is_new = entry.index > last;
            bytes += if is_new { entry.data.len() } else { 0 };
            !is_new || self.has_capacity(bytes)
        });
        let taken = taken.count();
        if taken < message.entries.len() {
            sometimes("a follower takes a part of an append: its disk is slow");
            // A planted bug: a full queue is treated as a disk failure.
            assert!(!mutant("full-log-queue-is-fatal"), "the log's queue is full");
            message.entries.truncate(taken);
        }
    }
}
