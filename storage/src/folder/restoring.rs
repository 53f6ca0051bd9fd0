//! Creates a data folder from a backup, atomically.
//!
//! Invariant: the folder has no `FORMAT` until it is complete and durable. An interrupted attempt leaves `RESTORING`,
//! and the next attempt deletes its files.

use super::{DataFolder, FORMAT_FILE, acquire_lock, create, first_entry, format_text, is_ignored, make_private};
use crate::disk::{io, sync_folder, write_atomically};
use crate::{Error, Result};
use std::path::Path;

/// Has the content of `FORMAT`, and is renamed to it on completion.
const RESTORING_FILE: &str = "RESTORING";
/// The entries that a restore creates. Nothing else is ever deleted.
const RESTORED_ENTRIES: [&str; 9] =
    ["founding", "founding.new", "identity", "identity.new", "log", "started", "started.new", "store", "store.new"];

/// A restore in progress. Dropping it early returns the folder to its previous state.
#[derive(Debug)]
pub struct RestoreMarker {
    folder: DataFolder,
    /// The restore created the folder itself.
    created: bool,
    ended: bool,
}

/// True when a restore to `dir` is running or was interrupted.
pub(super) fn is_in_progress(dir: &Path) -> bool {
    dir.join(RESTORING_FILE).exists()
}

impl RestoreMarker {
    /// Starts a restore in `dir`, which must be missing, empty, or left by an interrupted restore.
    ///
    /// # Errors
    /// [`Error::Foreign`] when it holds anything else, [`Error::Locked`] while another process holds it, [`Error::Io`].
    pub fn begin(dir: &Path) -> Result<RestoreMarker> {
        let created = !dir.exists();
        if created {
            create(dir)?;
        }
        refuse_foreign_entries(dir)?;
        let lock = acquire_lock(dir)?;
        // The previous lock holder may have finished meanwhile.
        refuse_foreign_entries(dir)?;
        let folder = DataFolder { dir: dir.into(), _lock: Some(lock) };
        make_private(dir);
        clear(dir)?;
        write_atomically(&dir.join(RESTORING_FILE), format_text().as_bytes())?;
        Ok(RestoreMarker { folder, created, ended: false })
    }
    /// Where to put the identity, the log and the store.
    pub fn folder(&self) -> &DataFolder {
        &self.folder
    }
    /// Completes the restore, making it a data folder. Its contents must already be durable.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn end(mut self) -> Result<()> {
        let dir = &self.folder.dir;
        let unfinished = dir.join(RESTORING_FILE);
        std::fs::rename(&unfinished, dir.join(FORMAT_FILE)).map_err(io("rename", &unfinished))?;
        self.ended = true;
        sync_folder(&self.folder.dir)
    }
}

impl Drop for RestoreMarker {
    fn drop(&mut self) {
        if self.ended {
            return;
        }
        let dir = &self.folder.dir;
        let marker = dir.join(RESTORING_FILE);
        let cleared = clear(dir).and_then(|()| std::fs::remove_file(&marker).map_err(io("delete", &marker)));
        if let Err(error) = cleared {
            tracing::warn!(%error, "could not delete a partial restore; the next attempt will delete it");
        } else if self.created {
            // Remove the lock and the folder; files added by others keep the folder in place.
            let _ = std::fs::remove_file(dir.join(super::LOCK_FILE));
            let _ = std::fs::remove_dir(dir);
        }
    }
}

/// Fails when the folder has entries that no restore created.
fn refuse_foreign_entries(dir: &Path) -> Result<()> {
    let found = if is_in_progress(dir) {
        let names = std::fs::read_dir(dir).map_err(io("list", dir))?;
        let names = names.map(|entry| Ok(entry.map_err(io("list", dir))?.file_name().to_string_lossy().into_owned()));
        let names = names.collect::<Result<Vec<String>>>()?;
        let own = |name: &str| name == RESTORING_FILE || RESTORED_ENTRIES.contains(&name) || is_ignored(name);
        names.into_iter().find(|name| !own(name))
    } else {
        first_entry(dir)?
    };
    let detail = match found {
        None => return Ok(()),
        Some(_) if dir.join(FORMAT_FILE).exists() => "it is a data directory already".to_owned(),
        Some(name) => format!("it holds \"{name}\""),
    };
    Err(Error::Foreign { path: dir.into(), detail })
}

/// Deletes the files of a restore attempt.
fn clear(dir: &Path) -> Result<()> {
    for path in RESTORED_ENTRIES.map(|name| dir.join(name)) {
        let deleted = match path.symlink_metadata() {
            Err(_) => continue,
            Ok(found) if found.is_dir() => std::fs::remove_dir_all(&path),
            Ok(_) => std::fs::remove_file(&path),
        };
        deleted.map_err(io("delete", &path))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::scratch;
    use std::path::PathBuf;

    fn names(dir: &Path) -> Vec<PathBuf> {
        let mut names: Vec<PathBuf> =
            std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name().into()).collect();
        names.sort();
        names
    }

    fn fill(restoring: &RestoreMarker) {
        for dir in [restoring.folder().log(), restoring.folder().store()] {
            std::fs::create_dir(&dir).unwrap();
            std::fs::write(dir.join("word"), "half").unwrap();
        }
    }

    #[test]
    fn an_unfinished_restore_does_not_open() {
        let scratch = scratch();
        let dir = scratch.path().join("new");
        let restoring = RestoreMarker::begin(&dir).unwrap();
        assert!(matches!(RestoreMarker::begin(&dir), Err(Error::Locked { .. })));
        fill(&restoring);
        let refused = DataFolder::open(&dir).unwrap_err();
        assert!(refused.to_string().contains("has not finished"), "{refused}");
        assert!(DataFolder::inspect(&dir).unwrap().is_none());
        restoring.end().unwrap();
        assert_eq!(DataFolder::open(&dir).unwrap().identity().unwrap(), None);
        let refused = RestoreMarker::begin(&dir).unwrap_err();
        assert!(refused.to_string().contains("a data directory already"), "{refused}");
    }

    #[test]
    fn a_dropped_restore_leaves_the_folder_unchanged() {
        let scratch = scratch();
        let dir = scratch.path().join("new");
        let restoring = RestoreMarker::begin(&dir).unwrap();
        fill(&restoring);
        drop(restoring);
        assert!(!dir.exists());
        std::fs::create_dir(&dir).unwrap();
        let restoring = RestoreMarker::begin(&dir).unwrap();
        fill(&restoring);
        drop(restoring);
        assert_eq!(names(&dir), [PathBuf::from("lock")]);
    }

    #[test]
    fn a_killed_restore_restarts_and_keeps_foreign_files() {
        let scratch = scratch();
        let dir = scratch.path();
        let restoring = RestoreMarker::begin(dir).unwrap();
        fill(&restoring);
        // Simulate the leftovers of a killed process.
        let left = restoring.folder().dir.clone();
        std::mem::forget(restoring);
        std::fs::remove_file(left.join("lock")).unwrap();
        std::fs::write(dir.join("letters"), "mine").unwrap();
        let refused = RestoreMarker::begin(dir).unwrap_err();
        assert!(refused.to_string().contains("letters"), "{refused}");
        assert!(dir.join("store/word").exists());
        std::fs::remove_file(dir.join("letters")).unwrap();
        let restoring = RestoreMarker::begin(dir).unwrap();
        assert!(!dir.join("store").exists() && !dir.join("log").exists());
        restoring.end().unwrap();
        DataFolder::open(dir).unwrap();
    }

    #[test]
    fn a_folder_that_holds_anything_is_left_alone() {
        let scratch = scratch();
        std::fs::write(scratch.path().join("store"), "a shop").unwrap();
        let refused = RestoreMarker::begin(scratch.path()).unwrap_err();
        assert!(refused.to_string().contains("it holds \"store\""), "{refused}");
        assert_eq!(names(scratch.path()), [PathBuf::from("store")]);
    }
}
