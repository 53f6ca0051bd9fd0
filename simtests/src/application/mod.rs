//! Simulation of a user's application, given as GraphQL files: see docs/internals/simulation.md.

pub mod built_in;
#[cfg(madsim)]
mod check;
mod destination_fault;
pub mod event;
pub mod file;
pub mod generated;
pub mod init;
mod module;
mod plan;
mod planner;
pub mod record;
#[cfg(madsim)]
mod run;
pub mod selection;
mod timing_faults;
pub mod values;
mod waits;

pub use destination_fault::{DestinationFault, DestinationFaultKind};
pub use file::Source;
pub use plan::{
    AWAITED_TTL_S_MAX, ApplicationPlan, EarlyRun, Migration, PlannedFlow, TIME_S, TIME_S_MAX, Wait, WebhookFault,
    WebhookFaultKind,
};
pub use planner::{Application, Loaded};
pub use record::{Blame, Finding, Record};
#[cfg(madsim)]
pub use run::Run;
