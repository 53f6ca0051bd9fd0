//! The background work of a cluster with a shard map: planning moves, making them, and purging the log behind them.
//!
//! The map says for each node which shards it *holds*, which it *copies*, and which are its *target*. The leader's
//! `Planner` and each node's `Mover` change the map in ordinary transactions. A shard moves in these steps:
//!
//! 1. The planner commits new targets, if the current ones no longer suit the members, their zones or the number of
//!    replicas (`shards/placement.rs`).
//! 2. The planner tells a node to copy shards of its target. Only a few nodes copy at the same time.
//! 3. That node's mover fetches the shards in chunks from a node that holds them. Both nodes go on applying the log,
//!    and the copy takes in the writes that arrive meanwhile (`engine/shards/` in the storage crate).
//! 4. The mover reports the complete copy, and the map then lists the node as a holder. This is the *cut-over*.
//! 5. The planner removes the old replica from the map, once all replicas of the target hold the shard and a majority
//!    of them is healthy.
//! 6. The old replica's mover reads the newest map, and asks the remaining replicas. Once a majority of them serves the
//!    shard at that map's log index, the mover releases the shard, and deletes its rows in batches.
//!
//! So a shard gains its new replicas before it loses an old one, and reads and writes go on throughout. No node purges
//! a log entry before a majority of every shard's replicas has applied it (`floor.rs`).
//!
//! The progress of a move is in the map and in the stores, so each round starts from scratch. When a step fails:
//!
//! - A new leader goes on from the map. A node that crashes during a copy loses only the chunk in progress.
//! - If the source of a copy fails, the mover continues from another holder. If every holder has been down or behind
//!   for ten seconds, the planner ends the copy, and begins it again once a holder is healthy.
//! - A node that is short of disk space pauses its copy.
//! - A node that is down keeps its place in the targets, and the moves that need it wait. Only its removal from the
//!   cluster gives its shards to other nodes.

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
