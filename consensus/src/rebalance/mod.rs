//! The background work of a cluster with a shard map: planning moves, making them, and purging the log behind them.
//!
//! All state is in the map and in the stores, so each round starts from scratch and survives a crash or a new leader.

mod control;
mod floor;
mod mover;
mod planner;

pub use control::{NodeShards, ShardStatus};
pub(crate) use control::{set_replicas, status};
pub(crate) use floor::advance_floor;
pub(crate) use mover::Mover;
pub(crate) use planner::Planner;

use std::time::Duration;

/// The time limit of one change to the map.
const COMMIT_TIME_MAX: Duration = Duration::from_secs(5);

/// When the next round begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NextRound {
    /// Immediately: more work is pending.
    Now,
    /// After a pause.
    AfterPause,
}
