//! The seam to an object store. A trait, because this crate knows no HTTP and the simulator has a store of its own.
//!
//! Invariant: an object is whole or absent. A request that has failed may still have taken effect.

#[cfg(any(test, madsim))]
mod memory;
mod owner;
mod peek;
mod spool;
#[cfg(test)]
#[cfg(not(madsim))]
mod tests;
mod upload;

#[cfg(any(test, madsim))]
pub use memory::MemoryStore;
pub use owner::{check_exclusion, claim};
pub(crate) use owner::{check_unclaimed, is_claimed};
pub(crate) use peek::Peek;
pub(crate) use spool::Spool;
pub(crate) use upload::Upload;

use crate::location::SCHEME;
use crate::{Error, ErrorKind, Result};
use std::io::{self, Read};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use vivarium_storage::runtime::sometimes;

/// The requests to a store. A key begins with its bucket and a slash. Every failure is
/// [`ErrorKind::StoreUnavailable`] or [`ErrorKind::StoreRefused`], also inside the I/O error of a download.
pub trait ObjectStore: Send + Sync {
    /// How objects are divided.
    fn sizes(&self) -> Sizes;

    /// The bytes of an object; `None` if there is none.
    fn get(&self, key: &str) -> Result<Option<Box<dyn Read + Send>>>;

    /// The bytes of an object that lie in a range, which is not empty and may reach beyond the object.
    fn get_range(&self, key: &str, range: Range<u64>) -> Result<Option<Box<dyn Read + Send>>> {
        let Some(mut body) = self.get(key)? else { return Ok(None) };
        io::copy(&mut body.by_ref().take(range.start), &mut io::sink()).map_err(|error| unreadable(key, &error))?;
        Ok(Some(Box::new(body.take(range.end - range.start))))
    }

    /// Whether there is such an object.
    fn exists(&self, key: &str) -> Result<bool> {
        let Some(mut body) = self.get_range(key, 0..1)? else { return Ok(false) };
        // Only a connection whose answer was read can be used again.
        io::copy(&mut body, &mut io::sink()).map_err(|error| unreadable(key, &error))?;
        Ok(true)
    }

    /// Stores an object.
    fn put(&self, key: &str, bytes: &[u8], existing: Existing) -> Result<Outcome>;

    /// The first names in a folder that follow `after`, ascending. Those of folders end in a slash.
    fn list(&self, folder: &str, after: &str, count_max: usize) -> Result<Vec<String>>;

    /// Deletes an object, if there is one.
    fn delete(&self, key: &str) -> Result<()>;

    /// Begins an upload in parts, and returns its id.
    fn begin_upload(&self, key: &str) -> Result<String>;

    /// Stores a part, and returns its tag. Parts are numbered from 1.
    fn put_part(&self, key: &str, upload: &str, number: usize, bytes: &[u8]) -> Result<String>;

    /// Makes the object from the parts with these tags.
    fn complete_upload(&self, key: &str, upload: &str, tags: &[String], existing: Existing) -> Result<Outcome>;

    /// Discards the parts.
    fn abort_upload(&self, key: &str, upload: &str) -> Result<()>;
}

/// How objects are divided.
#[derive(Clone, Copy)]
pub struct Sizes {
    /// The bytes in a part of an upload.
    pub part_bytes: usize,
    /// The most frames of a log that are copied into one object.
    pub bundle_frames: u64,
}

/// What a write does to an object that has its key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Existing {
    /// Replaces it.
    Replace,
    /// Leaves it, and has the outcome [`Outcome::Taken`].
    Keep,
}

/// The outcome of a write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The object has the new bytes.
    Stored,
    /// The key had an object. An earlier attempt of the same request may have stored it.
    Taken,
}

/// A key in a store.
#[derive(Clone)]
pub(crate) struct Object {
    pub store: Arc<dyn ObjectStore>,
    pub key: String,
}

impl Object {
    pub fn join(&self, name: &str) -> Object {
        Object { store: self.store.clone(), key: format!("{}/{name}", self.key) }
    }

    pub fn url(&self) -> PathBuf {
        format!("{SCHEME}{}", self.key).into()
    }

    pub fn exists(&self) -> Result<bool> {
        self.store.exists(&self.key)
    }

    pub fn open(&self) -> Result<Box<dyn Read + Send>> {
        self.store.get(&self.key)?.ok_or_else(|| self.missing())
    }

    /// Its first bytes; `None` if there is no such object.
    pub fn read(&self, bytes_max: usize) -> Result<Option<Vec<u8>>> {
        self.read_range(0..bytes_max as u64)
    }

    /// Those of its bytes that lie in a range; `None` if there is no such object.
    pub fn read_range(&self, range: Range<u64>) -> Result<Option<Vec<u8>>> {
        let bytes_max = range.end - range.start;
        let Some(body) = self.store.get_range(&self.key, range)? else { return Ok(None) };
        let mut bytes = Vec::new();
        body.take(bytes_max).read_to_end(&mut bytes).map_err(|error| unreadable(&self.key, &error))?;
        Ok(Some(bytes))
    }

    fn missing(&self) -> Error {
        Error::new(ErrorKind::File, format!("{} does not exist.", self.url().display()))
    }

    /// Stores an object that never changes. It may be repeated with the same bytes.
    pub fn create(&self, bytes: &[u8]) -> Result<()> {
        if self.store.put(&self.key, bytes, Existing::Keep)? == Outcome::Stored {
            return Ok(());
        }
        if self.read(bytes.len() + 1)?.is_some_and(|stored| stored == bytes) {
            sometimes("a backup finds an object whose answer was lost");
            return Ok(());
        }
        sometimes("a backup meets another writer in its store");
        Err(Error::other_writer(&self.url()))
    }
}

fn unreadable(key: &str, error: &io::Error) -> Error {
    Error::file("read", &PathBuf::from(format!("{SCHEME}{key}")), error)
}
