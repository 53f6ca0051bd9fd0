//! One session: processes a client's messages in order, and owns its statements, portals, settings and transaction.
//!
//! Invariant: an implicit transaction is retried after a conflict only if none of its output has been sent.

mod context;
mod copy;
mod copy_format;
mod databases;
mod execute;
mod extended;
pub(crate) mod functions;
mod portal;
mod replay;
mod schema_change;
mod script;
mod setting_kind;
mod settings;
pub(crate) mod sqlstate;
mod statement;
mod transaction;
mod utility;

pub(crate) use context::Context;
pub(crate) use script::ScriptLimits;

use crate::port::message::{Fields, Formats, Message, Severity};
use crate::port::startup::SignedIn;
use crate::port::wire::{SessionError, Wire, violation};
use crate::port::{Backend, Guard, Port, StatementText, lock, shutting_down};
use context::Turn;
use portal::{Portals, StatementResult};
use replay::Replay;
use settings::{REPORTED, Settings};
use statement::{Statement, Statements};
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use transaction::{Block, Transaction};
use vivarium_sql_engine::{Error, SqlState, parse};
use vivarium_storage::runtime::{self, Instant};

/// Output of this size is sent without waiting for the end of the statement.
const SENT_BYTES_MIN: usize = 64 << 10;

/// A session whose caller has signed in.
pub(crate) struct Session<'w> {
    wire: &'w mut Wire,
    context: Arc<Context>,
    /// The credential, which each transaction verifies again.
    credential: vivarium_schema::Session,
    statements: Statements,
    portals: Portals,
    transaction: Transaction,
    /// The steps to perform before reading the next message.
    steps: VecDeque<SessionStep>,
    replay: Option<Replay>,
    /// After an error, everything is skipped up to the next `Sync` or the end of the simple query.
    is_skipping: bool,
    /// The values of [`REPORTED`] that were last sent to the client.
    reported: [Option<String>; REPORTED.len()],
    /// Set if it runs one text, and keeps all output for its caller.
    script: Option<ScriptLimits>,
}

/// A unit of work.
#[derive(Clone)]
enum SessionStep {
    Message(Rc<Message>),
    /// A statement of a simple query.
    Statement(Rc<Statement>),
    /// A `COPY FROM` with all its data.
    CopyRows(Rc<Statement>, Rc<Vec<u8>>),
    /// A `Sync`, or the end of a simple query.
    End,
}

impl<'w> Session<'w> {
    pub fn new(
        port: &Arc<Port>,
        backend: &Arc<Backend>,
        guard: Arc<dyn Guard>,
        SignedIn { database, session, is_admin, startup }: SignedIn,
        wire: &'w mut Wire,
    ) -> Result<Session<'w>, Error> {
        let context = Context {
            settings: Mutex::new(Settings::new(&startup.user, is_admin, &startup.settings)?),
            turn: Mutex::new(Turn::new(port, runtime::now())),
            system: Mutex::default(),
            port: port.clone(),
            database,
            database_name: startup.database,
            user: startup.user,
            backend: backend.clone(),
            has_left: wire.has_left.clone(),
            guard,
        };
        Ok(Session {
            wire,
            context: Arc::new(context),
            credential: session,
            statements: Statements::default(),
            portals: Portals::default(),
            transaction: Transaction::default(),
            steps: VecDeque::new(),
            replay: None,
            is_skipping: false,
            reported: Default::default(),
            script: None,
        })
    }

    /// Serves the client until it disconnects. An open transaction is then rolled back.
    pub fn run(mut self) -> Result<(), SessionError> {
        let Backend { id, secret, .. } = *self.context.backend;
        self.report_settings();
        self.wire.output.message(b'K', &[&id.to_be_bytes(), &secret.to_be_bytes()]);
        self.ready()?;
        loop {
            let step = match self.steps.pop_front() {
                Some(step) => step,
                None => match self.receive()? {
                    Message { tag: b'X', .. } => return Ok(()),
                    Message { tag: b'S', .. } => SessionStep::End,
                    message => SessionStep::Message(Rc::new(message)),
                },
            };
            self.take_step(&step)?;
        }
    }

    /// Performs a step, and reports its error or prepares its retry.
    fn take_step(&mut self, step: &SessionStep) -> Result<(), SessionError> {
        if self.is_skipping && !matches!(step, SessionStep::End) {
            return Ok(());
        }
        self.record(step);
        let result = self.perform(step);
        let code = match &result {
            Ok(()) => None,
            Err(SessionError::Failed(error) | SessionError::Fatal(error)) => Some(error.code),
            Err(SessionError::Closed) => Some(SqlState::QUERY_CANCELED),
        };
        let is_cancelled = self.context.leave(code);
        match result {
            // Neither the server nor the client should retry it.
            Err(SessionError::Failed(_)) if is_cancelled && code == Some(SqlState::SERIALIZATION_FAILURE) => {
                self.fail(sqlstate::cancelled_by_admin())?;
            }
            Err(SessionError::Failed(error)) if self.replay_after(&error) => return Ok(()),
            Err(SessionError::Failed(error)) => self.fail(error)?,
            result => result?,
        }
        if matches!(step, SessionStep::End) { self.ready() } else { self.send_if_large() }
    }

    fn perform(&mut self, step: &SessionStep) -> Result<(), SessionError> {
        self.begin_turn();
        let message = match step {
            SessionStep::Message(message) => message,
            SessionStep::Statement(statement) => return self.simple(statement),
            SessionStep::CopyRows(statement, data) => return self.copy_rows(statement, data),
            SessionStep::End => {
                if self.transaction.block == Block::None && self.transaction.has_changes() {
                    self.context.start(&StatementText::new("COMMIT"));
                }
                return Ok(self.end_implicit()?);
            }
        };
        let fields = Fields(&message.body);
        match message.tag {
            b'Q' => self.query(fields)?,
            b'P' => self.parse(fields)?,
            b'B' => self.bind(fields)?,
            b'D' => self.describe(fields)?,
            b'E' => self.execute_portal(fields)?,
            b'C' => self.close(fields)?,
            b'H' => self.send()?,
            // The rest of a `COPY` that has failed.
            b'd' | b'c' | b'f' => {}
            b'F' => {
                self.steps.push_front(SessionStep::End);
                return Err(Error::unsupported("the function call message").into());
            }
            tag => return Err(violation(format!("invalid frontend message type {tag}"))),
        }
        Ok(())
    }

    fn query(&mut self, mut fields: Fields<'_>) -> Result<(), Error> {
        self.steps.push_front(SessionStep::End);
        self.statements.close("");
        let text = fields.text()?;
        fields.end()?;
        let statements = parse(text)?;
        if statements.is_empty() {
            self.wire.output.message(b'I', &[]);
        }
        self.queue(statements, text);
        Ok(())
    }

    /// Makes the statements of a text the next steps.
    fn queue(&mut self, statements: Vec<sqlparser::ast::Statement>, text: &str) {
        let script = StatementText::new(text);
        for (position, syntax) in statements.into_iter().enumerate().rev() {
            self.steps.push_front(SessionStep::Statement(Rc::new(Statement::simple(syntax, script.at(position)))));
        }
    }

    fn simple(&mut self, statement: &Rc<Statement>) -> Result<(), SessionError> {
        let Some(mut outcome) = self.execute(statement, Vec::new())? else { return Ok(()) };
        if let Some(columns) = outcome.columns() {
            self.wire.output.row_description(columns, &Formats::default());
        }
        let sent = match self.script {
            Some(limits) => self.send_first_rows(&mut outcome, limits)?,
            None => self.send_rows(&mut outcome, &Formats::default(), usize::MAX)?,
        };
        self.complete_simple(&outcome, sent)
    }

    /// As in PostgreSQL, the last statement of a simple query gets its tag only if its transaction commits.
    fn complete_simple(&mut self, outcome: &StatementResult, rows: usize) -> Result<(), SessionError> {
        if matches!(self.steps.front(), Some(SessionStep::End)) {
            self.end_implicit()?;
        }
        self.complete(outcome, rows);
        Ok(())
    }

    /// Waits for the next message, for as long as the state of the transaction allows.
    fn receive(&mut self) -> Result<Message, SessionError> {
        let context = self.context.clone();
        if self.wire.peek().is_some() {
            return self.wire.read(runtime::now())?.ok_or(SessionError::Closed);
        }
        self.transaction.release_unused();
        let is_idle = self.transaction.began.is_none();
        context.backend.is_idle.store(is_idle, SeqCst);
        if is_idle && context.port.is_stopping() {
            return Err(SessionError::Fatal(shutting_down()));
        }
        let (deadline, code, setting) = self.idle_limit();
        let message = self.wire.read(deadline)?.ok_or_else(|| reached(code, setting))?;
        context.backend.is_idle.store(false, SeqCst);
        // A cancel request that arrived while the session was idle does not apply to later statements.
        context.backend.cancelled.store(false, SeqCst);
        Ok(message)
    }

    /// The idle deadline, with the SQLSTATE and the setting to report when it passes.
    fn idle_limit(&self) -> (Instant, SqlState, &'static str) {
        let (options, now) = (&self.context.port.options, runtime::now());
        let shorter = |own: &'static str, server: (Duration, &'static str)| {
            self.context.settings().timeout(own).map_or(server, |limit| server.min((limit, own)))
        };
        let Some(began) = self.transaction.began else {
            let (limit, setting) = shorter("idle_session_timeout", (options.idle_max, "sql.idle_ms_max"));
            return (now + limit, SqlState::IDLE_SESSION_TIMEOUT, setting);
        };
        let whole = shorter("transaction_timeout", (options.transaction_max, "sql.transaction_ms_max"));
        let idle = shorter(
            "idle_in_transaction_session_timeout",
            (options.idle_in_transaction_max, "sql.idle_in_transaction_ms_max"),
        );
        (began + whole.0, SqlState::TRANSACTION_TIMEOUT, whole.1).min((
            now + idle.0,
            SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT,
            idle.1,
        ))
    }

    fn statement_max(&self) -> Duration {
        let longest = Duration::from_millis(self.context.database.limits().timeout_ms);
        self.context.settings().timeout("statement_timeout").map_or(longest, |own| own.min(longest))
    }

    fn begin_turn(&mut self) {
        let (port, now) = (&self.context.port, runtime::now());
        let own = self.context.settings().timeout("transaction_timeout");
        let transaction_max = port.options.transaction_max.min(own.unwrap_or(Duration::MAX));
        let deadline = (now + self.statement_max()).min(self.transaction.began.unwrap_or(now) + transaction_max);
        lock(&self.context.turn).restart(port, deadline);
    }

    /// Reports an error. A transaction block enters the failed state; an implicit transaction is rolled back.
    fn fail(&mut self, error: Error) -> Result<(), SessionError> {
        if error.code == SqlState::INVALID_AUTHORIZATION_SPECIFICATION {
            return Err(SessionError::Fatal(error));
        }
        let own = self.context.settings().timeout("transaction_timeout");
        let ends = self.transaction.began.zip(own).map(|(began, own)| began.min(self.context.began()) + own);
        if error.code == SqlState::QUERY_CANCELED && ends.is_some_and(|ends| runtime::now() >= ends) {
            return Err(reached(SqlState::TRANSACTION_TIMEOUT, "transaction_timeout"));
        }
        self.context.guard.failed(error.code);
        self.abort();
        self.wire.output.report(Severity::Error, &error);
        self.is_skipping = true;
        // A client that waits for the answer to a `Flush` has to get the error, although that message is skipped.
        if self.steps.is_empty() && self.wire.peek() != Some(b'S') { self.send() } else { Ok(()) }
    }

    fn notify(&mut self, severity: Severity, report: &Error) {
        let is_hidden = match self.context.settings().value("client_min_messages").to_ascii_lowercase().as_str() {
            "error" => true,
            "warning" => severity == Severity::Notice,
            _ => false,
        };
        if !is_hidden {
            self.wire.output.report(severity, report);
        }
    }

    fn ready(&mut self) -> Result<(), SessionError> {
        self.is_skipping = false;
        self.report_settings();
        let status = match self.transaction.block {
            Block::None => b'I',
            Block::Open => b'T',
            Block::Failed => b'E',
        };
        self.wire.output.message(b'Z', &[&[status]]);
        self.send()
    }

    fn report_settings(&mut self) {
        let settings = self.context.settings();
        for (name, reported) in REPORTED.into_iter().zip(&mut self.reported) {
            let value = settings.value(name);
            if reported.as_deref() != Some(value) {
                self.wire.output.texts(b'S', &[name, value]);
                *reported = Some(value.to_owned());
            }
        }
    }

    /// Sends the output. After that, the transaction can no longer be replayed.
    fn send(&mut self) -> Result<(), SessionError> {
        if self.script.is_some() {
            return Ok(());
        }
        self.replay = None;
        let wait_max = self.context.port.options.arrival_max;
        self.wire.flush(self.context.deadline().max(runtime::now() + wait_max))
    }

    fn send_if_large(&mut self) -> Result<(), SessionError> {
        let may_conflict = self.replay.is_some() && self.transaction.has_written;
        let bytes_max = if may_conflict { self.context.held_bytes_max() } else { SENT_BYTES_MIN };
        if self.wire.output.len() >= bytes_max { self.send() } else { Ok(()) }
    }
}

/// Ends a session at a time limit.
fn reached(code: SqlState, setting: &str) -> SessionError {
    SessionError::Fatal(Error::new(code, format!("terminating connection because it has reached {setting}")))
}
