//! Deletes the unfinished files of [`vivarium_backup::atomic_file`], and temporary folders, when SIGTERM or SIGINT ends a
//! command.

use crate::shutdown::ShutdownSignal;
use crate::temporary_folder;
use crate::terminal::{CliError, Exit};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;
use vivarium_backup::atomic_file::delete_unfinished;
use vivarium_storage::runtime;

/// Whether a thread waits for the signals.
static IS_WATCHED: AtomicBool = AtomicBool::new(false);

/// Call it before a file is begun.
///
/// # Errors
/// When signals cannot be handled.
pub fn delete_unfinished_at_signal() -> Result<(), CliError> {
    delete_at_signal(None)
}

/// Reports the first signal to the caller, which then has `grace` or until a second signal to finish. Call it before
/// the first [`delete_unfinished_at_signal`].
///
/// # Errors
/// When signals cannot be handled.
pub fn defer_signal(grace: Duration) -> Result<Receiver<()>, CliError> {
    let (sender, receiver) = channel();
    delete_at_signal(Some((sender, grace)))?;
    Ok(receiver)
}

fn delete_at_signal(deferral: Option<(Sender<()>, Duration)>) -> Result<(), CliError> {
    if IS_WATCHED.swap(true, Ordering::Relaxed) {
        return Ok(());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime =
        runtime.map_err(|error| CliError::new(Exit::File, format!("Cannot install signal handlers: {error}.")))?;
    let mut ends = {
        let _entered = runtime.enter();
        ShutdownSignal::install(false)?
    };
    runtime::thread("signals", move || {
        let signal = runtime.block_on(ends.next());
        if let Some((sender, grace)) = deferral
            && sender.send(()).is_ok()
        {
            let _ = runtime.block_on(async { runtime::timeout(grace, ends.next()).await });
        }
        let _frozen = (delete_unfinished(), temporary_folder::delete_all());
        // The shell's exit code for a program killed by this signal.
        crate::folder_owner::exit(if signal == "SIGINT" { 130 } else { 143 });
    });
    Ok(())
}
