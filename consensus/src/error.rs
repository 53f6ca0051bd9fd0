//! The errors of this crate: one variant per way in which a caller reacts.

use crate::disk_health::DiskSpace;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::{Space, Version};

/// The result of every fallible call of this crate.
pub type Result<T> = std::result::Result<T, Error>;

/// An error between a transaction and the log.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Something that the transaction read was written by a later commit: retry at a new snapshot.
    #[error("conflicts with a later commit")]
    Conflict,
    /// No leader can be reached now, or this node cannot follow it for a while.
    #[error("no leader can be reached")]
    Unavailable {
        /// When a retry may succeed.
        retry_after: Duration,
    },
    /// No replica of these shards responds, or their replicas have lagged for so long that the log is full. Nothing was
    /// written.
    #[error("too few replicas of {0} can be reached")]
    ShardsUnavailable(ShardSet),
    /// The disk of a node is below its reserve. Nothing was written.
    #[error("the disk of node {node} is full")]
    DiskFull {
        /// The node with the least space.
        node: u64,
        /// How little that is.
        space: DiskSpace,
    },
    /// The data is encrypted under a master key that this node lacks. Nothing was written.
    #[error("this node is missing the master key {0}")]
    KeyMissing(Fingerprint),
    /// The node reopened to install a snapshot, or the replicas no longer have its snapshot's key-value pairs. Nothing was written: retry the transaction.
    #[error("the node was reopened meanwhile")]
    Reopened,
    /// The commit was submitted and no result arrived: it may or may not have been committed.
    #[error("the outcome of the commit is unknown")]
    UnknownOutcome,
    /// The deadline passed before the commit was submitted: nothing was written.
    #[error("the deadline passed")]
    DeadlineExceeded,
    /// The transaction's writes exceed the size limit of a log entry.
    #[error("transaction of {bytes} bytes is larger than {limit}")]
    TooLarge {
        /// Bytes of its writes.
        bytes: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// The transaction exceeded its [`crate::ReadLimit`].
    #[error("the transaction reads more than {limit} rows")]
    ReadsTooMuch {
        /// The limit in rows.
        limit: u64,
    },
    /// The node is short of memory, and the backstop of the meter has ended the request of the transaction.
    #[error("the operation holds too much memory")]
    HoldsTooMuch,
    /// The version cannot be read: its history is gone, or it is in the future.
    #[error("version {version} cannot be read: the oldest that is kept is {oldest}")]
    VersionGone {
        /// The requested version.
        version: Version,
        /// The oldest version that can be read.
        oldest: Version,
    },
    /// A read below the watermark reached a collection or index whose history is not kept that long.
    #[error("version {version} of this collection cannot be read: the oldest that is kept is {oldest}")]
    NotRetained {
        /// The requested version.
        version: Version,
        /// The oldest version of the collection or index that can be read.
        oldest: Version,
        /// Whether `id` names a collection or an index.
        space: Space,
        /// Its id within its database.
        id: u32,
    },
    /// The version belongs to a history that a forced recovery or a restore discarded.
    #[error("version {version} was lost in a forced recovery or a restore, which kept the commits up to {kept}")]
    VersionLost {
        /// The requested version.
        version: Version,
        /// The last commit that survived.
        kept: Version,
    },
    /// The cluster refused the request; nothing was changed.
    #[error("{0}")]
    Refused(String),
    /// The node is closing or has stopped after a storage failure.
    #[error("the node has stopped: {0}")]
    Stopped(String),
    /// The address for peers cannot be bound.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// `host:port` as it was given.
        address: String,
        /// The operating system's error.
        reason: String,
    },
    /// A node is unreachable or refuses the connection: the request was definitely not delivered.
    #[error("the node at {address} cannot be reached: {reason}")]
    Peer {
        /// `host:port` as it was given.
        address: String,
        /// What went wrong, and what to do about it.
        reason: String,
    },
    /// A row lock was not granted, or was lost. Nothing was written.
    #[error(transparent)]
    Lock(#[from] LockFailure),
    /// A storage error.
    #[error(transparent)]
    Storage(#[from] vivarium_storage::Error),
}

/// Why a transaction does not have a row lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum LockFailure {
    /// It would wait for a transaction that waits for it.
    #[error("transactions wait for each other's row locks")]
    Deadlock,
    /// The leader has changed, or has given a row to another transaction because this one was idle or cut off.
    #[error("the transaction has lost a row lock")]
    Lost,
    /// Another transaction has the row, and this one would not wait.
    #[error("another transaction has locked the row")]
    Busy,
    /// It has waited for as long as it may.
    #[error("the wait for a row lock has timed out")]
    TimedOut,
    /// It has [`crate::LOCKED_ROWS_MAX`] rows, or the leader has no room for more.
    #[error("too many rows are locked")]
    TooMany,
}
