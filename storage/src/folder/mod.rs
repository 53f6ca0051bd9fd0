//! A node's data folder: its lock, format version and layout.
//!
//! `FORMAT` marks a data folder and `lock` guards it; `identity`, `secret`, `peers` and `card` hold membership;
//! `founding`, `started` and `replacement` are lifecycle markers; `log/`, `store/` and `incoming/` hold data. See
//! docs/internals/format.md.

use crate::disk::{io, sync_parent, write_atomically};
use crate::{Error, Result};
use std::fs::{File, OpenOptions, TryLockError};
use std::path::{Path, PathBuf};

mod install;
mod leftovers;
mod log_swap;
mod membership;
mod replacement;
mod restoring;
mod shadow;
#[cfg(test)]
mod tests;
mod text_file;

pub use leftovers::Leftovers;
pub use membership::{Epoch, Identity};
pub use replacement::Replacement;
pub use restoring::RestoreMarker;

/// The version of the folder layout: docs/internals/format.md.
const FORMAT_VERSION: u32 = 1;
const FORMAT_FILE: &str = "FORMAT";
const LOCK_FILE: &str = "lock";
const IDENTITY_FILE: &str = "identity";
const SECRET_FILE: &str = "secret";
const PEERS_FILE: &str = "peers";
const JOIN_ID_FILE: &str = "card";
/// Entries that are ignored when checking whether a folder is empty.
const IGNORED: [&str; 5] = [LOCK_FILE, "FORMAT.new", "RESTORING.new", "lost+found", ".DS_Store"];

/// A data folder that this process holds until it is dropped.
#[derive(Debug)]
pub struct DataFolder {
    dir: PathBuf,
    /// `None` when the folder is only inspected.
    _lock: Option<File>,
}

impl DataFolder {
    /// Opens the data folder `dir`, initializing it if it is missing or empty.
    ///
    /// # Errors
    /// [`Error::Locked`] while another process holds it, [`Error::Foreign`] when it holds something else or was
    /// written by a release that this one cannot read, [`Error::Io`].
    pub fn open(dir: &Path) -> Result<DataFolder> {
        if !dir.exists() {
            std::fs::create_dir_all(dir).map_err(io("create", dir))?;
            sync_parent(dir)?;
        }
        let ours = dir.join(FORMAT_FILE).exists();
        if !ours && restoring::is_in_progress(dir) {
            let detail = "a restore into it has not finished; run `vivarium restore` again";
            return Err(Error::Foreign { path: dir.into(), detail: detail.into() });
        }
        if !ours && let Some(name) = first_entry(dir)? {
            let detail = format!("it holds \"{name}\" and no {FORMAT_FILE} file; name an empty folder");
            return Err(Error::Foreign { path: dir.into(), detail });
        }
        let lock = acquire_lock(dir)?;
        if ours {
            check_format(dir)?;
        } else {
            write_atomically(&dir.join(FORMAT_FILE), format_text().as_bytes())?;
        }
        Ok(DataFolder { dir: dir.into(), _lock: Some(lock) })
    }
    /// Opens `dir` without locking it, to read its atomically written metadata files. `None` if it is not a data
    /// folder.
    ///
    /// # Errors
    /// [`Error::Foreign`] when it was written by a release that this one cannot read, [`Error::Io`].
    pub fn inspect(dir: &Path) -> Result<Option<DataFolder>> {
        if !dir.join(FORMAT_FILE).exists() {
            return Ok(None);
        }
        check_format(dir)?;
        Ok(Some(DataFolder { dir: dir.into(), _lock: None }))
    }
    /// True when `dir` is missing or empty.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn is_vacant(dir: &Path) -> Result<bool> {
        Ok(!dir.exists() || first_entry(dir)?.is_none())
    }
    /// True when `dir` holds a node's files but has lost its `FORMAT` file.
    pub fn has_lost_format(dir: &Path) -> bool {
        let has = |name| dir.join(name).exists();
        !has(FORMAT_FILE) && has(IDENTITY_FILE) && (has("log") || has("store")) && !restoring::is_in_progress(dir)
    }
    /// The file that holds the [`Identity`].
    pub fn identity_file(&self) -> PathBuf {
        self.dir.join(IDENTITY_FILE)
    }
    /// The folder itself.
    pub fn dir(&self) -> &Path {
        &self.dir
    }
    /// The path of the [`crate::Store`].
    pub fn store(&self) -> PathBuf {
        self.dir.join("store")
    }
    /// The path of the [`crate::Wal`].
    pub fn log(&self) -> PathBuf {
        self.dir.join("log")
    }
    /// The path of a complete, durable store received from a peer, until it is installed or discarded.
    pub fn incoming(&self) -> PathBuf {
        self.dir.join("incoming")
    }
    fn replaced(&self) -> PathBuf {
        self.dir.join("store.replaced")
    }
}

/// The first entry that makes a folder non-empty.
fn first_entry(dir: &Path) -> Result<Option<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(io("list", dir))? {
        let name = entry.map_err(io("list", dir))?.file_name().to_string_lossy().into_owned();
        if !IGNORED.contains(&name.as_str()) {
            names.push(name);
        }
    }
    names.sort();
    Ok(names.into_iter().next())
}

fn acquire_lock(dir: &Path) -> Result<File> {
    let path = dir.join(LOCK_FILE);
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(&path).map_err(io("open", &path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(Error::Locked { path: dir.into() }),
        Err(TryLockError::Error(error)) => Err(io("lock", &path)(error)),
    }
}

fn format_text() -> String {
    format!("vivarium data folder\nformat {FORMAT_VERSION}\n")
}

fn check_format(dir: &Path) -> Result<()> {
    let path = dir.join(FORMAT_FILE);
    let bytes = std::fs::read(&path).map_err(io("read", &path))?;
    let text = String::from_utf8_lossy(&bytes);
    let version = text.strip_prefix("vivarium data folder\nformat ").and_then(|rest| rest.strip_suffix('\n'));
    let detail = match version.map(str::parse::<u32>) {
        Some(Ok(FORMAT_VERSION)) => return Ok(()),
        Some(Ok(found)) if found > FORMAT_VERSION => {
            return Err(Error::Newer { path: dir.into(), what: "folder", found, reads: FORMAT_VERSION });
        }
        Some(_) => format!("its format is invalid; this release reads {FORMAT_VERSION}"),
        None => format!("its {FORMAT_FILE} file does not name a format"),
    };
    Err(Error::Foreign { path: dir.into(), detail })
}
