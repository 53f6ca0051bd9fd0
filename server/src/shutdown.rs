//! External shutdown requests: a signal or, with `--until-input-ends`, the end of standard input.

use crate::terminal::{CliError, Exit};
use std::io::{IsTerminal, Read};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

/// A stream of shutdown requests.
pub struct ShutdownSignal {
    terminate: Signal,
    interrupt: Signal,
    /// SIGHUP, if it is a request.
    hangup: Option<Signal>,
    /// Resolves when standard input ends.
    input: Option<oneshot::Receiver<()>>,
}

impl ShutdownSignal {
    /// Installs the signal handlers and optionally watches standard input.
    ///
    /// # Errors
    /// When a handler or the thread cannot be created.
    pub fn install(until_input_ends: bool) -> Result<ShutdownSignal, CliError> {
        let take = |kind| signal(kind).map_err(failed);
        let input = until_input_ends.then(read_to_end).transpose().map_err(failed)?;
        Ok(ShutdownSignal {
            terminate: take(SignalKind::terminate())?,
            interrupt: take(SignalKind::interrupt())?,
            hangup: None,
            input,
        })
    }

    /// Handles SIGHUP for a server. If the log goes to a terminal, the signal means that the terminal has closed, and
    /// is a request to stop. Otherwise it no longer ends the process: see [`reload_signal`]. Needs a runtime.
    ///
    /// # Errors
    /// When the handler cannot be created.
    pub fn with_hangup(mut self) -> Result<ShutdownSignal, CliError> {
        let hangup = signal(SignalKind::hangup()).map_err(failed)?;
        // The handler stays installed when its stream is dropped.
        self.hangup = std::io::stderr().is_terminal().then_some(hangup);
        Ok(self)
    }

    /// Waits for the next request and returns its name.
    pub async fn next(&mut self) -> &'static str {
        let ShutdownSignal { terminate, interrupt, hangup, input } = self;
        tokio::select! {
            _ = terminate.recv() => "SIGTERM",
            _ = interrupt.recv() => "SIGINT",
            Some(()) = async { hangup.as_mut()?.recv().await } => {
                // Both the shell and the kernel send it, and a second request would stop the server immediately.
                *hangup = None;
                "SIGHUP"
            }
            // End of file and a read error both mean that the parent process is gone.
            Some(_) = async { Some(input.as_mut()?.await) } => {
                *input = None;
                "the end of standard input"
            }
        }
    }
}

/// SIGHUP, unless that is a request to stop. A signal that comes before the stream is read is kept.
///
/// # Errors
/// When the handler cannot be created.
pub fn reload_signal() -> Result<Option<Signal>, CliError> {
    (!std::io::stderr().is_terminal()).then(|| signal(SignalKind::hangup()).map_err(failed)).transpose()
}

fn failed(error: std::io::Error) -> CliError {
    CliError::new(Exit::File, format!("Cannot install signal handlers: {error}."))
}

/// Reads on a thread of its own, which the process does not wait for.
fn read_to_end() -> std::io::Result<oneshot::Receiver<()>> {
    let (ended, end) = oneshot::channel();
    std::thread::Builder::new().name("input".to_owned()).spawn(move || {
        let mut buffer = [0; 64];
        while std::io::stdin().read(&mut buffer).is_ok_and(|bytes| bytes > 0) {}
        // The receiver may be dropped.
        let _ = ended.send(());
    })?;
    Ok(end)
}
