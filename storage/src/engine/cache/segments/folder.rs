//! The folder with the segments that do not fit in memory, one in each file.
//!
//! Invariant: nothing depends on these files. They are never synced, no failure of one is an error, and a store deletes
//! them all when it opens.

use crate::document::{Layout, Projection, Segment};
use crate::runtime::{buggify, sometimes};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{PoisonError, RwLock};

/// A file takes whole blocks of the disk.
const BLOCK_BYTES: u64 = 4 << 10;

pub(super) struct ColumnFolder {
    dir: PathBuf,
    next_number: AtomicU64,
    /// Shared by those who write or delete a file, so that clearing the folder leaves none behind.
    changing: RwLock<()>,
    /// From a failed write until the next tick, no file is written.
    is_paused: AtomicBool,
    /// Only the first failure between two ticks is logged.
    has_warned: AtomicBool,
    reads: AtomicU64,
    failures: AtomicU64,
}

/// A segment on disk.
pub(super) struct ColumnFile {
    pub number: u64,
    pub layout: Layout,
    pub disk_bytes: u64,
    /// The size of the whole segment in memory.
    pub segment_bytes: usize,
}

impl ColumnFolder {
    /// Deletes what an earlier process has left in `dir`. The folder is created with its first file.
    pub fn new(dir: PathBuf) -> ColumnFolder {
        let folder = ColumnFolder {
            dir,
            next_number: AtomicU64::new(1),
            changing: RwLock::new(()),
            is_paused: AtomicBool::new(false),
            has_warned: AtomicBool::new(false),
            reads: AtomicU64::new(0),
            failures: AtomicU64::new(0),
        };
        folder.clear(|| ());
        folder
    }

    /// The files that scans have read.
    pub fn reads(&self) -> u64 {
        self.reads.load(Relaxed)
    }

    /// The files that could not be written, read or deleted.
    pub fn failures(&self) -> u64 {
        self.failures.load(Relaxed)
    }

    pub fn is_paused(&self) -> bool {
        self.is_paused.load(Relaxed)
    }

    /// Lets files be written again, and failures be logged.
    pub fn resume(&self) {
        self.is_paused.store(false, Relaxed);
        self.has_warned.store(false, Relaxed);
    }

    /// Runs `change`, which may write and delete files. No [`ColumnFolder::clear`] runs meanwhile.
    pub fn change<T>(&self, change: impl FnOnce() -> T) -> T {
        let _shared = self.changing.read().unwrap_or_else(PoisonError::into_inner);
        change()
    }

    /// A segment's file, which does not exist yet, and its bytes.
    pub fn pack(&self, segment: &Segment) -> (ColumnFile, Vec<u8>) {
        let (layout, bytes) = segment.pack();
        let number = self.next_number.fetch_add(1, Relaxed);
        let disk_bytes = (bytes.len() as u64).next_multiple_of(BLOCK_BYTES);
        (ColumnFile { number, layout, disk_bytes, segment_bytes: segment.bytes() }, bytes)
    }

    /// False if that failed.
    pub fn write(&self, file: &ColumnFile, mut bytes: Vec<u8>) -> bool {
        if let Some(last) = bytes.last_mut().filter(|_| buggify("buggify: a file of columns is damaged")) {
            *last ^= 1;
        }
        let path = self.path(file.number);
        let written = std::fs::write(&path, &bytes).or_else(|error| match error.kind() {
            ErrorKind::NotFound => std::fs::create_dir_all(&self.dir).and_then(|()| std::fs::write(&path, &bytes)),
            _ => Err(error),
        });
        if let Err(error) = &written {
            self.is_paused.store(true, Relaxed);
            self.report("write", &path, error);
            self.delete(vec![file.number]);
        }
        written.is_ok()
    }

    pub fn read(&self, file: &ColumnFile, wanted: Projection<'_>) -> io::Result<Segment> {
        let opened = File::open(self.path(file.number))?;
        let segment = file.layout.unpack(wanted, |bytes, offset| opened.read_exact_at(bytes, offset))?;
        sometimes("columns are read from a file");
        self.reads.fetch_add(1, Relaxed);
        Ok(segment)
    }

    /// Counts the failure of a [`ColumnFolder::read`].
    pub fn report_unreadable(&self, file: &ColumnFile, error: &io::Error) {
        self.report("read", &self.path(file.number), error);
    }

    /// A file that cannot be deleted stays until the folder is cleared.
    pub fn delete(&self, numbers: Vec<u64>) {
        for path in numbers.into_iter().map(|number| self.path(number)) {
            if let Err(error) = std::fs::remove_file(&path)
                && error.kind() != ErrorKind::NotFound
            {
                self.report("delete", &path, &error);
            }
        }
    }

    /// Runs `forget`, and deletes the folder, while nobody writes to it. False if it stays.
    pub fn clear(&self, forget: impl FnOnce()) -> bool {
        let _sole = self.changing.write().unwrap_or_else(PoisonError::into_inner);
        forget();
        !self.dir.exists()
            || std::fs::remove_dir_all(&self.dir).inspect_err(|error| self.report("delete", &self.dir, error)).is_ok()
    }

    fn report(&self, action: &'static str, path: &Path, error: &io::Error) {
        self.failures.fetch_add(1, Relaxed);
        if !self.has_warned.swap(true, Relaxed) {
            tracing::warn!(action, path = %path.display(), %error, "a file of cached columns is unusable");
        }
    }

    fn path(&self, number: u64) -> PathBuf {
        self.dir.join(number.to_string())
    }
}
