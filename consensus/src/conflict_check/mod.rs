//! Optimistic concurrency control: the leader checks the read set of each commit against a window of recent writes.
//!
//! A transaction commits only if nothing that it read was written after its snapshot, which makes commits serializable.
//!
//! 1. A transaction reads at one snapshot, and buffers its writes (`write_set.rs`). It records the keys and key ranges
//!    that it reads (`read_set.rs`), so a later insert into a scanned range is a conflict too.
//! 2. It sends the snapshot's version, the read set and the writes to the leader. If another transaction has locked a
//!    written row, the commit first waits for that row (`leader_locks.rs`).
//! 3. `find_conflict` in `window.rs` looks for a write after the snapshot into anything that was read.
//! 4. If there is none, the leader gives the commit the next version, appends it to the log, and adds its keys to the
//!    window.
//!
//! The leader takes steps 3 and 4 for one commit at a time, in `raft_loop/replica/proposals.rs`. The window therefore
//! has every earlier commit of the term that it has not aged out, whether that commit is applied yet or not.
//!
//! The check may report a conflict that is none, but never misses one:
//!
//! - A read set that outgrows its bounds is widened to ranges that cover it.
//! - Writes for which the window has no memory are summarised as ranges (`evicted.rs`).
//! - The window knows nothing up to its *floor*, and refuses every older snapshot. The floor rises as writes age out.
//!   The window exists only in memory, so a new leader begins with its floor at the newest version in its log.
//!
//! A commit that conflicts has written nothing, and its operation may run again at a newer snapshot. If the contended
//! range is known, the operation first waits in that range's queue (`retry_queue.rs`), so that rivals retry one at a
//! time. Retry queues and row locks only make conflicts rare: every commit is checked as if there were none.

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
pub(crate) use read_set::{SPACES, space_index};
pub(crate) use retry_queue::{AccessMode, ContendedRange, Contender, RetryQueues};
pub use window::CONFLICT_WINDOW_BYTES_MAX;
pub(crate) use window::{Conflict, ConflictWindow, FieldUpdate, SharedWindow, WindowLimit};
pub(crate) use write_set::{UNCOMMITTED, WriteSet, deletion_mark, uncommitted_cell};
