//! Keeps `schema.graphql` the one truth of a project, while the playground, SQL and the command line change its schema too.
//!
//! The data folder has a copy of the schema that was applied when it was last compared with the file. So it is known
//! which side has changed, also after a crash:
//!
//! 1. A change that does not come from the file is refused while the file has edits that are not applied.
//! 2. When the applied schema differs from the copy and the file does not, the schema is written to the file.
//! 3. The copy is written last. After a crash before that, step 2 finds nothing to do, and the copy follows.
//! 4. A start repeats step 2 only if step 1 has let a change pass since the file was last applied. Otherwise the copy
//!    is merely outdated, and the user may have undone an edit.
//!
//! If the file is saved while a change runs, both sides differ from the copy. The file then wins, as after any save, and
//! a save never loses stored values without `--accept`.
//!
//! Invariant: the file is replaced only if it is unedited right before the rename. Editors take no lock, so no check
//! can be later.

use crate::project;
use crate::terminal::{CliError, output};
use std::fs::{self, Permissions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_backup::atomic_file::AtomicFile;
use vivarium_schema::Database;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// The text that the server is applying from the file, if any. Its lock also keeps a change from seeing half of a write.
static FROM_FILE: Mutex<Option<String>> = Mutex::new(None);

/// The copy of the applied schema. It lies with the data, so that a reset or a failed seed takes it along.
pub fn applied_copy() -> PathBuf {
    project::data().join("applied.graphql")
}

/// Exists if a change that does not come from the file has begun since the file was last applied.
fn change_marker() -> PathBuf {
    project::data().join("schema-changed")
}

/// Makes the database refuse changes that would overwrite an edit of the file, and forgets an outdated copy.
pub fn begin(database: &Database) {
    database.set_schema_owner(Arc::new(permit));
    if !change_marker().exists() {
        // A first start has none.
        let _ = fs::remove_file(applied_copy());
    }
}

/// Lets the server apply a text that it has read from the file, even if the file is saved again meanwhile.
pub struct Applying<'a>(&'a str);

impl Applying<'_> {
    /// The permission ends when the result is dropped.
    pub fn begin(text: &str) -> Applying<'_> {
        *lock() = Some(text.to_owned());
        // Most saves follow no other change.
        let _ = fs::remove_file(change_marker());
        Applying(text)
    }

    /// Records that the text is applied.
    pub fn commit(self) {
        let _writing = lock();
        if let Err(failure) = write(&applied_copy(), self.0) {
            output::print_info(&failure.message);
        }
    }
}

impl Drop for Applying<'_> {
    fn drop(&mut self) {
        *lock() = None;
    }
}

/// Writes the applied schema to the file, if something else than the file has changed it. Returns the file's new text.
///
/// # Errors
/// When a file cannot be read or written.
pub fn write_back(applied: &str) -> Result<Option<String>, CliError> {
    let _writing = lock();
    let copy = read(&applied_copy())?;
    if copy.as_deref().is_some_and(|copy| is_same(copy, applied)) {
        return Ok(None);
    }

    let path = project::path(project::SCHEMA);
    let mut written = None;
    match (read(&path)?, copy) {
        (Some(file), _) if is_same(&file, applied) => {}
        (file, Some(copy)) => {
            if let Some(file) = file.filter(|file| is_same(file, &copy)) {
                let text = in_style_of(&file, applied);
                written = replace_unedited(&path, &file, &text)?.then_some(text);
            }
            let name = path.display();
            output::print_info(&if written.is_some() {
                format!("The schema has changed, and {name} is up to date.")
            } else {
                format!("The schema has changed while {name} was being edited, so the file is missing that change.")
            });
        }
        // The data is older than the copy.
        (_, None) => {}
    }
    write(&applied_copy(), applied)?;
    Ok(written)
}

/// Refuses a change from `applied` to `next` that could not be written to the file.
fn permit(applied: &str, next: &str) -> Result<(), String> {
    let from_file = lock();
    let path = project::path(project::SCHEMA);
    let file = read(&path).map_err(|failure| failure.message)?.unwrap_or_default();
    if from_file.as_deref() == Some(next) || is_same(&file, next) {
        return Ok(());
    }

    // The file may be a moment behind the previous change.
    let copy = read(&applied_copy()).map_err(|failure| failure.message)?;
    let is_unedited = is_same(&file, applied) || copy.is_some_and(|copy| is_same(&file, &copy));
    if !is_unedited {
        return Err(format!(
            "{} has edits that are not applied, and this change would have to overwrite them. Nothing was changed. \
             `vivarium dev` has printed why the file is not applied: correct it or undo the edits, and try again.",
            path.display()
        ));
    }
    if path.metadata().is_ok_and(|metadata| metadata.permissions().readonly()) {
        return Err(format!(
            "{} is read-only, so this change cannot be written to it. Nothing was changed.",
            path.display()
        ));
    }
    write(&change_marker(), "").map_err(|failure| failure.message)
}

/// Whether two texts differ only in what an editor or git changes by itself.
fn is_same(one: &str, other: &str) -> bool {
    plain(one) == plain(other)
}

fn plain(text: &str) -> String {
    text.trim_start_matches(BYTE_ORDER_MARK).replace("\r\n", "\n")
}

/// The text with the line endings and the byte order mark of `old`.
fn in_style_of(old: &str, text: &str) -> String {
    let mut text = plain(text);
    if old.contains("\r\n") {
        text = text.replace('\n', "\r\n");
    }
    if old.starts_with(BYTE_ORDER_MARK) {
        text.insert(0, BYTE_ORDER_MARK);
    }
    text
}

fn read(path: &Path) -> Result<Option<String>, CliError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(CliError::file("read", path, &error)),
    }
}

fn write(path: &Path, text: &str) -> Result<(), CliError> {
    write_if(path, text, || true).map(drop)
}

/// Replaces the text `old` of a file. Returns false if the file has another text by then, which stays.
fn replace_unedited(path: &Path, old: &str, new: &str) -> Result<bool, CliError> {
    write_if(path, new, || fs::read_to_string(path).is_ok_and(|text| text == old))
}

/// Replaces a file at once, if `is_wanted` agrees. It keeps its permissions, and a symbolic link stays one.
fn write_if(path: &Path, text: &str, is_wanted: impl FnOnce() -> bool) -> Result<bool, CliError> {
    let mode = path.metadata().map_or(0o600, |metadata| metadata.permissions().mode());
    let unfinished = AtomicFile::begin(path, mode)?;
    // The umask has narrowed the mode.
    let mut file = unfinished.file();
    let written = file.set_permissions(Permissions::from_mode(mode)).and_then(|()| file.write_all(text.as_bytes()));
    written.and_then(|()| unfinished.finish_if(is_wanted)).map_err(|error| CliError::file("write", path, &error))
}

fn lock() -> MutexGuard<'static, Option<String>> {
    FROM_FILE.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_save_after_the_comparison_is_not_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("schema.graphql");
        fs::write(&path, "edited").unwrap();

        assert_eq!(replace_unedited(&path, "compared", "applied").ok(), Some(false));
        assert_eq!(fs::read_to_string(&path).unwrap(), "edited");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "the temporary file is deleted");

        assert_eq!(replace_unedited(&path, "edited", "applied").ok(), Some(true));
        assert_eq!(fs::read_to_string(&path).unwrap(), "applied");
    }
}
