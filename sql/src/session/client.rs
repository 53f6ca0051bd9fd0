//! Waiting for the client: for its next message, and for it to read.
//!
//! Invariant: a session that waits holds no slot, and ends soon after its key is revoked or an admin ends it.

use super::Session;
use super::sqlstate::of_failure;
use crate::port::message::Message;
use crate::port::wire::SessionError;
use crate::port::{Activity, shutting_down, terminated};
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;
use vivarium_sql_engine::{Error, SqlState};
use vivarium_storage::runtime::{self, Instant, mutant};

/// Output of this size is sent without waiting for the end of the statement.
const SENT_BYTES_MIN: usize = 64 << 10;
/// Less output than this is not counted: the number of sessions bounds its total.
const COUNTED_BYTES_MIN: usize = 2 * SENT_BYTES_MIN;
/// A client that has not taken the output after this long is waited for.
const STALLED_AFTER: Duration = Duration::from_millis(5);
/// How often a session that waits, or that never does, checks its key.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(1);

impl Session<'_> {
    /// Waits for the next message, for as long as the state of the transaction allows.
    pub(super) fn receive(&mut self) -> Result<Message, SessionError> {
        if let Some(message) = self.wire.take_arrived() {
            return self.confirm_if_due().map(|()| message);
        }
        let context = self.context.clone();
        context.pause();
        if self.wire.peek().is_some() {
            self.confirm_if_due()?;
            return self.wire.read(runtime::now())?.ok_or(SessionError::Closed);
        }
        self.transaction.release_unused();
        let is_idle = self.transaction.began.is_none();
        context.backend.is_idle.store(is_idle, SeqCst);
        if is_idle && context.port.is_stopping() {
            return Err(SessionError::Fatal(shutting_down()));
        }
        context.backend.set_activity(if is_idle { Activity::Idle } else { Activity::IdleInTransaction });
        let (deadline, code, setting) = self.idle_limit();
        while !self.wire.wait(deadline.min(runtime::now() + CONFIRM_INTERVAL))? {
            if runtime::now() >= deadline {
                return Err(reached(code, setting));
            }
            self.yield_to_reopening()?;
            self.confirm_if_due()?;
        }
        let message = self.wire.take_arrived().map_or_else(|| self.wire.read(deadline), |message| Ok(Some(message)));
        context.backend.is_idle.store(false, SeqCst);
        context.backend.set_activity(Activity::Active);
        // A cancel request that arrived while the session was idle does not apply to later statements.
        context.backend.cancelled.store(false, SeqCst);
        self.confirm_if_due()?;
        message?.ok_or(SessionError::Closed)
    }

    /// Sends the output. After that, the transaction can no longer be replayed.
    pub(super) fn send(&mut self) -> Result<(), SessionError> {
        if self.script.is_some() {
            return Ok(());
        }
        self.context.refuse_if_speculative()?;
        self.replay = None;
        if !self.wire.flush_until(runtime::now() + STALLED_AFTER)? {
            self.wait_for_reader()?;
        }
        self.output_memory.set(0);
        Ok(())
    }

    pub(super) fn send_if_large(&mut self) -> Result<(), SessionError> {
        let bytes = self.wire.output.len();
        if bytes >= COUNTED_BYTES_MIN.max(self.output_memory.bytes())
            && let Err(error) = self.output_memory.resize(bytes.next_multiple_of(SENT_BYTES_MIN))
        {
            if self.wire.output.discard_last_row() {
                return Err(error.into());
            }
            self.output_memory.set(bytes);
            return self.send();
        }
        let may_conflict = self.replay.is_some() && self.transaction.has_written;
        let bytes_max = if may_conflict { self.context.held_bytes_max() } else { SENT_BYTES_MIN };
        if bytes >= bytes_max { self.send() } else { Ok(()) }
    }

    /// When the transaction has to end, and the setting that says so.
    pub(super) fn transaction_limit(&self, began: Instant) -> (Instant, &'static str) {
        let server = (self.context.port.options.transaction_max, "sql.transaction_ms_max");
        let (limit, setting) = self.shorter("transaction_timeout", server);
        (began + limit, setting)
    }

    /// Fails with 28000 if the key is no longer valid. A statement on tables finds that out by itself.
    pub(super) fn confirm_key(&mut self) -> Result<(), Error> {
        self.confirmed_at = runtime::now();
        if mutant("sql-session-outlives-its-key") {
            return Ok(());
        }
        self.context.guard.confirm(&self.credential).map_err(of_failure)
    }

    /// Sends the rest of the output. The time that this takes does not count against the server's limit on statements.
    fn wait_for_reader(&mut self) -> Result<(), SessionError> {
        let (context, began) = (self.context.clone(), runtime::now());
        context.pause();
        context.backend.set_activity(Activity::Sending);
        let options = &context.port.options;
        let deadline = context.deadline().max(began + options.arrival_max.max(options.idle_in_transaction_max));
        loop {
            self.yield_to_reopening()?;
            self.confirm_if_due()?;
            if self.wire.flush_until(deadline.min(runtime::now() + CONFIRM_INTERVAL))? {
                break;
            }
            if runtime::now() >= deadline {
                return Err(SessionError::Closed);
            }
        }
        context.backend.set_activity(Activity::Active);
        let own = context.settings().timeout("statement_timeout").map(|own| context.began() + own);
        let transaction = self.transaction.began.map(|began| self.transaction_limit(began).0);
        let postponed = context.deadline() + (runtime::now() - began);
        context.postpone(own.into_iter().chain(transaction).fold(postponed, Instant::min));
        Ok(())
    }

    /// Ends the session if an admin has ended it, if its snapshot is one too many, or if its key is due for a check and
    /// fails it.
    fn confirm_if_due(&mut self) -> Result<(), SessionError> {
        if self.context.backend.is_terminated() {
            return Err(SessionError::Fatal(terminated()));
        }
        if self.transaction.is_crowded_out() {
            return Err(SessionError::Fatal(crowded_out()));
        }
        if runtime::now() < self.confirmed_at + CONFIRM_INTERVAL {
            return Ok(());
        }
        self.confirm_key().map_err(SessionError::Fatal)
    }

    /// Ends the session if its snapshot keeps the node from replacing its store: the client may stay silent for longer
    /// than the node can wait.
    fn yield_to_reopening(&self) -> Result<(), SessionError> {
        if !self.transaction.has_snapshot() || !self.context.database.node().is_reopening() {
            return Ok(());
        }
        let error = Error::new(SqlState::SERIALIZATION_FAILURE, "terminating connection due to conflict with recovery");
        Err(SessionError::Fatal(error.with_detail("The node replaces the store that the open transaction reads.")))
    }

    /// The idle deadline, with the SQLSTATE and the setting to report when it passes.
    fn idle_limit(&self) -> (Instant, SqlState, &'static str) {
        let (options, now) = (&self.context.port.options, runtime::now());
        let Some(began) = self.transaction.began else {
            let (limit, setting) = self.shorter("idle_session_timeout", (options.idle_max, "sql.idle_ms_max"));
            return (now + limit, SqlState::IDLE_SESSION_TIMEOUT, setting);
        };
        let server = (options.idle_in_transaction_max, "sql.idle_in_transaction_ms_max");
        let (idle, setting) = self.shorter("idle_in_transaction_session_timeout", server);
        match self.transaction_limit(began) {
            (end, setting) if end <= now + idle => (end, SqlState::TRANSACTION_TIMEOUT, setting),
            _ => (now + idle, SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT, setting),
        }
    }

    /// The shorter of the session's own timeout and the server's, with its name.
    fn shorter(&self, own: &'static str, server: (Duration, &'static str)) -> (Duration, &'static str) {
        self.context.settings().timeout(own).map_or(server, |limit| server.min((limit, own)))
    }
}

/// Ends a session at a time limit.
pub(super) fn reached(code: SqlState, setting: &str) -> SessionError {
    SessionError::Fatal(Error::new(code, format!("terminating connection because it has reached {setting}")))
}

fn crowded_out() -> Error {
    Error::new(SqlState::SERIALIZATION_FAILURE, "terminating connection because its snapshot is too old")
        .with_detail(
            "Open transactions keep half of limits.node_memory_bytes_max in memtables, so the oldest are rolled back.",
        )
        .with_hint("Run the transaction again, and keep fewer transactions open during large writes.")
}
