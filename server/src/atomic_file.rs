//! Atomic file replacement: a temporary file is written beside the target and renamed.
//!
//! Invariant: the temporary file is removed when the command fails or receives SIGTERM or SIGINT.

use crate::shutdown::ShutdownSignal;
use crate::terminal::{CliError, Exit};
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime;

/// A file being written. It is deleted on drop unless it was finished.
pub struct AtomicFile {
    path: PathBuf,
    file: File,
    target: PathBuf,
}

/// The unfinished files of this process.
struct Files {
    paths: BTreeSet<PathBuf>,
    /// A thread deletes them when a signal ends the process.
    are_watched: bool,
}

static FILES: Mutex<Files> = Mutex::new(Files { paths: BTreeSet::new(), are_watched: false });

impl AtomicFile {
    /// Starts a file that will replace `to`, with the permission bits `mode`.
    ///
    /// # Errors
    /// When `to` is a folder, another command is writing it, or I/O fails.
    pub fn begin(to: &Path, mode: u32) -> Result<AtomicFile, CliError> {
        let failed = |error: io::Error| CliError::file("write", to, &error);
        // Replace a symbolic link's target, not the link.
        let target = if to.exists() { to.canonicalize().map_err(failed)? } else { to.to_path_buf() };
        let name = target.file_name().filter(|_| !target.is_dir()).ok_or_else(|| {
            CliError::new(Exit::Usage, format!("{} is a folder. Specify an output file.", to.display()))
        })?;
        let mut unfinished = name.to_os_string();
        unfinished.push(".unfinished");
        let path = target.with_file_name(unfinished);
        // The lock makes the signal handler wait until the file is registered.
        let mut files = files();
        if !files.are_watched {
            delete_at_signal(None)?;
            files.are_watched = true;
        }
        let file =
            OpenOptions::new().write(true).create(true).truncate(false).mode(mode).open(&path).map_err(failed)?;
        if file.try_lock().is_err() {
            let message = format!("Another command is writing {}. Wait for it, or choose another file.", to.display());
            return Err(CliError::new(Exit::File, message));
        }
        files.paths.insert(path.clone());
        drop(files);
        let unfinished = AtomicFile { path, file, target };
        // Discard the leftovers of a killed attempt.
        unfinished.file.set_len(0).map_err(failed)?;
        Ok(unfinished)
    }

    /// The temporary file.
    pub fn file(&self) -> &File {
        &self.file
    }

    /// Syncs the file and renames it over the target.
    ///
    /// # Errors
    /// An I/O error; the temporary file is then deleted.
    pub fn finish(self) -> io::Result<()> {
        self.file.sync_all()?;
        let mut files = files();
        std::fs::rename(&self.path, &self.target)?;
        // Another command may be writing a file with that name by now.
        files.paths.remove(&self.path);
        drop(files);
        let folder = self.target.parent().filter(|folder| !folder.as_os_str().is_empty());
        File::open(folder.unwrap_or(Path::new(".")))?.sync_all()
    }
}

impl Drop for AtomicFile {
    fn drop(&mut self) {
        if files().paths.remove(&self.path) {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// Reports the first signal to the caller, which then has `grace` or until a second signal to finish. Call it before
/// the first [`AtomicFile::begin`].
///
/// # Errors
/// When signals cannot be handled.
pub fn defer_signal(grace: Duration) -> Result<Receiver<()>, CliError> {
    let (sender, receiver) = channel();
    delete_at_signal(Some((sender, grace)))?;
    files().are_watched = true;
    Ok(receiver)
}

fn files() -> MutexGuard<'static, Files> {
    FILES.lock().unwrap_or_else(PoisonError::into_inner)
}

fn delete_at_signal(deferral: Option<(Sender<()>, Duration)>) -> Result<(), CliError> {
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
        // The lock stays held, so no file is created or renamed from here on.
        let files = files();
        for path in &files.paths {
            let _ = std::fs::remove_file(path);
        }
        // The shell's exit code for a program killed by this signal.
        std::process::exit(if signal == "SIGINT" { 130 } else { 143 });
    });
    Ok(())
}
