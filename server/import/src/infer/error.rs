//! Why no schema is proposed.

use std::io;
use std::path::Path;

/// Why no schema is proposed. Each variant holds the complete message.
#[derive(Debug, thiserror::Error)]
pub enum InferError {
    /// The arguments or options are invalid.
    #[error("{0}")]
    Usage(String),
    /// No schema accepts the data without loss.
    #[error("{0}")]
    Refused(String),
    /// A file cannot be read.
    #[error("{0}")]
    Unreadable(String),
}

impl InferError {
    pub(super) fn unreadable(path: &Path, error: &io::Error) -> InferError {
        InferError::Unreadable(format!("Cannot read {}: {error}.", path.display()))
    }
}
