//! Where a backup lies: a file or a folder, on this machine or in an object store.

use crate::archive::Generation;
use crate::store::{Object, ObjectStore, Peek, Spool, is_claimed};
use crate::{Decryption, Error, ErrorKind, Result};
use std::cmp::Ordering;
use std::fmt;
use std::fs::File;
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

    /// The same place for a restore, which reads some objects several times. It keeps those in the empty `file`, up to
    /// `bytes_max`, and does not see later objects in a folder that it has listed.
    #[must_use]
    pub fn spooled(self, file: File, bytes_max: u64) -> Location {
        let Some(Object { store, key }) = self.object else { return self };
        let store = Arc::new(Spool::new(store, file, bytes_max));
        Location { path: self.path, object: Some(Object { store, key }) }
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

    /// Whether it is a folder, or names one generation of a continuous backup, which is read like a folder.
    ///
    /// # Errors
    /// A failure of the store; an object that has the name of a folder of backups.
    pub fn is_folder(&self) -> Result<bool> {
        Ok(self.is_real_folder()? || (Generation::named(self)?.is_some() && !self.exists()?))
    }

    /// The folder that it is in, and its name there.
    pub(crate) fn split(&self) -> Option<(Location, &str)> {
        let object = match &self.object {
            Some(Object { store, key }) => Some(Object { store: store.clone(), key: key.rsplit_once('/')?.0.into() }),
            None => None,
        };
        Some((Location { path: self.path.parent()?.into(), object }, self.path.file_name()?.to_str()?))
    }

    fn is_real_folder(&self) -> Result<bool> {
        let Some(object) = &self.object else { return Ok(self.path.is_dir()) };
        if self.names_folder() {
            return Ok(true);
        }
        let has_entries = || object.store.list(&object.key, "", 1).map(|names| !names.is_empty());
        match object.exists() {
            Ok(true) => {}
            Ok(false) => return has_entries(),
            // A key that is limited to the folder may not read an object of that name.
            Err(error) if error.kind == ErrorKind::StoreRefused && has_entries().unwrap_or(false) => return Ok(true),
            Err(error) => return Err(error),
        }
        if is_claimed(object)? {
            let message = format!(
                "{} is both an object and a directory of backups. Move that object away: it hides the directory.",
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

    /// As [`Location::open`], for a reader that needs only the beginning.
    pub(crate) fn peek(&self, decryption: &dyn Decryption) -> Result<Box<dyn Read + Send>> {
        match &self.object {
            Some(object) => decryption.unpack(&self.path, Box::new(Peek::begin(object.clone())?)),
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
