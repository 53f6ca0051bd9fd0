//! The destination of a backup: an atomically replaced file, or standard output.

use super::encryption::{Recipients, Sink};
use crate::atomic_file::AtomicFile;
use crate::terminal::{CliError, Exit};
use std::fs::OpenOptions;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::Path;

/// Writes a backup to its destination.
pub struct BackupWriter {
    to: Sink<BufWriter<Box<dyn Write>>>,
    name: String,
    file: Option<AtomicFile>,
}

impl BackupWriter {
    /// Opens a file, or standard output for `-` or `None`.
    ///
    /// # Errors
    /// When the file cannot be created, or standard output is a terminal.
    pub fn open(out: Option<&Path>, recipients: &Recipients) -> Result<BackupWriter, CliError> {
        let (name, (to, file)) = match out {
            Some(path) if path != Path::new("-") => (path, open_file(path)?),
            None if io::stdout().is_terminal() => {
                let message = "Specify the destination: --out FILE, or --out - for standard output.";
                return Err(CliError::new(Exit::Usage, message));
            }
            _ => (Path::new("standard output"), (Box::new(io::stdout()) as Box<dyn Write>, None)),
        };
        let to = recipients.sink(BufWriter::new(to)).map_err(|error| CliError::file("write", name, &error))?;
        Ok(BackupWriter { to, name: name.display().to_string(), file })
    }

    /// Whether the backup is encrypted.
    pub fn is_encrypted(&self) -> bool {
        matches!(self.to, Sink::Encrypted(_))
    }

    /// Appends bytes.
    ///
    /// # Errors
    /// An I/O error, with the destination's name.
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), CliError> {
        self.to.write_all(bytes).map_err(|error| failure(&self.name, self.failure_note(), &error))
    }

    /// Syncs the file and renames it into place.
    ///
    /// # Errors
    /// As [`BackupWriter::take`].
    pub fn end(mut self) -> Result<(), CliError> {
        let failure_note = self.failure_note();
        let ended = self.to.finish().and_then(|()| self.file.take().map_or(Ok(()), AtomicFile::finish));
        ended.map_err(|error| failure(&self.name, failure_note, &error))
    }

    /// The destination's name, for messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// A sentence that describes the destination's state after a failure.
    pub fn failure_note(&self) -> &'static str {
        match self.file {
            Some(_) => "Nothing was saved, and any previous backup is unchanged.",
            // The shell has already truncated a redirected file.
            None => {
                "The output is not a complete backup. With --out FILE, the previous backup is kept until the new one is complete."
            }
        }
    }
}

fn open_file(path: &Path) -> Result<(Box<dyn Write>, Option<AtomicFile>), CliError> {
    let failed = |error: io::Error| CliError::file("write", path, &error);
    // Devices and pipes are written directly under the given path: a pipe's path cannot be canonicalized.
    if path.exists() && !path.is_file() && !path.is_dir() {
        return Ok((Box::new(OpenOptions::new().write(true).open(path).map_err(failed)?), None));
    }
    // Owner only: a backup contains hidden fields and password hashes.
    let unfinished = AtomicFile::begin(path, 0o600)?;
    Ok((Box::new(unfinished.file().try_clone().map_err(failed)?), Some(unfinished)))
}

fn failure(name: &str, failure_note: &str, error: &io::Error) -> CliError {
    CliError::new(Exit::File, format!("Cannot write the backup to {name}: {error}. {failure_note}"))
}
