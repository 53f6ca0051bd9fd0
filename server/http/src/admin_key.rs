//! The admin key that a data folder keeps for the command line on its machine.

use crate::text_file;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// The file that holds the key's token.
pub const FILE_NAME: &str = "admin-key";
/// Holds the name of a key that was created on a stopped folder, until a server has committed it.
pub const PENDING_FILE_NAME: &str = "admin-key.pending";

/// Reads a one-line file.
///
/// # Errors
/// I/O errors.
pub fn read(path: &Path) -> io::Result<String> {
    Ok(text_file::read(path)?.trim().to_owned())
}

/// Replaces a one-line file atomically and durably, with mode 600.
///
/// # Errors
/// I/O errors.
pub fn write(path: &Path, line: &str) -> io::Result<()> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut file = tempfile::NamedTempFile::new_in(dir)?;
    writeln!(file, "{line}")?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(dir)?.sync_all()
}
