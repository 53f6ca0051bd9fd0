//! Which nodes have which shards, and what moves next. Pure functions: docs/decisions/0032.
//!
//! No node writes a shard map yet, so every node holds every shard.

mod cover;
mod layout;
mod map;
mod placement;
#[cfg(test)]
mod tests;

pub use map::{Assignment, Replicas, ShardMap};
pub use placement::{NodeView, Step, next_step};
