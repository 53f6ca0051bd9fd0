//! Turns the reason why a transaction ended into the client's error.

use super::retention::not_retained;
use crate::{ApiError, Code, ErrorKind, TransactionError};
use vivarium_consensus::Error;
use vivarium_storage::Error as StorageError;

/// The retry hint while a node reopens: enough time to rename two folders and open them.
const REOPENING_MS: u64 = 500;

/// The client's error for an aborted operation, which may be a read.
pub fn failure(abort: TransactionError) -> ApiError {
    let error = match abort {
        TransactionError::Failed(failure) => return *failure,
        TransactionError::Consensus(error) => error,
    };
    match error {
        Error::Conflict => {
            ApiError::new(Code::TransactionConflict, "Other operations kept changing the same records. Try again.")
        }
        Error::Lock(failure) => ApiError::new(Code::TransactionConflict, format!("Try again: {failure}.")),
        Error::Unavailable { retry_after } => {
            let millis = u64::try_from(retry_after.as_millis()).unwrap_or(u64::MAX);
            ApiError::new(
                Code::Unavailable,
                "No leader can be reached now, or this node is catching up. Try again later.",
            )
            .with("retryAfterMs", millis)
        }
        Error::ShardsUnavailable(shards) => ApiError::new(
            Code::Unavailable,
            format!("Too few replicas of {shards} can be reached now. Try again later."),
        )
        .with("retryAfterMs", REOPENING_MS),
        Error::KeyMissing(master) => ApiError::key_missing(master),
        Error::Reopened => ApiError::new(Code::Unavailable, "This node is catching up. Try again later.")
            .with("retryAfterMs", REOPENING_MS),
        Error::DiskFull { node, space: vivarium_consensus::DiskSpace::Exhausted } => ApiError::new(
            Code::DiskFull,
            format!("The disk of node {node} is too full even for deletes. Free up space on it."),
        ),
        Error::DiskFull { node, .. } => ApiError::new(
            Code::DiskFull,
            format!("The disk of node {node} is full. Delete data, or free up space on it."),
        ),
        Error::UnknownOutcome => ApiError::new(
            Code::Unavailable,
            "It is not known whether the operation was committed. Check, or send it again with its idempotency key.",
        )
        .with("outcome", "UNKNOWN"),
        Error::DeadlineExceeded => ApiError::new(Code::DeadlineExceeded, "The operation exceeded its deadline.")
            .of_kind(ErrorKind::OperationTimeout),
        Error::TooLarge { bytes, limit } => ApiError::new(
            Code::QueryTooComplex,
            format!(
                "The operation writes {bytes} bytes, more than {limit}: split it into several. Index entries count, \
                 and @search has one for each word of a text."
            ),
        )
        .with("limit", limit),
        Error::ReadsTooMuch { limit } => ApiError::new(
            Code::QueryTooComplex,
            format!(
                "The operation reads more than {limit} records and index entries (limits.rows_read_max): \
                 filter and sort by what an index serves, or request less data."
            ),
        )
        .with("limit", limit),
        Error::HoldsTooMuch => ApiError::new(
            Code::QueryTooComplex,
            "The node is short of memory: the operation holds more than twice what limits.memory_bytes_max allows, or \
             the process has nearly used up its memory. Request less data, or try again later.",
        ),
        Error::VersionGone { version, oldest } => ApiError::new(
            Code::InvalidCursor,
            format!("The snapshot {version} is gone, the oldest that is kept is {oldest}: start from the first page."),
        ),
        Error::NotRetained { version, oldest, .. } => {
            not_retained("A collection that this operation reads", version, oldest)
        }
        Error::VersionLost { version, kept } => ApiError::new(
            Code::InvalidCursor,
            format!(
                "A recovery or a restore discarded the commits after {kept}, including {version}: read the data again."
            ),
        ),
        Error::Storage(StorageError::KeyTooLong { bytes, limit }) => ApiError::new(
            Code::BadUserInput,
            format!("A value that is indexed takes {bytes} bytes, more than {limit}: shorten it."),
        ),
        Error::Storage(StorageError::HistoryGone { version, watermark }) => ApiError::new(
            Code::InvalidCursor,
            format!(
                "The snapshot {version} is gone, the oldest that is kept is {watermark}: start from the first page."
            ),
        ),
        // The reason contains server paths, so it goes to the log and not to clients.
        Error::Stopped(_) => {
            ApiError::new(Code::Unavailable, "This node has stopped serving requests. See its log for the reason.")
        }
        Error::Refused(reason) => ApiError::new(Code::BadUserInput, format!("Rejected: {reason}.")),
        // The last two occur only at node startup, never in an operation.
        error @ (Error::Storage(_) | Error::Listen { .. } | Error::Peer { .. }) => {
            ApiError::new(Code::InternalServerError, error.to_string())
        }
    }
}
