//! The commands that test a user's application: `run FILES`, `init`, and `replay` of their plans.
//!
//! Their exit codes are those of [`Exit`], which docs/guide/simulation.md lists.

mod coverage;
mod event_counts;
mod failure;
mod migrated;
mod options;
mod output;
mod replay;
mod search;

pub use options::{ApplicationOptions, Init, output_path, remove_old_junit};

use super::command::{Replay, Run};
use super::print_info;
use output::Output;
use search::Search;
use serde_json::json;
use std::path::Path;
use std::process::ExitCode;

/// How a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Exit {
    /// Everything held, and every step ran.
    Held = 0,
    /// A bug of the application, or something was never exercised.
    Found = 1,
    /// Bad usage or input.
    Usage = 2,
    /// A fault of Vivarium, or a run that died.
    Vivarium = 7,
    /// A file cannot be read or written.
    File = 8,
}

/// Why a command cannot go on.
#[derive(Debug)]
struct Stop {
    exit: Exit,
    /// One error a line.
    message: String,
}

impl Stop {
    fn usage(message: impl Into<String>) -> Stop {
        Stop { exit: Exit::Usage, message: message.into() }
    }

    fn file(message: String) -> Stop {
        Stop { exit: Exit::File, message }
    }

    fn write(path: &Path, error: &std::io::Error) -> Stop {
        Stop::file(format!("cannot write {}: {error}", path.display()))
    }
}

/// Runs seeds of an application.
pub fn run(run: &Run, options: &ApplicationOptions) -> ExitCode {
    let mut output = match Output::open(run.json.as_deref()) {
        Ok(output) => output,
        Err(stop) => return ExitCode::from(end(Err(stop), &mut Output::text())),
    };
    let mut search = Search::new(run, options, &mut output);
    let (ended, passed) = (search.run(), search.passed());
    let exit = end(ended, &mut output);
    output.event(&json!({ "event": "end", "exit": exit, "passed": passed }));
    ExitCode::from(output.take_error().map_or(exit, |stop| end(Err(stop), &mut output)))
}

/// Runs the saved plan of an application again.
pub fn replay(arguments: &Replay) -> ExitCode {
    let mut output = Output::text();
    ExitCode::from(end(replay::replay(arguments, &output), &mut output))
}

/// Prints generated operations for a schema.
pub fn init(init: &Init) -> ExitCode {
    let printed = options::read_all(&init.files).and_then(|files| {
        let text = crate::application::init::generate(&files).map_err(|errors| Stop::usage(errors.to_string()))?;
        print_info(text.trim_end());
        Ok(Exit::Held)
    });
    ExitCode::from(end(printed, &mut Output::text()))
}

fn end(ended: Result<Exit, Stop>, output: &mut Output) -> u8 {
    let exit = ended.unwrap_or_else(|stop| {
        output.error(&stop);
        stop.exit
    });
    exit as u8
}
