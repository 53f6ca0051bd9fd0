//! A leader's batch: the entries that it proposes between two `Ready`s, and then sends to each follower together.
//!
//! Invariant: a proposal is in the leader's log at once, and only its sending waits. To Raft that is a delayed message.

use super::group::{EntryId, Group, GroupFailed};
use super::role::Role;
use raft::eraftpb::Entry;
use vivarium_storage::runtime::sometimes;

/// The bounded buckets of [`BatchSizes`]. The last ends at 1,024, the messages that the driver takes at once.
const BUCKETS: usize = 11;

/// A histogram of the entries in the batches of a leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchSizes {
    /// The entries of all batches.
    pub entries: u64,
    counts: [u64; BUCKETS + 1],
}

impl BatchSizes {
    /// The upper bound of each bucket, and the batches that are in no lower one.
    pub fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = (0..BUCKETS).map(|bucket| f64::from(1_u32 << bucket));
        bounds.chain([f64::INFINITY]).zip(self.counts).collect()
    }

    fn record(&mut self, entries: u64) {
        self.counts[BUCKETS.min(entries.next_power_of_two().ilog2() as usize)] += 1;
        self.entries += entries;
    }
}

/// The size of the open batch, and those of the earlier ones.
#[derive(Default)]
pub(super) struct Batches {
    open_entries: u64,
    sizes: BatchSizes,
}

impl Group {
    /// Proposes an entry that [`Group::admits`] has just accepted. `None` when this node does not lead.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn propose_admitted(&mut self, payload: Vec<u8>) -> Result<Option<EntryId>, GroupFailed> {
        self.catch_panic(|group| {
            // The conditions of `RawNode::propose`, which would also build an append for each follower.
            let may_append = group.role() == Role::Leader && group.is_member() && !group.is_transferring();
            if !may_append || !group.raw.raft.append_entry(&mut [Entry { data: payload.into(), ..Entry::default() }]) {
                return None;
            }
            group.batches.open_entries += 1;
            Some(EntryId { index: group.last_index(), term: group.term() })
        })
    }

    /// The sizes of this node's batches since the group was opened.
    pub fn batch_sizes(&self) -> BatchSizes {
        self.batches.sizes
    }

    /// Ends the open batch, and adds its appends to the output of raft-rs.
    pub(super) fn send_batch(&mut self) {
        let entries = std::mem::take(&mut self.batches.open_entries);
        // The appends of a leader that was deposed meanwhile would carry its successor's term.
        if entries == 0 || self.role() != Role::Leader {
            return;
        }
        if entries > 1 {
            sometimes("a leader's batch has several entries");
        }
        self.batches.sizes.record(entries);
        let members = self.raw.raft.prs().iter().map(|(node, _)| *node);
        for follower in Vec::from_iter(members.filter(|node| *node != self.node())) {
            self.send_unsent(follower);
        }
    }

    /// Sends as many appends as a follower needs and its flow control allows.
    fn send_unsent(&mut self, follower: u64) {
        while let Some(first) = self.first_unsent(follower) {
            self.raw.raft.send_append(follower);
            if self.first_unsent(follower) == Some(first) {
                return;
            }
        }
    }

    fn first_unsent(&self, follower: u64) -> Option<u64> {
        Some(self.raw.raft.prs().get(follower)?.next_idx).filter(|next| *next <= self.last_index())
    }
}
