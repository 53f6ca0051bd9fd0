//! Retries an implicit transaction after a conflict: discards its output and repeats its steps.
//!
//! Invariant: a replay exists only while all effects of its steps can be undone. Sending output ends it.

use super::memory::Held;
use super::settings::Settings;
use super::statement::Statements;
use super::{Session, SessionStep};
use vivarium_schema::interactive::Attempts;
use vivarium_sql_engine::{Error, SqlState};
use vivarium_storage::runtime::{self, Instant};

/// The steps count against the memory budget in whole units of this size.
const COUNTED_BYTES: usize = 64 << 10;

/// The steps of a transaction, and the state before them.
pub(super) struct Replay {
    pub attempts: Attempts,
    /// A speculation has failed, so the next attempts take the newest snapshot.
    pub needs_newest: bool,
    steps: Vec<SessionStep>,
    bytes: usize,
    memory: Held,
    output_bytes: usize,
    statements: Statements,
    settings: Settings,
    /// No attempt begins after this.
    deadline: Instant,
}

impl Session<'_> {
    /// Records a step that is about to be performed, and starts a replay if it is the first of a transaction.
    pub(super) fn record(&mut self, step: &SessionStep) {
        let bytes = match step {
            // The statements that it is parsed into are recorded instead.
            SessionStep::Message(message) if message.tag == b'Q' => return,
            SessionStep::Message(message) => message.body.len(),
            SessionStep::CopyRows(_, data) => data.len(),
            SessionStep::Statement(_) | SessionStep::Refused(_) | SessionStep::End => 0,
        };
        if self.replay.is_none() && self.transaction.began.is_none() && self.portals.is_empty() {
            let settings = self.context.settings().clone();
            self.replay = Some(Replay {
                attempts: Attempts::default(),
                needs_newest: false,
                steps: Vec::new(),
                bytes: 0,
                memory: self.context.hold(),
                output_bytes: self.wire.output.len(),
                statements: self.statements.clone(),
                settings,
                deadline: runtime::now() + self.statement_max(),
            });
        }
        let Some(replay) = &mut self.replay else { return };
        replay.steps.push(step.clone());
        replay.bytes += bytes + size_of::<SessionStep>();
        let counted = replay.bytes - replay.bytes % COUNTED_BYTES;
        if replay.bytes > self.context.held_bytes_max() || replay.memory.resize(counted).is_err() {
            self.replay = None;
        }
    }

    /// Whether a speculation has raised this error, which the newest snapshot may not cause.
    pub(super) fn is_unconfirmed(&self, error: &Error) -> bool {
        self.context.is_speculative() && error.code != SqlState::QUERY_CANCELED
    }

    /// Prepares a retry, if this error is a conflict or is unconfirmed, and a retry is possible.
    pub(super) fn replay_after(&mut self, error: &Error) -> bool {
        let is_unconfirmed = self.is_unconfirmed(error);
        let is_wanted =
            is_unconfirmed || [SqlState::SERIALIZATION_FAILURE, SqlState::DEADLOCK_DETECTED].contains(&error.code);
        let is_possible = |replay: &Replay| is_wanted && runtime::now() < replay.deadline;
        self.replay.take_if(|_| self.context.has_changed_session_locks());
        let Some(mut replay) = self.replay.take().filter(is_possible) else { return false };
        self.roll_back();
        self.wire.output.truncate(replay.output_bytes);
        self.statements = replay.statements.clone();
        *self.context.settings() = replay.settings.clone();
        replay.bytes = 0;
        replay.needs_newest |= is_unconfirmed;
        replay.steps.drain(..).rev().for_each(|step| self.steps.push_front(step));
        self.context.port.handle.block_on(replay.attempts.back_off(&self.context.database));
        self.replay = Some(replay);
        true
    }
}
