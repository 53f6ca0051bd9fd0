//! The row locks of an interactive transaction.
//!
//! Invariant: a caller locks only records that its rules let it update, or is about to delete, and keys that it has
//! written.

use super::Interactive;
use crate::TransactionError;
use crate::catalog::AccessOperation;
use crate::view::document_keys;
use std::time::Duration;
use vivarium_consensus::{Error, LockFailure, LockMark, LockMode, LockPolicy};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{CollectionId, DocumentId, Key, Space};

/// A block locks new keys only while it has fewer locks. So a bulk insert stays cheap, and leaves locks for updates.
const KEY_LOCKS_MAX: usize = 100;

impl Interactive {
    /// Locks visible records in their order, and returns the positions of those that it holds. It leaves out those that
    /// the caller may not update. It may then be [behind](Interactive::is_behind_locks). After an error, call
    /// [`Interactive::unlock_rows`] or drop it.
    ///
    /// # Errors
    /// `FORBIDDEN` if the caller may update no record of the collection; those of
    /// [`vivarium_consensus::Transaction::lock_rows`].
    pub fn lock_rows<'f>(
        &'f mut self,
        collection: CollectionId,
        ids: &'f [DocumentId],
        how: (LockMode, LockPolicy),
    ) -> BoxFuture<'f, Result<Vec<usize>, TransactionError>> {
        Box::pin(async move {
            self.offering(collection, "lock", |collection| collection.operations.update)?;
            // It must not depend on the records that it skips.
            let skipping = if matches!(how.1, LockPolicy::Skip(_)) { self.mark_reads() } else { None };
            let permitted = self.view().permitted(collection, AccessOperation::Update, ids.to_vec()).await?;
            skipping.into_iter().for_each(|mark| self.forget_reads(mark));
            let may_lock =
                |at: &usize| permitted.binary_search(&ids[*at]).is_ok() || mutant("lock-ignores-update-rule");
            let candidates = Vec::from_iter((0..ids.len()).filter(may_lock));
            let asked = Vec::from_iter(candidates.iter().map(|at| ids[*at]));
            let keys = document_keys(self.database.id(), collection, &asked);
            let held = self.take_locks(&keys, how).await?;
            if skipping.is_some() {
                let locked = Vec::from_iter(held.iter().map(|at| asked[*at]));
                self.view().records_for(AccessOperation::Update, collection, &locked).await?;
                self.note_skipped(collection, &skipped(&asked, &held, how.1));
            }
            Ok(held.into_iter().map(|at| candidates[at]).collect())
        })
    }

    /// Waits for its turn to update or delete visible records, if it is a block whose statement can be repeated. Otherwise as
    /// [`Interactive::lock_rows`].
    ///
    /// # Errors
    /// Those of [`vivarium_consensus::Transaction::lock_for_write`].
    pub fn lock_for_write(
        &mut self,
        (collection, operation): (CollectionId, AccessOperation),
        mut ids: Vec<DocumentId>,
    ) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            if !self.takes_turns(collection, operation) {
                return Ok(());
            }
            if self.caller.policy().is_some() {
                ids = Box::pin(self.view().permitted(collection, operation, ids)).await?;
            }
            // So that two such statements cannot deadlock.
            ids.sort_unstable();
            let keys = document_keys(self.database.id(), collection, &ids);
            Ok(self.transaction.lock_for_write(Space::Document, &keys, self.deadline).await?)
        })
    }

    /// Whether [`Interactive::lock_new_keys`] has work.
    pub fn has_new_keys(&self) -> bool {
        !self.new_keys.is_empty()
    }

    /// As [`Interactive::lock_for_write`], for the unique keys and chosen ids of the records that it has created last.
    /// If it is then behind its locks, the caller has to undo those writes.
    ///
    /// # Errors
    /// As [`Interactive::lock_for_write`].
    pub fn lock_new_keys(&mut self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let mut all = std::mem::take(&mut self.new_keys);
            for space in [Space::Document, Space::Index] {
                let mut keys = Vec::from_iter(all.extract_if(.., |(of, _)| *of == space).map(|(_, key)| key));
                // So that two such statements cannot deadlock.
                keys.sort_unstable();
                self.transaction.lock_for_write(space, &keys, self.deadline).await?;
            }
            Ok(())
        })
    }

    /// Notes that it ends with the running statement, so its client does nothing under that statement's locks.
    pub fn end_with_statement(&mut self) {
        self.ends_with_statement = true;
    }

    /// Limits each wait for a row lock, also that of the commit.
    pub fn limit_lock_waits(&mut self, timeout: Option<Duration>) {
        self.transaction.limit_lock_waits(timeout);
    }

    /// Whether it has locked a record that it may not see as it is now. Nothing that it has read since it asked for
    /// that lock may have an effect: call [`Interactive::refresh`], and read again.
    pub fn is_behind_locks(&self) -> bool {
        self.transaction.is_behind_locks()
    }

    /// Checks its locks without a round trip.
    ///
    /// # Errors
    /// `Lock` if it is known to have lost them.
    pub fn check_locks(&self) -> Result<(), TransactionError> {
        Ok(self.transaction.check_locks()?)
    }

    /// The locks so far.
    pub fn lock_mark(&self) -> LockMark {
        self.transaction.lock_mark()
    }

    /// Whether it has asked for a lock after `mark`.
    pub fn has_locked_since(&self, mark: LockMark) -> bool {
        self.transaction.has_locked_since(mark)
    }

    /// Releases the locks after `kept`.
    pub fn unlock_rows(&self, kept: LockMark) -> BoxFuture<'_, ()> {
        self.transaction.unlock_rows(kept)
    }

    /// Whether it is a block whose statement can be repeated, and the caller's API offers the operation.
    pub(super) fn takes_turns(&self, collection: CollectionId, operation: AccessOperation) -> bool {
        let operations = self.catalog().collection(collection).map(|collection| collection.operations);
        operations.is_some_and(|it| if operation == AccessOperation::Delete { it.delete } else { it.update })
            && self.can_repeat_statement()
    }

    /// How many keys of new records it would lock.
    pub(super) fn lockable_keys(&self) -> usize {
        if self.can_repeat_statement() { KEY_LOCKS_MAX.saturating_sub(self.transaction.locked_rows()) } else { 0 }
    }

    /// Takes the locks of a locking clause, and returns the positions of the rows that the statement gets.
    pub(super) async fn take_locks(&mut self, rows: &[Key], how: (LockMode, LockPolicy)) -> Result<Vec<usize>, Error> {
        self.transaction.lock_rows(rows, how, self.deadline).await.or_else(|error| {
            self.go_on_unlocked(error, how.1)?;
            let wanted = if let LockPolicy::Skip(wanted) = how.1 { wanted } else { rows.len() };
            Ok((0..rows.len()).take(wanted).collect())
        })
    }

    /// Returns the error of a lock that cannot be had, unless validation gives a result that the lock could have given.
    pub(super) fn go_on_unlocked(&mut self, error: Error, policy: LockPolicy) -> Result<(), Error> {
        let waits = policy == LockPolicy::Wait;
        match error {
            Error::Lock(LockFailure::TooMany) if waits && self.ends_with_statement => {}
            Error::Lock(LockFailure::TooMany) if waits => {
                self.transaction.validate_without_writes();
            }
            error => return Err(error),
        }
        Ok(())
    }

    fn can_repeat_statement(&self) -> bool {
        self.references.is_in_block && !self.marked_reads.is_empty()
    }
}

/// The records that a request has found locked by others. It stops at the last one that it wants.
fn skipped(asked: &[DocumentId], held: &[usize], policy: LockPolicy) -> Vec<DocumentId> {
    let has_enough = policy == LockPolicy::Skip(held.len());
    let tried = if has_enough { held.last().map_or(0, |last| last + 1) } else { asked.len() };
    (0..tried).filter(|at| held.binary_search(at).is_err()).map(|at| asked[at]).collect()
}
