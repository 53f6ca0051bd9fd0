//! Data goes to standard output, messages to standard error. A closed pipe ends the output, not the program.
//!
//! Invariant: a terminal gets no control character but tabs and line breaks, because any text may come from an app's users.

use super::{CliError, Exit};
use serde::Serialize;
use std::borrow::Cow;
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
    // A file or a pipe gets a schema or a module exactly.
    let text = if out.is_terminal() { escape_controls(text) } else { Cow::Borrowed(text) };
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
    data(&escape_controls(&serde_json::to_string(value).expect("what we print has string keys and no fallible parts")))
}

/// Prints a message to standard error. Write errors are ignored: the stream may be closed.
pub fn print_info(text: &str) {
    let mut err = io::stderr().lock();
    let end = if text.ends_with('\n') { "" } else { "\n" };
    let _ = write!(err, "{}{end}", escape_controls(text));
}

/// Says on standard error that a list may go on, if it is as long as `--limit` allows.
pub fn mention_limit(listed: usize, limit: usize) {
    if listed > 0 && listed >= limit {
        print_info(&format!("The list is truncated at --limit {limit}. There may be more."));
    }
}

/// Whether standard error is a terminal.
pub fn is_terminal() -> bool {
    io::stderr().is_terminal()
}

/// A text with its control characters written as `\u009b`, except for tabs and line breaks. JSON keeps its meaning.
pub fn escape_controls(text: &str) -> Cow<'_, str> {
    let mut escaped = String::new();
    let mut copied = 0;
    for (at, character) in text.char_indices().filter(|(_, character)| character.is_control()) {
        if !matches!(character, '\t' | '\n') && !text[at..].starts_with("\r\n") {
            escaped.push_str(&text[copied..at]);
            escaped.push_str(&format!("\\u{:04x}", u32::from(character)));
            copied = at + character.len_utf8();
        }
    }
    if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(escaped + &text[copied..]) }
}

/// Standard output, for lines of text that arrive as bytes.
pub fn lines() -> Box<dyn Write> {
    let out = io::stdout().lock();
    if out.is_terminal() { Box::new(EscapedLines { out, line: Vec::new() }) } else { Box::new(out) }
}

/// Writes each line once it is complete, so that no character is cut.
struct EscapedLines<W> {
    out: W,
    line: Vec<u8>,
}

impl<W: Write> EscapedLines<W> {
    fn write_line(&mut self) -> io::Result<()> {
        let line = std::mem::take(&mut self.line);
        self.out.write_all(escape_controls(&String::from_utf8_lossy(&line)).as_bytes())
    }
}

impl<W: Write> Write for EscapedLines<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                self.write_line()?;
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.write_line()?;
        self.out.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tabs_and_line_breaks_stay() {
        let escaped = escape_controls("\u{9b}2J\x1b[1m\x7f\ré\t\r\n\n");
        assert_eq!(escaped, "\\u009b2J\\u001b[1m\\u007f\\u000dé\t\r\n\n");
    }

    #[test]
    fn a_character_that_two_writes_cut_is_escaped() {
        let mut lines = EscapedLines { out: Vec::new(), line: Vec::new() };
        for byte in "a\u{9b}é\r\nb".bytes() {
            lines.write_all(&[byte]).unwrap();
        }
        lines.flush().unwrap();
        assert_eq!(String::from_utf8(lines.out).unwrap(), "a\\u009bé\r\nb");
    }
}
