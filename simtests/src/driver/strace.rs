//! Runs plans under strace and audits the system calls.

use super::command::Strace;
use super::{print_info, strace_audit};
use crate::plan::Plan;
use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// How many sentences about one run are printed.
const PRINTED_MAX: usize = 20;
/// The number of characters of each string that strace shows: trace events start with their kind.
const SHOWN_CHARS: &str = "160";

/// Runs some seeds under strace. Fails where strace cannot run.
pub fn strace(arguments: &Strace) -> Result<bool, String> {
    if let Some(reason) = unavailable() {
        return Err(format!("{reason}. This command needs strace and the right to trace child processes."));
    }
    let mut wrong = 0;
    for seed in arguments.from..arguments.from + arguments.seeds {
        let plan = Plan::draw(seed, &arguments.scenario.options(&[], 0));
        let log = std::env::temp_dir().join(format!("vivarium-sim-strace-{}-{seed}", std::process::id()));
        let ran = run(&plan, &log);
        let text = fs::read_to_string(&log);
        let _ = fs::remove_file(&log);
        ran?;
        let seen = strace_audit::check(&text.map_err(|error| format!("{}: {error}", log.display()))?);
        print_info(&format!(
            "seed {seed}: {} changes in {} boots, {} wrong",
            seen.matched,
            seen.lives,
            seen.wrong.len()
        ));
        seen.wrong.iter().take(PRINTED_MAX).for_each(|sentence| print_info(&format!("  {sentence}")));
        wrong += seen.wrong.len();
    }
    Ok(wrong == 0)
}

/// Why strace cannot be used here, if so.
fn unavailable() -> Option<String> {
    let probe = Command::new("strace").args(["-o", "/dev/null", "true"]).stdin(Stdio::null()).output();
    match probe {
        Err(error) => Some(format!("strace failed to start: {error}")),
        Ok(output) if !output.status.success() => {
            Some(format!("strace is not permitted here: {}", String::from_utf8_lossy(&output.stderr).trim()))
        }
        Ok(_) => None,
    }
}

fn run(plan: &Plan, log: &Path) -> Result<(), String> {
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    let mut command = Command::new("strace");
    command.args(["-f", "-y", "-s", SHOWN_CHARS, "-e", &format!("trace={}", strace_audit::CALLS), "-o"]).arg(log);
    command.arg(program).args(["worker", "--trace"]);
    // Only strace's log is read; the worker's own output is discarded.
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn().map_err(|error| format!("strace failed to start: {error}"))?;
    let mut stdin = child.stdin.take().expect("the stream is piped");
    let told = stdin.write_all(plan.print().as_bytes());
    drop(stdin);
    let status = child.wait().map_err(|error| error.to_string())?;
    told.map_err(|error| error.to_string())?;
    if status.success() { Ok(()) } else { Err(format!("the worker under strace exited with {status}")) }
}
