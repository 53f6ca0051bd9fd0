//! Optimistic concurrency control: the leader checks the read set of each commit against a window of recent writes.
//!
//! A transaction commits only if nothing that it read was written after its snapshot, which makes commits serializable.
//! The check is `find_conflict` in `window.rs`; `raft_loop/replica/proposals.rs` calls it before it proposes a commit.
//! Retry queues and row locks only make conflicts rare.

mod evicted;
mod leader_locks;
mod lock_table;
mod read_set;
mod retry_queue;
mod window;
mod write_log;
mod write_set;

pub use leader_locks::LockPolicy;
pub(crate) use leader_locks::{Acquisition, Granted, LeaderLocks, LockRequest, TermLocks};
pub(crate) use lock_table::{HolderId, LockClaim, Tenure};
pub use lock_table::{LOCKED_ROWS_MAX, LockMode, RowLockCounts};
pub use read_set::ReadSet;
pub(crate) use retry_queue::{AccessMode, ContendedRange, Contender, RetryQueues};
pub use window::CONFLICT_WINDOW_BYTES_MAX;
pub(crate) use window::{Conflict, ConflictWindow, SharedWindow, WindowLimit};
pub(crate) use write_set::{UNCOMMITTED, WriteSet, deletion_mark, uncommitted_cell};
