//! Data goes to standard output, messages to standard error. A closed pipe ends the output, not the program.

use super::{CliError, Exit};
use serde::Serialize;
use std::io::{self, IsTerminal, Write};
use std::ops::ControlFlow;

/// Writes to standard output, adding a final newline if it is missing.
///
/// # Errors
/// When standard output cannot be written (a full disk). A closed pipe is not an error.
pub fn data(text: &str) -> Result<(), CliError> {
    stream(text).map(drop)
}

/// As [`data`], for unbounded output: `Break` means that the pipe was closed.
pub fn stream(text: &str) -> Result<ControlFlow<()>, CliError> {
    let mut out = io::stdout().lock();
    let end = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
    match write!(out, "{text}{end}").and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(CliError::new(Exit::File, format!("Cannot write to standard output: {error}.")))
        }
        Err(_) => Ok(ControlFlow::Break(())),
        Ok(()) => Ok(ControlFlow::Continue(())),
    }
}

/// Writes a value as one line of JSON.
///
/// # Errors
/// As [`data`].
pub fn json(value: &impl Serialize) -> Result<(), CliError> {
    data(&serde_json::to_string(value).expect("what we print has string keys and no fallible parts"))
}

/// Prints a message to standard error. Write errors are ignored: the stream may be closed.
pub fn print_info(text: &str) {
    let mut err = io::stderr().lock();
    let end = if text.ends_with('\n') { "" } else { "\n" };
    let _ = write!(err, "{text}{end}");
}

/// Says on standard error that a list may go on, if it is as long as `--limit` allows.
pub fn mention_limit(listed: usize, limit: usize) {
    if listed > 0 && listed >= limit {
        print_info(&format!("The list ends at --limit {limit}. There may be more."));
    }
}

/// Whether standard error is a terminal.
pub fn is_terminal() -> bool {
    io::stderr().is_terminal()
}
