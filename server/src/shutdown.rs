//! External shutdown requests: a signal or, with `--until-input-ends`, the end of standard input.

use crate::terminal::{CliError, Exit};
use std::io::Read;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

/// A stream of shutdown requests.
pub struct ShutdownSignal {
    terminate: Signal,
    interrupt: Signal,
    /// Resolves when standard input ends.
    input: Option<oneshot::Receiver<()>>,
}

impl ShutdownSignal {
    /// Installs the signal handlers and optionally watches standard input.
    ///
    /// # Errors
    /// When a handler or the thread cannot be created.
    pub fn install(until_input_ends: bool) -> Result<ShutdownSignal, CliError> {
        let failed =
            |error: std::io::Error| CliError::new(Exit::File, format!("Cannot install signal handlers: {error}."));
        let take = |kind| signal(kind).map_err(failed);
        let input = until_input_ends.then(read_to_end).transpose().map_err(failed)?;
        Ok(ShutdownSignal {
            terminate: take(SignalKind::terminate())?,
            interrupt: take(SignalKind::interrupt())?,
            input,
        })
    }

    /// Waits for the next request and returns its name.
    pub async fn next(&mut self) -> &'static str {
        let Some(input) = &mut self.input else {
            return tokio::select! {
                _ = self.terminate.recv() => "SIGTERM",
                _ = self.interrupt.recv() => "SIGINT",
            };
        };
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
            // End of file and a read error both mean that the parent process is gone.
            _ = input => {
                self.input = None;
                "the end of standard input"
            }
        }
    }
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
