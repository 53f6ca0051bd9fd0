//! Moves an open transaction to a newer snapshot, and lets its caller choose what it depends on.
//!
//! Invariant: it moves only if nothing in its read set has been written since its snapshot. It is then as if it had begun
//! at the newer one.

use super::{Consistency, Transaction};
use crate::conflict_check::{LockRequest, ReadSet, deletion_mark};
use crate::{Error, Result};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::runtime::{BoxFuture, Instant, mutant, sometimes};
use vivarium_storage::{Cell, CollectionId, DatabaseId, Key, KeyRange, Space};

impl Transaction {
    /// Goes on at the snapshot of `newer`. The catalog of `database` may differ there: the caller has to compare them.
    /// `further` are reads that the caller keeps outside the read set.
    ///
    /// # Errors
    /// `Conflict` if something else that it has read has changed; `Reopened`, `Unavailable`, `DeadlineExceeded`.
    pub fn refresh<'f>(
        &'f mut self,
        newer: &'f Transaction,
        database: DatabaseId,
        further: ReadSet,
        deadline: Instant,
    ) -> BoxFuture<'f, Result<()>> {
        Box::pin(async move {
            if !std::sync::Arc::ptr_eq(&self.node, &newer.node) {
                return Err(Error::Reopened);
            }
            assert!(self.recording && self.earlier.is_none(), "it has recorded its reads, and runs no statement");
            assert!(newer.version >= self.version, "a node's snapshots ascend");
            // A row that it has locked need not be in the read set, and a retirement waits for no lock.
            if self.has_written_retired(newer) {
                return Err(Error::Conflict);
            }
            let mut read_set = self.read_set.clone();
            read_set.absorb(further);
            read_set.forget(&[(Space::Meta, catalog_key(database))]);
            match self.validate_until(newer, read_set, deadline).await {
                Err(Error::Conflict) if mutant("refresh-skips-validation") => {}
                Err(Error::Conflict) => {
                    self.locks.iter().for_each(|locks| locks.note_conflict());
                    return Err(Error::Conflict);
                }
                validated => validated?,
            }
            sometimes("a transaction moves to a newer snapshot");
            (self.snapshot, self.version, self.tombstones) = (newer.snapshot.clone(), newer.version, None);
            Ok(())
        })
    }

    /// Whether a commit after its snapshot has written one of `reads`. That covers every acknowledged commit.
    ///
    /// # Errors
    /// As [`crate::Node::begin`].
    pub fn is_overwritten(&self, reads: ReadSet, deadline: Instant) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            if reads.count() == 0 {
                return Ok(false);
            }
            let newer = Transaction::begin(self.node.clone(), Consistency::Strong, deadline).await?;
            if newer.version == self.version {
                return Ok(false);
            }
            match self.validate_until(&newer, reads, deadline).await {
                Ok(()) => Ok(false),
                Err(Error::Conflict) => Ok(true),
                Err(error) => Err(error),
            }
        })
    }

    /// Asks the leader whether reads of its snapshot still hold at that of `newer`.
    async fn validate_until(&self, newer: &Transaction, mut read_set: ReadSet, deadline: Instant) -> Result<()> {
        read_set.normalize();
        let term = newer.snapshot.position().term;
        let request = LockRequest::Validate { snapshot: self.version.0, term, read_set };
        self.node.leader.call_locks(request, deadline).await.map(drop)
    }

    /// Whether this node has a newer catalog of `database` than its snapshot.
    pub fn has_newer_catalog(&self, database: DatabaseId) -> bool {
        self.node.store.snapshot().catalog_version(database) != self.snapshot.catalog_version(database)
    }

    /// Whether this node's store has a commit after its snapshot that wrote a record of the collection. It also says so
    /// once the changes since the snapshot are no longer kept.
    pub fn has_newer_changes(&self, database: DatabaseId, collection: CollectionId) -> bool {
        let newest = self.node.store.snapshot();
        let changes = || newest.changes((database, collection), self.version, newest.version(), 1);
        newest.version() > self.version && !changes().is_ok_and(|page| page.commits.is_empty())
    }

    /// A copy for a second attempt to commit, which shares the locks and has no savepoints.
    pub fn duplicate(&self) -> Transaction {
        let mut copy = Transaction {
            writes: self.writes.clone(),
            read_set: self.read_set.clone(),
            relinked: self.relinked.clone(),
            confidential: self.confidential.clone(),
            exempt: self.exempt.clone(),
            locks: self.locks.clone(),
            lock_timeout: self.lock_timeout,
            reads_existence: self.reads_existence,
            ..Transaction::new(self.node.clone(), self.snapshot.clone(), self.version, self.is_newest)
        };
        copy.budget.claim = self.budget.claim.fork();
        copy
    }

    /// As [`Transaction::take_reads`], for the reads of documents and index entries.
    #[must_use = "nothing validates these reads any more"]
    pub fn take_record_reads(&mut self) -> ReadSet {
        self.forget_memo();
        self.read_set.take_records()
    }

    /// As [`Transaction::get_many`] for documents, without adding them to the read set.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn peek_documents<'f>(&'f mut self, keys: &'f [Key]) -> BoxFuture<'f, Result<Vec<Option<Cell>>>> {
        Box::pin(async move {
            self.node.progress.check_reads()?;
            self.batches += 1;
            self.current(Space::Document, keys, usize::MAX).await
        })
    }

    /// Makes the commit conflict with the deletion of a document, but not with its updates.
    pub fn depend_on_existence(&mut self, document: &Key) {
        self.depend_on(Space::Document, &deletion_mark(document));
        self.reads_existence = true;
    }

    /// Whether it has read or written a key in a range.
    pub fn has_used(&self, space: Space, range: &KeyRange) -> bool {
        self.read_set.has_read(space, range) || self.writes.within(space, range).next().is_some()
    }

    /// Whether it has deleted a key in a range.
    pub fn has_deleted(&self, space: Space, range: &KeyRange) -> bool {
        self.writes.within(space, range).any(|(_, value)| value.is_none())
            || self.writes.is_retired(space, &range.start)
    }
}
