//! Marks that outlast a crash of the process: the file `crashes` of a data folder.
//!
//! Nothing is synced, because the system keeps what a dead process has written. A mark that cannot be written is only
//! missing later, so a full or failing disk stops no work.

use super::FILE;
use crate::Result;
use crate::disk::io;
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A slot has the length of its mark, the mark's checksum, and the mark. An empty one has the length 0.
const SLOT_BYTES: usize = 36 << 10;
const HEADER_BYTES: usize = 8;

/// The file of marks.
pub(super) struct MarkFile {
    file: File,
    taken: Mutex<BTreeSet<usize>>,
}

/// It is in the file until it is dropped.
pub struct Mark {
    file: Arc<MarkFile>,
    slot: usize,
}

impl MarkFile {
    /// Opens the file of a folder that this process has locked, and takes out the marks of the previous process.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn open(dir: &Path) -> Result<(Arc<MarkFile>, Vec<Vec<u8>>)> {
        let path = dir.join(FILE);
        let opened = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&path);
        let mut file = opened.map_err(io("open", &path))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map_err(io("read", &path))?;

        let marks = Vec::from_iter(bytes.chunks(SLOT_BYTES).filter_map(intact).map(<[u8]>::to_vec));
        let file = MarkFile { file, taken: Mutex::default() };
        (0..bytes.len().div_ceil(SLOT_BYTES)).for_each(|slot| file.clear(slot));
        Ok((Arc::new(file), marks))
    }

    /// Writes a mark.
    ///
    /// # Panics
    /// If it does not fit into a slot.
    pub fn set(self: &Arc<Self>, mark: &[u8]) -> Mark {
        assert!(mark.len() <= SLOT_BYTES - HEADER_BYTES, "a mark fits into its slot");
        let mut taken = self.taken();
        let slot = (0..taken.len()).find(|slot| !taken.contains(slot)).unwrap_or(taken.len());
        taken.insert(slot);
        drop(taken);

        let length = mark.len() as u32;
        let checksum = crc32c::crc32c(mark);
        self.write(slot, &[&length.to_le_bytes(), &checksum.to_le_bytes(), mark].concat());
        Mark { file: self.clone(), slot }
    }

    fn clear(&self, slot: usize) {
        self.write(slot, &[0; HEADER_BYTES]);
    }

    fn write(&self, slot: usize, bytes: &[u8]) {
        if let Err(error) = self.file.write_all_at(bytes, (slot * SLOT_BYTES) as u64) {
            tracing::debug!(%error, "cannot mark the work in hand");
        }
    }

    fn taken(&self) -> MutexGuard<'_, BTreeSet<usize>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Mark {
    fn drop(&mut self) {
        self.file.clear(self.slot);
        self.file.taken().remove(&self.slot);
    }
}

/// The mark of a slot, unless that is empty or torn.
fn intact(slot: &[u8]) -> Option<&[u8]> {
    let (length, rest) = slot.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let mark = rest.get(..u32::from_le_bytes(*length) as usize)?;
    (!mark.is_empty() && crc32c::crc32c(mark) == u32::from_le_bytes(*checksum)).then_some(mark)
}
