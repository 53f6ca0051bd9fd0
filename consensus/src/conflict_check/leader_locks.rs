//! How a leader answers requests for row locks, and how its commits meet them.
//!
//! Invariant: a commit's check against the locks, its entry in the window and the release of its own locks are one step.
//! So whoever is granted a row learns of every commit that has written or guarded it.

use super::lock_table::{HolderId, LockClaim, LockMode, LockTable, RowLockCounts, Tenure, spaces_of};
use super::read_set::ReadSet;
use super::window::SharedWindow;
use crate::{Error, LockFailure, Result};
use serde::{Deserialize, Serialize};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::runtime::{Instant, mutant, now, timeout};
use vivarium_storage::{Key, Space, Version};

/// How often holders that nobody waits for are checked for their lease.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);
/// Begins the keys of [`guard_mark`]. No stored metadata has it.
const GUARD_MARK: u8 = 0xFF;

/// What a request does about a row that another holder has locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockPolicy {
    /// It waits.
    Wait,
    /// It fails.
    NoWait,
    /// It goes on to the next row, until it has this many.
    Skip(usize),
}

/// A request about row locks. Each can be repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LockRequest {
    Acquire(Acquisition),
    /// Releases what the requests after the sequence number `kept` have locked.
    Release {
        holder: HolderId,
        sequence: u64,
        kept: u64,
    },
    Renew {
        claim: LockClaim,
        idle: Duration,
    },
    /// Fails unless the holder has its locks, on a node that still leads.
    Confirm(LockClaim),
    End(HolderId),
    /// Fails if something was overwritten after `snapshot`. The answer covers the commits of all terms up to `term`.
    Validate {
        snapshot: u64,
        term: u64,
        read_set: ReadSet,
    },
}

/// A request to lock rows, in their order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Acquisition {
    pub claim: LockClaim,
    /// Ascends with each request of the holder, from 1.
    pub sequence: u64,
    pub rows: Vec<Key>,
    pub mode: LockMode,
    pub policy: LockPolicy,
    /// The version at which the rows were read.
    pub snapshot: u64,
    /// After this long the answer is that it still waits. It keeps its place.
    pub wait: Duration,
}

/// The answer to an [`Acquisition`] that waits no longer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Granted {
    pub tenure: Tenure,
    /// The positions of the rows that it holds.
    pub rows: Vec<usize>,
    /// The last commit that has written one of them, or has held its lock; the snapshot if there was none since.
    pub changed: u64,
}

/// The locks of this node while it leads. The driver and the requests of all nodes share them.
#[derive(Default)]
pub(crate) struct LeaderLocks(Mutex<Option<TermLocks>>);

/// The locks of one term.
pub(crate) struct TermLocks {
    table: LockTable,
    window: SharedWindow,
    expire_at: Instant,
}

enum Step {
    Granted(Granted),
    Waiting(Tenure, oneshot::Receiver<()>),
    Overtaken,
}

impl LeaderLocks {
    /// `None` unless this node leads. The window may be locked while this is held, but not the other way round.
    pub fn term(&self) -> MutexGuard<'_, Option<TermLocks>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// All zero unless this node leads.
    pub fn counts(&self) -> RowLockCounts {
        let counts = |locks: &mut TermLocks| {
            locks.table.expire();
            locks.table.counts()
        };
        self.term().as_mut().map(counts).unwrap_or_default()
    }

    /// Answers a request that does not wait.
    ///
    /// # Errors
    /// `Unavailable` unless this node leads; `Lock`; `Conflict`.
    pub fn answer(&self, request: &LockRequest) -> Result<()> {
        let mut term = self.term();
        let TermLocks { table, window, .. } = term.as_mut().ok_or_else(not_leading)?;
        match request {
            LockRequest::Acquire(_) => unreachable!("it may wait"),
            LockRequest::Release { holder, sequence, kept } => table.release(*holder, *sequence, *kept),
            LockRequest::Renew { claim, idle } => table.renew(*claim, *idle)?,
            LockRequest::Confirm(claim) => table.check(*claim)?,
            LockRequest::End(holder) => table.end(*holder),
            LockRequest::Validate { term, .. } if *term > table.term() => return Err(not_leading()),
            LockRequest::Validate { snapshot, read_set, .. } => {
                if window.lock().find_conflict(Version(*snapshot), read_set).is_some() {
                    return Err(Error::Conflict);
                }
            }
        }
        Ok(())
    }

    /// Locks rows; `None` if it still waits after its time. `applied` is the newest version of this node's store.
    ///
    /// # Errors
    /// `Unavailable` unless this node leads; `Lock`.
    pub async fn acquire(&self, request: &Acquisition, applied: Version) -> Result<Option<Granted>> {
        let until = now() + request.wait;
        let mut claim = request.claim;
        loop {
            let step = self.term().as_mut().ok_or_else(not_leading)?.acquire(claim, request, applied)?;
            let woken = match step {
                Step::Granted(granted) => return Ok(Some(granted)),
                Step::Overtaken => return Ok(None),
                Step::Waiting(tenure, woken) => {
                    // If the holder ends meanwhile, this request must not bring it back.
                    claim.tenure = Some(tenure);
                    woken
                }
            };
            if now() >= until || timeout(until.saturating_duration_since(now()), woken).await.is_err() {
                return Ok(None);
            }
        }
    }
}

impl TermLocks {
    /// The empty table of a node that has begun to lead.
    pub fn new(node: u64, term: u64, window: SharedWindow) -> TermLocks {
        TermLocks { table: LockTable::new(node, term), window, expire_at: now() }
    }

    /// A row that keeps a commit waiting.
    ///
    /// # Errors
    /// `Lost` if the commit relies on locks that its holder no longer has.
    pub fn blocking_row(
        &self,
        claim: Option<LockClaim>,
        written: &[(Space, Key)],
    ) -> std::result::Result<Option<Key>, LockFailure> {
        claim.map_or(Ok(()), |claim| self.table.check(claim))?;
        Ok(self.table.blocking_row(claim.map(|claim| claim.holder), written).cloned())
    }

    /// Releases the locks of a holder whose commit is in the log, and adds their marks to its keys for the window.
    /// The next holders on this node wake when the result is dropped.
    pub fn finish(&mut self, holder: HolderId, written: &mut Vec<(Space, Key)>) -> Vec<oneshot::Sender<()>> {
        written.extend(self.table.guarded_rows(holder).map(|row| (Space::Meta, guard_mark(row))));
        let successors = self.table.take_successors(holder);
        self.table.end(holder);
        successors
    }

    fn acquire(
        &mut self,
        claim: LockClaim,
        request: &Acquisition,
        applied: Version,
    ) -> std::result::Result<Step, LockFailure> {
        let Some(tenure) = self.table.enter(claim, request.sequence, request.mode)? else { return Ok(Step::Overtaken) };
        if now() >= self.expire_at {
            self.expire_at = now() + EXPIRY_INTERVAL;
            self.table.expire();
        }
        let mut rows = Vec::new();
        for (at, row) in request.rows.iter().enumerate() {
            if let LockPolicy::Skip(wanted) = request.policy {
                if rows.len() == wanted {
                    break;
                }
                // Its last holder is still committing.
                let newest = applied.max(Version(request.snapshot));
                if self.last_change([row], newest) > newest {
                    continue;
                }
            }
            if self.table.try_lock(claim.holder, row, request.mode)? {
                rows.push(at);
                continue;
            }
            match request.policy {
                LockPolicy::Wait => {
                    return Ok(Step::Waiting(tenure, self.table.wait(claim.holder, row, request.mode)?));
                }
                LockPolicy::NoWait => return Err(LockFailure::Busy),
                LockPolicy::Skip(_) => {}
            }
        }
        let changed = self.last_change(rows.iter().map(|at| &request.rows[*at]), Version(request.snapshot));
        let changed = if mutant("lock-misses-change") { request.snapshot } else { changed.0 };
        Ok(Step::Granted(Granted { tenure, rows, changed }))
    }

    /// The last commit after `since` that may have written or guarded one of the rows, or else `since`.
    fn last_change<'k>(&self, rows: impl IntoIterator<Item = &'k Key>, mut since: Version) -> Version {
        let mut keys = ReadSet::default();
        for row in rows {
            spaces_of(row).iter().for_each(|space| keys.key(*space, row));
            keys.key(Space::Meta, &guard_mark(row));
        }
        keys.normalize();
        let window = self.window.lock();
        while let Some(conflict) = window.find_conflict(since, &keys) {
            since = conflict.version;
        }
        since
    }
}

/// Stands in the window for a commit that has held the lock of a row. A lock often guards other rows, whose changes its
/// next holder has to see.
fn guard_mark(row: &Key) -> Key {
    [&[GUARD_MARK][..], &row[..]].concat().into()
}

fn not_leading() -> Error {
    Error::Unavailable { retry_after: Duration::from_millis(100) }
}
