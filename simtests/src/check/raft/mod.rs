//! Whether nodes keep Raft's promises: what they say and count is compared with what is durable on their disks.
//!
//! The disks are the simulator's, and the log on them is read anew from its format: no word of the product is taken for it.

#[cfg(madsim)]
pub mod monitor;
pub mod raft_history;

pub use crate::simfs::log_image::{Batch, HardState, Log, Record};
#[cfg(madsim)]
pub use monitor::{RaftMonitor, log_of};
pub use raft_history::RaftHistory;
