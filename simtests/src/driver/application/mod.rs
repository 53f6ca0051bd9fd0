//! The commands that test a user's application: `run FILES`, `init`, and `replay` of their plans.
//!
//! Their exit codes are those of [`Exit`], which docs/reference/simulation.md lists.

mod coverage;
mod event_counts;
mod exports;
mod failure;
mod fields;
mod migrated;
mod options;
mod output;
pub mod project;
mod replay;
mod routes;
mod search;

pub use options::{ApplicationOptions, Init, output_path, remove_old_junit};

use super::command::{Replay, Run};
use super::print_info;
use crate::application::file::Errors;
use crate::application::init;
use output::Output;
use search::Search;
use serde_json::json;
use std::io::Write;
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
    let printed = initial_workload(init).map(|text| {
        print_info(text.trim_end());
        Exit::Held
    });
    ExitCode::from(end(printed, &mut Output::text()))
}

fn initial_workload(options: &Init) -> Result<String, Stop> {
    if !options.from.is_empty() {
        return Err(Stop::usage("the simulator has no network: `vivarium sim init --from URL` fetches for it"));
    }
    let files = project::read_files(&options.files, options::read_all)?;
    let invalid = |errors: Errors| Stop::usage(errors.to_string());
    if !options.statistics {
        return init::generate(&files).map_err(invalid);
    }
    let written = init::from_traffic(&files, &options::read_traffic()?).map_err(invalid)?;
    for line in &written.omissions {
        // They are in the text too.
        let _ = writeln!(std::io::stderr(), "{line}");
    }
    if written.steps == 0 {
        return Err(Stop::usage(
            "the statistics have no operation that can be a step: let clients work, and try again",
        ));
    }
    Ok(written.text)
}

fn end(ended: Result<Exit, Stop>, output: &mut Output) -> u8 {
    let exit = ended.unwrap_or_else(|stop| {
        output.error(&stop);
        stop.exit
    });
    exit as u8
}
