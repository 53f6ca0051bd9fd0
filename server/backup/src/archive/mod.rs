//! The folder of a continuous backup: numbered generations, each a snapshot and the log of the commits after it.
//!
//! Invariant: a log is created only after its snapshot is durable, and no generation depends on another.

mod commits;
mod fork;
mod inventory;
mod log_reader;
mod log_writer;
mod object_log;
mod retention;
mod span;
#[cfg(test)]
mod tests;

pub use commits::Commits;
pub use fork::Fork;
pub(crate) use fork::are_of_one_history;
pub(crate) use inventory::Inventory;
pub use log_reader::{LogReader, Manifest};
pub use log_writer::LogWriter;
pub(crate) use retention::Retention;
pub use span::Span;
pub(crate) use span::{LogEnd, intact};

use crate::store::Existing;
use crate::{Error, ErrorKind, Location, Result};
use object_log::{BUNDLES, FRAMES};
use std::fs::{DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use vivarium_storage::Version;

/// The extension of the file that has the last commit of a log, once a cluster was refused for lacking it.
const DIVERGED: &str = "diverged";
/// Ample for a version as text.
const DIVERGED_BYTES_MAX: usize = 32;

/// A snapshot and its log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Generation {
    number: u64,
    dir: Location,
}

impl Generation {
    /// The generations that have a log, oldest first.
    ///
    /// # Errors
    /// When the folder is unreadable.
    pub fn list(dir: impl Into<Location>) -> Result<Vec<Generation>> {
        let dir: Location = dir.into();
        Ok(Generation::with_log(&dir, &dir.list()?))
    }

    /// As [`Generation::list`], from the names in the folder.
    pub(crate) fn with_log(dir: &Location, names: &[String]) -> Vec<Generation> {
        Generation::among(dir, names, "log")
    }

    /// The generations that have a snapshot and no log, oldest first.
    ///
    /// # Errors
    /// When the folder is unreadable.
    pub fn without_log(dir: impl Into<Location>) -> Result<Vec<Generation>> {
        let dir: Location = dir.into();
        let names = dir.list()?;
        let mut generations = Generation::among(&dir, &names, "backup");
        generations.retain(|generation| names.binary_search(&generation.name("log")).is_err());
        Ok(generations)
    }

    /// The generation to write next. Existing snapshots and frames are never replaced, even if they have no log.
    ///
    /// # Errors
    /// When the folder is unreadable.
    pub fn next(dir: impl Into<Location>) -> Result<Generation> {
        Generation::next_after(&dir.into(), None)
    }

    /// As [`Generation::next`], and later than `known`, of which nothing may be left.
    pub(crate) fn next_after(dir: &Location, known: Option<&Generation>) -> Result<Generation> {
        let names = dir.list()?;
        let number = Generation::among(dir, &names, "log").last().max(known).map_or(1, |last| last.number + 1);
        let mut next = Generation { number, dir: dir.clone() };
        let extensions = ["backup".to_owned(), format!("{FRAMES}/"), format!("{BUNDLES}/")];
        while extensions.iter().any(|extension| names.binary_search(&next.name(extension)).is_ok()) {
            next.number += 1;
        }
        Ok(next)
    }

    /// The generation that a location such as `FOLDER/000001` names, if there is one.
    pub(crate) fn named(location: &Location) -> Result<Option<Generation>> {
        let Some((dir, name)) = location.split() else { return Ok(None) };
        let Some(number) = Generation::number_of(&format!("{name}.log"), "log") else { return Ok(None) };
        let generation = Generation { number, dir };
        Ok(generation.log_file().exists()?.then_some(generation))
    }

    /// The path that names this generation alone, in place of its folder.
    pub fn name_as_branch(&self) -> PathBuf {
        self.log().with_extension("")
    }

    /// The path of the snapshot, which is an ordinary backup.
    pub fn snapshot(&self) -> PathBuf {
        self.snapshot_file().path().into()
    }

    /// The snapshot, wherever it lies.
    pub fn snapshot_file(&self) -> Location {
        self.dir.join(&self.name("backup"))
    }

    /// The CRC-32C of the snapshot's file, in a local folder.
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
        self.log_file().path().into()
    }

    /// The log, wherever it lies.
    pub fn log_file(&self) -> Location {
        self.dir.join(&self.name("log"))
    }

    /// Whether the snapshot is there, and in a local folder has this checksum. A store keeps checksums of its own.
    pub(crate) fn has_snapshot(&self, checksum: u32) -> Result<bool> {
        Ok(self.snapshot_file().exists()? && (self.dir.is_in_store() || self.checksum()? == checksum))
    }

    /// Records that a cluster lacks the last commit of its log.
    pub(crate) fn contest(&self, last: Version) -> Result<()> {
        let file = self.part(DIVERGED);
        let text = last.0.to_string();
        match file.object() {
            Some(object) => object.store.put(&object.key, text.as_bytes(), Existing::Replace).map(drop),
            None => std::fs::write(file.path(), text).map_err(|error| Error::file("write", file.path(), &error)),
        }
    }

    /// The commit that [`Generation::contest`] has recorded.
    pub(crate) fn contested(&self) -> Result<Option<Version>> {
        let file = self.part(DIVERGED);
        let bytes = match file.object() {
            Some(object) => object.read(DIVERGED_BYTES_MAX)?.unwrap_or_default(),
            None if !file.exists()? => Vec::new(),
            None => std::fs::read(file.path()).map_err(|error| Error::file("read", file.path(), &error))?,
        };
        Ok(String::from_utf8_lossy(&bytes).parse().ok().map(Version))
    }

    pub(crate) fn check_snapshot(&self) -> Result<()> {
        let missing = || Error::new(ErrorKind::File, format!("{} is missing.", self.snapshot().display()));
        self.snapshot_file().exists()?.then_some(()).ok_or_else(missing)
    }

    /// Whether its snapshot and its log are among the names in its folder.
    fn is_among(&self, names: &[String]) -> bool {
        ["backup", "log"].iter().all(|extension| names.contains(&self.name(extension)))
    }

    fn part(&self, extension: &str) -> Location {
        self.dir.join(&self.name(extension))
    }

    fn name(&self, extension: &str) -> String {
        format!("{:06}.{extension}", self.number)
    }

    /// The inverse of [`Generation::name`].
    fn number_of(name: &str, extension: &str) -> Option<u64> {
        let number = name.split_once('.')?.0.parse::<u32>().ok()?;
        (name == format!("{number:06}.{extension}")).then_some(number.into())
    }

    fn among(dir: &Location, names: &[String], extension: &str) -> Vec<Generation> {
        let numbers = names.iter().filter_map(|name| Generation::number_of(name, extension));
        let mut generations = Vec::from_iter(numbers.map(|number| Generation { number, dir: dir.clone() }));
        generations.sort();
        generations
    }
}

/// Creates a local folder if necessary, and locks it against other writers until the result is dropped.
///
/// # Errors
/// When the path is a file, the folder is locked, or I/O fails.
pub fn lock(dir: &Path) -> Result<[File; 2]> {
    if dir == Path::new("-") || (dir.exists() && !dir.is_dir()) {
        return Err(Error::new(
            ErrorKind::Usage,
            format!("With --follow, --out must be a directory, but {} is not.", dir.display()),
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
            "Another `vivarium backup --follow` is writing to {}. Stop it, or choose another directory.",
            dir.display()
        );
        return Err(Error::new(ErrorKind::File, message));
    }
    Ok([folder, file])
}
