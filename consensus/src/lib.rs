//! Serializable transactions over a Raft log.
//!
//! A commit is one log entry. It is acknowledged once a majority has it on disk and this node has applied it. Each
//! folder uses only those after it: `node`, `rebalance`, `membership`, `transaction`, `running_node`, `rpc`,
//! `recovery`, `raft_loop`, `shard_rpc`, `state_transfer`, `state_machine`, `watch`, `conflict_check`, `shards`, `raft`,
//! `transport`, `disk_health`, `keyring`.

// The cluster of the integration tests names this crate.
#[cfg(test)]
#[cfg(not(madsim))]
extern crate self as vivarium_consensus;

mod address_book;
mod clocks;
mod conflict_check;
mod disk_health;
mod encoding;
mod error;
mod events;
mod keyring;
mod log_holds;
mod membership;
mod node;
mod options;
mod progress;
mod raft;
mod raft_loop;
mod rebalance;
mod recovery;
mod rpc;
mod running_node;
mod shard_rpc;
pub mod shards;
mod state_machine;
mod state_transfer;
mod store_repair;
mod transaction;
mod transport;
mod watch;

pub use clocks::{ClockAgreement, ClockStatus};
pub use conflict_check::{CONFLICT_WINDOW_BYTES_MAX, LOCKED_ROWS_MAX, LockMode, LockPolicy, ReadSet, RowLockCounts};
pub use disk_health::{DiskSpace, DiskState, STALL_TIME};
pub use error::{Error, LockFailure, Result};
pub use events::RaftEvent;
#[cfg(madsim)]
pub use events::set_listener;
pub use keyring::{KEYRING_PREFIX, Keyring, NeededMasters, StoredKeyring};
pub use log_holds::LogHolder;
pub use membership::{
    Connection, LoggedCommit, Member, MemberState, NODES_MAX, REMOVED, RecoveryReport, Restored, Token, found_or_join,
    initialise, is_replicated, join, recover, restore, restore_and_replay, token,
};
pub use membership::{LostMajority, SurvivorReport, confirm_membership, recover_with};
pub use node::{
    ClusterExport, LogGap, LogPage, MemberKeys, Moves, Node, NodeCompaction, NodeMemory, Remnant, RoundTrips,
};
pub use options::{
    CHECKPOINT_BYTES_PER_SECOND_MIN, ClusterOptions, NodeOptions, TRANSACTION_BYTES_MAX, TwoPhaseOptions, VOTERS_MAX,
};
pub use raft::{BatchSizes, FeedStatus, Follower, Role};
#[cfg(madsim)]
pub use raft_loop::KEEPS_ALL_VERSIONS;
pub use raft_loop::{HISTORY, LogEnd, QueueDepths};
pub use rebalance::{NodeShards, ShardStatus};
pub use recovery::inspect;
pub use running_node::{NodeStatus, Shortfall};
pub use shard_rpc::ShardReport;
pub use state_machine::{CommitOutcome, FeatureLevel, IDEMPOTENCY_MINUTES, IdempotencyKey};
pub use transaction::{
    ClusterSnapshot, CommitOptions, Consistency, Lineage, LockMark, RangeCursor, ReadLimit, RetryTicket, Savepoint,
    Subtransaction, TombstoneId, Transaction, UNMARKED_ROWS_MAX, tombstone_marker, tombstones,
};
#[cfg(not(madsim))]
pub use transport::crypto_provider;
pub use transport::{LinkDelay, PeerTls};
pub use vivarium_storage::engine::{Change, ChangeKind, ChangePage, CommitChanges, Retention};
pub use watch::WatchProbe;
