//! The folder of a continuous backup: numbered generations, each a snapshot and the log of the commits after it.
//!
//! Invariant: a log is created only after its snapshot is durable, and no generation depends on another.

mod commits;
mod log_reader;
mod log_writer;
#[cfg(test)]
mod tests;

pub use commits::Commits;
pub use log_reader::{LogReader, Manifest};
pub use log_writer::LogWriter;

use crate::{Error, ErrorKind, Result};
use std::fs::{DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// A snapshot and its log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Generation {
    number: u64,
    dir: PathBuf,
}

impl Generation {
    /// The generations that have a log, oldest first.
    ///
    /// # Errors
    /// When the folder is unreadable.
    pub fn list(dir: &Path) -> Result<Vec<Generation>> {
        Generation::with_file(dir, Generation::log)
    }

    /// The generations that have a snapshot and no log, oldest first.
    ///
    /// # Errors
    /// When the folder is unreadable.
    pub fn without_log(dir: &Path) -> Result<Vec<Generation>> {
        let mut generations = Generation::with_file(dir, Generation::snapshot)?;
        generations.retain(|generation| !generation.log().exists());
        Ok(generations)
    }

    fn with_file(dir: &Path, file: fn(&Generation) -> PathBuf) -> Result<Vec<Generation>> {
        let failed = |error: io::Error| Error::file("read", dir, &error);
        let mut generations = Vec::new();
        for entry in std::fs::read_dir(dir).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            let number = path.file_stem().and_then(|stem| stem.to_str()?.parse::<u32>().ok());
            let generation = number.map(|number| Generation { number: number.into(), dir: dir.into() });
            generations.extend(generation.filter(|generation| file(generation) == path));
        }
        generations.sort();
        Ok(generations)
    }

    /// The generation to write next. An existing snapshot is never replaced, even if it has no log.
    ///
    /// # Errors
    /// When the folder is unreadable.
    pub fn next(dir: &Path) -> Result<Generation> {
        let number = Generation::list(dir)?.last().map_or(1, |last| last.number + 1);
        let mut next = Generation { number, dir: dir.into() };
        while next.snapshot().exists() {
            next.number += 1;
        }
        Ok(next)
    }

    /// The path of the snapshot, which is an ordinary backup.
    pub fn snapshot(&self) -> PathBuf {
        self.log().with_extension("backup")
    }

    /// The CRC-32C of the snapshot's file.
    ///
    /// # Errors
    /// When the file is unreadable.
    pub fn checksum(&self) -> Result<u32> {
        let (path, mut sink) = (self.snapshot(), crc32c::Crc32cWriter::new(io::sink()));
        let copied = File::open(&path).and_then(|mut file| io::copy(&mut file, &mut sink));
        copied.map(|_| sink.crc32c()).map_err(|error| Error::file("read", &path, &error))
    }

    /// The path of the log.
    pub fn log(&self) -> PathBuf {
        self.dir.join(format!("{:06}.log", self.number))
    }
}

/// Creates the folder if necessary, and locks it against other writers until the result is dropped.
///
/// # Errors
/// When the path is a file, the folder is locked, or I/O fails.
pub fn lock(dir: &Path) -> Result<[File; 2]> {
    if dir == Path::new("-") || (dir.exists() && !dir.is_dir()) {
        return Err(Error::new(
            ErrorKind::Usage,
            format!("With --follow, --out must be a folder, but {} is not.", dir.display()),
        ));
    }
    let failed = |error: io::Error| Error::file("write to", dir, &error);
    if !dir.exists() {
        DirBuilder::new().mode(0o700).create(dir).map_err(failed)?;
        File::open(dir.join("..")).and_then(|parent| parent.sync_all()).map_err(failed)?;
    }
    // The folder's lock outlasts a deletion of the file. Network file systems can only lock the file.
    let (folder, file) = (File::open(dir).map_err(failed)?, File::create(dir.join("follow.lock")).map_err(failed)?);
    if matches!(folder.try_lock(), Err(TryLockError::WouldBlock)) || file.try_lock().is_err() {
        let message = format!(
            "Another `vivarium backup --follow` is writing to {}. Stop it, or choose another folder.",
            dir.display()
        );
        return Err(Error::new(ErrorKind::File, message));
    }
    Ok([folder, file])
}
