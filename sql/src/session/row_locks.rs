//! Runs a statement that locks rows: one with `FOR UPDATE` or `FOR SHARE`, or a write of a block.
//!
//! If a row has changed by the time its lock is granted, the transaction moves to a newer snapshot, and the statement
//! runs again with the locks that it has. Invariant: an attempt that is given up has had no effect, and shown nothing.

use super::portal::StatementResult;
use super::sqlstate::of_abort;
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
        statement.has_locking_clause()
            || self.transaction.block != Block::None && matches!(plan, Plan::Write(write) if write.takes_turns())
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
        let (settings, advisory_locks) = (self.context.settings().clone(), self.context.session_locks());
        loop {
            let plan = statement.plan(&source)?;
            let may_have_written = matches!(&*plan, Plan::Write(write) if !write.locks_before_writing());
            let (savepoint, reads) = source.with(|open| {
                Ok((may_have_written.then(|| open.savepoint()).transpose().map_err(of_abort)?, open.mark_reads()))
            })?;
            let result = self.run_planned(statement, syntax, &plan, parameters.clone(), source.clone());
            let code = if let Err(SessionError::Failed(error)) = &result { Some(error.code) } else { None };
            // Advisory locks of the session outlive any attempt.
            let repeats =
                code == Some(SqlState::SERIALIZATION_FAILURE) && self.context.session_locks() == advisory_locks;
            let repeats = source.with(|open| {
                let repeats = repeats && open.is_behind_locks();
                let has_no_lock = matches!(code, Some(SqlState::LOCK_NOT_AVAILABLE | SqlState::DEADLOCK_DETECTED));
                match reads {
                    Some(reads) if repeats || has_no_lock => open.forget_reads(reads),
                    Some(reads) => open.keep_reads(reads),
                    None => {}
                }
                savepoint.filter(|_| repeats).into_iter().for_each(|depth| open.roll_back_to(depth));
                savepoint.into_iter().for_each(|depth| open.release(depth));
                Ok(repeats)
            })?;
            if !repeats {
                return result;
            }
            *self.context.settings() = settings.clone();
            source.wait(async |open| open.refresh().await)?;
            source = self.snapshot(Mode::ReadWrite)?;
        }
    }

    /// Lets a caller with rules go on after a change of the schema that has not touched its tables.
    pub(super) fn follow_rules(&mut self) -> Result<()> {
        // If it cannot, the statement's check of its caller says so.
        self.try_refresh_if(Interactive::has_outdated_rules)
    }

    /// Moves a block to the newest snapshot between two statements, unless something that it has read has changed.
    pub(super) fn try_refresh_if(&mut self, is_due: fn(&Interactive) -> bool) -> Result<()> {
        let can_move = self.transaction.block == Block::Open && !self.portals.has_running();
        let Some(source) = self.transaction.source().filter(|_| can_move) else { return Ok(()) };
        if source.with(|open| Ok(is_due(open)))? {
            let _refreshed = source.wait(async |open| Ok(open.refresh().await))?;
        }
        Ok(())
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
