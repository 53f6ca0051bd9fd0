//! A request of a continuous backup to a node, and the ways in which it fails.

use crate::{BackupRefusal, DecodeError, Error, ErrorKind, LogRequest};
use vivarium_consensus::LogGap;

/// A request to a node.
pub enum Fetch {
    /// A backup, after which the node retains its log for this holder.
    Snapshot {
        /// See [`LogRequest::holder`].
        holder: u64,
    },
    /// The next frame.
    Log(LogRequest),
}

/// Why a request got no usable answer.
#[derive(Debug)]
pub enum FetchError {
    /// The node's log does not continue the backup, for this reason. A new generation may follow.
    Gap(String),
    /// The node lacks commits of the backup, and no recovery has recorded their loss.
    Diverged(String),
    /// The node is busy or has no leader.
    Postponed(String),
    /// Its kind is [`ErrorKind::Unreachable`] if trying again may help.
    Failed(Error),
}

pub(super) type Fetched<T> = Result<T, FetchError>;

impl Fetch {
    /// The path with the query string.
    pub fn path(&self) -> String {
        match self {
            Fetch::Snapshot { holder } => format!("/admin/backup?holder={holder}"),
            Fetch::Log(request) => request.path(),
        }
    }
}

impl FetchError {
    pub(super) fn into_error(self) -> Error {
        match self {
            FetchError::Gap(reason) | FetchError::Diverged(reason) | FetchError::Postponed(reason) => {
                Error::new(ErrorKind::Refused, reason)
            }
            FetchError::Failed(failure) => failure,
        }
    }
}

impl From<Error> for FetchError {
    fn from(failure: Error) -> FetchError {
        FetchError::Failed(failure)
    }
}

impl From<BackupRefusal> for FetchError {
    fn from(refusal: BackupRefusal) -> FetchError {
        let message = refusal.to_string();
        match refusal {
            BackupRefusal::Gap(LogGap::Diverged) => FetchError::Diverged(message),
            BackupRefusal::Gap(LogGap::Purged | LogGap::Lost | LogGap::Rewound) => FetchError::Gap(message),
            BackupRefusal::OtherSource => Error::new(ErrorKind::Refused, message).into(),
            BackupRefusal::Busy | BackupRefusal::Unavailable(_) | BackupRefusal::ShardsUnavailable(_) => {
                FetchError::Postponed(message)
            }
        }
    }
}

/// The failure for a response that is cut short or damaged.
pub(super) fn interrupted(node: &str, fault: &DecodeError) -> Error {
    Error::new(ErrorKind::Unreachable, format!("The response of {node} is unusable: {fault}."))
}
