//! Shard requests between nodes: reads, chunks of copies, parts of two-phase commits, and reports.
//!
//! Invariant: for the position at which any node's log begins, each shard has a replica that has applied it. A node
//! therefore gives up a shard, installs a snapshot or purges its log only after a [`ReplicaPoll`]:
//! docs/decisions/clusters.md#shards.

mod client;
mod hint;
mod local;
mod message;
mod parts;
mod pins;
mod read;
mod replica_poll;
mod router;

pub(crate) use client::{ShardCall, ShardClient};
pub(crate) use hint::ReadHint;
pub(crate) use local::LocalShards;
pub(crate) use message::{ShardRequest, ShardResponse};
pub(crate) use read::{ReadResult, Row, ScanValues, ShardRead};
pub(crate) use replica_poll::ReplicaPoll;
pub use replica_poll::ShardReport;
