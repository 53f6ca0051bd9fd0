//! What functions write to the console, and their failures: in the server's log, and the newest lines in memory.

use crate::Database;
use crate::database::lock::lock;
use std::collections::VecDeque;
use std::sync::Mutex;

/// For each database. A line has at most some kilobytes.
const LINES_MAX: usize = 200;
/// For each closed database of a node that has many.
const SHORTENED_LINES_MAX: usize = 10;

/// One call of `console`, or one failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The time of its transaction, in microseconds since 1970.
    pub time_micros: i64,
    /// The export that was called.
    pub function: String,
    /// A failure is an error.
    pub level: LogLevel,
    /// The line, or the exception.
    pub text: String,
    /// The frames of an exception, innermost first.
    pub stack: Vec<String>,
    /// The request, or the job. May be empty.
    pub request_id: String,
}

/// The severity of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "UPPERCASE")]
#[allow(missing_docs, reason = "named after the methods of console")]
pub enum LogLevel {
    Info,
    Warn,
    Error,
}

#[derive(Default)]
pub(crate) struct Log(Mutex<VecDeque<LogLine>>);

impl Log {
    pub(super) fn write(&self, database: &str, line: LogLine) {
        self.write_as(database, &line.text.clone(), line);
    }

    /// The server's log gets `text` in place of the line's own.
    pub(super) fn write_as(&self, database: &str, text: &str, line: LogLine) {
        let (function, request) = (&line.function, &line.request_id);
        // The application's errors are not the server's, so none is logged as an error.
        match line.level {
            LogLevel::Info => tracing::info!(database, function, request, text, "a function logged"),
            LogLevel::Warn | LogLevel::Error => tracing::warn!(database, function, request, text, "a function logged"),
        }
        self.keep(line);
    }

    /// The server's log gets `reason` in place of the line's text.
    pub(super) fn write_failure(&self, database: &str, reason: &str, line: LogLine) {
        let (function, request) = (&line.function, &line.request_id);
        tracing::warn!(database, function, request, reason, stack = line.stack.join(" "), "a function failed");
        self.keep(line);
    }

    /// Writes a line unless it is among the newest, because every call repeats it. The server's log gets `summary` in
    /// place of the text, which may quote an encrypted value.
    pub(super) fn write_once(&self, database: &str, summary: &str, line: LogLine) {
        let is_known = lock(&self.0).iter().any(|known| known.text == line.text);
        if !is_known {
            self.write_as(database, summary, line);
        }
    }

    /// Forgets all but the last lines.
    pub(crate) fn shorten(&self) {
        let mut lines = lock(&self.0);
        let excess = lines.len().saturating_sub(SHORTENED_LINES_MAX);
        lines.drain(..excess);
        lines.shrink_to_fit();
    }

    /// Keeps a line that the server's log gets in other words.
    pub(crate) fn keep(&self, line: LogLine) {
        let mut lines = lock(&self.0);
        if lines.len() == LINES_MAX {
            lines.pop_front();
        }
        lines.push_back(line);
    }
}

impl Database {
    /// The newest lines of its functions on this node, oldest first. Only admins may see them.
    pub fn function_log(&self) -> Vec<LogLine> {
        lock(&self.inner.lasting.log.0).iter().cloned().collect()
    }
}
