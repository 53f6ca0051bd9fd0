//! Several nodes in one process, over real sockets and real folders.

mod clock;
mod damage;
mod disk_space;
mod feeds;
#[allow(dead_code, reason = "shared with the unit tests")]
mod fixture;
mod forwarding;
mod lost_majority;
mod membership;
mod range_cursor;
mod shard_reads;
mod shards;
mod state_transfer;
