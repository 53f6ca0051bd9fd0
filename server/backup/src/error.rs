//! Why a backup or a restore failed, in sentences for the operator.

use crate::DecodeError;
use std::io;
use std::path::Path;

/// The result of a backup or a restore.
pub type Result<T> = std::result::Result<T, Error>;

/// A failure.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// What failed.
    pub kind: ErrorKind,
    /// What is wrong, where, and how to fix it.
    pub message: String,
}

/// What failed. It decides the exit code.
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
    /// The data folder that is backed up is damaged.
    Damaged,
    /// A local file cannot be read or written.
    File,
    /// An object store gave no usable answer; trying again may help.
    StoreUnavailable,
    /// An object store refused the request.
    StoreRefused,
}

impl Error {
    /// A failure from its parts.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Error {
        Error { kind, message: message.into() }
    }

    /// The failure of a file operation.
    pub fn file(action: &str, path: &Path, error: &io::Error) -> Error {
        let local = || Error::new(ErrorKind::File, format!("Cannot {action} {}: {error}.", path.display()));
        Error::inside(error).unwrap_or_else(local)
    }

    /// Whether an object store has failed. That says nothing about the backup, so it must not be skipped like damage.
    pub fn is_of_store(&self) -> bool {
        matches!(self.kind, ErrorKind::StoreUnavailable | ErrorKind::StoreRefused)
    }

    /// The failure that a reader or a writer has passed on as an I/O error.
    pub(crate) fn inside(error: &io::Error) -> Option<Error> {
        error.get_ref()?.downcast_ref::<Error>().cloned()
    }

    /// The failure for an object that another continuous backup has stored.
    pub(crate) fn other_writer(path: &Path) -> Error {
        let message = format!(
            "Another continuous backup has written {}. Stop one of the two, or give each its own prefix.",
            path.display()
        );
        Error::new(ErrorKind::File, message)
    }

    /// The failure for a file that is not an intact backup.
    pub fn unusable(path: &Path, fault: &DecodeError) -> Error {
        if let DecodeError::Unreadable(error) = fault
            && let Some(failure) = Error::inside(error)
        {
            return failure;
        }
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
