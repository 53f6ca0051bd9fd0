//! Which nodes have which shards, and what moves next. Pure functions: docs/decisions/clusters.md#shards.

mod cover;
mod layout;
mod map;
mod placement;
mod regions;
mod survival;
#[cfg(test)]
mod tests;

pub use cover::Reader;
pub use map::{Assignment, Placement, Replicas, ShardMap, ZONE_BYTES_MAX};
pub use placement::{NodeView, PlacementStep, next_step};
pub use regions::Regions;
pub use survival::{Region, RegionLoss, RegionSurvey};
