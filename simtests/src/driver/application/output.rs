//! Where a command that tests an application writes: results on standard output, progress and errors on standard
//! error, and with `--json` a line for each event.

use super::Stop;
use crate::application::file::{Error, Position, Warning};
use crate::driver::{campaign, print_info};
use crate::report::printable;
use serde_json::{Value, json};
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How often progress is printed into a log, where it cannot be overwritten.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The output of one command.
pub(super) enum Output {
    /// For people; the events may also go to a file.
    Text {
        /// The file of `--json FILE`.
        events: Option<(PathBuf, Box<dyn Write>)>,
        /// Why that file is incomplete.
        error: Option<Stop>,
        /// When progress was last printed into a log.
        logged: Instant,
    },
    /// Nothing but events, on standard output.
    Json,
}

impl Output {
    /// Text only.
    pub fn text() -> Output {
        Output::Text { events: None, error: None, logged: Instant::now() }
    }

    /// As the value of `--json` says.
    pub fn open(json: Option<&Path>) -> Result<Output, Stop> {
        let Some(path) = json else { return Ok(Output::text()) };
        if path == Path::new("-") {
            return Ok(Output::Json);
        }
        let file = campaign::append(path).map_err(Stop::file)?;
        Ok(Output::Text { events: Some((path.to_owned(), file)), error: None, logged: Instant::now() })
    }

    /// Prints a result.
    pub fn say(&self, text: &str) {
        if let Output::Text { .. } = self {
            replace_line("");
            print_info(text);
        }
    }

    /// Reports an event to programs.
    pub fn event(&mut self, event: &Value) {
        match self {
            Output::Json => print_info(&event.to_string()),
            Output::Text { events: Some((path, file)), error, .. } => {
                if let Err(cause) = file.write_all(format!("{event}\n").as_bytes()) {
                    *error = Some(Stop::write(path, &cause));
                }
            }
            Output::Text { events: None, .. } => {}
        }
    }

    /// Reports what is doubtful in the files.
    pub fn warning(&mut self, Warning { error, .. }: &Warning) {
        let Position { file, line, column } = &error.position;
        self.event(
            &json!({ "event": "warning", "message": error.message, "file": file, "line": line, "column": column }),
        );
        self.say(&warning_line(error));
    }

    /// Reports a check that the seeds have shown to be weaker than it seems.
    pub fn late_warning(&mut self, message: &str) {
        self.event(&json!({ "event": "warning", "message": message, "file": null, "line": null, "column": null }));
        self.say(&printable(&format!("warning: {message}")));
    }

    /// Says what the command is doing.
    pub fn progress(&mut self, text: &str) {
        let Output::Text { logged, .. } = self else { return };
        if !replace_line(text) && logged.elapsed() >= LOG_INTERVAL {
            *logged = Instant::now();
            let _ = writeln!(std::io::stderr(), "{text}");
        }
    }

    /// Reports why the command cannot go on.
    pub fn error(&mut self, stop: &Stop) {
        for line in stop.message.lines() {
            let event = match position(line) {
                Some((file, line, column, message)) => {
                    json!({ "event": "error", "message": message, "file": file, "line": line, "column": column })
                }
                None => json!({ "event": "error", "message": line, "file": null, "line": null, "column": null }),
            };
            self.event(&event);
            if let Output::Text { .. } = self {
                replace_line("");
                let _ = writeln!(std::io::stderr(), "{}", printable(line));
            }
        }
    }

    /// Why the file of events is incomplete, if it is.
    pub fn take_error(&mut self) -> Option<Stop> {
        match self {
            Output::Text { error, .. } => error.take(),
            Output::Json => None,
        }
    }
}

/// A warning as compilers print it.
pub(super) fn warning_line(error: &Error) -> String {
    printable(&format!("{}: warning: {}", error.position, error.message))
}

/// Overwrites the line of progress. Returns false if standard error is no terminal.
fn replace_line(text: &str) -> bool {
    let mut stderr = std::io::stderr();
    stderr.is_terminal() && write!(stderr, "\r\x1b[K{text}").is_ok()
}

/// Splits `file:line:column: message`.
fn position(error: &str) -> Option<(&str, u32, u32, &str)> {
    error.match_indices(": ").find_map(|(at, separator)| {
        let (rest, column) = error[..at].rsplit_once(':')?;
        let (file, line) = rest.rsplit_once(':')?;
        Some((file, line.parse().ok()?, column.parse().ok()?, &error[at + separator.len()..]))
    })
}
