//! Simulation of a user's application, given as GraphQL files: see docs/internals/simulation.md.

pub mod file;
pub mod init;
mod plan;
pub mod record;
pub mod values;

pub use file::Source;
pub use plan::{ApplicationPlan, Migration, PlannedFlow, TIME_S, TIME_S_MAX};
pub use record::{Blame, Finding, Record};
