//! Atomic file replacement: a temporary file is written beside the target and renamed.
//!
//! Invariant: the temporary file is removed when its writer fails, or by [`delete_unfinished`].

use crate::{Error, ErrorKind, Result};
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A file being written. It is deleted on drop unless it was finished.
pub struct AtomicFile {
    path: PathBuf,
    file: File,
    target: PathBuf,
}

static UNFINISHED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

impl AtomicFile {
    /// Starts a file that will replace `to`, with the permission bits `mode`.
    ///
    /// # Errors
    /// When `to` is a folder, another command is writing it, or I/O fails.
    pub fn begin(to: &Path, mode: u32) -> Result<AtomicFile> {
        let failed = |error: io::Error| Error::file("write", to, &error);
        // Replace a symbolic link's target, not the link.
        let target = if to.exists() { to.canonicalize().map_err(failed)? } else { to.to_path_buf() };
        let name = target.file_name().filter(|_| !target.is_dir()).ok_or_else(|| {
            Error::new(ErrorKind::Usage, format!("{} is a directory. Specify an output file.", to.display()))
        })?;
        let mut unfinished = name.to_os_string();
        unfinished.push(".unfinished");
        let path = target.with_file_name(unfinished);
        // The lock makes the signal handler wait until the file is registered.
        let mut files = files();
        let file =
            OpenOptions::new().write(true).create(true).truncate(false).mode(mode).open(&path).map_err(failed)?;
        if file.try_lock().is_err() {
            let message = format!("Another command is writing {}. Wait for it, or choose another file.", to.display());
            return Err(Error::new(ErrorKind::File, message));
        }
        files.insert(path.clone());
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
        self.finish_if(|| true).map(drop)
    }

    /// As [`AtomicFile::finish`], unless `is_wanted` says no. It is asked after the sync, which may take long, and right
    /// before the rename. Returns its answer.
    ///
    /// # Errors
    /// As [`AtomicFile::finish`].
    pub fn finish_if(self, is_wanted: impl FnOnce() -> bool) -> io::Result<bool> {
        self.file.sync_all()?;
        if !is_wanted() {
            return Ok(false);
        }

        let mut files = files();
        std::fs::rename(&self.path, &self.target)?;
        // Another command may be writing a file with that name by now.
        files.remove(&self.path);
        drop(files);
        let folder = self.target.parent().filter(|folder| !folder.as_os_str().is_empty());
        File::open(folder.unwrap_or(Path::new(".")))?.sync_all()?;
        Ok(true)
    }
}

impl Drop for AtomicFile {
    fn drop(&mut self) {
        if files().remove(&self.path) {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// Deletes the unfinished files of a process that is about to exit. No file is begun or renamed while the result lives.
#[must_use]
pub fn delete_unfinished() -> impl Sized {
    let files = files();
    for path in files.iter() {
        let _ = std::fs::remove_file(path);
    }
    files
}

fn files() -> MutexGuard<'static, BTreeSet<PathBuf>> {
    UNFINISHED.lock().unwrap_or_else(PoisonError::into_inner)
}
