//! In which order, agreed by whom: transactions over a replicated log.
//!
//! A commit is one entry of the log. It is answered when a majority has it on disk and this node has applied it.

mod applier;
mod checkpoint;
mod cluster;
mod command;
mod driver;
mod error;
mod event;
mod footprint;
mod healing;
mod node;
mod outcome;
mod overlay;
mod progress;
mod raft;
mod reading;
mod recovery;
mod tombstone;
mod transaction;
mod transport;
mod turns;
mod window;

pub use cluster::{
    CHECKPOINT_BYTES_PER_SECOND_MIN, ClusterOptions, Connection, Member, MemberState, NODES_MAX, RecoveryReport,
    Restored, Token, initialise, join, recover, restore, token,
};
pub use driver::QueueDepths;
pub use error::{Error, Result};
pub use event::RaftEvent;
#[cfg(madsim)]
pub use event::set_listener;
pub use node::{Node, NodeOptions, Role, Status};
pub use raft::Follower;
pub use reading::ReadLimit;
pub use recovery::inspect;
pub use tombstone::{Unlinked, tombstones};
pub use transaction::{
    CommitOptions, Consistency, IDEMPOTENCY_MINUTES, IdempotencyKey, Outcome, TRANSACTION_BYTES_MAX, Transaction,
};
pub use transport::PeerTls;
pub use turns::Turn;
