//! The row locks of a transaction. They last until it ends, and make the commits of others that write those rows wait.
//!
//! Invariant: a transaction that has been granted a lock commits only if it still has it, also without a write.

use super::{CommitOptions, Transaction};
use crate::conflict_check::{LockMode, LockPolicy, deletion_mark};
use crate::rpc::{LeaderLocation, RowLocks, Wanted};
use crate::{Error, LockFailure, Result};
use std::time::Duration;
use vivarium_storage::runtime::{BoxFuture, Instant};
use vivarium_storage::{Key, Space};

/// A transaction locks rows before it writes them only up to this number. Its commit checks all others.
const WRITE_LOCKS_MAX: usize = 1_000;
/// So many of the rows that a statement writes without a lock are looked up in the node's newest snapshot.
const COMPARED_ROWS_MAX: usize = 16;

/// The locks that a transaction had at some point; by default none.
#[derive(Clone, Copy, Debug, Default)]
pub struct LockMark(u64);

impl Transaction {
    /// Limits each wait for a row lock from now on, also that of its commit.
    pub fn limit_lock_waits(&mut self, timeout: Option<Duration>) {
        self.lock_timeout = timeout;
    }

    /// Locks documents or links in their order, and returns the positions of those that it holds. Its snapshot may then be
    /// [behind](Transaction::is_behind_locks). After an error or a cancellation, call [`Transaction::unlock_rows`] or
    /// drop it.
    ///
    /// # Errors
    /// `Lock`, `DeadlineExceeded`, `Unavailable`, `Stopped`.
    pub fn lock_rows<'f>(
        &'f mut self,
        rows: &'f [Key],
        (mode, policy): (LockMode, LockPolicy),
        deadline: Instant,
    ) -> BoxFuture<'f, Result<Vec<usize>>> {
        Box::pin(self.acquire(rows, (mode, policy), deadline))
    }

    /// Makes the deletion of documents wait for it, but not their updates.
    ///
    /// # Errors
    /// As [`Transaction::lock_rows`].
    pub fn lock_existence<'f>(&'f mut self, documents: &'f [Key], deadline: Instant) -> BoxFuture<'f, Result<()>> {
        Box::pin(async move {
            let marks = Vec::from_iter(documents.iter().map(|document| deletion_mark(document)));
            self.lock_rows(&marks, (LockMode::Shared, LockPolicy::Wait), deadline).await.map(drop)
        })
    }

    /// Waits for its turn to write rows of one collection or relation, if that is likely to save it a conflict.
    ///
    /// # Errors
    /// As [`Transaction::lock_rows`], but not merely because no lock can be had.
    pub fn lock_for_write<'f>(
        &'f mut self,
        space: Space,
        rows: &'f [Key],
        deadline: Instant,
    ) -> BoxFuture<'f, Result<()>> {
        Box::pin(async move {
            let rows = &rows[..rows.len().min(WRITE_LOCKS_MAX.saturating_sub(self.locked_rows()))];
            if rows.is_empty() || !self.is_worth_locking(space, rows) {
                return Ok(());
            }
            match self.acquire(rows, (LockMode::Write, LockPolicy::Wait), deadline).await {
                Err(Error::Lock(LockFailure::TooMany) | Error::Unavailable { .. }) => Ok(()),
                locked => locked.map(drop),
            }
        })
    }

    /// The number of rows that it has locked, or has noted as written.
    pub fn locked_rows(&self) -> usize {
        self.locks.as_ref().map_or(0, |locks| locks.count())
    }

    /// Whether a commit after its snapshot has written a row that it has locked, or has held that lock.
    pub fn is_behind_locks(&self) -> bool {
        self.locks.as_ref().is_some_and(|locks| locks.changed() > self.version)
    }

    /// Waits until a new snapshot of this node is not behind its locks.
    ///
    /// # Errors
    /// `Lock`, `DeadlineExceeded`, `Stopped`.
    pub fn await_locked_rows(&self, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let Some(locks) = &self.locks else { return Ok(()) };
            locks.catch_up(deadline).await
        })
    }

    /// Notes that it is at work, and so keeps the rows that it is about to write.
    ///
    /// # Errors
    /// `Lock` if it is known to have lost its locks.
    pub fn check_locks(&self) -> Result<()> {
        self.locks.as_ref().map_or(Ok(()), |locks| locks.check())
    }

    /// Makes its end validate its reads even if it has no write, in place of a lock that the leader cannot grant.
    pub fn validate_without_writes(&mut self) {
        self.is_always_validated = true;
    }

    /// Ends a transaction without a write, as its commit would.
    ///
    /// # Errors
    /// `Lock` unless it has had its locks until now; `DeadlineExceeded`. After
    /// [`Transaction::validate_without_writes`], those of a commit with a known outcome.
    pub fn confirm_locks(&self, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if self.is_always_validated {
                // An empty commit, which the leaders of all releases validate.
                let empty = Transaction { is_always_validated: true, ..self.duplicate() };
                assert!(empty.is_read_only(), "it has no write");
                return match empty.commit(CommitOptions::default(), deadline).await {
                    Err(Error::UnknownOutcome) => Err(Error::Conflict),
                    committed => committed.map(drop),
                };
            }
            let Some(locks) = &self.locks else { return Ok(()) };
            locks.confirm(deadline).await
        })
    }

    /// The locks so far.
    pub fn lock_mark(&self) -> LockMark {
        LockMark(self.locks.as_ref().map_or(0, |locks| locks.mark()))
    }

    /// Whether it has asked for a lock after `mark`.
    pub fn has_locked_since(&self, mark: LockMark) -> bool {
        self.lock_mark().0 > mark.0
    }

    /// Releases the locks after `kept`.
    pub fn unlock_rows(&self, kept: LockMark) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Some(locks) = &self.locks else { return };
            locks.release(kept.0).await;
        })
    }

    async fn acquire(
        &mut self,
        rows: &[Key],
        (mode, policy): (LockMode, LockPolicy),
        deadline: Instant,
    ) -> Result<Vec<usize>> {
        let wanted = Wanted { mode, policy, snapshot: self.version, timeout: self.lock_timeout, deadline };
        let leader = &self.node.leader;
        self.locks.get_or_insert_with(|| RowLocks::new(leader)).acquire(rows, wanted).await
    }

    /// Always if a lock needs no round trip, and otherwise under contention.
    fn is_worth_locking(&mut self, space: Space, rows: &[Key]) -> bool {
        let leader = &self.node.leader;
        match leader.location() {
            LeaderLocation::Local => true,
            LeaderLocation::Unknown => false,
            // In this order: an earlier writer of this node stays listed until the store has its commit.
            LeaderLocation::Remote(_) => {
                !self.locks.get_or_insert_with(|| RowLocks::new(leader)).write_unlocked(rows)
                    || self.is_outdated(space, &rows[..rows.len().min(COMPARED_ROWS_MAX)])
            }
        }
    }

    /// Whether this node's store shows that one of the rows has changed since the snapshot.
    fn is_outdated(&self, space: Space, rows: &[Key]) -> bool {
        let newest = self.node.store.snapshot();
        newest.version() > self.version
            && newest.holdings().is_complete()
            && newest
                .get_many(space, rows, newest.version())
                .is_ok_and(|cells| cells.iter().flatten().any(|cell| cell.version > self.version))
    }
}
