//! Changes of a schema under existing data.

mod apply;
mod auto_increment;
pub mod cluster;
mod consequences;
mod conversions;
mod deltas;
mod expected_catalog;
mod held_writes;
mod holder;
mod legacy;
mod losses;
mod migrations;
mod online;
mod relations;
mod renames;
mod resume;
mod rounding;
mod stages;
pub mod stored;
