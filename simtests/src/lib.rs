//! Deterministic simulation testing of whole nodes and clusters. See docs/internals/simulation.md.
//!
//! The driver is an ordinary program; everything that runs a node exists only under `--cfg madsim`, one process per
//! seed.

#[cfg(all(madsim, not(target_os = "linux")))]
compile_error!("the simulator needs Linux: on other systems, use its container image");

pub mod answer;
pub mod application;
#[cfg(madsim)]
pub mod audit;
pub mod check;
#[cfg(madsim)]
pub mod client;
pub mod client_network;
pub mod client_policy;
#[cfg(madsim)]
pub mod cluster;
mod defaults;
#[cfg(madsim)]
pub mod destinations;
pub mod driver;
#[cfg(madsim)]
pub mod founding;
pub mod history;
#[cfg(madsim)]
pub mod machine;
#[cfg(madsim)]
pub mod machine_slot;
pub mod minimise;
pub mod mutants;
pub mod nemesis;
#[cfg(madsim)]
pub mod network;
#[cfg(madsim)]
pub mod node;
#[cfg(madsim)]
pub mod operations;
mod overview;
pub mod plan;
#[cfg(madsim)]
pub mod releases;
pub mod report;
pub mod rng;
pub mod simfs;
#[cfg(madsim)]
pub mod single_node;
#[cfg(madsim)]
pub mod slow_disk;
pub mod timeline;
pub mod trace;
pub mod verdict;
#[cfg(madsim)]
pub mod worker;
pub mod workload;
