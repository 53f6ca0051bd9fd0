//! Why a server cannot start with its settings.

use std::io;
use std::path::Path;

/// Why a server cannot start with its settings. Each variant holds the complete message.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// A setting is invalid, or conflicts with another.
    #[error("{0}")]
    Invalid(String),
    /// A file that a setting names cannot be read.
    #[error("{0}")]
    Unreadable(String),
}

impl SettingsError {
    pub(crate) fn invalid(message: impl Into<String>) -> SettingsError {
        SettingsError::Invalid(message.into())
    }

    pub(crate) fn unreadable(path: &Path, error: &io::Error) -> SettingsError {
        SettingsError::Unreadable(format!("Cannot read {}: {error}.", path.display()))
    }
}
