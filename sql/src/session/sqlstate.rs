//! Maps database errors to SQLSTATEs.

use vivarium_consensus::Error as NodeError;
use vivarium_schema::database::Error as SchemaError;
use vivarium_schema::{ApiError, Code, TransactionError};
use vivarium_sql_engine::Error;

/// The client has to run the transaction again.
pub(crate) const CONFLICT: &str = "40001";
/// The credential is no longer valid.
pub(crate) const REVOKED: &str = "28000";
pub(crate) const UNIQUE_VIOLATION: &str = "23505";

pub(crate) fn of_abort(abort: TransactionError) -> Error {
    match abort {
        TransactionError::Consensus(NodeError::Conflict | NodeError::Reopened) => {
            Error::new(CONFLICT, "could not serialize access due to a concurrent change")
                .with_hint("Nothing was written: run the transaction again.")
        }
        TransactionError::Consensus(NodeError::UnknownOutcome) => {
            Error::new("08007", "it is not known whether the transaction was committed")
                .with_hint("Check the data before you retry it.")
        }
        TransactionError::Consensus(NodeError::DeadlineExceeded) => timed_out(),
        TransactionError::Consensus(NodeError::VersionGone { .. }) => Error::new("72000", "snapshot too old"),
        TransactionError::Consensus(NodeError::TooLarge { bytes, limit }) => {
            Error::new("54000", format!("the transaction writes {bytes} bytes, more than {limit}"))
                .with_hint("Split it into several, or load large files with `vivarium import`.")
        }
        abort => of_failure(abort.into_failure()),
    }
}

pub(crate) fn of_failure(failure: ApiError) -> Error {
    let has = |member: &str| failure.extra.iter().any(|(name, _)| *name == member);
    let code = match failure.code {
        Code::UniqueViolation => UNIQUE_VIOLATION,
        Code::ReferenceViolation => "23503",
        // With an input path, a referenced record is missing; without one, the database itself is gone.
        Code::NotFound if has("inputPath") => "23503",
        Code::NotFound => "3D000",
        Code::CheckViolation => "23514",
        // The writer has one code for all bad input, and uses this wording only for a missing value.
        Code::BadUserInput if failure.message.contains(" is required") => "23502",
        Code::BadUserInput => "22P02",
        Code::Unauthenticated => REVOKED,
        Code::Forbidden if has("quota") => "53100",
        Code::Forbidden => "42501",
        Code::OperationNotAllowed => "25006",
        Code::QueryTooComplex | Code::PageTooLarge | Code::AffectedLimitExceeded => "54000",
        Code::PreconditionFailed => "55000",
        Code::TransactionConflict => CONFLICT,
        Code::DeadlineExceeded => "57014",
        Code::RateLimited => "53400",
        Code::Unavailable => "57P03",
        Code::InvalidCursor => "72000",
        Code::InternalServerError
        | Code::GraphqlParseFailed
        | Code::GraphqlValidationFailed
        | Code::OperationResolutionFailure
        | Code::PersistedQueryNotFound
        | Code::PersistedQueryNotSupported => {
            tracing::error!(reason = failure.message, "an SQL statement failed with an internal error");
            return Error::new("XX000", "the server failed").with_hint("Its log has the reason.");
        }
    };
    Error::new(code, failure.message)
}

pub(crate) fn of_schema_change(error: SchemaError) -> Error {
    match error {
        SchemaError::Schema(errors) => {
            let messages: Vec<&str> = errors.iter().map(|error| error.message.as_str()).collect();
            Error::new("42P16", messages.join(" "))
        }
        SchemaError::VersionMismatch { .. } | SchemaError::Outdated { .. } => of_abort(NodeError::Conflict.into()),
        error @ SchemaError::Breaking(_) => Error::new("55000", error.to_string()),
        SchemaError::Refused(reason) => Error::new("23000", reason),
        SchemaError::Consensus(error) => of_abort(error.into()),
    }
}

pub(crate) fn timed_out() -> Error {
    Error::new("57014", "canceling statement due to statement timeout")
        .with_hint("statement_timeout and the server's limits.timeout_ms limit it. Use a cursor to read a long result.")
}
