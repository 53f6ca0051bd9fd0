//! Where a leader's log ended at one moment, which tells up to what time a later snapshot lacks no commit.
//!
//! A clock alone cannot tell: a commit gets its version when it is proposed, and becomes readable an fsync later.

use serde::{Deserialize, Serialize};
use vivarium_storage::{Position, Version};

/// The end of a leader's log, including the entries that are not committed yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    pub(crate) index: u64,
    pub(crate) term: u64,
    /// The leader's clock: the lowest version that it gives to a later entry.
    pub(crate) micros: u64,
}

impl LogEnd {
    /// The time up to which `reached` includes every commit, also those that are acknowledged later. `reached` must be
    /// the position of a strong read that began after this end was obtained.
    pub fn complete_through(self, reached: Position) -> Version {
        let has_all = reached.index >= self.index;
        // In another term the answer may be that of a deposed leader, which does not know its successor's proposals.
        if has_all && reached.term == self.term {
            reached.version.max(Version(self.micros.saturating_sub(1)))
        } else {
            reached.version
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_counts_only_at_the_end_of_the_same_leaders_log() {
        let end = LogEnd { index: 5, term: 2, micros: 100 };
        let through =
            |index, term, version| end.complete_through(Position { index, term, version: Version(version) }).0;
        assert_eq!([through(5, 2, 70), through(6, 2, 120)], [99, 120]);
        assert_eq!([through(4, 2, 60), through(6, 3, 70)], [60, 70]);
    }
}
