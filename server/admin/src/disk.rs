//! The alarms of a node's disk in the control plane.

use async_graphql::Enum;
use vivarium_consensus::{DiskSpace, DiskState};

/// A problem of a node's disk.
#[derive(Clone, Copy, PartialEq, Eq, Enum)]
pub enum DiskAlarm {
    /// A write of the log does not return.
    LogStalled,
    /// A write of the store does not return.
    StoreStalled,
    /// Free space is below the reserve: writes that add data are rejected.
    Full,
    /// Free space is below a third of the reserve: deletes are rejected too.
    Exhausted,
}

impl DiskAlarm {
    /// The alarms of a disk.
    pub fn of(state: DiskState) -> Vec<DiskAlarm> {
        let all = [
            (DiskAlarm::LogStalled, state.is_log_stalled),
            (DiskAlarm::StoreStalled, state.is_store_stalled),
            (DiskAlarm::Full, state.space == DiskSpace::BelowReserve),
            (DiskAlarm::Exhausted, state.space == DiskSpace::Exhausted),
        ];
        all.into_iter().filter_map(|(alarm, is_raised)| is_raised.then_some(alarm)).collect()
    }
}
