//! Checkpoints between nodes: who is too far behind for the log pulls the whole store from a peer, chunk by chunk.
//!
//! What came is offered to Raft with the place in the log that it really has; see docs/decisions/0007.

mod chunk_pipeline;
mod rate_limiter;
mod snapshot_fetcher;
mod snapshot_sender;
#[cfg(test)]
mod tests;
mod wire;

pub(crate) use rate_limiter::RateLimiter;
pub(crate) use snapshot_fetcher::{FetchedSnapshot, SnapshotClient, SnapshotFetcher};
pub(crate) use snapshot_sender::SnapshotSender;

/// Chunks of one checkpoint that are asked for at once: 2 MiB fill a link of 160 Mbit/s over 100 ms. As many are kept by
/// the sender, should they be asked for again; a chunk with the largest document has 16 MiB.
pub(crate) const CHUNKS_IN_FLIGHT_MAX: usize = 8;
