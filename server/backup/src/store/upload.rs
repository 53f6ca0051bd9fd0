//! Writes an object of unknown length, and holds one part of it in memory.
//!
//! Invariant: the object appears only at [`Upload::finish`]. An upload that is dropped before has its parts discarded.

use super::{Existing, Object, Outcome};
use crate::{Error, ErrorKind, Result};
use std::cell::RefCell;
use std::io::{self, Write};
use std::rc::Rc;
use vivarium_storage::runtime::sometimes;

/// The limit of S3.
const PARTS_MAX: usize = 10_000;
/// So many parts have the same size, which some stores require.
const EQUAL_PARTS: usize = 5_000;
/// The parts after those double this often, so that the limit is far away.
const PARTS_PER_DOUBLING: usize = 1_000;
/// The last bytes of a backup have a checksum of all others, so these tell it from every other backup.
const TAIL_BYTES: usize = 256;

/// An upload in progress. Its clones write to the same object.
#[derive(Clone)]
pub(crate) struct Upload(Rc<RefCell<Parts>>);

struct Parts {
    object: Object,
    existing: Existing,
    /// The store's id of the upload, from its first part until it is complete.
    id: Option<String>,
    tags: Vec<String>,
    part: Vec<u8>,
    checksum: u32,
    /// The number of bytes in the parts that were sent, and the last of those bytes.
    sent_bytes: u64,
    tail: Vec<u8>,
}

impl Upload {
    pub fn new(object: Object, existing: Existing) -> Upload {
        let parts = Parts {
            object,
            existing,
            id: None,
            tags: Vec::new(),
            part: Vec::new(),
            checksum: 0,
            sent_bytes: 0,
            tail: Vec::new(),
        };
        Upload(Rc::new(RefCell::new(parts)))
    }

    /// Makes the object, and returns the CRC-32C of its bytes.
    pub fn finish(self) -> Result<u32> {
        let mut parts = self.0.borrow_mut();
        parts.finish()?;
        Ok(parts.checksum)
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().take(bytes).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Parts {
    /// Takes as many bytes as fit in a part.
    fn take(&mut self, bytes: &[u8]) -> Result<usize> {
        if self.part.len() == self.part_bytes() && !bytes.is_empty() {
            self.send_part()?;
        }
        let taken = &bytes[..bytes.len().min(self.part_bytes() - self.part.len())];
        self.part.extend_from_slice(taken);
        self.checksum = crc32c::crc32c_append(self.checksum, taken);
        Ok(taken.len())
    }

    fn part_bytes(&self) -> usize {
        let doublings = self.tags.len().checked_sub(EQUAL_PARTS).map_or(0, |later| later / PARTS_PER_DOUBLING + 1);
        self.object.store.sizes().part_bytes << doublings
    }

    /// Returns the id of the upload.
    fn send_part(&mut self) -> Result<String> {
        let Object { store, key } = &self.object;
        if self.tags.len() == PARTS_MAX {
            let url = self.object.url();
            let message = format!("{} needs more than {PARTS_MAX} parts: raise backup.part_bytes.", url.display());
            return Err(Error::new(ErrorKind::StoreRefused, message));
        }
        let id = self.id.clone().map_or_else(|| store.begin_upload(key), Ok)?;
        self.id = Some(id.clone());
        self.tags.push(store.put_part(key, &id, self.tags.len() + 1, &self.part)?);
        self.sent_bytes += self.part.len() as u64;
        self.tail.extend(&self.part[self.part.len().saturating_sub(TAIL_BYTES)..]);
        self.tail.drain(..self.tail.len().saturating_sub(TAIL_BYTES));
        self.part.clear();
        Ok(id)
    }

    fn finish(&mut self) -> Result<()> {
        if self.id.is_none() {
            return match self.existing {
                Existing::Keep => self.object.create(&self.part),
                Existing::Replace => self.object.store.put(&self.object.key, &self.part, self.existing).map(drop),
            };
        }
        let id = self.send_part()?;
        let failure = match self.object.store.complete_upload(&self.object.key, &id, &self.tags, self.existing) {
            Ok(Outcome::Stored) => {
                sometimes("a backup is uploaded in parts");
                self.id = None;
                return Ok(());
            }
            // Another attempt gets another name.
            Ok(Outcome::Taken) => {
                let message = format!("{} was stored meanwhile.", self.object.url().display());
                Error::new(ErrorKind::StoreUnavailable, message)
            }
            Err(failure) => failure,
        };
        // The store may have completed the upload, and only its answer was lost.
        match self.is_stored() {
            Ok(true) => Ok(()),
            Err(_) if failure.kind == ErrorKind::StoreUnavailable => {
                let message = format!("{failure} The store may have the whole backup: check with `backup verify`.");
                Err(Error::new(failure.kind, message))
            }
            _ => Err(failure),
        }
    }

    /// Whether the object has the length and the last bytes of this upload.
    fn is_stored(&self) -> Result<bool> {
        let stored = self.object.read_range(self.sent_bytes - self.tail.len() as u64..self.sent_bytes + 1)?;
        Ok(stored.is_some_and(|stored| stored == self.tail))
    }
}

impl Drop for Parts {
    fn drop(&mut self) {
        if let Some(id) = &self.id
            && let Err(error) = self.object.store.abort_upload(&self.object.key, id)
        {
            tracing::warn!(%error, "the parts of an unfinished backup stay in the store");
        }
    }
}
