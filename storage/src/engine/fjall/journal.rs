//! Empties fjall's journal once all its batches are in files. fjall replaces a journal only after 64 MB, and replays
//! the newest at every start.
//!
//! fjall keeps the file open. It appends to one that it found at the start, and writes at its own offset to one that it
//! created. There the next commit first fills the hole with a sparse batch that no keyspace receives.

use super::{Table, Tables};
use crate::disk::{allocated_bytes, io, write_atomically};
use crate::engine::journal_repair::{TRAILER, journals};
use crate::engine::keyspaces::sync_folders;
use crate::runtime::sometimes;
use crate::zeros::data_len;
use crate::{Error, Result};
use fjall::AbstractTree;
use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{MutexGuard, PoisonError};

/// `[sequence u64][name of a journal]`: the files had all batches up to that one when that journal was emptied.
const FLUSHED_FILE: &str = "flushed";
/// A worker replaces a longer journal before its next flush.
const ROTATION_BYTES: u64 = 64_000_000;
/// The header and the trailer of a batch each.
const MARKER_BYTES: u64 = 13;
/// The header of an item, and a key of one byte.
const ITEM_BYTES: u64 = 22;
/// Below the run of zeros at which `journal_repair` takes a journal to end.
const FILLER_ITEM_BYTES_MAX: u64 = 512 << 10;

/// How fjall writes to its newest journal.
#[derive(Default)]
pub(super) struct JournalState {
    /// The journal that it found at the start.
    appended: Option<PathBuf>,
    hole: Option<Hole>,
}

/// The bytes before fjall's offset in an emptied journal.
struct Hole {
    path: PathBuf,
    bytes: u64,
    /// The last batch that was there.
    sequence: u64,
}

impl JournalState {
    /// Call this before fjall opens `dir`.
    pub(super) fn before_opening(dir: &Path) -> Result<JournalState> {
        Ok(JournalState { appended: journals(dir)?.pop(), hole: None })
    }
    /// The last batch before the newest journal was emptied, if it ever was.
    pub(super) fn emptied_at(&self, dir: &Path) -> Result<Option<u64>> {
        let path = dir.join(FLUSHED_FILE);
        let Some(journal) = self.appended.as_deref().filter(|_| path.exists()) else { return Ok(None) };
        let bytes = std::fs::read(&path).map_err(io("read", &path))?;
        let found = bytes.split_first_chunk::<8>().filter(|(_, found)| *found == name(journal));
        Ok(found.map(|(sequence, _)| u64::from_le_bytes(*sequence)))
    }
}

impl Tables {
    /// The disk space of the journals, without their holes.
    pub fn journal_bytes(&self) -> u64 {
        journals(&self.dir).unwrap_or_default().iter().map(|path| allocated_bytes(path)).sum()
    }
    pub fn journal_count(&self) -> usize {
        self.database.journal_count()
    }
    /// Flushes everything and empties the journal. The caller excludes commits. False if the workers have not deleted the
    /// older journals yet; see [`Tables::has_sole_journal`].
    pub fn empty_journal(&self) -> Result<bool> {
        if self.journal_count() > 1 || self.journal_bytes() > ROTATION_BYTES {
            self.touch()?;
        }
        for table in Table::ALL {
            self.seal(table)?;
            self.flush(table)?;
        }
        if self.journal().hole.is_some() {
            return Ok(true);
        }
        let Some((path, bytes)) = self.sole_journal()? else { return Ok(false) };
        let sequence = self.flushed_sequence().unwrap_or(0);
        // A power failure must not bring back an older journal, or an older list of files.
        sync_folders(&self.dir)?;
        write_atomically(&self.dir.join(FLUSHED_FILE), &[&sequence.to_le_bytes()[..], name(&path)].concat())?;
        let file = OpenOptions::new().write(true).open(&path).map_err(io("open", &path))?;
        file.set_len(0).map_err(io("truncate", &path))?;
        file.sync_all().map_err(io("fsync", &path))?;
        sometimes("the journal is emptied");
        let mut journal = self.journal();
        if bytes > 0 && journal.appended.as_ref() != Some(&path) {
            journal.hole = Some(Hole { path, bytes, sequence });
        }
        Ok(true)
    }
    /// Whether the workers have done their part for [`Tables::empty_journal`].
    pub fn has_sole_journal(&self) -> Result<bool> {
        Ok(self.sole_journal()?.is_some())
    }
    /// Makes an emptied journal ready for the next batch, with which the filler becomes durable.
    pub(super) fn fill_journal(&self) -> Result<()> {
        let mut journal = self.journal();
        if let Some(hole) = journal.hole.as_ref() {
            hole.fill().map_err(io("write", &hole.path))?;
        }
        journal.hole = None;
        Ok(())
    }
    /// The newest batch that has reached a file.
    pub(super) fn flushed_sequence(&self) -> Option<u64> {
        self.keyspaces.iter().filter_map(|keyspace| keyspace.tree.get_highest_persisted_seqno()).max()
    }
    /// Writes a row to every table without changing it. fjall keeps a journal until each table has a file with a later
    /// row, which a table may never have again once a compaction has dropped its newest rows.
    fn touch(&self) -> Result<()> {
        // In `meta` this is the format, so the sequence number of this batch outlives compactions.
        const KEY: &[u8] = &[0, 1];
        let (view, mut batch) = (self.view(), self.batch());
        for table in Table::ALL {
            match self.get(&view, table, KEY)? {
                Some(value) => self.put(&mut batch, table, KEY, &value),
                None => self.remove(&mut batch, table, KEY),
            }
        }
        self.commit(batch)
    }
    /// The newest journal and the end of its data, if there is no other and no worker is about to replace it.
    fn sole_journal(&self) -> Result<Option<(PathBuf, u64)>> {
        let missing = || Error::corrupt("journal", "it is missing").within(&*self.dir);
        let path = journals(&self.dir)?.pop().ok_or_else(missing)?;
        let bytes = match data_end(&path) {
            // A worker has replaced it meanwhile.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            bytes => bytes.map_err(io("read", &path))?,
        };
        let stays = bytes <= ROTATION_BYTES || self.options.workers == 0;
        Ok((stays && self.journal_count() == 1).then_some((path, bytes)))
    }
    fn journal(&self) -> MutexGuard<'_, JournalState> {
        self.journal.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Hole {
    /// Writes one batch of exactly the hole's size, in the format of `journal_repair`. Its values are zeros, which take
    /// no space. Its items belong to keyspace 0, which has no name, so a replay skips them.
    fn fill(&self) -> std::io::Result<()> {
        let file = OpenOptions::new().write(true).open(&self.path)?;
        let body = self.bytes - 2 * MARKER_BYTES;
        let items = body.div_ceil(FILLER_ITEM_BYTES_MAX);
        file.write_all_at(&[&[1][..], &(items as u32).to_le_bytes(), &self.sequence.to_le_bytes()].concat(), 0)?;
        let (mut checksum, mut offset) = (xxhash_rust::xxh3::Xxh3::new(), MARKER_BYTES);
        let zeros = vec![0; FILLER_ITEM_BYTES_MAX as usize];
        for nth in 0..items {
            let bytes = body / items + u64::from(nth < body % items);
            let value = (bytes - ITEM_BYTES) as u32;
            let item = [&[2, 0, 0][..], &[0; 8], &[1, 0], &value.to_le_bytes(), &value.to_le_bytes(), &[1]].concat();
            file.write_all_at(&item, offset)?;
            checksum.update(&item);
            checksum.update(&zeros[..value as usize]);
            offset += bytes;
        }
        file.write_all_at(&[&[3][..], &checksum.digest().to_le_bytes(), TRAILER].concat(), offset)
    }
}

fn name(journal: &Path) -> &[u8] {
    journal.file_name().unwrap_or_default().as_encoded_bytes()
}

/// The length of a journal without its preallocated space. A batch ends with a nonzero byte.
fn data_end(path: &Path) -> std::io::Result<u64> {
    let file = File::open(path)?;
    let (mut end, mut buffer) = (file.metadata()?.len(), vec![0; 64 << 10]);
    while end > 0 {
        let start = end.saturating_sub(buffer.len() as u64);
        let chunk = &mut buffer[..(end - start) as usize];
        file.read_exact_at(chunk, start)?;
        match data_len(chunk) {
            0 => end = start,
            bytes => return Ok(start + bytes as u64),
        }
    }
    Ok(0)
}
