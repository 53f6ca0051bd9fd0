//! Simulation of a user's application, given as GraphQL files: see docs/internals/simulation.md.

mod plan;
pub mod record;

pub use plan::{ApplicationPlan, Migration, PlannedFlow, Source, TIME_S, TIME_S_MAX};
pub use record::{Blame, Finding, Record};
