//! Simulation of a user's application, given as GraphQL files: see docs/internals/simulation.md.

pub mod built_in;
#[cfg(madsim)]
mod check;
pub mod file;
pub mod init;
mod module;
mod plan;
mod planner;
pub mod record;
#[cfg(madsim)]
mod run;
pub mod values;

pub use file::Source;
pub use plan::{AWAITED_TTL_S_MAX, ApplicationPlan, Migration, PlannedFlow, TIME_S, TIME_S_MAX};
pub use planner::{Application, Loaded};
pub use record::{Blame, Finding, Record};
#[cfg(madsim)]
pub use run::Run;
