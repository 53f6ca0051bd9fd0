//! A store in memory for tests and the simulator. Its requests fail before or after they take effect.

use super::{Existing, ObjectStore, Outcome, Sizes};
use crate::{Error, ErrorKind, Location, Result};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Read};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

/// Small, so that short runs have parts and bundles.
const SIZES: Sizes = Sizes { part_bytes: 4 << 10, bundle_frames: 4 };

/// The objects of a store. Its clones share them.
#[derive(Clone, Default)]
pub struct MemoryStore {
    contents: Arc<Mutex<Contents>>,
    fails: Option<Arc<dyn Fn() -> bool + Send + Sync>>,
}

#[derive(Default)]
struct Contents {
    objects: BTreeMap<String, Vec<u8>>,
    uploads: BTreeMap<String, BTreeMap<String, Vec<u8>>>,
    uploads_begun: u64,
}

impl MemoryStore {
    /// The same objects, behind a connection that asks `fails` before and after each request.
    #[must_use]
    pub fn failing(&self, fails: impl Fn() -> bool + Send + Sync + 'static) -> MemoryStore {
        MemoryStore { contents: self.contents.clone(), fails: Some(Arc::new(fails)) }
    }

    /// A folder in it, always the same.
    pub fn folder(&self) -> Location {
        Location::in_store(Path::new("s3://bucket/backups"), Arc::new(self.clone())).expect("the URL is valid")
    }

    /// The uploads that were neither completed nor aborted.
    pub fn unfinished_uploads(&self) -> usize {
        self.contents.lock().unwrap_or_else(PoisonError::into_inner).uploads.len()
    }

    fn request<T>(&self, act: impl FnOnce(&mut Contents) -> T) -> Result<T> {
        let pass = |message: &str| match self.fails.as_ref().is_some_and(|fails| fails()) {
            true => Err(Error::new(ErrorKind::StoreUnavailable, message)),
            false => Ok(()),
        };
        pass("The request did not reach the store.")?;
        let answer = act(&mut self.contents.lock().unwrap_or_else(PoisonError::into_inner));
        pass("The response from the store was lost.")?;
        Ok(answer)
    }
}

impl Contents {
    fn put(&mut self, key: &str, bytes: Vec<u8>, existing: Existing) -> Outcome {
        if existing == Existing::Keep && self.objects.contains_key(key) {
            return Outcome::Taken;
        }
        self.objects.insert(key.to_owned(), bytes);
        Outcome::Stored
    }
}

impl ObjectStore for MemoryStore {
    fn sizes(&self) -> Sizes {
        SIZES
    }

    fn get(&self, key: &str) -> Result<Option<Box<dyn Read + Send>>> {
        let bytes = self.request(|contents| contents.objects.get(key).cloned())?;
        Ok(bytes.map(|bytes| Box::new(Cursor::new(bytes)) as Box<dyn Read + Send>))
    }

    fn put(&self, key: &str, bytes: &[u8], existing: Existing) -> Result<Outcome> {
        self.request(|contents| contents.put(key, bytes.to_vec(), existing))
    }

    fn list(&self, folder: &str, after: &str, count_max: usize) -> Result<Vec<String>> {
        self.request(|contents| {
            let below = contents.objects.keys().filter_map(|key| key.strip_prefix(folder)?.strip_prefix('/'));
            let names = below.filter(|rest| *rest > after).filter_map(|rest| rest.split_inclusive('/').next());
            BTreeSet::from_iter(names).into_iter().take(count_max).map(str::to_owned).collect()
        })
    }

    fn delete(&self, key: &str) -> Result<()> {
        self.request(|contents| drop(contents.objects.remove(key)))
    }

    fn begin_upload(&self, _: &str) -> Result<String> {
        self.request(|contents| {
            contents.uploads_begun += 1;
            contents.uploads.insert(contents.uploads_begun.to_string(), BTreeMap::new());
            contents.uploads_begun.to_string()
        })
    }

    fn put_part(&self, _: &str, upload: &str, number: usize, bytes: &[u8]) -> Result<String> {
        self.request(|contents| {
            contents.uploads.get_mut(upload).expect("the upload is open").insert(number.to_string(), bytes.to_vec());
            number.to_string()
        })
    }

    fn complete_upload(&self, key: &str, upload: &str, tags: &[String], existing: Existing) -> Result<Outcome> {
        self.request(|contents| {
            let parts = contents.uploads.remove(upload).expect("the upload is open");
            contents.put(key, Vec::from_iter(tags.iter().map(|tag| &parts[tag][..])).concat(), existing)
        })
    }

    fn abort_upload(&self, _: &str, upload: &str) -> Result<()> {
        self.request(|contents| drop(contents.uploads.remove(upload)))
    }
}
