//! State transfer: a node that lags behind the start of the log pulls a snapshot of a peer's store, chunk by chunk.
//!
//! The snapshot is offered to Raft at the log position that it actually has; see docs/decisions/clusters.md#membership.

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

/// Chunk requests in flight per transfer: 2 MiB fill a 160 Mbit/s link with a 100 ms round trip. The sender retains as
/// many for retries; the largest chunk has 16 MiB.
pub(crate) const CHUNKS_IN_FLIGHT_MAX: usize = 8;
