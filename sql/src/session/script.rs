//! A session that runs one text as a simple query, and then ends.
//!
//! Invariant: it waits for no message and sends none, and its transaction does not outlive the text.

use super::portal::StatementResult;
use super::transaction::Block;
use super::{Session, SessionStep};
use crate::port::message::{Formats, utf8};
use crate::port::wire::SessionError;
use crate::tables::Tables;
use sqlparser::ast;
use std::sync::Arc;
use vivarium_sql_engine::{Error, SqlState, parse};
use vivarium_storage::runtime::mutant;

/// The statements of one text. Each adds to the output, also without rows.
const STATEMENTS_MAX: usize = 1_000;
/// Rows are left out once the output has this size.
const OUTPUT_BYTES_MAX: usize = 8 << 20;

/// What a script may do.
#[derive(Clone, Copy)]
pub(crate) struct ScriptLimits {
    /// Rows of each statement.
    pub rows_max: usize,
    /// Unlike a setting, no statement can change this.
    pub is_read_only: bool,
}

impl ScriptLimits {
    pub(super) fn refuses_writes(self) -> bool {
        self.is_read_only && !mutant("read-only-script-writes")
    }
}

impl Session<'_> {
    /// Runs a text. The output has the error of a statement; an error that is returned concerns the whole text.
    pub fn run_script(&mut self, text: &str, limits: ScriptLimits) -> Result<(), SessionError> {
        self.begin_turn();
        let trees = self.context.reserve_trees(text)?;
        let statements = parse(utf8(text.as_bytes())?)?;
        if statements.len() > STATEMENTS_MAX {
            let message = format!("the text has more than {STATEMENTS_MAX} statements");
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).into());
        }
        if statements.iter().any(|statement| matches!(statement, ast::Statement::Copy { .. })) {
            return Err(Error::unsupported("COPY over HTTP").with_hint("Use the SQL port, or import a file.").into());
        }
        self.script = Some(limits);
        crate::port::lock(&self.context.numbers).is_read_only = limits.refuses_writes();
        self.steps.push_front(SessionStep::End);
        self.queue(statements, text, &trees);
        while let Some(step) = self.steps.pop_front() {
            self.take_step(&step)?;
        }
        let is_open = self.transaction.block == Block::Open;
        self.roll_back();
        if is_open {
            let error =
                Error::new(SqlState::ACTIVE_SQL_TRANSACTION, "the transaction was never committed, and is rolled back");
            return Err(error.with_hint("Send BEGIN and COMMIT in one text.").into());
        }
        Ok(())
    }

    /// The tables that the last statement has seen.
    pub(crate) fn last_tables(&self) -> Option<Arc<Tables>> {
        crate::port::lock(&self.context.schema).tables()
    }

    /// Adds the rows that fit the limits, and a `PortalSuspended` if there are more. Returns how many.
    pub(super) fn send_first_rows(
        &mut self,
        outcome: &mut StatementResult,
        limits: ScriptLimits,
    ) -> Result<usize, SessionError> {
        let mut sent = 0;
        loop {
            let before = self.wire.output.len();
            if self.send_rows(outcome, &Formats::default(), 1)? == 0 {
                return Ok(sent);
            }
            if sent == limits.rows_max || self.wire.output.len() > OUTPUT_BYTES_MAX {
                self.wire.output.truncate(before);
                self.wire.output.message(b's', &[]);
                return Ok(sent);
            }
            sent += 1;
        }
    }
}
