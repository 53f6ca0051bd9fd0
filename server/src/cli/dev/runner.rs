//! The process that runs the app's command, and ends all that the command has started.
//!
//! The command stays in the terminal's process group, so that it can read keys. Its processes are therefore found by
//! their parents, not by a group.

use super::stop_requests::{StopRequests, TICK};
use super::{Dev, PARENT_VARIABLE, exit_code};
use crate::terminal::{CliError, Exit, output};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, getpid, getsid, kill_process, wait};
use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, ExitStatus};
use std::time::{Duration, Instant};

/// How long the command has to end after a signal, before it is killed.
const GRACE: Duration = Duration::from_secs(10);
/// A terminal sends Ctrl-C to the command itself, and many programs take a second one as the order to quit at once.
const TERMINAL_GRACE: Duration = Duration::from_secs(2);

/// The processes of the command.
struct Processes {
    first: Pid,
    /// The exit code of the first.
    code: Option<i32>,
}

/// Runs the command, and returns its exit code.
///
/// # Errors
/// When signals cannot be handled.
pub async fn run(dev: &Dev) -> Result<i32, CliError> {
    let (program, arguments) = dev.command.split_first().ok_or_else(|| CliError::new(Exit::Usage, "No command."))?;
    let mut requests = StopRequests::install(dev.parent)?;
    // Processes whose parent has ended become children of this one. Without that they are only not found.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_child_subreaper(Some(getpid()));
    let mut processes = match spawn(program, arguments) {
        Ok(child) => Processes { first: Pid::from_child(&child), code: None },
        Err(error) => {
            output::print_info(&format!(
                "error: Cannot run {}: {error}. A command from node_modules is found only in a script of package.json, \
                 or after npx.",
                program.display()
            ));
            // The codes of a shell.
            return Ok(if error.kind() == ErrorKind::NotFound { 127 } else { 126 });
        }
    };
    let mut request = None;
    while request.is_none() && !processes.has_first_ended() {
        request = requests.tick().await;
        processes.reap();
    }
    if request == Some(Signal::INT) {
        processes.interrupt().await;
    }
    for signal in [Signal::TERM, Signal::KILL] {
        processes.signal(signal);
        processes.wait_until(|processes| processes.running().is_empty(), GRACE).await;
    }
    Ok(processes.code.unwrap_or(1))
}

/// As a shell does, it takes a program of no known format for a script. pnpm's launcher can be one without `#!`.
fn spawn(program: &OsStr, arguments: &[OsString]) -> io::Result<Child> {
    let start = |command: &mut Command| command.args(arguments).env_remove(PARENT_VARIABLE).spawn();
    match start(&mut Command::new(program)) {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::NOEXEC) => {
            start(Command::new("/bin/sh").args(["-c", r#"exec "$0" "$@""#]).arg(program))
        }
        started => started,
    }
}

impl Processes {
    fn reap(&mut self) {
        while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
            if pid == self.first {
                self.code = Some(exit_code(ExitStatus::from_raw(status.as_raw())));
            }
        }
    }

    fn running(&self) -> Vec<Pid> {
        let mut running = descendants();
        if !self.has_first_ended() && !running.contains(&self.first) {
            running.push(self.first);
        }
        running
    }

    fn signal(&self, signal: Signal) {
        for pid in self.running() {
            // It may have ended meanwhile.
            let _ = kill_process(pid, signal);
        }
    }

    fn has_first_ended(&self) -> bool {
        self.code.is_some()
    }

    /// Waits only for the first process, because a shell's background jobs ignore this signal.
    async fn interrupt(&mut self) {
        if output::is_terminal() {
            self.wait_until(Processes::has_first_ended, TERMINAL_GRACE).await;
        }
        if !self.has_first_ended() {
            self.signal(Signal::INT);
            self.wait_until(Processes::has_first_ended, GRACE).await;
        }
    }

    async fn wait_until(&mut self, holds: fn(&Processes) -> bool, wait_max: Duration) {
        let began = Instant::now();
        self.reap();
        while !holds(self) && began.elapsed() < wait_max {
            tokio::time::sleep(TICK).await;
            self.reap();
        }
    }
}

/// The processes below this one. One that has left the session, such as a browser that the command has opened, is meant
/// to stay.
fn descendants() -> Vec<Pid> {
    let mut others = if cfg!(target_os = "linux") { session_by_proc() } else { session_by_ps() };
    let mut found = vec![getpid()];
    while let Some(at) = others.iter().position(|(_, parent)| found.contains(parent)) {
        found.push(others.swap_remove(at).0);
    }
    found.split_off(1)
}

/// The processes of this session, each with its parent.
fn session_by_proc() -> Vec<(Pid, Pid)> {
    let session = parent_and_session("self").map(|(_, session)| session);
    let with_parent = |name: &str| {
        let pid = Pid::from_raw(name.parse().ok()?)?;
        let (parent, _) = parent_and_session(name).filter(|(_, own)| Some(*own) == session)?;
        Some((pid, Pid::from_raw(parent)?))
    };
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    Vec::from_iter(entries.filter_map(|entry| with_parent(entry.file_name().to_str()?)))
}

/// The same for systems without `/proc`. `ps` lists itself too, but has no session once it has ended.
fn session_by_ps() -> Vec<(Pid, Pid)> {
    let Ok(listing) = Command::new("/bin/ps").args(["-A", "-o", "pid=", "-o", "ppid="]).output() else {
        return Vec::new();
    };
    let session = getsid(None);
    let mut processes = Vec::from_iter(String::from_utf8_lossy(&listing.stdout).lines().filter_map(parse_ps_line));
    processes.retain(|(pid, _)| getsid(Some(*pid)) == session);
    processes
}

/// A process and its parent. `None` if it has no parent.
fn parse_ps_line(line: &str) -> Option<(Pid, Pid)> {
    let mut ids = line.split_whitespace().map(|word| Pid::from_raw(word.parse().ok()?));
    Some((ids.next()??, ids.next()??))
}

/// Either is 0 if it is outside this container, which rustix's `getsid` does not allow for.
fn parent_and_session(process: &str) -> Option<(i32, i32)> {
    let stat = std::fs::read(format!("/proc/{process}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    // The state, the parent, the group and the session follow the program's name, which may hold any byte.
    let fields = Vec::from_iter(stat.rsplit_once(") ")?.1.split(' '));
    Some((fields.get(1)?.parse().ok()?, fields.get(3)?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_ps_names_a_process_and_its_parent() {
        assert_eq!(parse_ps_line("  412     1"), Pid::from_raw(412).zip(Pid::from_raw(1)));
        assert_eq!(parse_ps_line("    1     0"), None);
        assert_eq!(parse_ps_line(""), None);
    }
}
