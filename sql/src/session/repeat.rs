//! Runs a write or a locking query again at a newer snapshot: if a row has changed by the time its lock is granted, or if
//! it has missed a row that another transaction has committed since.
//!
//! Invariant: an attempt that is given up has had no effect, and shown nothing. The locks that it has taken stay.

use super::sqlstate::of_abort;
use super::statement::{Plan, Statement};
use super::{Context, Session};
use crate::port::lock;
use crate::port::message::Severity;
use crate::port::wire::SessionError;
use crate::scan::TableSource;
use std::sync::Arc;
use vivarium_consensus::Error as NodeError;
use vivarium_schema::interactive::{Interactive, Mode, ReadMark};
use vivarium_sql_engine::{Error, Result, Row, SqlState};

/// The errors that a row can cause by being absent from a snapshot, or by still being in it.
const MISSES: [SqlState; 3] =
    [SqlState::FOREIGN_KEY_VIOLATION, SqlState::UNIQUE_VIOLATION, SqlState::NOT_NULL_VIOLATION];

const MISSED_ROWS: &str = "the statement may have missed rows that are newer than the transaction's snapshot";

/// When a statement writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Writing {
    Never,
    AfterItsLocks,
    AtAnyTime,
}

/// How an attempt may differ from one at the newest snapshot.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Miss {
    /// It has found no row to write, to lock or to refer to.
    Every,
    /// It is a query that has locked rows, and may lack further ones.
    Further,
    /// It has violated a constraint.
    Violation,
}

impl Session<'_> {
    /// Whether the running statement has to find rows that its snapshot may lack, as at PostgreSQL's default level.
    pub(super) fn may_miss_rows(&self) -> bool {
        self.has_older_snapshot() && !self.context.settings().asks_for_one_snapshot()
    }

    /// Whether the client may know of commits that the snapshot of the running statement lacks.
    pub(super) fn has_older_snapshot(&self) -> bool {
        // While there is a replay, the client has sent the statement without having seen an answer of this snapshot.
        let follows_answer = self.replay.is_none() || self.transaction.is_behind_lock;
        follows_answer && self.transaction.is_snapshot_older
    }

    /// Makes attempts until the result of one stands. If the transaction cannot move, it fails with 40001, unless
    /// `finds_nothing` shows that the statement would find no row at the newest snapshot either.
    pub(super) fn repeat_until_current<T>(
        &mut self,
        mut source: TableSource,
        writing: Writing,
        finds_nothing: impl Fn(&Self, &TableSource) -> Result<bool>,
        mut attempt: impl FnMut(&mut Self, TableSource) -> Result<T, SessionError>,
    ) -> Result<T, SessionError> {
        let settings = self.context.settings().clone();
        let advisory_locks = self.context.session_locks();
        let next_portal = self.portals.next_number();
        let mut may_miss = self.may_miss_rows();
        let warns = writing != Writing::Never && self.has_older_snapshot() && settings.asks_for_one_snapshot();
        loop {
            let needs_undo = writing == Writing::AtAnyTime || writing == Writing::AfterItsLocks && may_miss;
            let (savepoint, reads) = source.with(|open| {
                Ok((needs_undo.then(|| open.savepoint()).transpose().map_err(of_abort)?, open.mark_reads()))
            })?;
            lock(&self.context.turn).has_gap = false;
            let mut result = attempt(self, source.clone());

            let miss = self.take_miss(&source, writing, &result);
            let can_repeat = self.context.session_locks() == advisory_locks;
            let mut outdated_by = None;
            if let Some(reads) = reads.filter(|_| miss.is_some()) {
                let check = || refuse_if_outdated(&source, reads);
                if may_miss && (can_repeat || miss != Some(Miss::Further)) {
                    if let Err(error) = check() {
                        // The next snapshot has all commits from before the statement.
                        may_miss = false;
                        outdated_by = miss;
                        result = Err(error.into());
                    }
                } else if warns && miss == Some(Miss::Every) && check().is_err_and(|error| is_conflict(&error)) {
                    self.notify(Severity::Warning, &missed_at_its_level());
                }
            }

            let code = code_of(&result);
            // Advisory locks of the session outlive any attempt.
            let repeats = code == Some(SqlState::SERIALIZATION_FAILURE) && can_repeat;
            let repeats = source.with(|open| {
                let repeats = repeats && (outdated_by.is_some() || open.is_behind_locks());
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
            self.portals.close_from(next_portal);
            if let Err(error) = source.wait(async |open| open.refresh().await) {
                // The next attempt gives the same answer at the same snapshot.
                match outdated_by.filter(|_| is_conflict(&error)) {
                    Some(Miss::Further) => self.notify(Severity::Warning, &cannot_move()),
                    Some(Miss::Every) if finds_nothing(self, &source)? => {}
                    _ => return Err(error.into()),
                }
            }
            source = self.snapshot(Mode::ReadWrite)?;
        }
    }

    /// Whether an `UPDATE` or `DELETE` matches no row at the newest snapshot. False for any other statement, and for a
    /// transaction with writes, which could not commit anyway.
    pub(super) fn matches_nothing_now(
        &self,
        statement: &Statement,
        parameters: Row,
        source: &TableSource,
    ) -> Result<bool> {
        if statement.has_locking_clause() || source.with(|open| Ok(open.has_writes()))? {
            return Ok(false);
        }
        let context = &self.context;
        let begin = Interactive::begin(&context.database, &self.credential, Mode::ReadOnly, context.deadline());
        let mut open = context.wait(begin)?;
        open.backdate(source.with(|own| Ok(own.now_micros()))?);

        let newest = TableSource::new(context.clone(), open);
        if !Arc::ptr_eq(&newest.schema, &source.schema) {
            return Ok(false);
        }
        let Plan::Write(write) = &*statement.plan(&newest)? else { return Ok(false) };
        write.matches_nothing(&self.execution(&newest, parameters))
    }

    fn take_miss<T>(&self, source: &TableSource, writing: Writing, result: &Result<T, SessionError>) -> Option<Miss> {
        let mut turn = lock(&self.context.turn);
        let has_missed = std::mem::take(&mut turn.has_missed);
        let has_gap = turn.has_gap;
        drop(turn);

        // The commit of a write validates its gaps, and a queue takes any job.
        let is_queue = || source.with(|open| Ok(open.has_passed_over())).unwrap_or(true);
        match result {
            Ok(_) if has_missed => Some(Miss::Every),
            Ok(_) if has_gap && writing == Writing::Never && !is_queue() => Some(Miss::Further),
            Ok(_) => None,
            Err(_) => code_of(result).filter(|code| MISSES.contains(code)).map(|_| Miss::Violation),
        }
    }
}

impl Context {
    /// Notes that the running statement has found no row to write, to lock or to refer to.
    pub fn note_miss(&self) {
        lock(&self.turn).has_missed = true;
    }

    /// Notes that the running statement has read where a newer snapshot may have more rows: a range, or an absent key.
    pub fn note_gap(&self) {
        lock(&self.turn).has_gap = true;
    }
}

/// Fails with 40001 if another transaction has changed what was read since the mark.
pub(super) fn refuse_if_outdated(source: &TableSource, reads: ReadMark) -> Result<()> {
    if source.wait(async |open| open.is_outdated(reads).await)? {
        return Err(of_abort(NodeError::Conflict.into()));
    }
    Ok(())
}

fn code_of<T>(result: &Result<T, SessionError>) -> Option<SqlState> {
    if let Err(SessionError::Failed(error)) = result { Some(error.code) } else { None }
}

fn is_conflict(error: &Error) -> bool {
    error.code == SqlState::SERIALIZATION_FAILURE
}

fn missed_at_its_level() -> Error {
    Error::new(SqlState::WARNING, MISSED_ROWS)
        .with_detail("The transaction has asked for REPEATABLE READ or SERIALIZABLE, so it keeps its snapshot.")
        .with_hint("Ask for READ COMMITTED to let writes find newer rows.")
}

fn cannot_move() -> Error {
    Error::new(SqlState::WARNING, MISSED_ROWS)
        .with_detail("The transaction keeps its snapshot, because rows that it has read before have changed too.")
        .with_hint("Lock the rows in the first statement of the transaction.")
}
