//! Ends the driver on Ctrl-C, SIGTERM or SIGHUP, and leaves no worker and no folder in `/dev/shm` behind.
//!
//! Workers inherit the blocked signals, so the driver ends them, and never reports one as having died.

#![allow(unsafe_code, reason = "the standard library has no signals")]

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The ids of the workers that have not been waited for.
static WORKERS: Mutex<BTreeSet<u32>> = Mutex::new(BTreeSet::new());

/// Starts the thread that waits for a signal. It must be the first thread that the process starts.
pub fn watch() {
    // SAFETY: both structures are valid as zeros, and each call gets pointers to locals that outlive it.
    let signals = unsafe {
        let mut signals: libc::sigset_t = std::mem::zeroed();
        libc::sigemptyset(&raw mut signals);
        for signal in [libc::SIGINT, libc::SIGTERM, libc::SIGHUP] {
            let mut action: libc::sigaction = std::mem::zeroed();
            libc::sigaction(signal, std::ptr::null(), &raw mut action);
            // As under `nohup`.
            if action.sa_sigaction != libc::SIG_IGN {
                libc::sigaddset(&raw mut signals, signal);
            }
        }
        libc::pthread_sigmask(libc::SIG_BLOCK, &raw const signals, std::ptr::null_mut());
        signals
    };
    std::thread::spawn(move || {
        let mut signal = 0;
        // SAFETY: both pointers are to locals.
        unsafe { libc::sigwait(&raw const signals, &raw mut signal) };
        exit(signal);
    });
}

/// Ends the workers and this process, with the exit code that shells report for `signal`.
pub fn exit(signal: libc::c_int) -> ! {
    // The lock is held until the process ends, so no other worker starts.
    let workers = workers();
    workers.iter().for_each(|id| end(*id));
    let _ = std::fs::remove_dir_all(folder_of(std::process::id()));
    std::process::exit(128 + signal)
}

/// The folder in which a process of the simulator keeps its files.
pub fn folder_of(id: u32) -> PathBuf {
    PathBuf::from(format!("/dev/shm/vivarium-sim-{id}"))
}

/// A worker process. Dropping it ends the process and removes its folder.
pub struct Worker {
    /// The process, for its streams.
    pub child: Child,
}

impl Worker {
    /// Starts one.
    pub fn spawn(command: &mut Command) -> std::io::Result<Worker> {
        let mut workers = workers();
        let child = command.spawn()?;
        workers.insert(child.id());
        Ok(Worker { child })
    }

    /// Its exit status, if it has ended.
    pub fn status(&mut self) -> std::io::Result<Option<ExitStatus>> {
        let mut workers = workers();
        let status = self.child.try_wait()?;
        if status.is_some() {
            workers.remove(&self.child.id());
            let _ = std::fs::remove_dir_all(folder_of(self.child.id()));
        }
        Ok(status)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        let mut workers = workers();
        if workers.remove(&self.child.id()) {
            end(self.child.id());
        }
    }
}

fn workers() -> MutexGuard<'static, BTreeSet<u32>> {
    WORKERS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn end(id: u32) {
    // SAFETY: the id is that of a child that has not been waited for, and `waitpid` accepts a null status.
    unsafe {
        libc::kill(id.cast_signed(), libc::SIGKILL);
        libc::waitpid(id.cast_signed(), std::ptr::null_mut(), 0);
    }
    let _ = std::fs::remove_dir_all(folder_of(id));
}
