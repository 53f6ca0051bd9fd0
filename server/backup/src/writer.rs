//! The destination of a backup: an atomically replaced file or object, or a stream. A backup is verified while it is written.

use crate::atomic_file::AtomicFile;
use crate::store::{Existing, Upload, check_unclaimed};
use crate::{Contents, DecodeError, Encryption, Error, ErrorKind, Location, Result, Sink};
use std::io::{self, BufWriter, Read, Write};
use std::path::Path;

/// Writes a backup to its destination.
pub struct BackupWriter {
    to: Box<dyn Sink>,
    name: String,
    is_encrypted: bool,
    output: Output,
}

/// What makes the written bytes a backup.
enum Output {
    File(AtomicFile),
    Object(Upload),
    Stream,
}

impl BackupWriter {
    /// Begins a file, which replaces `path` at [`BackupWriter::end`].
    ///
    /// # Errors
    /// When the file cannot be created.
    pub fn to_file(path: impl Into<Location>, encryption: &dyn Encryption) -> Result<BackupWriter> {
        BackupWriter::begin(&path.into(), Existing::Replace, encryption)
    }

    /// As [`BackupWriter::to_file`]. `existing` applies to an object; a local folder has a lock instead.
    pub(crate) fn begin(to: &Location, existing: Existing, encryption: &dyn Encryption) -> Result<BackupWriter> {
        let path = to.path();
        if to.names_folder() {
            let message = format!("{} is a directory. Specify an output file.", path.display());
            return Err(Error::new(ErrorKind::Usage, message));
        }
        if let Some(object) = to.object() {
            if existing == Existing::Replace {
                check_unclaimed(object)?;
            }
            let upload = Upload::new(object.clone(), existing);
            return BackupWriter::new(path, Box::new(upload.clone()), Output::Object(upload), encryption);
        }
        // Owner only: a backup contains hidden fields and password hashes.
        let file = AtomicFile::begin(path, 0o600)?;
        let to = file.file().try_clone().map_err(|error| Error::file("write", path, &error))?;
        BackupWriter::new(path, Box::new(BufWriter::new(to)), Output::File(file), encryption)
    }

    /// Writes to a stream, which messages call `name`.
    ///
    /// # Errors
    /// An I/O error.
    pub fn to_stream(name: &Path, to: Box<dyn Write>, encryption: &dyn Encryption) -> Result<BackupWriter> {
        BackupWriter::new(name, Box::new(BufWriter::new(to)), Output::Stream, encryption)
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
        self.end_with_checksum(contents).map(|(summary, _)| summary)
    }

    /// As [`BackupWriter::end`]. Also returns the CRC-32C of an object, which would be costly to read back.
    pub(crate) fn end_with_checksum(self, contents: &Contents) -> Result<(String, Option<u32>)> {
        let note = self.failure_note();
        let BackupWriter { to, name, is_encrypted, output } = self;
        let ended = to.finish().and_then(|()| match output {
            Output::File(file) => file.finish().map(|()| None),
            Output::Object(upload) => upload.finish().map(Some).map_err(io::Error::other),
            Output::Stream => Ok(None),
        });
        let checksum = ended.map_err(|error| failure(&name, note, &error))?;
        let encrypted = if is_encrypted { ", encrypted with age" } else { "" };
        Ok((format!("{}, {} bytes to {name}{encrypted}.", contents.summary(), contents.bytes), checksum))
    }

    fn new(name: &Path, to: Box<dyn Write>, output: Output, encryption: &dyn Encryption) -> Result<BackupWriter> {
        let to = encryption.sink(to).map_err(|error| Error::file("write", name, &error))?;
        let is_encrypted = encryption.digest().is_some();
        Ok(BackupWriter { to, name: name.display().to_string(), is_encrypted, output })
    }

    fn failure_note(&self) -> &'static str {
        match self.output {
            Output::File(_) => "Nothing was saved, and any previous backup is unchanged.",
            // If only the last answer was lost, the store has all of it.
            Output::Object(_) => "No incomplete backup was saved.",
            // The shell has already truncated a redirected file.
            Output::Stream => {
                "The output is not a complete backup. With --out FILE, the previous backup is kept until the new one is complete."
            }
        }
    }
}

fn failure(name: &str, note: &str, error: &io::Error) -> Error {
    match Error::inside(error) {
        Some(Error { kind, message }) => Error::new(kind, format!("{message} {note}")),
        None => Error::new(ErrorKind::File, format!("Cannot write the backup to {name}: {error}. {note}")),
    }
}
