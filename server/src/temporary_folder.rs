//! Folders in `TMPDIR` that hold a copy of users' data while a command runs.
//!
//! Invariant: one is deleted when its value is dropped, or when SIGTERM or SIGINT ends the command.

use crate::atomic_file::delete_unfinished_at_signal;
use crate::terminal::{CliError, Exit};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use tempfile::TempDir;

/// Other threads may add files while a folder is deleted.
const ATTEMPTS_MAX: usize = 100;

static FOLDERS: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// A new, empty folder.
pub struct TemporaryFolder(TempDir);

impl TemporaryFolder {
    /// Its name begins with that of the command.
    ///
    /// # Errors
    /// When it cannot be created, or signals cannot be handled.
    pub fn new(command: &str) -> Result<TemporaryFolder, CliError> {
        delete_unfinished_at_signal()?;
        let mut folders = folders();
        let folder = TempDir::with_prefix(format!("vivarium-{command}-")).map_err(|error| {
            CliError::new(Exit::File, format!("Cannot create a directory: {error}. Set TMPDIR to use another place."))
        })?;
        folders.insert(folder.path().to_owned());
        Ok(TemporaryFolder(folder))
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        let mut folders = folders();
        delete(self.path());
        folders.remove(self.path());
    }
}

/// Deletes the folders of a process that is about to exit. While the result lives, a command that fails for their loss
/// waits, and so reports nothing.
#[must_use]
pub fn delete_all() -> impl Sized {
    let folders = folders();
    folders.iter().for_each(|path| delete(path));
    folders
}

fn delete(path: &Path) {
    for _ in 0..ATTEMPTS_MAX {
        if !std::fs::remove_dir_all(path).is_err_and(|error| error.kind() == ErrorKind::DirectoryNotEmpty) {
            return;
        }
    }
}

fn folders() -> MutexGuard<'static, BTreeSet<PathBuf>> {
    FOLDERS.lock().unwrap_or_else(PoisonError::into_inner)
}
