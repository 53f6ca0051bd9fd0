//! `vivarium/.dev/`: the data and the keys of a project's server, which git ignores.
//!
//! Invariants: nothing is deleted in a folder that `vivarium dev` did not make, or that another server uses. A seed
//! takes effect whole or not at all: until it is committed, a copy of the data folder waits to replace it. So does a
//! reset: the old data is only set aside until the server serves.

use crate::terminal::{CliError, Exit};
use crate::{local_servers, migration_folder, project, schema_sync};
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use vivarium_schema::catalog::split_migration_name;
use vivarium_schema::sdl::waypoint;

/// This file marks the folder as ours, and is its lock.
const IGNORE: &str = ".gitignore";
const IGNORE_TEXT: &str = "# Made by `vivarium dev`, which keeps its data and its admin key here.\n*\n";
/// Exists once the data needs no seed.
const SEEDED: &str = "seeded";
/// Holds the port that the system last selected for the server.
const PORT: &str = "port";
/// The data folder as it was before a seed that is not committed.
const BEFORE_SEED: &str = "before-seed";
/// That copy while it is made.
const COPYING: &str = "copying";
/// Holds the data folder and [`SEEDED`] as they were before a reset that is not committed.
const BEFORE_RESET: &str = "before-reset";
/// The data folder in there.
const OLD_DATA: &str = "before-reset/data";
/// That data once the reset is committed.
const DELETING: &str = "deleting";

/// The folder, locked.
pub struct State {
    _lock: File,
}

/// A file of the folder.
pub fn path(name: &str) -> PathBuf {
    project::path(project::STATE).join(name)
}

/// The admin key. It is outside the data folder, so that an open playground outlasts a reset.
pub fn key_file() -> PathBuf {
    path("admin-key")
}

/// The master key of `@encrypted` fields, unless the configuration names one. [`State::open`] generates it.
pub fn master_key_file() -> PathBuf {
    path("master-key")
}

/// Whether the data needs no seed.
pub fn is_seeded() -> bool {
    path(SEEDED).exists()
}

/// The port that [`save_port`] has saved, if any.
pub fn saved_port() -> Option<u16> {
    fs::read_to_string(path(PORT)).ok()?.parse().ok()
}

/// Saves the port that the system has selected, for the next start.
///
/// # Errors
/// When the folder cannot be written.
pub fn save_port(port: u16) -> Result<(), CliError> {
    fs::write(path(PORT), port.to_string()).map_err(failure)
}

/// Makes the seed final.
///
/// # Errors
/// When the folder cannot be written.
pub fn commit_seed() -> Result<(), CliError> {
    let marked = File::create(path(SEEDED)).and_then(|_| File::open(path(""))?.sync_all());
    marked.and_then(|()| remove(&path(BEFORE_SEED))).map_err(failure)
}

/// Deletes the data that a reset has set aside.
///
/// # Errors
/// When the folder cannot be written.
pub fn commit_reset() -> Result<(), CliError> {
    fs::rename(path(BEFORE_RESET), path(DELETING)).and_then(|()| remove(&path(DELETING))).map_err(failure)
}

impl State {
    /// Makes the folder if it is missing, locks it, and undoes a seed or a reset that was interrupted.
    ///
    /// # Errors
    /// When it is somebody else's, or in use.
    pub fn open() -> Result<State, CliError> {
        let folder = project::path(project::STATE);
        private_folder(&folder).map_err(failure)?;
        if folder.read_dir().map_err(failure)?.next().is_none() {
            fs::write(path(IGNORE), IGNORE_TEXT).map_err(failure)?;
        }
        let is_ours = fs::read(path(IGNORE)).is_ok_and(|text| text.starts_with(IGNORE_TEXT.as_bytes()));
        if !is_ours {
            let message = format!(
                "`vivarium dev` did not create the directory {}, and needs that name for its data. Nothing was \
                 changed. Move the directory elsewhere.",
                folder.display()
            );
            return Err(CliError::new(Exit::Folder, message));
        }
        let lock = File::open(path(IGNORE)).map_err(failure)?;
        match (lock.try_lock(), local_servers::address(&project::data())) {
            (Ok(()), None) => {}
            (Err(TryLockError::Error(error)), _) => return Err(failure(error)),
            (_, address) => {
                let at = address.map(|address| format!(", at http://{address}")).unwrap_or_default();
                let message =
                    format!("A server already runs for this project{at}. Nothing was changed. Stop it first.");
                return Err(CliError::new(Exit::Folder, message));
            }
        }
        if !master_key_file().exists() {
            let key = vivarium_http::config::random_hex();
            vivarium_http::admin_key::write(&master_key_file(), &key).map_err(failure)?;
        }
        let state = State { _lock: lock };
        state.settle()?;
        // The user may have deleted the data by hand.
        if !project::data().exists() {
            remove(&path(SEEDED)).map_err(failure)?;
        }
        Ok(state)
    }

    /// Sets the data aside, which must be closed.
    ///
    /// # Errors
    /// When the folder cannot be written.
    pub fn begin_reset(&self) -> Result<(), CliError> {
        let begin = || {
            private_folder(&project::data())?;
            private_folder(&path(BEFORE_RESET))?;
            move_if_present(&path(SEEDED), &path(BEFORE_RESET).join(SEEDED))?;
            fs::rename(project::data(), path(OLD_DATA))
        };
        begin().map_err(failure)
    }

    /// Keeps a copy of the data folder, which must be closed.
    ///
    /// # Errors
    /// When the folder cannot be written.
    pub fn begin_seed(&self) -> Result<(), CliError> {
        let begin = || {
            remove(&path(COPYING))?;
            private_folder(&project::data())?;
            copy_folder(&project::data(), &path(COPYING))?;
            fs::rename(path(COPYING), path(BEFORE_SEED))
        };
        begin().map_err(failure)
    }

    /// Keeps a copy of the data folder, which must be closed, if it has yet to run the last migration of the schema
    /// `head`. It replaces the copy of any other migration.
    ///
    /// # Errors
    /// When the folder cannot be written.
    pub fn keep_before_migration(&self, head: &str) -> Result<(), CliError> {
        let Some(name) = waypoint::migrated_to(head).filter(|name| split_migration_name(name).is_some()) else {
            return Ok(());
        };
        let applied = fs::read_to_string(schema_sync::applied_copy()).map(|text| waypoint::migrated_to(&text));
        let copy = migration_folder::data_before(&name);
        // After a failed run, the copy is the only one without its writes.
        if copy.exists() || !applied.is_ok_and(|applied| applied.as_ref() < Some(&name)) {
            return Ok(());
        }

        let keep = || {
            for entry in path("").read_dir()? {
                let name = entry?.file_name().to_string_lossy().into_owned();
                if name.strip_prefix("before-").and_then(split_migration_name).is_some() {
                    remove(&path(&name))?;
                }
            }
            remove(&path(COPYING))?;
            copy_folder(&project::data(), &path(COPYING))?;
            fs::rename(path(COPYING), &copy)
        };
        keep().map_err(failure)
    }

    /// Undoes a seed and a reset that were begun and not committed. The data folder must be closed.
    ///
    /// # Errors
    /// When the folder cannot be written.
    pub fn settle(&self) -> Result<(), CliError> {
        settle_seed().and_then(|()| settle_reset()).map_err(failure)
    }
}

fn settle_seed() -> io::Result<()> {
    let before = path(BEFORE_SEED);
    if is_seeded() || !before.exists() {
        return remove(&before);
    }
    remove(&project::data()).and_then(|()| fs::rename(before, project::data()))
}

fn settle_reset() -> io::Result<()> {
    if path(OLD_DATA).exists() {
        remove(&project::data())?;
        remove(&path(SEEDED))?;
        fs::rename(path(OLD_DATA), project::data())?;
    }
    move_if_present(&path(BEFORE_RESET).join(SEEDED), &path(SEEDED))?;
    remove(&path(BEFORE_RESET)).and_then(|()| remove(&path(DELETING)))
}

fn move_if_present(from: &Path, to: &Path) -> io::Result<()> {
    if from.exists() { fs::rename(from, to) } else { Ok(()) }
}

fn private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    private_folder(to)?;
    for entry in from.read_dir()? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

/// Removes a file or a folder, if it exists. Of a symbolic link it removes only the link.
fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

fn failure(error: io::Error) -> CliError {
    CliError::file("write", &project::path(project::STATE), &error)
}
