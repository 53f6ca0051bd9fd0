//! Signals other processes, and tells whether they still run.

use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use std::fmt::Display;

/// Sends the signal with this name, such as `TERM`, to a process.
pub fn signal(process_id: impl Display, name: &str) {
    let signal = match name {
        "CONT" => Signal::CONT,
        "HUP" => Signal::HUP,
        "INT" => Signal::INT,
        "KILL" => Signal::KILL,
        "STOP" => Signal::STOP,
        "TERM" => Signal::TERM,
        _ => panic!("the harness does not know the signal {name}"),
    };
    kill_process(pid(process_id), signal).unwrap();
}

/// Whether the process exists. A process that has ended exists until its parent waits for it.
pub fn exists(process_id: &str) -> bool {
    test_kill_process(pid(process_id)).is_ok()
}

/// Whether the process has ended, even if no parent has waited for it.
pub fn has_ended(process_id: &str) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{process_id}/status")).unwrap_or_default();
    status.contains("\nState:\tZ") || !exists(process_id)
}

fn pid(process_id: impl Display) -> Pid {
    Pid::from_raw(process_id.to_string().trim().parse().unwrap()).unwrap()
}
