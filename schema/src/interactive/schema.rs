//! The schema changes of an interactive transaction. Its later calls see them, and nobody else does until it commits.

use super::postponed::Migrating;
use super::{Interactive, Mode, SchemaEdit, SchemaRefusal, triggers};
use crate::TransactionError;
use crate::database::Error;
use crate::database::functions::Reported;
use crate::database::schema_change::BufferedChange;
use crate::sdl::{BYTES_PER_SDL_BYTE, Compiler};
use std::sync::Arc;
use vivarium_storage::runtime::BoxFuture;

impl Interactive {
    /// Fires the triggers of the writes so far, changes the schema, and migrates the records that the transaction sees.
    /// Breaking changes are accepted, but none is forced, and none may drop a rule or encryption. The commit fails if
    /// the module no longer fits, and conflicts with another schema change, and with writes to the migrated collections.
    ///
    /// # Errors
    /// See [`SchemaRefusal`]. `Refused` unless the caller is an admin, and the transaction may write.
    pub fn change_schema<'f>(&'f mut self, edit: SchemaEdit<'f>) -> BoxFuture<'f, Result<(), SchemaRefusal>> {
        Box::pin(async move {
            self.change_schema_with(edit, &mut Compiler::default()).await?;
            self.postponed().map_or(Ok(()), |reason| Err(SchemaRefusal::TooLarge(reason.to_owned())))
        })
    }

    /// As [`Interactive::change_schema`], for a caller that makes many edits. A migration that is too large is
    /// [postponed](Interactive::postponed), and the transaction goes on with the new schema.
    ///
    /// # Errors
    /// As [`Interactive::change_schema`].
    pub fn change_schema_with<'f>(
        &'f mut self,
        edit: SchemaEdit<'f>,
        compiler: &'f mut Compiler,
    ) -> BoxFuture<'f, Result<(), SchemaRefusal>> {
        Box::pin(async move {
            if self.admin().is_none() || self.mode == Mode::ReadOnly {
                return Err(Error::Refused("This transaction may not change the schema.".to_owned()).into());
            }
            if edit.sdl == self.whole_catalog().sdl {
                return Ok(());
            }
            let previous = Some(&**self.whole_catalog()).filter(|previous| previous.version > 0);
            let target = compiler.declare(edit.sdl, previous).map_err(Error::Schema)?;
            let mut change = match &self.change {
                Some(change) => BufferedChange::clone(change),
                None => BufferedChange::begin(
                    &self.database,
                    &self.transaction,
                    self.caller.schema.clone(),
                    compiler.encoder().clone(),
                )?,
            };
            // Afterwards the migration could not be told from the earlier writes.
            let triggers = triggers(&self.database, &self.caller, Some(&change), self.now_micros, self.deadline);
            if let Some((mut execution, reported)) = triggers {
                execution.fire_triggers(&mut self.transaction, reported).await.map_err(refusal)?;
            }
            let migrating = Migrating::begin(&mut self.transaction, self.aside.get_or_insert_default());
            change.edit(&self.database, migrating.transaction, target, edit.records_max, self.now_micros).await?;
            let written = Reported::all_written(&self.database, &change.schema.catalog, migrating.transaction);
            change.reported = written.await.map_err(refusal)?;
            drop(migrating);
            // The undo log of its savepoints may have outgrown its limit.
            match self.check_bounds().map_err(SchemaRefusal::from) {
                Err(SchemaRefusal::TooLarge(reason)) => change.postponed = change.postponed.or(Some(reason)),
                checked => checked?,
            }
            self.set_change(Some(Arc::new(change)));
            Ok(())
        })
    }

    /// Whether [`Interactive::catalog`] is not committed.
    pub fn has_changed_schema(&self) -> bool {
        self.change.is_some()
    }

    /// Whether it has migrated a collection of its snapshot, and so conflicts with every write to that.
    pub fn has_migrated(&self) -> bool {
        self.change.as_ref().is_some_and(|change| change.has_migrated())
    }

    /// Whether it has read or written a record, other than to migrate it.
    pub fn has_used_records(&self) -> bool {
        self.has_used_records
    }

    /// Whether it has drawn from or set a sequence that it has created, whose position only its commit would store.
    pub fn has_moved_own_sequence(&self) -> bool {
        self.has_moved_own_sequence
    }

    /// The estimated memory of its own schema, and of those that its savepoints keep.
    pub(super) fn schema_bytes(&self) -> usize {
        let Some(current) = &self.change else { return 0 };
        let mut kept =
            Vec::from_iter(self.savepoints.iter().filter_map(|(_, change)| change.as_ref()).chain([current]));
        kept.dedup_by_key(|change| Arc::as_ptr(change));
        let texts: usize = kept.iter().map(|change| change.schema.catalog.sdl.len()).sum();
        texts * BYTES_PER_SDL_BYTE + self.aside.as_ref().map_or(0, |aside| aside.memory_bytes())
    }

    pub(super) fn set_change(&mut self, change: Option<Arc<BufferedChange>>) {
        match (&change, &self.change) {
            (Some(change), _) => self.caller.adopt(change.schema.clone()),
            (None, Some(undone)) => self.caller.adopt(undone.base.clone()),
            (None, None) => {}
        }
        if change.is_none() {
            self.merge_migration_reads();
        }
        self.change = change;
    }
}

fn refusal(abort: TransactionError) -> Error {
    match abort {
        TransactionError::Failed(failure) => {
            Error::Refused(format!("The triggers of this transaction's earlier writes failed. {}", failure.message))
        }
        TransactionError::Consensus(error) => error.into(),
    }
}
