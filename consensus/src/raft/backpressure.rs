//! What goes into the log while its disk is slower than those who write: as much as its queue takes, and the rest later.
//!
//! A slow disk is no failure. A follower cuts appends short, and Raft sends again what was cut off; a leader proposes nothing.

use super::group::Group;
use raft::eraftpb::{Message, MessageType};
use vivarium_storage::runtime::{mutant, sometimes};

impl Group {
    /// True when the log takes so many bytes of entries more. Those that raft-rs has not given out yet count as well.
    pub(super) fn has_capacity(&self, bytes: usize) -> bool {
        let mut backlog = self.raw.store().backlog();
        backlog.bytes += self.raw.raft.raft_log.unstable.entries_size;
        backlog.takes(bytes)
    }

    /// Takes the entries out of an append for which the log has no room. What is left is an append of fewer entries.
    pub(super) fn truncate_append(&self, message: &mut Message) {
        if message.get_msg_type() != MessageType::MsgAppend {
            return;
        }
        let last = self.last_index();
        let mut bytes = 0;
        let taken = message.entries.iter().take_while(|entry| {
            // What the log has already is not written again.
            let is_new = entry.index > last;
            bytes += if is_new { entry.data.len() } else { 0 };
            !is_new || self.has_capacity(bytes)
        });
        let taken = taken.count();
        if taken < message.entries.len() {
            sometimes("a follower takes a part of an append: its disk is slow");
            // A planted bug: a full queue passes for a failure of the disk.
            assert!(!mutant("flow-01"), "the log's queue is full");
            message.entries.truncate(taken);
        }
    }
}
