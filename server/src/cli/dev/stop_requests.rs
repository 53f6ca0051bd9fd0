//! What asks the supervisor or the runner to stop: a signal, or the end of its parent.

use crate::shutdown::ShutdownSignal;
use crate::terminal::CliError;
use rustix::process::{Pid, Signal, getppid};
use std::time::Duration;

/// How often processes and files are looked at.
pub const TICK: Duration = Duration::from_millis(100);

/// A stream of requests to stop.
pub struct StopRequests {
    signals: ShutdownSignal,
    parent: Option<i32>,
}

impl StopRequests {
    /// Installs the signal handlers. Needs a runtime.
    ///
    /// # Errors
    /// When a handler cannot be created.
    pub fn install(parent: Option<i32>) -> Result<StopRequests, CliError> {
        Ok(StopRequests { signals: ShutdownSignal::install(false)?.with_hangup()?, parent })
    }

    /// Waits for one tick. Returns the signal to pass on, if a stop was requested.
    pub async fn tick(&mut self) -> Option<Signal> {
        match tokio::time::timeout(TICK, self.signals.next()).await {
            Ok("SIGINT") => Some(Signal::INT),
            Ok(_) => Some(Signal::TERM),
            Err(_) => self.parent.is_some_and(|parent| parent != Pid::as_raw(getppid())).then_some(Signal::TERM),
        }
    }
}
