//! Runs a statement that locks rows: one with `FOR UPDATE` or `FOR SHARE`, or a write of a block.

use super::portal::StatementResult;
use super::repeat::Writing;
use super::statement::{Plan, Statement};
use super::transaction::Block;
use super::{Context, Session};
use crate::port::wire::SessionError;
use crate::scan::TableSource;
use sqlparser::ast;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use vivarium_schema::interactive::{Interactive, Mode};
use vivarium_sql_engine::{Result, Row, SqlState};
use vivarium_storage::runtime::WorkMeter;

impl Session<'_> {
    /// Whether a statement has to run through [`Session::run_locking`].
    pub(super) fn locks_rows(&self, statement: &Statement, plan: &Plan) -> bool {
        let is_in_block = self.transaction.block != Block::None;
        statement.has_locking_clause()
            || matches!(plan, Plan::Write(write) if is_in_block && write.takes_turns() || self.has_older_snapshot())
    }

    /// `is_alone` says that it is the only statement of its transaction and writes nothing, so its locks end at once.
    pub(super) fn run_locking(
        &mut self,
        statement: &Statement,
        syntax: &ast::Statement,
        parameters: Row,
        source: TableSource,
        is_alone: bool,
    ) -> Result<StatementResult, SessionError> {
        let is_query = matches!(syntax, ast::Statement::Query(_) | ast::Statement::Copy { .. });
        let fallback = (is_alone && is_query).then(|| (parameters.clone(), self.context.session_locks()));
        let mut result = match (self.repeat_until_locked(statement, syntax, parameters, source), fallback) {
            // It has more rows than can be locked or held.
            (Err(SessionError::Failed(error)), Some((parameters, advisory_locks)))
                if matches!(error.code, SqlState::PROGRAM_LIMIT_EXCEEDED | SqlState::OUT_OF_MEMORY)
                    && self.context.session_locks() == advisory_locks =>
            {
                self.transaction.release();
                let (plain, source) = (statement.without_plain_locks(), self.snapshot_to_run(Mode::ReadOnly)?);
                let plan = plain.plan(&source)?;
                let result = self.run_planned(&plain, syntax, &plan, parameters, source)?;
                if !plain.has_locking_clause() {
                    return Ok(result);
                }
                result
            }
            (result, _) => result?,
        };
        if let ast::Statement::Copy { .. } = syntax
            && let Some(source) = result.source.clone()
            && let Plan::Copy(copy) = &*statement.plan(&source)?
        {
            return self.copy_out(copy, &source, std::iter::from_fn(|| result.next().transpose()));
        }
        Ok(result)
    }

    fn repeat_until_locked(
        &mut self,
        statement: &Statement,
        syntax: &ast::Statement,
        parameters: Row,
        mut source: TableSource,
    ) -> Result<StatementResult, SessionError> {
        if statement.has_locking_clause() {
            source = self.snapshot_to_lock(statement, source)?;
            if self.is_last_statement() {
                source.change(Interactive::end_with_statement);
            }
            // No commit validates the rows that `SKIP LOCKED` has passed over, or has not found.
            self.context.refuse_if_speculative()?;
        }
        let writing = match &*statement.plan(&source)? {
            Plan::Write(write) if write.locks_before_writing() => Writing::AfterItsLocks,
            Plan::Write(_) => Writing::AtAnyTime,
            _ => Writing::Never,
        };
        let finds_nothing =
            |session: &Self, source: &TableSource| session.matches_nothing_now(statement, parameters.clone(), source);
        self.repeat_until_current(source, writing, finds_nothing, |session, source| {
            let plan = statement.plan(&source)?;
            let locks = source.with(|open| Ok(open.lock_mark()))?;
            let result = session.run_planned(statement, syntax, &plan, parameters.clone(), source.clone())?;
            if statement.has_locking_clause() && !source.with(|open| Ok(open.has_locked_since(locks)))? {
                session.context.note_miss();
            }
            Ok(result)
        })
    }

    /// Lets a caller with rules go on after a change of the schema that has not touched its tables.
    pub(super) fn follow_rules(&mut self) -> Result<()> {
        // If it cannot, the statement's check of its caller says so.
        if self.transaction.block == Block::Open {
            self.try_refresh_if(Interactive::has_outdated_rules)?;
        }
        Ok(())
    }

    /// Moves to the newest snapshot between two statements, unless something that the transaction has read has changed.
    /// Returns whether it has moved.
    pub(super) fn try_refresh_if(&mut self, is_due: fn(&Interactive) -> bool) -> Result<bool> {
        let Some(source) = self.transaction.source() else { return Ok(false) };
        if self.portals.has_running() || !source.with(|open| Ok(is_due(open)))? {
            return Ok(false);
        }
        source.wait(async |open| Ok(open.refresh().await.is_ok()))
    }

    /// A snapshot that can move: it records its reads, and no cursor reads from it.
    fn snapshot_to_lock(&mut self, statement: &Statement, source: TableSource) -> Result<TableSource> {
        if !matches!(&*statement.plan(&source)?, Plan::Explain { analyze: false, .. }) {
            self.refuse_if_read_only()?;
        }
        self.portals.hold_all(self.context.held_bytes_max())?;
        self.replay.iter_mut().for_each(|replay| replay.attempts.leave_row());
        if source.with(|open| Ok(open.mode()))? == Mode::ReadWrite {
            return Ok(source);
        }
        self.transaction.release();
        self.snapshot_to_run(Mode::ReadWrite)
    }
}

impl Context {
    pub fn lock_timeout(&self) -> Option<Duration> {
        self.settings().timeout("lock_timeout")
    }

    /// Waits for a call that can be abandoned only while it is in a queue, as for a row lock. The statement then has no
    /// slots, which the holder of the lock may need.
    pub fn wait_in_queue<T>(&self, call: impl Future<Output = T>) -> Result<T> {
        let meter = WorkMeter::default();
        let call = pin!(meter.measure(call));
        let mut call = pin!(self.claim_memory().scope(call));
        let mut has_waited = false;
        let result = self.port.handle.block_on(poll_fn(|waker| match call.as_mut().poll(waker) {
            Poll::Pending if meter.is_queued() => {
                has_waited = true;
                self.backend.report().is_queued = true;
                self.pause();
                self.check_interrupts().map_or_else(|error| Poll::Ready(Err(error)), |()| Poll::Pending)
            }
            polled => polled.map(Ok),
        }));
        if has_waited {
            self.backend.report().is_queued = false;
        }
        result
    }
}
