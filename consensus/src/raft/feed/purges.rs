//! Postpones the purges of a source and of its leader.
//!
//! A fed learner asks for an entry only after its commit, when the others may have applied it. If they purged it at once,
//! as a compaction does, that learner and all behind it would need a snapshot.

use crate::raft::group::Group;
use std::collections::VecDeque;

/// Two seconds: longer than the leader takes to stand in for a source, and shorter than a compaction waits.
const DELAY_TICKS: u64 = 40;

#[derive(Default)]
pub(super) struct PostponedPurges {
    ticks: u64,
    /// The tick up to which purges are postponed, because a feed has relied on this log.
    needed_until: u64,
    /// When each is due, and its last entry.
    queue: VecDeque<(u64, u64)>,
}

impl PostponedPurges {
    /// Notes that a feed relies on this log.
    pub fn prolong(&mut self) {
        self.needed_until = self.ticks + DELAY_TICKS;
    }
}

impl Group {
    /// True if the purge up to `index` must wait until [`Group::tick_purges`] returns it.
    pub fn postpone_purge(&mut self, index: u64) -> bool {
        let purges = &mut self.feeds.purges;
        let must_wait = purges.ticks < purges.needed_until;
        purges.queue.extend(must_wait.then_some((purges.ticks + DELAY_TICKS, index)));
        must_wait
    }

    /// Advances the postponed purges by one tick. Returns the last entry of those that are due.
    pub fn tick_purges(&mut self) -> Option<u64> {
        let purges = &mut self.feeds.purges;
        purges.ticks += 1;
        if !self.feeds.requests.is_empty() || !self.feeds.assignment.sources.is_empty() {
            purges.prolong();
        }
        let due = purges.queue.partition_point(|(due, _)| *due <= purges.ticks);
        purges.queue.drain(..due).map(|(_, index)| index).max()
    }
}
