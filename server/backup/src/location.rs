//! Where a backup lies: a file or a folder, on this machine or in an object store.

use crate::store::{Object, ObjectStore, is_claimed};
use crate::{Decryption, Error, ErrorKind, Result};
use std::cmp::Ordering;
use std::fmt;
use std::io::{self, Read};
use std::path::{Display, Path, PathBuf};
use std::sync::Arc;

/// What the path of an object begins with.
pub(crate) const SCHEME: &str = "s3://";

/// A file or a folder. In a store, a folder is the objects whose keys begin with its path and a slash.
#[derive(Clone)]
pub struct Location {
    path: PathBuf,
    object: Option<Object>,
}

impl Location {
    /// Whether a path names something in a store.
    pub fn is_url(path: &Path) -> bool {
        path.as_os_str().as_encoded_bytes().starts_with(SCHEME.as_bytes())
    }

    /// The location `s3://BUCKET/KEY` in a store.
    ///
    /// # Errors
    /// `Usage` for any other text. The message omits it, since it may have a password.
    pub fn in_store(url: &Path, store: Arc<dyn ObjectStore>) -> Result<Location> {
        let key = url.to_str().and_then(|url| url.strip_prefix(SCHEME)).unwrap_or_default();
        let key = key.strip_suffix('/').unwrap_or(key);
        let bucket = key.split('/').next().unwrap_or_default();
        let is_valid = bucket.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
            && key.split('/').all(|name| !matches!(name, "" | "." | ".."))
            && !key.contains(char::is_control);
        if !is_valid {
            let message = "Write a place in an object store as s3://BUCKET/PATH, without credentials or a port, and \
                           without an empty name, `.` or `..` in its path.";
            return Err(Error::new(ErrorKind::Usage, message));
        }
        Ok(Location { path: url.into(), object: Some(Object { store, key: key.to_owned() }) })
    }

    /// The path or the URL. Only that of a local file may be opened.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Its name in messages.
    pub fn display(&self) -> Display<'_> {
        self.path.display()
    }

    /// Whether it is in an object store.
    pub fn is_in_store(&self) -> bool {
        self.object.is_some()
    }

    /// An entry of this folder.
    #[must_use]
    pub fn join(&self, name: &str) -> Location {
        Location { path: self.path.join(name), object: self.object.as_ref().map(|folder| folder.join(name)) }
    }

    /// Whether there is such a file.
    ///
    /// # Errors
    /// A failure of the store.
    pub fn exists(&self) -> Result<bool> {
        self.object.as_ref().map_or_else(|| Ok(self.path.exists()), Object::exists)
    }

    /// Whether it is a folder.
    ///
    /// # Errors
    /// A failure of the store; an object that has the name of a folder of backups.
    pub fn is_folder(&self) -> Result<bool> {
        let Some(object) = &self.object else { return Ok(self.path.is_dir()) };
        if self.names_folder() {
            return Ok(true);
        }
        if !object.exists()? {
            return Ok(!object.store.list(&object.key, "", 1)?.is_empty());
        }
        if is_claimed(object)? {
            let message = format!(
                "{} is both an object and a folder of backups. Move that object away: it hides the folder.",
                self.display()
            );
            return Err(Error::new(ErrorKind::File, message));
        }
        Ok(false)
    }

    /// The names in this folder, ascending. In a store, those of folders end in a slash.
    ///
    /// # Errors
    /// When the folder is unreadable.
    pub fn list(&self) -> Result<Vec<String>> {
        if let Some(folder) = &self.object {
            return folder.store.list(&folder.key, "", usize::MAX);
        }
        let failed = |error: io::Error| Error::file("read", &self.path, &error);
        let mut names = Vec::new();
        for entry in std::fs::read_dir(&self.path).map_err(failed)? {
            names.extend(entry.map_err(failed)?.file_name().into_string());
        }
        names.sort();
        Ok(names)
    }

    /// The plain bytes of this backup file.
    ///
    /// # Errors
    /// As [`Decryption::open`].
    pub fn open(&self, decryption: &dyn Decryption) -> Result<Box<dyn Read + Send>> {
        match &self.object {
            Some(object) => decryption.unpack(&self.path, object.open()?),
            None => decryption.open(&self.path),
        }
    }

    /// Deletes this file.
    ///
    /// # Errors
    /// An I/O error, or a failure of the store.
    pub fn delete(&self) -> Result<()> {
        match &self.object {
            Some(object) => object.store.delete(&object.key),
            None => std::fs::remove_file(&self.path).map_err(|error| Error::file("delete", &self.path, &error)),
        }
    }

    pub(crate) fn object(&self) -> Option<&Object> {
        self.object.as_ref()
    }

    /// Whether its URL cannot be that of an object.
    pub(crate) fn names_folder(&self) -> bool {
        let has_slash = self.path.as_os_str().as_encoded_bytes().ends_with(b"/");
        self.object.as_ref().is_some_and(|object| has_slash || !object.key.contains('/'))
    }
}

impl From<&Path> for Location {
    fn from(path: &Path) -> Location {
        Location { path: path.into(), object: None }
    }
}

impl From<&PathBuf> for Location {
    fn from(path: &PathBuf) -> Location {
        path.as_path().into()
    }
}

impl From<&Location> for Location {
    fn from(location: &Location) -> Location {
        location.clone()
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}

impl PartialEq for Location {
    fn eq(&self, other: &Location) -> bool {
        self.path == other.path
    }
}

impl Eq for Location {}

impl PartialOrd for Location {
    fn partial_cmp(&self, other: &Location) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Location {
    fn cmp(&self, other: &Location) -> Ordering {
        self.path.cmp(&other.path)
    }
}
