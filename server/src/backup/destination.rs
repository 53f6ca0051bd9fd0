//! Where `vivarium backup` writes: a file, an object, a device, or standard output.

use super::Recipients;
use crate::atomic_file::delete_unfinished_at_signal;
use crate::terminal::{CliError, Exit};
use std::fs::OpenOptions;
use std::io::{self, IsTerminal};
use std::path::Path;
use vivarium_backup::{BackupWriter, Location};

/// Opens a file, or standard output for `-` or `None`.
///
/// # Errors
/// When the file cannot be created, or standard output is a terminal.
pub fn open_destination(out: Option<&Location>, recipients: &Recipients) -> Result<BackupWriter, CliError> {
    if let Some(object) = out.filter(|out| out.is_in_store()) {
        return Ok(BackupWriter::to_file(object, recipients)?);
    }
    let Some(path) = out.map(Location::path).filter(|path| *path != Path::new("-")) else {
        if out.is_none() && io::stdout().is_terminal() {
            let message = "Specify the destination: --out FILE, or --out - for standard output.";
            return Err(CliError::new(Exit::Usage, message));
        }
        return Ok(BackupWriter::to_stream(Path::new("standard output"), Box::new(io::stdout()), recipients)?);
    };
    // Devices and pipes are written directly under the given path: a pipe's path cannot be canonicalized.
    if path.exists() && !path.is_file() && !path.is_dir() {
        let device =
            OpenOptions::new().write(true).open(path).map_err(|error| CliError::file("write", path, &error))?;
        return Ok(BackupWriter::to_stream(path, Box::new(device), recipients)?);
    }
    delete_unfinished_at_signal()?;
    Ok(BackupWriter::to_file(path, recipients)?)
}
