//! The state of one node's disk, as the node tells it to its peers: docs/internals/wire.md.

use serde::{Deserialize, Serialize};

/// What is wrong with a node's disk. By default nothing is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskState {
    /// A write of the log has made no progress for [`crate::STALL_TIME`].
    pub is_log_stalled: bool,
    /// The same for the store.
    pub is_store_stalled: bool,
    /// The free space.
    pub space: DiskSpace,
}

/// The free space of a disk, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DiskSpace {
    /// All writes are taken.
    #[default]
    Enough,
    /// Only writes that remove data, and writes of metadata that does not count as data, are taken.
    BelowReserve,
    /// Deletes need room for history too, and have used up their part of the reserve. Only metadata is written.
    Exhausted,
}

impl DiskState {
    /// True if the log or the store is stalled.
    pub fn is_stalled(self) -> bool {
        self.is_log_stalled || self.is_store_stalled
    }

    /// What is stalled, for messages: "log", "store" or "log and store".
    pub fn stalled(self) -> Option<&'static str> {
        match (self.is_log_stalled, self.is_store_stalled) {
            (true, true) => Some("log and store"),
            (true, false) => Some("log"),
            (false, true) => Some("store"),
            (false, false) => None,
        }
    }
}
