//! DDL: each statement edits the SDL, and changes the schema inside the transaction. What is too large for that is
//! postponed to the commit: see `online_change`.
//!
//! Invariant: a migration is postponed only while the transaction's statements can be one online change.

use super::online_change::too_large;
use super::sqlstate::{of_failure, of_schema_change};
use super::transaction::{Block, not_in_block};
use super::{Context, Session, SessionStep};
use crate::ddl::{DdlResult, Draft, Emptiness, Protections, SchemaChangeStep, TextCast, invalid_schema};
use crate::port::message::Severity;
use crate::scan::{TableScan, TableSource};
use crate::write::{of_new_constraint, refuse_pending_references};
use sqlparser::ast;
use std::rc::Rc;
use vivarium_schema::ApiError;
use vivarium_schema::database::Error as SchemaError;
use vivarium_schema::interactive::{Interactive, Mode, SchemaEdit, SchemaRefusal, Violation};
use vivarium_sql_engine::{Error, Result, Scan, SqlState};

/// The most rows of a table that a statement validates, rewrites or indexes in a transaction: about a second of work.
const ROWS_MAX: usize = 100_000;
/// The same for a statement that is a transaction of its own. It loses nothing online, where it yields to other clients
/// and adds a constant default without reading a row.
const ROWS_ALONE_MAX: usize = vivarium_consensus::UNMARKED_ROWS_MAX;

/// The DDL of a transaction.
#[derive(Clone)]
pub(super) struct SchemaChange {
    /// All its statements as one online change; `None` if they cannot be one.
    pub online: Option<Rc<Draft>>,
    /// The schema version that they are based on.
    pub version: u32,
    /// Those of that version.
    protections: Protections,
    /// Statements that have only added types, and wait for the DDL that follows in their text. Each change copies the
    /// whole catalog, which a script that creates hundreds of tables should not do for every statement.
    gathered: Option<Rc<Draft>>,
}

impl SchemaChange {
    fn on(version: u32) -> SchemaChange {
        SchemaChange { online: None, version, protections: Protections::default(), gathered: None }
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
        let earlier = self.transaction.schema_change.take();
        let outcome = self.define_in_transaction(statement, earlier);
        self.compiler.count();
        let outcome = outcome.map_err(|error| unless_not_valid(statement, error))?;
        for restart in &outcome.restarts {
            // Most new sequences need no write, which would keep their DDL from being gathered, or from going online.
            if self.transaction.source().map_or(Ok(true), |source| source.needs_restart(restart))? {
                self.snapshot_to_write()?.restart(restart)?;
            }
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
        edits.map_or(Ok(()), |edits| self.apply_edits(&source, &edits, change, ROWS_MAX))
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
                let draft = Draft::with(&catalog, &source.schema.tables, self.compiler.cache())?;
                if is_first {
                    change.protections = draft.protections();
                }
                let draft = draft.guarding(&change.protections);
                if is_first {
                    change.online = Some(Rc::new(draft.clone()));
                }
                let unwritten = change.online.as_deref().filter(|_| !self.transaction.has_written);
                draft.atomic(unwritten)
            }
        };
        let outcome = self.edit(&mut edits, statement)?;
        change.online.take_if(|online| self.edit(Rc::make_mut(online), statement).is_err());
        let text = (edits.earlier_steps() == 0).then(|| edits.sdl());
        if text.as_deref() == Some(edits.first_sdl()) {
            self.transaction.schema_change = (!is_first).then_some(change);
        } else if text.is_some_and(|text| text.starts_with(edits.first_sdl().trim_end())) && self.is_ddl_next() {
            self.transaction.schema_change = Some(SchemaChange { gathered: Some(Rc::new(edits)), ..change });
        } else {
            // Online, only the first of several steps may fail on rows.
            let records_max = if is_alone && edits.earlier_steps() == 0 { ROWS_ALONE_MAX } else { ROWS_MAX };
            self.apply_edits(&source, &edits, change, records_max)?;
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
        change: SchemaChange,
        records_max: usize,
    ) -> Result<()> {
        refuse_pending_references(source)?;
        self.portals.hold_all(self.context.held_bytes_max())?;
        let steps = draft.steps();
        source.with(|open| check_empty(&self.context, open, steps.first().map_or(&[], |step| &step.must_be_empty)))?;
        for step in &steps {
            let edit = SchemaEdit { sdl: &step.sdl, records_max };
            let compiler = &mut self.compiler.cache().compiler;
            let changed = source.wait(async |open| Ok(open.change_schema_with(edit, compiler).await))?;
            changed.map_err(|refusal| self.explain_refusal(source, step, refusal))?;
        }
        source.with(|open| self.check_postponable(open, &change))?;
        self.transaction.schema_change = Some(change);
        Ok(())
    }

    /// Refuses a statement whose migration is postponed if the commit could not run it online.
    fn check_postponable(&self, open: &mut Interactive, change: &SchemaChange) -> Result<()> {
        match open.postponed() {
            Some(reason) if change.online.is_none() || open.has_moved_own_sequence() => Err(too_large(reason)),
            Some(_) if self.transaction.has_written => self.hold_writes(open).map(drop),
            _ => Ok(()),
        }
    }

    fn edit(&self, draft: &mut Draft, statement: &ast::Statement) -> Result<DdlResult> {
        draft.set_search_path(self.context.search_path());
        draft.set_database(&self.context.database_name);
        draft.set_zone(&self.context.settings().zone());
        draft.apply_in_place(statement)
    }

    fn explain_refusal(&self, source: &TableSource, step: &SchemaChangeStep, refusal: SchemaRefusal) -> Error {
        match refusal {
            SchemaRefusal::TooLarge(reason) => too_large(&reason),
            SchemaRefusal::Invalid(SchemaError::Schema(errors)) => invalid_schema(&errors),
            // No row is the cause: the database is dropped.
            SchemaRefusal::Invalid(SchemaError::Refused(reason)) => Error::new(SqlState::FEATURE_NOT_SUPPORTED, reason),
            SchemaRefusal::Invalid(error) => of_schema_change(error),
            SchemaRefusal::Violated(violation, sentence) => {
                let named = match (violation, step.unconvertible.clone()) {
                    (Violation::Unconvertible | Violation::TooLong, Some(error)) => Some(error.with_detail(&sentence)),
                    (Violation::Unconvertible, None) if self.can_cast(&step.casts).unwrap_or(false) => Some(
                        Error::unsupported("a change of type over texts that are not in the new type's usual form")
                            .with_detail(&sentence)
                            .with_hint("Rewrite them first: UPDATE ... SET column = column::new_type::text."),
                    ),
                    _ => of_new_constraint(source, &step.sdl, violation),
                };
                named.unwrap_or_else(|| of_violation(violation, sentence))
            }
        }
    }

    /// Whether there are such columns, and SQL's casts read all their committed texts.
    fn can_cast(&self, casts: &[TextCast]) -> Result<bool> {
        let context = &self.context;
        let begun = Interactive::begin(&context.database, &self.credential, Mode::ReadOnly, context.deadline());
        let source = TableSource::new(context.clone(), context.wait(begun)?);
        for TextCast { table, column, to } in casts {
            let table = source.schema.table(table)?;
            let Some(at) = table.position(column) else { return Ok(false) };
            for rows in TableScan::new(&source, table, &Scan { columns: vec![at], ..Scan::default() })? {
                for value in rows?.into_iter().flatten() {
                    value.cast(table.columns[at].sql.ty, *to, &source)?;
                }
            }
        }
        Ok(!casts.is_empty())
    }
}

/// Fails if one of the tables has a row.
pub(super) fn check_empty(context: &Context, open: &mut Interactive, tables: &[Emptiness]) -> Result<()> {
    for table in tables {
        if context.wait(open.has_records(table.collection))? {
            return Err(table.error.clone());
        }
    }
    Ok(())
}

pub(super) fn admin(transaction: &Interactive) -> Result<String> {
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
