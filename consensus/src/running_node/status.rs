//! The status that a node reports to operators.

use crate::disk_health::DiskState;
use crate::raft::Role;
use serde::Serialize;
use vivarium_storage::Version;

/// The status of a node.
#[derive(Clone, Debug, Serialize)]
pub struct NodeStatus {
    /// The cluster's id.
    pub cluster: String,
    /// The node's Raft id within the cluster.
    pub node: u64,
    /// Its role.
    pub role: Role,
    /// The Raft term.
    pub term: u64,
    /// The leader it knows of.
    pub leader: Option<u64>,
    /// The ids of all voters.
    pub voters: Vec<u64>,
    /// The ids of all learners.
    pub learners: Vec<u64>,
    /// The last entry in the log.
    pub last_index: u64,
    /// The last entry that a majority has.
    pub committed_index: u64,
    /// The last entry that is applied.
    pub applied_index: u64,
    /// The newest commit that can be read here.
    pub version: Version,
    /// Bytes of log on disk.
    pub log_bytes: u64,
    /// Fsyncs of the log since the node opened.
    pub log_fsyncs: u64,
    /// Bytes of store on disk.
    pub store_bytes: u64,
    /// What is wrong with its disk.
    pub disk: DiskState,
    /// Why the node stopped, if it did.
    pub stopped: Option<String>,
}
