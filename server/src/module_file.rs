//! The JavaScript module of a schema, as a file.

use crate::terminal::diagnostic::Source;
use crate::terminal::{CliError, Exit};
use std::io::ErrorKind;
use std::path::Path;
use vivarium_schema::database::ModuleSource;

/// A module that was read from a file.
#[derive(Clone, PartialEq)]
pub struct ModuleFile {
    path: String,
    /// Without the folder, so that the module is the same wherever it is applied from.
    name: String,
    text: String,
}

impl ModuleFile {
    /// Reads a file in UTF-8, or in UTF-16 with a byte order mark.
    ///
    /// # Errors
    /// When it is unreadable, or in another encoding.
    pub fn read(path: &Path) -> Result<ModuleFile, CliError> {
        let bytes = std::fs::read(path).map_err(|error| CliError::file("read", path, &error))?;
        ModuleFile::decode(path, &bytes)
    }

    /// As [`ModuleFile::read`], but a missing file is a blank module, which removes the applied one.
    ///
    /// # Errors
    /// As [`ModuleFile::read`].
    pub fn read_or_blank(path: &Path) -> Result<ModuleFile, CliError> {
        match path.symlink_metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound => ModuleFile::decode(path, &[]),
            _ => ModuleFile::read(path),
        }
    }

    /// A module that is part of the binary.
    pub fn built_in(name: &str, text: &str) -> ModuleFile {
        ModuleFile { path: name.to_owned(), name: name.to_owned(), text: text.to_owned() }
    }

    fn decode(path: &Path, bytes: &[u8]) -> Result<ModuleFile, CliError> {
        let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
        if is_malformed {
            let line = text.split('\u{fffd}').next().unwrap_or_default().matches('\n').count() + 1;
            let message =
                format!("Line {line} of {} is not valid {}. Save the file as UTF-8.", path.display(), encoding.name());
            return Err(CliError::new(Exit::File, message));
        }
        let name = path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned();
        Ok(ModuleFile { path: path.display().to_string(), name, text: text.into_owned() })
    }

    /// The module as a database takes it.
    pub fn module(&self) -> ModuleSource {
        ModuleSource { name: self.name.clone(), text: self.text.clone() }
    }

    /// The text that its errors refer to.
    pub fn source(&self) -> Source<'_> {
        Source { file: &self.path, text: &self.text }
    }
}
