//! The command line: generates plans, starts one worker process per run, and collects and summarises their reports.
//!
//! Exit codes: 0 all passed, 1 something failed, 2 wrong use or wrong build. `application/` has its own.

mod application;
mod campaign;
mod command;
mod html_report;
mod interrupt;
mod kill_rate;
mod marks;
mod matrix;
mod mutation;
mod process;
mod shrink;
mod strace;
mod strace_audit;
mod time_limit;

use crate::verdict::{Report, Verdict};
use command::{Arguments, Command};
use std::io::{ErrorKind, Write};
use std::process::ExitCode;

/// Exit code when a check failed.
const FAILED: u8 = 1;
/// Exit code when nothing could be run.
const MISUSED: u8 = 2;

const WRONG_BUILD: &str = "\
This vivarium-sim was built without `--cfg madsim`, so it has no simulator. In the root of a clone, build and run it like this:
  cargo sim run --seeds 24
If you did, RUSTFLAGS is set, which overrides the flags of that alias. Unset it, or add `--cfg madsim` to it.";

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    application::remove_old_junit();
    let arguments = Arguments::read();
    if !cfg!(madsim) {
        print_info(WRONG_BUILD);
        return ExitCode::from(MISUSED);
    }
    if !matches!(arguments.command, Command::Worker(_) | Command::Strace(_)) {
        interrupt::watch();
    }
    let ended = match arguments.command {
        Command::Worker(worker) => worker_main(&worker),
        Command::Run { run, application } if application.is_given() => return application::run(&run, &application),
        Command::Run { run, .. } => campaign::run(&run),
        Command::Init(init) => return application::init(&init),
        Command::Replay(replay) if replay.is_of_application() => return application::replay(&replay),
        Command::Replay(replay) => campaign::replay(&replay),
        Command::Check(check) => campaign::check(&check),
        Command::Report(report) => html_report::report(&report),
        Command::Minimise(minimise) => shrink::minimise(&minimise),
        Command::Strace(strace) => strace::strace(&strace),
        Command::Regress(regress) => campaign::regress(&regress),
        Command::Determinism(determinism) => campaign::determinism(&determinism),
        Command::Mutants(mutants) => mutation::run(&mutants),
        Command::Marks(marks) => campaign::marks(&marks),
        Command::Reached(reached) => marks::reached(&reached),
        Command::Plan(plan) => campaign::print_plan(&plan),
    };
    match ended {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(FAILED),
        Err(reason) => {
            print_info(&reason);
            ExitCode::from(MISUSED)
        }
    }
}

/// The command by which the user started this program.
fn program() -> &'static str {
    if std::env::args_os().next().is_some_and(|name| name == "vivarium sim") {
        "vivarium sim"
    } else if std::env::var_os("CARGO_PKG_NAME").is_some_and(|name| name == env!("CARGO_PKG_NAME")) {
        "cargo sim"
    } else {
        "vivarium-sim"
    }
}

/// Prints a line. If the reader has gone, as `head` does, the program ends quietly.
fn print_info(line: &str) {
    let written = writeln!(std::io::stdout(), "{line}");
    if written.as_ref().is_err_and(|error| error.kind() == ErrorKind::BrokenPipe) {
        interrupt::exit(libc::SIGPIPE);
    }
    written.expect("standard output can be written");
}

#[cfg(madsim)]
fn worker_main(worker: &command::Worker) -> Result<bool, String> {
    let text = std::io::read_to_string(std::io::stdin()).map_err(|error| error.to_string())?;
    let plan = crate::plan::Plan::parse(&text)?;
    let (history, timeline) = (worker.history.clone(), worker.record.clone());
    let outputs = crate::worker::Outputs { trace: worker.trace, history, timeline, survey: worker.survey };
    let report = crate::worker::run(&plan, &outputs);
    print_info(&serde_json::to_string(&report).map_err(|error| error.to_string())?);
    Ok(true)
}

#[cfg(not(madsim))]
fn worker_main(_worker: &command::Worker) -> Result<bool, String> {
    Err("no simulator in this build".into())
}

/// Prints a failed run on one screen, with the command that reproduces it.
fn print_failure(report: &Report, repeat: &str) {
    print_info("");
    print_info(&format!("seed {}: {}", report.seed, report.verdict.word()));
    match &report.verdict {
        Verdict::Pass => {}
        Verdict::Fail { violation } => {
            print_info(&format!("  checker  {} ({})", violation.checker, violation.class));
            print_info(&format!("  detail   {}", violation.detail));
        }
        Verdict::Invalid { reason } | Verdict::Unknown { reason } => print_info(&format!("  reason   {reason}")),
    }
    let stats = &report.stats;
    print_info(&format!(
        "  met      {} responses, {} power cuts, {} kills, {} faults, {} closes, {} images, {} disk changes",
        stats.acknowledged, stats.power_cuts, stats.kills, stats.faults, stats.closes, stats.images, stats.changes
    ));
    print_info(&format!("  time     {} virtual ms, {} ms", report.virtual_ms, report.wall_ms));
    for line in &report.last {
        print_info(&format!("  | {line}"));
    }
    print_info(&format!("  repeat   {repeat}"));
}
