//! Requests between nodes, and the client that routes leader-only operations to the leader, local or remote.

mod commit_forwarding;
mod contention;
mod leader_client;
mod local_leader;
mod message;
mod row_locks;
mod shard_client;
mod snapshot_client;

pub(crate) use leader_client::{LeaderClient, LeaderLocation};
pub(crate) use message::{QueuePosition, Request, Response};
pub(crate) use row_locks::{NodeLocks, RowLocks, Wanted};
pub(crate) use shard_client::shard_call;
pub(crate) use snapshot_client::snapshot_client;
