//! Why a backup or a restore failed, in sentences for the operator.

use crate::DecodeError;
use std::io;
use std::path::Path;

/// The result of a backup or a restore.
pub type Result<T> = std::result::Result<T, Error>;

/// A failure.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// What failed.
    pub kind: ErrorKind,
    /// What is wrong, where, and how to fix it.
    pub message: String,
}

/// What failed. Each has its own exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The backup is damaged, or lacks what was asked for.
    Incomplete,
    /// The options are wrong.
    Usage,
    /// The server gave no usable answer; trying again may help.
    Unreachable,
    /// The server refused the request.
    Refused,
    /// The data folder is in use, or belongs to something else.
    Folder,
    /// A local file cannot be read or written.
    File,
}

impl Error {
    /// A failure from its parts.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Error {
        Error { kind, message: message.into() }
    }

    /// The failure of a file operation.
    pub fn file(action: &str, path: &Path, error: &io::Error) -> Error {
        Error::new(ErrorKind::File, format!("Cannot {action} {}: {error}.", path.display()))
    }

    /// The failure for a file that is not an intact backup.
    pub fn unusable(path: &Path, fault: &DecodeError) -> Error {
        let kind = match fault {
            DecodeError::Truncated { .. } | DecodeError::Damaged { .. } => ErrorKind::Incomplete,
            DecodeError::Foreign
            | DecodeError::Encrypted(_)
            | DecodeError::Wrapped { .. }
            | DecodeError::Newer(_)
            | DecodeError::Unreadable(_) => ErrorKind::File,
        };
        Error::new(kind, format!("{} cannot be used: {fault}.", path.display()))
    }
}
