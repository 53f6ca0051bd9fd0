//! Checks Raft's safety properties by comparing the nodes' votes, acknowledgements and commits with their disks.
//!
//! The logs are parsed from the simulated disks without any code of the product.

#[cfg(madsim)]
pub mod monitor;
pub mod raft_history;

pub use crate::simfs::log_image::{Batch, HardState, Log, Record};
#[cfg(madsim)]
pub use monitor::{RaftMonitor, log_of};
pub use raft_history::RaftHistory;
