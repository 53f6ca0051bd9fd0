//! The destination of a backup: an atomically replaced file, or standard output.

use crate::atomic_file::AtomicFile;
use crate::terminal::{Exit, Failure};
use std::fs::OpenOptions;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::Path;

/// Writes a backup to its destination.
pub struct BackupWriter {
    to: BufWriter<Box<dyn Write>>,
    name: String,
    file: Option<AtomicFile>,
}

impl BackupWriter {
    /// Opens a file, or standard output for `-` or `None`.
    ///
    /// # Errors
    /// When the file cannot be created, or standard output is a terminal.
    pub fn open(out: Option<&Path>) -> Result<BackupWriter, Failure> {
        match out {
            Some(path) if path != Path::new("-") => BackupWriter::open_file(path),
            None if io::stdout().is_terminal() => {
                let message = "Say where the backup goes: --out FILE, or --out - for standard output.";
                Err(Failure::new(Exit::Usage, message))
            }
            _ => Ok(BackupWriter {
                to: BufWriter::new(Box::new(io::stdout())),
                name: "standard output".to_owned(),
                file: None,
            }),
        }
    }

    fn open_file(path: &Path) -> Result<BackupWriter, Failure> {
        let failed = |error: io::Error| Failure::file("write", path, &error);
        let name = path.display().to_string();
        // Devices and pipes are written directly under the given path: a pipe's path cannot be canonicalized.
        if path.exists() && !path.is_file() && !path.is_dir() {
            let device = OpenOptions::new().write(true).open(path).map_err(failed)?;
            return Ok(BackupWriter { to: BufWriter::new(Box::new(device)), name, file: None });
        }
        // Owner only: a backup contains hidden fields.
        let unfinished = AtomicFile::begin(path, 0o600)?;
        let to = BufWriter::new(Box::new(unfinished.file().try_clone().map_err(failed)?) as Box<dyn Write>);
        Ok(BackupWriter { to, name, file: Some(unfinished) })
    }

    /// Appends bytes.
    ///
    /// # Errors
    /// An I/O error, with the destination's name.
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.to.write_all(bytes).map_err(|error| failure(&self.name, self.failure_note(), &error))
    }

    /// Syncs the file and renames it into place.
    ///
    /// # Errors
    /// As [`BackupWriter::take`].
    pub fn end(mut self) -> Result<(), Failure> {
        let failure_note = self.failure_note();
        let ended = self.to.flush().and_then(|()| self.file.take().map_or(Ok(()), AtomicFile::finish));
        ended.map_err(|error| failure(&self.name, failure_note, &error))
    }

    /// The destination's name, for messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// A sentence that describes the destination's state after a failure.
    pub fn failure_note(&self) -> &'static str {
        match self.file {
            Some(_) => "Nothing was kept, and an older backup is as it was.",
            // A shell has emptied the file before the command began.
            None => {
                "What was written is not a whole backup. With --out FILE an older one stays until the new one is whole."
            }
        }
    }
}

fn failure(name: &str, failure_note: &str, error: &io::Error) -> Failure {
    Failure::new(Exit::File, format!("Cannot write the backup to {name}: {error}. {failure_note}"))
}
