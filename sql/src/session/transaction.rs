//! The transaction of a session: a block, or the statements up to the next `Sync`. Its snapshot is taken at its first use.
//!
//! Invariant: while there is a snapshot, it has one savepoint for each savepoint of the block.

use super::Session;
use super::memory::Held;
use super::schema_change::SchemaChange;
use super::settings::{Scope, Settings};
use super::sqlstate::of_abort;
use super::temporary_function::TemporaryFunctions;
use crate::port::message::Severity;
use crate::scan::TableSource;
use sqlparser::ast::TransactionMode;
use std::collections::BTreeSet;
use vivarium_schema::TransactionError;
use vivarium_schema::interactive::{Consistency, Interactive, LockMark, Mode};
use vivarium_sql_engine::{Error, Result, SqlState};
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::{self, Instant};

/// Savepoints of one block. Clients that set one for each statement release it again.
const SAVEPOINTS_MAX: usize = 1_000;
/// Bytes of the name of a savepoint, a portal or a prepared statement.
const NAME_BYTES_MAX: usize = 256;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Block {
    #[default]
    None,
    Open,
    /// Only a rollback is accepted.
    Failed,
}

#[derive(Default)]
pub(super) struct Transaction {
    pub block: Block,
    /// When its first statement began.
    pub began: Option<Instant>,
    /// It may have written rows.
    pub has_written: bool,
    /// `SET CONSTRAINTS` or `DISABLE TRIGGER` has run in its snapshot.
    pub has_constraint_modes: bool,
    /// Its DDL, if it has changed the schema.
    pub schema_change: Option<SchemaChange>,
    /// That of its snapshot, or of the next one, unless that is the newest.
    pub consistency: Option<Consistency>,
    snapshot: Option<TableSource>,
    /// A statement has run in the snapshot, and was not only planned in it.
    is_snapshot_used: bool,
    /// An earlier statement than the running one has run in the snapshot.
    pub is_snapshot_older: bool,
    /// It has got an advisory lock, and its snapshot may lack what the previous holder has committed.
    pub is_behind_lock: bool,
    /// The collections whose tables its plain queries have read.
    pub queried: BTreeSet<CollectionId>,
    /// See [`Session::warn_of_old_rows`].
    pub is_warned_of_old_rows: bool,
    savepoints: Vec<Savepoint>,
    settings_before: Option<Settings>,
    functions_before: Option<TemporaryFunctions>,
    /// The time of a snapshot that it has left, which stays its `now()`.
    now_micros: Option<i64>,
}

struct Savepoint {
    name: String,
    settings: Settings,
    functions: TemporaryFunctions,
    /// The number of the transaction's advisory locks.
    locks: usize,
    row_locks: LockMark,
    schema_change: Option<SchemaChange>,
    has_written: bool,
    /// The portals from this number on were opened after it.
    next_portal: u64,
    /// For its copy of the settings, which is its own after the next `SET`.
    _memory: Held,
}

impl Transaction {
    /// Whether the transaction is implicit, and has neither read nor written.
    pub fn is_blank(&self) -> bool {
        self.block == Block::None && !self.is_snapshot_used && self.schema_change.is_none()
    }

    pub fn has_snapshot(&self) -> bool {
        self.snapshot.is_some()
    }

    pub fn source(&self) -> Option<&TableSource> {
        self.snapshot.as_ref()
    }

    pub fn is_crowded_out(&self) -> bool {
        self.snapshot.as_ref().is_some_and(TableSource::is_crowded_out)
    }

    /// Whether its commit may change rows or tables.
    pub fn has_changes(&self) -> bool {
        self.has_written || self.schema_change.is_some()
    }

    /// Drops a snapshot in which nothing has run. A statement that the client sends later must see later commits.
    pub fn release_unused(&mut self) {
        if !self.is_snapshot_used {
            self.release();
        }
    }

    /// Drops the snapshot and its writes.
    pub fn release(&mut self) -> Option<Interactive> {
        self.is_snapshot_used = false;
        self.snapshot.take()?.end()
    }

    fn depth(&self, name: &str) -> Result<usize> {
        self.require_block("a savepoint")?;
        let depth = self.savepoints.iter().rposition(|savepoint| savepoint.name == name);
        depth.ok_or_else(|| {
            Error::new(SqlState::INVALID_SAVEPOINT_SPECIFICATION, format!("savepoint \"{name}\" does not exist"))
        })
    }

    pub fn require_block(&self, what: &str) -> Result<()> {
        if self.block == Block::None {
            return Err(Error::new(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                format!("{what} can only be used in transaction blocks"),
            ));
        }
        Ok(())
    }

    /// Releases the row locks after `kept`.
    pub fn unlock_rows(&self, kept: LockMark) {
        self.snapshot.iter().for_each(|source| source.unlock_rows(kept));
    }

    fn with_snapshot(&self, call: impl FnOnce(&mut Interactive) -> Result<()>) -> Result<()> {
        self.snapshot.as_ref().map_or(Ok(()), |source| source.with(call))
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        self.release();
    }
}

impl Session<'_> {
    /// Notes that a statement begins.
    pub(super) fn enter(&mut self) {
        if self.transaction.began.is_none() {
            let (began, began_micros) = self.context.began_with_micros();
            self.transaction.began = Some(began);
            self.context.backend.report().transaction_micros = Some(began_micros);
            self.transaction.settings_before = Some(self.context.settings().clone());
            self.transaction.functions_before = Some(self.functions.clone());
        }
    }

    /// The snapshot, to plan a statement in.
    pub(super) fn snapshot(&mut self, mode: Mode) -> Result<TableSource> {
        self.apply_gathered()?;
        if let Some(source) = &mut self.transaction.snapshot {
            source.refresh();
            return Ok(source.clone());
        }
        let mut open = self.context.wait(Interactive::begin_at(
            &self.context.database,
            &self.credential,
            mode,
            self.transaction.consistency.unwrap_or(Consistency::Strong),
            self.context.deadline(),
        ))?;
        if open.is_newest() {
            self.transaction.consistency = None;
        } else if self.transaction.consistency == Some(Consistency::Stale) {
            self.context.begin_speculation();
        }
        if let Some(now_micros) = self.transaction.now_micros {
            open.backdate(now_micros);
        }
        for _ in &self.transaction.savepoints {
            open.savepoint().map_err(of_abort)?;
        }
        Ok(self.transaction.snapshot.insert(TableSource::new(self.context.clone(), open)).clone())
    }

    /// The snapshot, to run a statement in. The caller is verified, and the statement acquires its slots.
    pub(super) fn snapshot_to_run(&mut self, mode: Mode) -> Result<TableSource> {
        self.context.admit()?;
        let (is_old, source) = (self.transaction.snapshot.is_some(), self.snapshot(mode)?);
        if is_old {
            source.wait(async |open| open.resume(self.context.deadline()).await)?;
        }
        self.transaction.is_snapshot_older = std::mem::replace(&mut self.transaction.is_snapshot_used, true);
        let is_in_block = self.transaction.block != Block::None;
        source.with(|open| {
            open.references().is_in_block = is_in_block;
            Ok(())
        })?;
        Ok(source)
    }

    /// Drops the snapshot if no row was read or written in it. The next statement takes a new one.
    pub(super) fn leave_unread_snapshot(&mut self) -> Result<()> {
        let is_unchanged = !self.transaction.has_changes() && !self.transaction.has_constraint_modes;
        let Some(source) = self.transaction.snapshot.clone().filter(|_| is_unchanged) else {
            return Ok(());
        };
        self.portals.hold_all(self.context.held_bytes_max())?;
        if !source.with(|open| Ok(open.has_used_records()))? {
            self.transaction.now_micros = self.transaction.release().map(|open| open.now_micros());
        }
        Ok(())
    }

    pub(super) fn begin(&mut self, modes: &[TransactionMode]) -> Result<()> {
        if self.transaction.block != Block::None {
            self.notify(
                Severity::Warning,
                &Error::new(SqlState::ACTIVE_SQL_TRANSACTION, "there is already a transaction in progress"),
            );
        }
        (self.transaction.block, self.replay) = (Block::Open, None);
        self.context.settings().set_modes(modes, Scope::Local)
    }

    /// Commits the transaction unless it is a block.
    pub(super) fn end_implicit(&mut self) -> Result<()> {
        if self.transaction.block == Block::None { self.commit() } else { Ok(()) }
    }

    /// Commits. If that fails, the caller has to roll back.
    pub(super) fn commit(&mut self) -> Result<()> {
        self.transaction.block = Block::None;
        self.apply_gathered()?;
        if self.portals.has_holdable() {
            self.snapshot_to_run(Mode::ReadWrite)?;
            self.portals.hold_holdable(self.context.held_bytes_max())?;
        }
        self.transaction.snapshot.as_ref().map_or(Ok(()), crate::write::check_references)?;
        self.declare_switched_triggers()?;
        let mut open = self.transaction.release();
        if let Some(reader) =
            open.take_if(|open| !open.has_writes()).filter(|open| open.has_locked_since(LockMark::default()))
        {
            // It commits nothing, but its client relies on its locks.
            let confirmed = self.context.port.handle.block_on(reader.commit(None, self.context.deadline()));
            confirmed.map_err(of_abort)?;
        }
        open.as_mut().map_or(Ok(()), |open| self.context.fence(open))?;
        match self.transaction.schema_change.take() {
            Some(change) => self.commit_schema_change(&change, open)?,
            None => match open {
                Some(open) => self.commit_writes(open)?,
                None => self.context.refuse_if_speculative()?,
            },
        }
        self.context.end_speculation();
        (self.transaction, self.replay) = (Transaction::default(), None);
        self.portals.commit();
        self.context.end_transaction_locks();
        self.context.settings().end_transaction();
        Ok(())
    }

    pub(super) fn commit_writes(&mut self, mut open: Interactive) -> Result<()> {
        self.context.check()?;
        open.limit_lock_waits(self.context.lock_timeout());
        let attempts = self.replay.as_mut().map(|replay| &mut replay.attempts);
        let deadline = runtime::now() + std::time::Duration::from_millis(self.context.database.limits().timeout_ms);
        // It is cancelled only while it waits for a row, or a trigger for an engine. Later its outcome would be unknown.
        let committed = self.context.wait_in_queue(open.commit(attempts, deadline))?;
        // Only a refusal has not reached the leader, and may be due to the snapshot.
        if !matches!(committed, Err(TransactionError::Failed(_))) {
            self.context.end_speculation();
        }
        committed.map(drop).map_err(of_abort)
    }

    pub(super) fn roll_back(&mut self) {
        self.context.end_speculation();
        self.transaction.unlock_rows(LockMark::default());
        if let Some(settings) = self.transaction.settings_before.take() {
            *self.context.settings() = settings;
        }
        if let Some(functions) = self.transaction.functions_before.take() {
            self.functions = functions;
        }
        (self.transaction, self.replay) = (Transaction::default(), None);
        self.portals.close_from(0);
        self.context.end_transaction_locks();
    }

    /// Ends the transaction after an error. A block stays, and keeps its writes for a rollback to a savepoint.
    pub(super) fn abort(&mut self) {
        if self.transaction.block == Block::None {
            return self.roll_back();
        }
        self.transaction.block = Block::Failed;
        self.context.unlock_from(self.transaction.savepoints.last().map_or(0, |savepoint| savepoint.locks));
        self.transaction.unlock_rows(self.transaction.savepoints.last().map(|it| it.row_locks).unwrap_or_default());
        if self.transaction.savepoints.is_empty() {
            self.transaction.release();
        } else if let Some(source) = &self.transaction.snapshot {
            source.discard_uncounted();
        }
    }

    pub(super) fn set_savepoint(&mut self, name: String) -> Result<()> {
        let transaction = &mut self.transaction;
        transaction.require_block("SAVEPOINT")?;
        check_name(&name)?;
        if transaction.savepoints.len() == SAVEPOINTS_MAX {
            let error = Error::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("a transaction has at most {SAVEPOINTS_MAX} savepoints"),
            );
            return Err(error.with_hint("Release those that are no longer needed."));
        }
        let mut memory = self.context.hold();
        memory.resize(self.context.settings().bytes())?;
        transaction.with_snapshot(|open| open.savepoint().map(drop).map_err(of_abort))?;
        let row_locks =
            transaction.snapshot.as_ref().map(|source| source.with(|open| Ok(open.lock_mark()))).transpose()?;
        transaction.savepoints.push(Savepoint {
            name,
            settings: self.context.settings().clone(),
            functions: self.functions.clone(),
            locks: self.context.transaction_locks(),
            row_locks: row_locks.unwrap_or_default(),
            schema_change: transaction.schema_change.clone(),
            has_written: transaction.has_written,
            next_portal: self.portals.next_number(),
            _memory: memory,
        });
        Ok(())
    }

    pub(super) fn release_savepoint(&mut self, name: &str) -> Result<()> {
        let depth = self.transaction.depth(name)?;
        self.transaction.savepoints.truncate(depth);
        self.transaction.with_snapshot(|open| {
            open.release(depth);
            Ok(())
        })
    }

    pub(super) fn roll_back_to(&mut self, name: &str) -> Result<()> {
        let depth = self.transaction.depth(name)?;
        let transaction = &mut self.transaction;
        transaction.with_snapshot(|open| {
            open.roll_back_to(depth);
            Ok(())
        })?;
        transaction.savepoints.truncate(depth + 1);
        let savepoint = &transaction.savepoints[depth];
        *self.context.settings() = savepoint.settings.clone();
        self.functions = savepoint.functions.clone();
        self.context.unlock_from(savepoint.locks);
        transaction.unlock_rows(savepoint.row_locks);
        self.portals.close_from(savepoint.next_portal);
        transaction.has_written = savepoint.has_written;
        (transaction.block, transaction.schema_change) = (Block::Open, savepoint.schema_change.clone());
        Ok(())
    }
}

pub(super) fn not_in_block(statement: &str) -> Error {
    Error::new(SqlState::ACTIVE_SQL_TRANSACTION, format!("{statement} cannot run inside a transaction block"))
}

pub(super) fn check_name(name: &str) -> Result<()> {
    if name.len() > NAME_BYTES_MAX {
        return Err(Error::new(SqlState::NAME_TOO_LONG, format!("a name is longer than {NAME_BYTES_MAX} bytes")));
    }
    Ok(())
}
