//! Shards: which shard a key belongs to, and a store that has only some of them. docs/internals/format.md, "Shards".
//!
//! Invariant: for each shard that a store holds, it has the same rows as a store with all shards at the same position.

mod copy;
mod gather;
mod holdings;
mod home;
mod pair_history;
mod reader;
mod release;
mod rewrite;
mod row;
mod set;
mod skipped;
mod stretch;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

pub use copy::{ChunkOutcome, ChunkRequest, ShardChunk};
pub use gather::{ExportCursor, ExportPage, GatheringExport, PinnedShards};
pub use holdings::Holdings;
pub(super) use home::NO_DATABASE;
pub use reader::{ScanPage, ShardReader, ShardRefusal};
pub use set::{Shard, ShardSet};

pub(super) use holdings::KEY_HOLDINGS;
pub(super) use pair_history::{PairHistory, ReplacedPair};
pub(super) use rewrite::Rewrite;
pub(super) use row::restrict_row;
pub(super) use skipped::SkippedWrites;
