//! The row locks of a statement, and the reads that it does not depend on.
//!
//! Invariant: a statement that has locked a row which it may not see as it is now fails here, and its session repeats it.

use super::{TableSource, document_id};
use crate::session::sqlstate::{of_abort, row_is_locked};
use crate::tables::Table;
use std::collections::BTreeMap;
use vivarium_consensus::{Error as NodeError, LockFailure};
use vivarium_schema::TransactionError;
use vivarium_schema::catalog::AccessOperation;
use vivarium_schema::interactive::{Interactive, LockMark, LockMode, LockPolicy, Mode};
use vivarium_sql_engine::{LockStrength, LockWait, Result, Row, RowLock};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// The rows that a lone query locks at a time, if it cannot lock them all.
const PROBED_AT_ONCE: usize = 10_000;

/// For some collections, the fields of their keys that a read uses.
pub(crate) type UsedKeys = BTreeMap<CollectionId, Vec<FieldId>>;

impl TableSource {
    /// See [`vivarium_sql_engine::DataSource::lock_rows`].
    pub(super) fn lock(&self, table: &Table, ids: &[Row], lock: RowLock, wanted: usize) -> Result<Vec<usize>> {
        if self.with(|open| Ok(open.mode()))? == Mode::ReadWrite {
            return self.lock_together(table, ids, lock, wanted);
        }
        // A lone query with too many rows. Its locks would end at once, so it need not have them at the same time.
        let mut free = Vec::new();
        for (piece, ids) in ids.chunks(PROBED_AT_ONCE).enumerate() {
            if free.len() == wanted {
                break;
            }
            let held = self.lock_together(table, ids, lock, wanted - free.len())?;
            self.unlock_rows(LockMark::default());
            free.extend(held.into_iter().map(|at| piece * PROBED_AT_ONCE + at));
        }
        Ok(free)
    }

    /// Lets a block wait for its turn to update or delete rows, before it computes their new values.
    pub fn lock_for_write(&self, table: &Table, operation: AccessOperation, ids: Vec<DocumentId>) -> Result<()> {
        if ids.is_empty() || !self.with(|open| Ok(open.references().is_in_block))? {
            return Ok(());
        }
        self.wait_for_locks(table, async |open| open.lock_for_write((table.collection, operation), ids).await)
    }

    /// Lets a block wait for those that have inserted a key of the rows that it has just inserted.
    pub fn lock_new_keys(&self, table: &Table) -> Result<()> {
        if !self.with(|open| Ok(open.has_new_keys()))? {
            return Ok(());
        }
        self.wait_for_locks(table, async |open| open.lock_new_keys().await)
    }

    /// Releases the row locks after `kept`, and returns when others can have them.
    pub fn unlock_rows(&self, kept: LockMark) {
        // A transaction that has ended has no locks.
        let _has_ended = self.with(|open| {
            if open.has_locked_since(kept) {
                self.context.port.handle.block_on(open.unlock_rows(kept));
            }
            Ok(())
        });
    }

    /// Makes a read that uses nothing but these keys of the records that it fetches from their collections.
    pub fn reading_keys<T>(&self, used: &UsedKeys, read: impl FnOnce() -> Result<T>) -> Result<T> {
        if used.is_empty() {
            return read();
        }
        let Some(mark) = self.with(|open| Ok(open.mark_reads()))? else { return read() };
        let result = read().inspect_err(|_| self.change(|open| open.keep_reads(mark)))?;
        self.wait(async |open| open.narrow_reads(mark, used).await).map(|()| result)
    }

    /// Reads candidates for `SKIP LOCKED`. The transaction depends only on those that it then locks. A block that has
    /// asked for `SERIALIZABLE` also depends on the absence of others.
    pub(super) fn reading_candidates<T>(&self, read: impl FnOnce() -> T) -> Result<T> {
        let is_serializable =
            self.context.settings().asks_for_serializable() && !mutant("skip-locked-forgets-its-scan");
        if is_serializable && self.with(|open| Ok(open.references().is_in_block))? {
            self.change(Interactive::begin_candidates);
            let result = read();
            self.change(Interactive::end_candidates);
            return Ok(result);
        }

        let mark = self.with(|open| Ok(open.mark_reads()))?;
        let result = read();
        mark.into_iter().for_each(|mark| self.change(|open| open.pass_over_reads(mark)));
        Ok(result)
    }

    /// The keys through which a filter on these columns finds rows, if it can read nothing else of their records.
    pub(super) fn keys_of(&self, table: &Table, columns: &[usize]) -> Result<UsedKeys> {
        let mut used = UsedKeys::new();
        let steps = columns.iter().flat_map(|at| &table.columns[*at].steps);
        for step in steps.filter(|step| step.collection != table.collection) {
            used.entry(step.collection).or_default().push(step.field);
        }
        if !used.is_empty() && !self.with(|open| Ok(open.scans_plainly(table.collection)))? {
            used.clear();
        }
        Ok(used)
    }

    fn lock_together(&self, table: &Table, ids: &[Row], lock: RowLock, wanted: usize) -> Result<Vec<usize>> {
        let mode = if lock.strength == LockStrength::Share { LockMode::Shared } else { LockMode::Exclusive };
        let policy = match lock.wait {
            LockWait::Wait => LockPolicy::Wait,
            LockWait::Skip => LockPolicy::Skip(wanted),
            LockWait::Fail => LockPolicy::NoWait,
        };
        if let Some(links) = table.links {
            let read = || self.link_ends(table, ids);
            let ends = if lock.wait == LockWait::Skip { self.reading_candidates(read)?? } else { read()? };
            let field = (table.collection, links.field);
            return self.wait_for_locks(table, async |open| open.lock_links(field, &ends, (mode, policy)).await);
        }
        let id = |id: &Row| document_id(table.collection, &id[0]).expect("a row of a collection has its id");
        let ids = Vec::from_iter(ids.iter().map(id));
        self.wait_for_locks(table, async |open| open.lock_rows(table.collection, &ids, (mode, policy)).await)
    }

    /// Makes a call that locks rows of a table.
    pub fn wait_for_locks<T>(
        &self,
        table: &Table,
        call: impl AsyncFnOnce(&mut Interactive) -> Result<T, TransactionError>,
    ) -> Result<T> {
        let locked = self.with(|open| {
            open.postpone(self.context.deadline());
            open.limit_lock_waits(self.context.lock_timeout());
            match self.context.wait_in_queue(call(open))? {
                Ok(_) if open.is_behind_locks() && open.mode() == Mode::ReadWrite => {
                    Err(of_abort(NodeError::Conflict.into()))
                }
                Err(TransactionError::Consensus(NodeError::Lock(LockFailure::Busy))) => Err(row_is_locked(&table.name)),
                locked => locked.map_err(of_abort),
            }
        })?;
        self.context.check().map(|()| locked)
    }
}
