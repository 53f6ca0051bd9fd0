//! DDL: statements edit a draft of the SDL, which is applied at the commit, or before the next statement on tables.
//!
//! Invariant: a draft is applied only by an admin, only to the version that it began with, and only while no row is written.

use super::Session;
use super::sqlstate::{of_abort, of_failure, of_schema_change};
use crate::ddl::{Draft, SchemaChangeStep};
use crate::port::lock;
use crate::port::message::Severity;
use sqlparser::ast;
use std::rc::Rc;
use vivarium_schema::database::interactive::{Interactive, Mode, Query};
use vivarium_schema::database::{ApplyOptions, Safety};
use vivarium_sql_engine::{Error, Result, SqlState};
use vivarium_storage::runtime;

/// Edits that have not been applied.
#[derive(Clone)]
pub(super) struct SchemaChange {
    draft: Rc<Draft>,
    /// The schema version that the edits are based on.
    version: u32,
}

impl Session<'_> {
    /// Adds a statement to the draft, and returns its tag.
    pub(super) fn define(&mut self, statement: &ast::Statement) -> Result<&'static str> {
        let pending = self.transaction.schema_change.take();
        // The snapshot is taken while no draft is pending, since that would be applied first.
        let catalog = self
            .snapshot_to_run(Mode::ReadWrite)
            .and_then(|source| source.with(|open| Ok((admin(open)?, open.whole_catalog().clone()))));
        self.transaction.schema_change.clone_from(&pending);
        let (_, catalog) = catalog?;
        let mut change = match pending {
            Some(change) => change,
            None => SchemaChange { draft: Rc::new(Draft::new(&catalog)?), version: catalog.version },
        };
        let before = (change.draft.earlier_steps(), change.draft.sdl());
        let draft = Rc::make_mut(&mut change.draft);
        draft.set_zone(&self.context.settings().zone());
        let outcome = draft.apply(statement)?;
        if (change.draft.earlier_steps(), change.draft.sdl()) != before {
            if self.transaction.has_writes() {
                let error = Error::new(
                    SqlState::ACTIVE_SQL_TRANSACTION,
                    format!("{} cannot follow a write of rows in one transaction", outcome.tag),
                );
                return Err(error.with_hint("Commit first, or change the schema before you write."));
            }
            self.transaction.schema_change = Some(change);
        }
        for notice in outcome.notices {
            self.notify(Severity::Notice, &Error::new(SqlState::SUCCESSFUL_COMPLETION, notice));
        }
        Ok(outcome.tag)
    }

    /// Applies the draft, if there is one. The transaction continues in a new snapshot.
    pub(super) fn apply_schema_change(&mut self) -> Result<()> {
        let Some(SchemaChange { draft, mut version }) = self.transaction.schema_change.take() else { return Ok(()) };
        let (steps, context) = (draft.finish()?, self.context.clone());
        self.portals.hold_all(context.held_bytes_max())?;
        for step in steps {
            let actor = self.check_step(&step, version)?;
            // A backfill has no deadline, and is not cancelled: the cluster would finish it anyway.
            let applied = context.port.handle.block_on(async {
                let changes = context.database.diff_schema(&step.sdl).await?;
                let breaking = changes.into_iter().filter(|change| change.safety == Safety::Breaking);
                let accept = breaking.map(|change| change.coordinate).collect();
                // Another session may add a row after `check_step`.
                let must_be_empty = step.must_be_empty.iter().map(|table| table.collection).collect();
                let expected_version = Some(version);
                let options = ApplyOptions { accept, expected_version, must_be_empty, actor, ..Default::default() };
                context.database.apply_schema(&step.sdl, options).await
            });
            version = applied.map_err(of_schema_change)?.version;
            self.replay = None;
            self.transaction.schema_changes += 1;
            self.transaction.forget_drafts();
            self.transaction.release();
            self.transaction.began = Some(runtime::now());
            self.begin_turn();
            lock(&context.turn).defers_cancel = true;
        }
        lock(&context.turn).defers_cancel = false;
        Ok(())
    }

    /// Confirms the admin and the step's conditions at the newest snapshot. Returns the admin's name.
    fn check_step(&self, step: &SchemaChangeStep, version: u32) -> Result<String> {
        let context = &self.context;
        let mut open = context.wait(context.database.begin(&self.credential, Mode::ReadOnly, context.deadline()))?;
        let actor = admin(&open)?;
        if open.whole_catalog().version != version {
            return Err(of_abort(vivarium_consensus::Error::Conflict.into()));
        }
        let catalog = open.whole_catalog().clone();
        for table in step.must_be_empty.iter().filter(|table| catalog.collection(table.collection).is_some()) {
            let query = Query { collection: table.collection, criteria: Vec::new(), order: Vec::new(), limit: Some(1) };
            let mut scan = open.scan(&query).map_err(of_failure)?;
            if !context.wait(open.next(&mut scan))?.is_empty() {
                return Err(table.error.clone());
            }
        }
        Ok(actor)
    }
}

fn admin(transaction: &Interactive) -> Result<String> {
    let denied = || {
        Error::new(SqlState::INSUFFICIENT_PRIVILEGE, "permission denied to change the schema")
            .with_hint("It needs a key with the role admin.")
    };
    transaction.admin().map(str::to_owned).ok_or_else(denied)
}
