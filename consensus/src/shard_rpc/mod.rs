//! Shard requests between nodes: reads, chunks of copies, parts of two-phase commits, and reports.
//!
//! Invariant: for the position at which any node's log begins, each shard has a replica that has applied it. A node
//! therefore gives up a shard, installs a snapshot or purges its log only after a [`Survey`]: docs/decisions/0032.

mod client;
mod local;
mod message;
mod parts;
mod pins;
mod read;
mod router;
mod survey;

pub(crate) use client::{Call, ShardClient};
pub(crate) use local::LocalShards;
pub(crate) use message::{ShardRequest, ShardResponse};
pub(crate) use read::{Found, Read, Row, Values};
pub use survey::ShardReport;
pub(crate) use survey::Survey;
