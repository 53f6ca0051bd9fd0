//! Which nodes have which shards, and what moves next. Pure functions: docs/decisions/0032.

mod cover;
mod layout;
mod map;
mod placement;
#[cfg(test)]
mod tests;

pub use map::{Assignment, Placement, Replicas, ShardMap, ZONE_BYTES_MAX};
pub use placement::{NodeView, PlacementStep, next_step};
