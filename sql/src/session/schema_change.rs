//! DDL: each statement edits the SDL, and changes the schema inside the transaction. What is too large for that is
//! postponed to the commit, and runs there as an online schema change.
//!
//! Invariant: only a transaction that writes no row commits online, and only on the version that it began with.

use super::sqlstate::{of_abort, of_failure, of_schema_change};
use super::transaction::{Block, not_in_block};
use super::{Session, SessionStep};
use crate::ddl::{DdlResult, Draft, Emptiness, Protections, Restart, SchemaChangeStep};
use crate::port::message::Severity;
use crate::scan::TableSource;
use crate::write::{of_new_constraint, refuse_pending_references};
use sqlparser::ast;
use std::rc::Rc;
use vivarium_schema::ApiError;
use vivarium_schema::database::{ApplyOptions, Error as SchemaError};
use vivarium_schema::interactive::{Interactive, Mode, Query, SchemaEdit, SchemaRefusal, Violation};
use vivarium_sql_engine::{Error, Result, SqlState};
use vivarium_storage::runtime;

/// The most rows of a table that a statement validates, rewrites or indexes in a transaction: about a second of work.
const ROWS_MAX: usize = 100_000;
/// The same for a statement that is a transaction of its own. It loses nothing online, where it yields to other clients.
const ROWS_ALONE_MAX: usize = 10_000;
/// After this many conflicts in a row, a session's DDL over rows is refused, so that a retry loop ends on a busy table.
const CONFLICTS_MAX: u32 = 10;
const ONLINE_HINT: &str = "Run the DDL outside a transaction block, or in one that has only DDL: it then runs online.";

/// The DDL of a transaction.
#[derive(Clone)]
pub(super) struct SchemaChange {
    /// All its statements as one online change; `None` if they cannot be one.
    online: Option<Rc<Draft>>,
    /// The schema version that they are based on.
    version: u32,
    /// Those of that version.
    protections: Protections,
    /// Why a statement did not fit into the transaction, which then holds a part of its work and cannot be used.
    postponed: Option<Rc<str>>,
    /// Statements that have only added types, and wait for the DDL that follows in their text. Each change compiles the
    /// whole schema, which a script that creates hundreds of tables should not do for every statement.
    gathered: Option<Rc<Edits>>,
}

/// Edits of the transaction's current schema.
#[derive(Clone)]
struct Edits {
    draft: Draft,
    /// The SDL without them.
    before: String,
}

impl SchemaChange {
    fn on(version: u32) -> SchemaChange {
        SchemaChange { online: None, version, protections: Protections::default(), postponed: None, gathered: None }
    }

    pub fn is_postponed(&self) -> bool {
        self.postponed.is_some()
    }

    pub fn refuse_if_postponed(&self) -> Result<()> {
        self.postponed.as_deref().map_or(Ok(()), |reason| Err(too_large(reason)))
    }
}

impl Session<'_> {
    /// Runs a DDL statement, and returns its tag.
    pub(super) fn define(&mut self, statement: &ast::Statement) -> Result<&'static str> {
        if matches!(statement, ast::Statement::CreateIndex(create) if create.concurrently)
            && self.transaction.block != Block::None
        {
            return Err(not_in_block("CREATE INDEX CONCURRENTLY"));
        }
        let outcome = match self.transaction.schema_change.take() {
            Some(mut change) if change.is_postponed() => {
                let online = change.online.as_mut().expect("only what can run online is postponed");
                let outcome = self.edit(Rc::make_mut(online), statement);
                self.transaction.schema_change = Some(change);
                outcome?
            }
            earlier => self.define_in_transaction(statement, earlier).map_err(|it| unless_not_valid(statement, it))?,
        };
        if let Some(Restart { table, column, next }) = outcome.restart {
            let source = self.snapshot_to_write()?;
            let table = source.schema.table(&table)?;
            source.restart_sequence(table, table.position(&column).expect("the draft has found the column"), next)?;
        }
        for notice in outcome.notices {
            self.notify(Severity::Notice, &Error::new(SqlState::SUCCESSFUL_COMPLETION, notice));
        }
        Ok(outcome.tag)
    }

    /// Applies the statements that have waited for further DDL.
    pub(super) fn apply_gathered(&mut self) -> Result<()> {
        let taken = self.transaction.schema_change.take_if(|change| change.gathered.is_some());
        let Some(mut change) = taken else { return Ok(()) };
        let (edits, source) = (change.gathered.take(), self.snapshot_to_run(Mode::ReadWrite)?);
        edits.map_or(Ok(()), |edits| self.apply_edits(&source, &edits.draft, change, ROWS_MAX))
    }

    /// Commits a transaction that has changed the schema. `open` is its snapshot, if that has writes.
    pub(super) fn commit_schema_change(&mut self, change: &SchemaChange, open: Option<Interactive>) -> Result<()> {
        let online = change.online.as_deref().filter(|_| !self.transaction.has_written);
        if !change.is_postponed() {
            let Some(open) = open else { return Ok(()) };
            // Online, other sessions' writes are migrated too instead of conflicting, and no limit of a commit applies.
            let may_repeat = online.is_some() && !open.has_used_records() && !open.has_moved_own_sequence();
            let helped = [SqlState::SERIALIZATION_FAILURE, SqlState::PROGRAM_LIMIT_EXCEEDED, SqlState::DISK_FULL];
            let (has_migrated, earlier_conflicts) = (open.has_migrated(), std::mem::take(&mut self.schema_conflicts));
            match self.commit_writes(open) {
                Err(error) if may_repeat && helped.contains(&error.code) => {}
                Err(error) if has_migrated && error.code == SqlState::SERIALIZATION_FAILURE => {
                    self.schema_conflicts = (earlier_conflicts + 1) % CONFLICTS_MAX;
                    let error = if self.schema_conflicts == 0 { too_busy() } else { error };
                    let reason = "DDL that reads a table conflicts with every write to it.";
                    return Err(error.with_detail(reason).with_hint(ONLINE_HINT));
                }
                committed => return committed,
            }
        }
        online.map_or(Ok(()), |online| self.apply_online(online, change.version))
    }

    fn define_in_transaction(
        &mut self,
        statement: &ast::Statement,
        earlier: Option<SchemaChange>,
    ) -> Result<DdlResult> {
        let is_alone = self.transaction.is_blank() && self.is_last_statement();
        let source = self.snapshot_to_run(Mode::ReadWrite)?;
        let catalog = source.with(|open| admin(open).map(|_| open.whole_catalog().clone()))?;
        let is_first = earlier.is_none();
        let mut change = earlier.unwrap_or_else(|| SchemaChange::on(catalog.version));
        let mut edits = match change.gathered.take() {
            Some(gathered) => Rc::unwrap_or_clone(gathered),
            None => {
                let draft = Draft::new(&catalog)?;
                if is_first {
                    change.protections = draft.protections();
                }
                let draft = draft.guarding(&change.protections);
                if is_first {
                    change.online = Some(Rc::new(draft.clone()));
                }
                change.online.take_if(|_| self.transaction.has_written);
                Edits { before: draft.sdl(), draft: draft.atomic(change.online.as_deref()) }
            }
        };
        let outcome = self.edit(&mut edits.draft, statement)?;
        change.online.take_if(|online| self.edit(Rc::make_mut(online), statement).is_err());
        let text = (edits.draft.earlier_steps() == 0).then(|| edits.draft.sdl());
        if text.as_ref() == Some(&edits.before) {
            self.transaction.schema_change = (!is_first).then_some(change);
        } else if text.is_some_and(|text| text.starts_with(edits.before.trim_end())) && self.is_ddl_next() {
            self.transaction.schema_change = Some(SchemaChange { gathered: Some(Rc::new(edits)), ..change });
        } else {
            // Online, only the first of several steps may fail on rows.
            let records_max = if is_alone && edits.draft.earlier_steps() == 0 { ROWS_ALONE_MAX } else { ROWS_MAX };
            self.apply_edits(&source, &edits.draft, change, records_max)?;
        }
        Ok(outcome)
    }

    fn is_ddl_next(&self) -> bool {
        matches!(self.steps.front(), Some(SessionStep::Statement(next)) if next.syntax().is_some_and(crate::ddl::is_ddl))
    }

    /// Applies a draft in the transaction, or postpones it. `change` becomes the transaction's.
    fn apply_edits(
        &mut self,
        source: &TableSource,
        draft: &Draft,
        mut change: SchemaChange,
        records_max: usize,
    ) -> Result<()> {
        refuse_pending_references(source)?;
        let steps = draft.finish()?;
        self.portals.hold_all(self.context.held_bytes_max())?;
        if let Some(reason) = self.apply_steps(source, &steps, records_max)? {
            if change.online.is_none() || source.with(|open| Ok(open.has_moved_own_sequence()))? {
                return Err(too_large(&reason));
            }
            change.postponed = Some(reason.into());
        }
        self.transaction.schema_change = Some(change);
        Ok(())
    }

    fn edit(&self, draft: &mut Draft, statement: &ast::Statement) -> Result<DdlResult> {
        draft.set_search_path(self.context.search_path());
        draft.set_zone(&self.context.settings().zone());
        draft.apply(statement)
    }

    /// Applies the steps of a statement in the transaction. Returns the reason if they do not fit into one.
    fn apply_steps(
        &self,
        source: &TableSource,
        steps: &[SchemaChangeStep],
        records_max: usize,
    ) -> Result<Option<String>> {
        source.with(|open| self.check_empty(open, steps.first().map_or(&[], |step| &step.must_be_empty)))?;
        for step in steps {
            let edit = SchemaEdit { sdl: &step.sdl, records_max };
            match source.wait(async |open| Ok(open.change_schema(edit).await))? {
                Ok(()) => {}
                Err(SchemaRefusal::TooLarge(reason)) => return Ok(Some(reason)),
                // No row is the cause: members run an older release, or the database is dropped.
                Err(SchemaRefusal::Invalid(SchemaError::Refused(reason))) => {
                    return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, reason));
                }
                Err(SchemaRefusal::Invalid(error)) => return Err(of_schema_change(error)),
                Err(SchemaRefusal::Violated(violation, sentence)) => {
                    let named = match (violation, step.unconvertible.clone()) {
                        (Violation::Unconvertible | Violation::TooLong, Some(error)) => {
                            Some(error.with_detail(&sentence))
                        }
                        _ => of_new_constraint(source, &step.sdl, violation, &sentence),
                    };
                    return Err(named.unwrap_or_else(|| of_violation(violation, sentence)));
                }
            }
        }
        Ok(None)
    }

    /// Applies a draft as one online schema change.
    fn apply_online(&mut self, draft: &Draft, version: u32) -> Result<()> {
        let mut steps = draft.finish()?.into_iter();
        let first = steps.next().expect("a draft has a text");
        let options = ApplyOptions {
            actor: self.check_step(&first, version)?,
            expected_version: Some(version),
            // Another session may add a row after `check_step`.
            must_be_empty: first.must_be_empty.iter().map(|table| table.collection).collect(),
            ddl_steps: Some(steps.map(|step| step.sdl).collect()),
            ..ApplyOptions::default()
        };
        // A backfill has no deadline, and is not cancelled: the cluster would finish it anyway.
        let applied = self.context.port.handle.block_on(self.context.database.apply_schema(&first.sdl, options));
        applied.map_err(of_schema_change)?;
        self.replay = None;
        self.transaction.began = Some(runtime::now());
        self.begin_turn();
        Ok(())
    }

    /// Confirms the admin and the step's conditions at the newest snapshot. Returns the admin's name.
    fn check_step(&self, step: &SchemaChangeStep, version: u32) -> Result<String> {
        let context = &self.context;
        let mut open = context.wait(Interactive::begin(
            &context.database,
            &self.credential,
            Mode::ReadOnly,
            context.deadline(),
        ))?;
        let actor = admin(&open)?;
        if open.whole_catalog().version != version {
            return Err(of_abort(vivarium_consensus::Error::Conflict.into()));
        }
        self.check_empty(&mut open, &step.must_be_empty)?;
        Ok(actor)
    }

    fn check_empty(&self, open: &mut Interactive, tables: &[Emptiness]) -> Result<()> {
        let catalog = open.whole_catalog().clone();
        for table in tables.iter().filter(|table| catalog.collection(table.collection).is_some()) {
            let query = Query { collection: table.collection, criteria: Vec::new(), order: Vec::new(), limit: Some(1) };
            let mut scan = open.scan(&query).map_err(of_failure)?;
            if !self.context.wait(open.next(&mut scan))?.is_empty() {
                return Err(table.error.clone());
            }
        }
        Ok(())
    }
}

fn admin(transaction: &Interactive) -> Result<String> {
    let denied = || {
        Error::new(SqlState::INSUFFICIENT_PRIVILEGE, "permission denied to change the schema")
            .with_hint("It needs a key with the role admin.")
    };
    transaction.admin().map(str::to_owned).ok_or_else(denied)
}

/// `NOT VALID` exempts the existing rows, and a schema has no such constraints.
fn unless_not_valid(statement: &ast::Statement, error: Error) -> Error {
    let is_exempt =
        |it: &ast::AlterTableOperation| matches!(it, ast::AlterTableOperation::AddConstraint { not_valid: true, .. });
    let is_violation = [SqlState::FOREIGN_KEY_VIOLATION, SqlState::CHECK_VIOLATION].contains(&error.code);
    if is_violation && matches!(statement, ast::Statement::AlterTable(alter) if alter.operations.iter().any(is_exempt))
    {
        return Error::unsupported("NOT VALID over rows that violate the constraint")
            .with_detail(error.detail.unwrap_or(error.message))
            .with_hint("Correct those rows first.");
    }
    error
}

fn too_large(reason: &str) -> Error {
    Error::unsupported("a schema change of this size in one transaction with queries or writes")
        .with_detail(reason)
        .with_hint(ONLINE_HINT)
}

fn too_busy() -> Error {
    Error::unsupported("a schema change of a table this busy in one transaction with queries or writes")
}

fn of_violation(violation: Violation, sentence: String) -> Error {
    let code = match violation {
        Violation::Missing => SqlState::NOT_NULL_VIOLATION,
        Violation::Unconvertible => SqlState::INVALID_TEXT_REPRESENTATION,
        Violation::TooLong => SqlState::STRING_DATA_RIGHT_TRUNCATION,
        Violation::OutOfRange => SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
        Violation::Inexact => {
            let error = Error::unsupported("a change of type that has to round numbers").with_detail(sentence);
            return error.with_hint("Round them with UPDATE first.");
        }
        other => return of_failure(ApiError::new(other.code(), sentence)),
    };
    Error::new(code, sentence)
}
