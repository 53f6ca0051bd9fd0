//! The destination of a backup: an atomically replaced file, or a stream. A backup is verified while it is written.

use crate::atomic_file::AtomicFile;
use crate::{Contents, DecodeError, Encryption, Error, ErrorKind, Result, Sink};
use std::io::{self, BufWriter, Read, Write};
use std::path::Path;

/// Writes a backup to its destination.
pub struct BackupWriter {
    to: Box<dyn Sink>,
    name: String,
    is_encrypted: bool,
    file: Option<AtomicFile>,
}

impl BackupWriter {
    /// Begins a file, which replaces `path` at [`BackupWriter::end`].
    ///
    /// # Errors
    /// When the file cannot be created.
    pub fn to_file(path: &Path, encryption: &dyn Encryption) -> Result<BackupWriter> {
        // Owner only: a backup contains hidden fields and password hashes.
        let file = AtomicFile::begin(path, 0o600)?;
        let to = file.file().try_clone().map_err(|error| Error::file("write", path, &error))?;
        Ok(BackupWriter { file: Some(file), ..BackupWriter::to_stream(path, Box::new(to), encryption)? })
    }

    /// Writes to a stream, which messages call `name`.
    ///
    /// # Errors
    /// An I/O error.
    pub fn to_stream(name: &Path, to: Box<dyn Write>, encryption: &dyn Encryption) -> Result<BackupWriter> {
        let to = encryption.sink(Box::new(BufWriter::new(to))).map_err(|error| Error::file("write", name, &error))?;
        let is_encrypted = encryption.digest().is_some();
        Ok(BackupWriter { to, name: name.display().to_string(), is_encrypted, file: None })
    }

    /// Verifies and writes a backup as it arrives. `unusable` words a fault of the input; it also gets a sentence that
    /// describes the destination's state.
    ///
    /// # Errors
    /// That, or an I/O error with the destination's name.
    pub fn copy(&mut self, from: impl Read, unusable: impl Fn(DecodeError, &str) -> Error) -> Result<Contents> {
        let note = self.failure_note();
        let take = |raw: &[u8]| self.to.write_all(raw).map_err(|error| failure(&self.name, note, &error));
        Contents::read(from, take, |fault| unusable(fault, note))
    }

    /// Syncs the file and renames it into place. Returns a one-sentence summary.
    ///
    /// # Errors
    /// An I/O error, with the destination's name.
    pub fn end(self, contents: &Contents) -> Result<String> {
        let note = self.failure_note();
        let BackupWriter { to, name, is_encrypted, file } = self;
        let ended = to.finish().and_then(|()| file.map_or(Ok(()), AtomicFile::finish));
        ended.map_err(|error| failure(&name, note, &error))?;
        let encrypted = if is_encrypted { ", encrypted with age" } else { "" };
        Ok(format!("{}, {} bytes to {name}{encrypted}.", contents.summary(), contents.bytes))
    }

    fn failure_note(&self) -> &'static str {
        match self.file {
            Some(_) => "Nothing was saved, and any previous backup is unchanged.",
            // The shell has already truncated a redirected file.
            None => {
                "The output is not a complete backup. With --out FILE, the previous backup is kept until the new one is complete."
            }
        }
    }
}

fn failure(name: &str, note: &str, error: &io::Error) -> Error {
    Error::new(ErrorKind::File, format!("Cannot write the backup to {name}: {error}. {note}"))
}
