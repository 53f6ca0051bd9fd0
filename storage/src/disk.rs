//! Durable file operations shared by the crate, with errors that name the file.

use crate::runtime::mutant;
use crate::{Error, Result};
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The maximum number of names that [`set_aside`] tries.
const ASIDE_MAX: u32 = 1000;

/// Wraps an I/O error with its action and path.
pub(crate) fn io<'a>(action: &'static str, path: &'a Path) -> impl FnOnce(std::io::Error) -> Error + 'a {
    move |source| Error::Io { action, path: path.to_path_buf(), source }
}

/// Makes creations, renames and deletions in a folder durable.
pub(crate) fn sync_folder(dir: &Path) -> Result<()> {
    if mutant("directory-not-fsynced") {
        return Ok(());
    }
    File::open(dir).and_then(|folder| folder.sync_all()).map_err(io("fsync", dir))
}

/// As [`sync_folder`], for the folder that holds `path`.
pub(crate) fn sync_parent(path: &Path) -> Result<()> {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => sync_folder(parent),
        Some(_) => sync_folder(Path::new(".")),
        None => Ok(()),
    }
}

/// Atomically replaces a small file: after a crash it has either the old or the new content.
pub(crate) fn write_atomically(path: &Path, bytes: &[u8]) -> Result<()> {
    replace(path, bytes, OpenOptions::new().write(true).create(true).truncate(true))
}

/// As [`write_atomically`], readable by the owner only.
pub(crate) fn write_private(path: &Path, bytes: &[u8]) -> Result<()> {
    replace(path, bytes, OpenOptions::new().write(true).create(true).truncate(true).mode(0o600))
}

fn replace(path: &Path, bytes: &[u8], options: &OpenOptions) -> Result<()> {
    let unfinished = path.with_extension("new");
    let mut file = options.open(&unfinished).map_err(io("create", &unfinished))?;
    file.write_all(bytes).map_err(io("write", &unfinished))?;
    file.sync_all().map_err(io("fsync", &unfinished))?;
    std::fs::rename(&unfinished, path).map_err(io("rename", &unfinished))?;
    sync_parent(path)
}

/// Durably renames a corrupt folder to a sibling and returns the new path.
pub(crate) fn set_aside(dir: &Path) -> Result<PathBuf> {
    let name = dir.file_name().and_then(|name| name.to_str()).unwrap_or("data");
    let aside = (1..ASIDE_MAX)
        .map(|nth| dir.with_file_name(format!("{name}.damaged-{nth}")))
        .find(|path| !path.exists())
        .unwrap_or_else(|| dir.with_file_name(format!("{name}.damaged")));
    std::fs::rename(dir, &aside).map_err(io("rename", dir))?;
    sync_parent(dir)?;
    Ok(aside)
}

/// The disk space of a file without its holes, or of all files in a folder. What cannot be read counts as nothing.
pub(crate) fn allocated_bytes(path: &Path) -> u64 {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => {
            std::fs::read_dir(path).into_iter().flatten().flatten().map(|entry| allocated_bytes(&entry.path())).sum()
        }
        Ok(found) => found.len().min(found.blocks() * 512),
        Err(_) => 0,
    }
}

/// The free bytes of the disk that holds `dir`; unlimited if they are unknown.
pub(crate) fn available_bytes(dir: &Path) -> u64 {
    #[cfg(test)]
    if let Some(bytes) = AVAILABLE_BYTES.get() {
        return bytes;
    }
    if cfg!(madsim) {
        return u64::MAX;
    }
    rustix::fs::statvfs(dir).map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}

#[cfg(test)]
thread_local! {
    /// What [`available_bytes`] reports to this thread.
    pub(crate) static AVAILABLE_BYTES: std::cell::Cell<Option<u64>> = const { std::cell::Cell::new(None) };
}

/// A temporary folder, on tmpfs where available: tests sync a lot.
#[cfg(test)]
pub(crate) fn scratch() -> tempfile::TempDir {
    let memory = Path::new("/dev/shm");
    let folder = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() };
    folder.expect("a temporary folder can be created")
}
