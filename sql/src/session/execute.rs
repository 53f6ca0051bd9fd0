//! Runs one statement in the session's transaction, and sends its rows.

use super::freshness::Sequel;
use super::portal::{Lifetime, PortalState, StatementResult, Tag};
use super::repeat::Writing;
use super::statement::{Plan, Statement};
use super::transaction::Block;
use super::{ScriptLimits, Session, SessionStep};
use crate::catalog::Cursor;
use crate::port::lock;
use crate::port::message::{Formats, Severity};
use crate::port::wire::SessionError;
use crate::scan::TableSource;
use crate::{ddl, write};
use sqlparser::ast;
use std::rc::Rc;
use std::sync::Arc;
use vivarium_schema::interactive::Mode;
use vivarium_sql_engine::{
    self as engine, Column, Error, Execution, MEMORY_BYTES_MAX, Result, Row, Rows, SqlState, Value, identifier,
};
use vivarium_storage::runtime;

impl Session<'_> {
    /// Runs a statement up to its first row. Returns `None` if a later step produces its result.
    pub(super) fn execute(
        &mut self,
        statement: &Rc<Statement>,
        parameters: Row,
    ) -> Result<Option<StatementResult>, SessionError> {
        self.check_locks()?;
        self.refuse_if_failed(statement)?;
        self.follow_locks()?;
        self.follow_rules()?;
        self.enter();
        let Some(syntax) = statement.syntax() else { return Ok(Some(StatementResult::default())) };
        self.context.start(&statement.text);
        self.choose_snapshot(syntax, if self.is_last_statement() { Sequel::End } else { Sequel::Statements })?;
        if !statement.is_planned() {
            self.confirm_key()?;
        }
        if self.is_useless_without_client(syntax) {
            self.context.end_with_client();
        }
        Ok(Some(match syntax {
            ast::Statement::Execute { .. } => {
                let (prepared, arguments) = self.arguments(syntax)?;
                return self.execute(&prepared, arguments);
            }
            ast::Statement::Copy { to: false, .. } => return self.copy_in(statement).map(|()| None),
            ast::Statement::Truncate(truncate) => {
                self.write_rows(|_, source| write::truncate(truncate, source))?;
                StatementResult::done("TRUNCATE TABLE")
            }
            ast::Statement::AlterTable(alter) if write::switches_triggers(alter) => {
                self.switch_triggers(alter).map(|()| StatementResult::done("ALTER TABLE"))?
            }
            ast::Statement::CreateTable(create) if create.query.is_some() => {
                self.create_table_as(statement, create, parameters)?
            }
            _ if super::temporary_function::is_concerned(syntax) => self.use_function(statement, syntax)?,
            _ if statement.is_planned() => self.run_plan(statement, syntax, parameters)?,
            _ if ddl::is_ddl(syntax) => {
                self.refuse_if_read_only()?;
                self.declare_switched_triggers()?;
                StatementResult::done(self.define(syntax)?)
            }
            _ => match engine::Command::of(syntax) {
                Some(engine::Command::Do { language, body }) => {
                    self.run_block((&language, &body), &statement.text, &mut [])?;
                    StatementResult::done("DO")
                }
                _ => self.utility(statement, syntax)?,
            },
        }))
    }

    /// Sends at most `rows_max` rows, and returns how many.
    pub(super) fn send_rows(
        &mut self,
        outcome: &mut StatementResult,
        formats: &Formats,
        rows_max: usize,
    ) -> Result<usize, SessionError> {
        let (source, context, mut sent) = (outcome.source.clone(), self.context.clone(), 0);
        let session = source.as_ref().map_or(&*context as &dyn engine::Session, |source| source);
        let columns = outcome.columns().cloned();
        let columns = columns.as_deref().unwrap_or_default();
        outcome.count_held()?;
        while sent < rows_max
            && let Some(row) = outcome.next()?
        {
            self.wire.output.row(&row, columns, formats, session)?;
            self.send_if_large()?;
            // If the client was waited for, the statement takes its slots again here.
            context.check()?;
            sent += 1;
        }
        self.warn_of_cut();
        Ok(sent)
    }

    fn warn_of_cut(&mut self) {
        let Some(limit) = lock(&self.context.turn).exceeded_limit.take() else { return };
        let message = format!("only the beginning of the text was searched: {limit}");
        self.notify(Severity::Warning, &Error::new(SqlState::WARNING, message));
    }

    /// Sends the tag of a statement that has ended.
    pub(super) fn complete(&mut self, outcome: &StatementResult, sent: usize) {
        self.warn_of_cut();
        match &outcome.tag {
            Tag::Empty => self.wire.output.message(b'I', &[]),
            Tag::Fixed(tag) => self.wire.output.texts(b'C', &[tag]),
            Tag::Counted(verb) => self.wire.output.counted_tag(verb, sent),
        }
        self.context.guard.executed(self.context.elapsed());
    }

    /// Prepares to read further rows of a portal that has started.
    pub(super) fn continue_portal(&mut self, is_running: bool) -> Result<()> {
        if self.transaction.block == Block::Failed {
            return Err(failed_block());
        }
        self.enter();
        if is_running { self.snapshot_to_run(Mode::ReadWrite).map(drop) } else { self.confirm_key() }
    }

    pub(super) fn refuse_if_failed(&self, statement: &Statement) -> Result<()> {
        let ends_block =
            matches!(statement.syntax(), None | Some(ast::Statement::Commit { .. } | ast::Statement::Rollback { .. }));
        if self.transaction.block == Block::Failed && !ends_block { Err(failed_block()) } else { Ok(()) }
    }

    /// The snapshot for a statement that writes rows.
    pub(super) fn snapshot_to_write(&mut self) -> Result<TableSource> {
        self.refuse_if_read_only()?;
        let source = self.snapshot_to_run(Mode::ReadWrite)?;
        self.portals.hold_all(self.context.held_bytes_max())?;
        self.transaction.has_written = true;
        lock(&self.context.turn).is_writing = true;
        let is_replica = self.context.settings().is_replica();
        source.with(|open| {
            open.references().is_replica = is_replica;
            Ok(())
        })?;
        Ok(source)
    }

    /// Runs a write that takes no locks of its own.
    pub(super) fn write_rows<T>(
        &mut self,
        write: impl Fn(&Self, &TableSource) -> Result<T>,
    ) -> Result<T, SessionError> {
        let source = self.snapshot_to_write()?;
        if !self.has_older_snapshot() {
            return Ok(write(self, &source)?);
        }
        self.repeat_until_current(
            source,
            Writing::AtAnyTime,
            |_, _| Ok(false),
            |session, source| Ok(write(session, &source)?),
        )
    }

    fn switch_triggers(&mut self, alter: &ast::AlterTable) -> Result<()> {
        self.refuse_if_read_only()?;
        let source = self.snapshot_to_run(Mode::ReadWrite)?;
        source.with(|open| super::schema_change::admin(open))?;
        self.transaction.has_constraint_modes = true;
        write::switch_triggers(&source, alter)
    }

    /// Writes the triggers that the transaction has disabled or enabled into the schema, before its commit or its DDL.
    pub(super) fn declare_switched_triggers(&mut self) -> Result<()> {
        let Some(source) = self.transaction.source().filter(|_| self.transaction.has_constraint_modes) else {
            return Ok(());
        };
        for statement in write::take_switches(source)? {
            self.define(&statement)?;
        }
        Ok(())
    }

    pub(super) fn execution(&self, source: &TableSource, parameters: Row) -> Execution {
        let bytes_max = MEMORY_BYTES_MAX.min(self.context.database.limits().memory_bytes_max);
        Execution::with_memory(Arc::new(source.clone()), parameters, bytes_max)
    }

    pub(super) fn refuse_if_read_only(&self) -> Result<()> {
        if self.context.settings().is_read_only() || self.script.is_some_and(ScriptLimits::refuses_writes) {
            return Err(Error::new(SqlState::READ_ONLY_SQL_TRANSACTION, "cannot write in a read-only transaction"));
        }
        Ok(())
    }

    fn run_plan(
        &mut self,
        statement: &Statement,
        syntax: &ast::Statement,
        parameters: Row,
    ) -> Result<StatementResult, SessionError> {
        let is_first = self.transaction.is_blank();
        let source = match syntax {
            _ if write::is_write(syntax) => self.snapshot_to_write()?,
            // No write can follow the last statement, so its reads need not be recorded.
            _ if self.is_last_statement() => self.snapshot_to_run(Mode::ReadOnly)?,
            _ => self.snapshot_to_run(Mode::ReadWrite)?,
        };
        let plan = statement.plan(&source)?;
        match &*plan {
            Plan::Write(_) | Plan::Explain { .. } => {}
            _ if statement.has_locking_clause() => {}
            _ => self.warn_of_old_rows(statement, &source)?,
        }
        if self.locks_rows(statement, &plan) {
            let is_alone = is_first && self.is_last_statement() && !self.transaction.has_changes();
            return self.run_locking(statement, syntax, parameters, source, is_alone);
        }
        if self.transaction.is_behind_lock {
            return self.run_behind_lock(&source, |session| {
                session.run_planned(statement, syntax, &plan, parameters, source.clone())
            });
        }
        self.run_planned(statement, syntax, &plan, parameters, source)
    }

    pub(super) fn run_planned(
        &mut self,
        statement: &Statement,
        syntax: &ast::Statement,
        plan: &Plan,
        parameters: Row,
        source: TableSource,
    ) -> Result<StatementResult, SessionError> {
        let execution = self.execution(&source, parameters);
        Ok(match (plan, syntax) {
            (Plan::Query(query, columns), _) => {
                self.selected(statement, Rc::clone(columns), execution.rows(query)?, source)?
            }
            (Plan::Write(write), _) => {
                let written = write.run(&source, &execution)?;
                let mut outcome = StatementResult::done(written.tag);
                outcome.source = Some(source);
                if let Some(columns) = write.columns() { outcome.with_rows(columns, written.rows) } else { outcome }
            }
            (Plan::Explain { plan: explained, analyze }, _) => {
                if !source.with(|open| Ok(open.has_diagnostics()))? {
                    return Err(Error::new(
                        SqlState::INSUFFICIENT_PRIVILEGE,
                        "permission denied: only admins may see plans",
                    )
                    .into());
                }
                let lines = explain(explained, &execution, *analyze)?.into_iter().map(|line| vec![Value::text(line)]);
                StatementResult::done("EXPLAIN").with_rows(plan.columns().unwrap_or_default(), lines.collect())
            }
            (Plan::Declare(query), ast::Statement::Declare { stmts, .. }) => {
                let lifetime = if stmts[0].hold == Some(true) { Lifetime::Holdable } else { Lifetime::Transaction };
                if lifetime == Lifetime::Transaction {
                    self.transaction.require_block("DECLARE CURSOR")?;
                }
                let state = PortalState::Executed(Box::new(self.selected(
                    statement,
                    query.columns[..].into(),
                    execution.rows(query)?,
                    source,
                )?));
                self.open_cursor(identifier(&stmts[0].names[0]), statement, state, lifetime)?;
                self.portals.check_bounds(self.context.held_bytes_max())?;
                StatementResult::done("DECLARE CURSOR")
            }
            // It may have to run again, so `run_locking` sends the rows.
            (Plan::Copy(copy), _) if statement.has_locking_clause() => {
                self.selected(statement, copy.query().columns[..].into(), execution.rows(copy.query())?, source)?
            }
            (Plan::Copy(copy), _) => self.copy_out(copy, &source, execution.rows(copy.query())?)?,
            (Plan::Declare(_) | Plan::NewTable(..), _) => unreachable!("the plan matches its statement"),
        })
    }

    /// The result of a query. One that locks has all its rows at once, since it may have to run again.
    fn selected(
        &self,
        statement: &Statement,
        columns: Rc<[Column]>,
        rows: Rows,
        source: TableSource,
    ) -> Result<StatementResult> {
        let mut result = StatementResult::selecting(statement, columns, rows, source);
        if statement.has_locking_clause() {
            result.hold(self.context.held_bytes_max())?;
            if result.is_exhausted() {
                self.context.note_miss();
            }
        }
        Ok(result)
    }

    fn open_cursor(
        &mut self,
        name: String,
        statement: &Statement,
        mut state: PortalState,
        lifetime: Lifetime,
    ) -> Result<()> {
        if let PortalState::Executed(result) = &mut state {
            result.listed = Some(self.context.list_cursor(Cursor {
                name: name.clone(),
                statement: statement.text.script(),
                is_holdable: lifetime == Lifetime::Holdable,
                created_micros: self.context.port.runtime.now_micros().cast_signed(),
            }));
        }
        self.portals.open(&name, state, Formats::default(), lifetime).map(drop)
    }

    /// Whether a statement only reads, and no commit that the client has already asked for depends on it.
    fn is_useless_without_client(&self, syntax: &ast::Statement) -> bool {
        use ast::Statement::{Copy, Explain, Fetch, Query};
        let is_last = self.steps.iter().all(|step| matches!(step, SessionStep::End)) && self.wire.has_no_further_work();
        matches!(syntax, Query(_) | Explain { .. } | Fetch { .. } | Copy { to: true, .. })
            && !write::is_write(syntax)
            && is_last
            && (self.transaction.block != Block::None || !self.transaction.has_changes())
    }

    pub(super) fn is_last_statement(&self) -> bool {
        let ends = self.steps.front().map_or(self.wire.peek() == Some(b'S'), |next| matches!(next, SessionStep::End));
        ends && self.transaction.block == Block::None
    }
}

fn explain(plan: &Plan, execution: &Execution, analyze: bool) -> Result<Vec<String>> {
    let query = match plan {
        Plan::Query(query, _) => query,
        Plan::Write(write) => return write.explain(execution),
        _ => unreachable!("only queries and writes are explained"),
    };
    let (mut lines, began) = (execution.explain(query)?, runtime::now());
    if analyze {
        let rows = execution.rows(query)?.try_fold(0_u64, |rows, row| row.map(|_| rows + 1))?;
        let millis = (runtime::now() - began).as_secs_f64() * 1e3;
        lines.extend([format!("Rows: {rows}"), format!("Execution Time: {millis:.3} ms")]);
    }
    Ok(lines)
}

fn failed_block() -> Error {
    Error::new(
        SqlState::IN_FAILED_SQL_TRANSACTION,
        "current transaction is aborted, commands ignored until end of transaction block",
    )
}
