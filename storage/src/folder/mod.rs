//! A node's data folder: its lock, format version and layout.
//!
//! `FORMAT` marks a data folder and `lock` guards it; `identity`, `secret`, `peers` and `card` hold membership;
//! `founding`, `started`, `replacement` and `recovering` are lifecycle markers; `log/`, `store/` and `incoming/` hold
//! data. See docs/internals/format.md.

use crate::disk::{io, sync_parent, write_atomically};
use crate::stray::is_stray;
use crate::{Error, Result};
use std::collections::BTreeSet;
use std::fs::{DirBuilder, File, OpenOptions, Permissions, TryLockError};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

mod install;
mod leftovers;
mod log_swap;
mod membership;
mod recovering;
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
/// The cached columns of the store: [`crate::engine::SegmentCache::dir`].
const COLUMNS_FOLDER: &str = "store.columns";
/// Entries that are ignored when checking whether a folder is empty, besides those of file managers.
const IGNORED: [&str; 3] = [LOCK_FILE, "FORMAT.new", "RESTORING.new"];
/// The permissions of the group and of all others.
const OTHERS: u32 = 0o077;

static OPENED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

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
            create(dir)?;
        }
        let ours = dir.join(FORMAT_FILE).exists();
        if !ours && restoring::is_in_progress(dir) {
            let detail = "a restore into it has not finished; run `vivarium restore` again";
            return Err(Error::Foreign { path: dir.into(), detail: detail.into() });
        }
        if !ours && let Some(name) = first_entry(dir)? {
            let detail = format!("it holds \"{name}\" and no {FORMAT_FILE} file; specify an empty directory");
            return Err(Error::Foreign { path: dir.into(), detail });
        }
        let lock = acquire_lock(dir)?;
        if ours {
            check_format(dir)?;
        } else {
            make_private(dir);
            write_atomically(&dir.join(FORMAT_FILE), format_text().as_bytes())?;
        }
        Ok(DataFolder { dir: dir.into(), _lock: Some(lock) })
    }
    /// The folders that this process has held at any time.
    pub fn opened_by_process() -> BTreeSet<PathBuf> {
        OPENED.lock().unwrap_or_else(PoisonError::into_inner).clone()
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
    /// The mode of `dir`, if users other than its owner have access to it.
    pub fn exposed_mode(dir: &Path) -> Option<u32> {
        let mode = dir.metadata().ok()?.permissions().mode() & 0o7777;
        (mode & OTHERS != 0).then_some(mode)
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
    /// The folders in `dir` beside the log and the store in use: copies that were set aside or are being installed.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn other_copies(dir: &Path) -> Result<Vec<PathBuf>> {
        let mut copies = Vec::new();
        for entry in std::fs::read_dir(dir).map_err(io("list", dir))? {
            let name = entry.map_err(io("list", dir))?.file_name();
            let is_copy =
                ["log.", "store.", "incoming", "removed"].iter().any(|it| name.to_string_lossy().starts_with(it));
            copies.extend(Some(dir.join(&name)).filter(|path| is_copy && name != COLUMNS_FOLDER && path.is_dir()));
        }
        copies.sort();
        Ok(copies)
    }
    fn replaced(&self) -> PathBuf {
        self.dir.join("store.replaced")
    }
}

/// Creates a folder that only its owner has access to. Missing parents get the usual mode.
fn create(dir: &Path) -> Result<()> {
    if let Some(parent) = dir.parent().filter(|parent| !parent.as_os_str().is_empty() && !parent.exists()) {
        std::fs::create_dir_all(parent).map_err(io("create", parent))?;
    }
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(io("create", dir))?;
    sync_parent(dir)
}

/// Closes an existing folder to other users before it gets data. A mounted volume may belong to someone else.
fn make_private(dir: &Path) {
    if let Some(mode) = DataFolder::exposed_mode(dir)
        && let Err(error) = std::fs::set_permissions(dir, Permissions::from_mode(mode & !OTHERS))
    {
        tracing::debug!(path = %dir.display(), %error, "could not restrict other users' access to the directory");
    }
}

fn is_ignored(name: &str) -> bool {
    IGNORED.contains(&name) || is_stray(name)
}

/// The first entry that makes a folder non-empty.
fn first_entry(dir: &Path) -> Result<Option<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(io("list", dir))? {
        let name = entry.map_err(io("list", dir))?.file_name().to_string_lossy().into_owned();
        if !is_ignored(&name) {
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
        Ok(()) => {
            OPENED.lock().unwrap_or_else(PoisonError::into_inner).insert(dir.into());
            Ok(file)
        }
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
