//! A transaction whose schema change goes online at its commit: what it may still read, and the writes that it keeps.
//!
//! Invariant: while it has a change, its own reads are told apart from those of its migrations. The commit gets both.

use super::{HeldWrites, Interactive, SchemaRefusal};
use crate::TransactionError;
use vivarium_consensus::{ReadSet, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, Space, key};

/// The reads that were taken out of the transaction's read set.
#[derive(Default)]
pub(super) struct ReadsAside {
    own: ReadSet,
    of_migrations: ReadSet,
}

/// Until it is dropped, the reads of a transaction count as those of a migration.
pub(super) struct Migrating<'a> {
    pub(super) transaction: &'a mut Transaction,
    aside: &'a mut ReadsAside,
}

impl ReadsAside {
    pub(super) fn memory_bytes(&self) -> usize {
        self.own.memory_bytes() + self.of_migrations.memory_bytes()
    }
}

impl<'a> Migrating<'a> {
    pub(super) fn begin(transaction: &'a mut Transaction, aside: &'a mut ReadsAside) -> Migrating<'a> {
        aside.own.absorb(transaction.take_reads());
        Migrating { transaction, aside }
    }
}

impl Drop for Migrating<'_> {
    fn drop(&mut self) {
        self.aside.of_migrations.absorb(self.transaction.take_reads());
    }
}

impl Interactive {
    /// Why its migration does not fit into it, as a sentence. It can then commit only by [`Interactive::hold_writes`].
    pub fn postponed(&self) -> Option<&str> {
        self.change.as_ref()?.postponed.as_deref()
    }

    /// Must follow each call while the migration is [postponed](Interactive::postponed).
    ///
    /// # Errors
    /// `TooLarge` if the call has read records that are not migrated. Its answer must not be used.
    pub fn check_postponed(&mut self) -> Result<(), SchemaRefusal> {
        let Some(change) = self.change.as_ref().filter(|change| change.postponed.is_some()) else { return Ok(()) };
        let reads = self.transaction.take_reads();
        change.refuse_unmigrated(self.database.id(), &reads)?;
        self.aside.get_or_insert_default().own.absorb(reads);
        Ok(())
    }

    /// Whether a collection has a record, for a change of the schema that needs it empty.
    ///
    /// # Errors
    /// Transaction errors.
    pub fn has_records(&mut self, collection: CollectionId) -> BoxFuture<'_, Result<bool, TransactionError>> {
        Box::pin(async move {
            let scan = Scan { range: key::documents(self.database.id(), collection), reverse: false, limit: 1 };
            let rows = self.transaction.scan_rows(Space::Document, &scan).await?;
            self.aside.get_or_insert_default().of_migrations.range(Space::Document, scan.range);
            Ok(!rows.is_empty())
        })
    }

    /// Its reads and writes, for an online change that takes the place of its commit. `None` if it has changed no schema.
    ///
    /// # Errors
    /// `TooLarge` if they depend on the migration, or are of a kind that cannot wait; node errors.
    pub fn hold_writes(&mut self) -> BoxFuture<'_, Result<Option<HeldWrites>, SchemaRefusal>> {
        Box::pin(async move {
            self.end_pieces();
            self.drop_conditions();
            let Some(change) = &self.change else { return Ok(None) };
            let aside = self.aside.get_or_insert_default();
            aside.own.absorb(self.transaction.take_reads());
            // The online change reads them again, and a mark is not stored.
            aside.own.depend_on_whole_documents();
            change.sequences.store_uncommitted(&mut self.transaction).await;
            HeldWrites::of(&self.database, &self.transaction, change, &aside.own).await.map(Some)
        })
    }

    /// Stops telling its own reads from those of its migrations.
    pub(super) fn merge_migration_reads(&mut self) {
        if let Some(aside) = self.aside.take() {
            self.transaction.give_back_reads(aside.own);
            self.transaction.give_back_reads(aside.of_migrations);
        }
    }
}
