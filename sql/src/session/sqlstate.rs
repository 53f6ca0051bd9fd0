//! Maps database errors to SQLSTATEs.

use vivarium_consensus::{Error as NodeError, LOCKED_ROWS_MAX, LockFailure};
use vivarium_schema::database::Error as SchemaError;
use vivarium_schema::{ApiError, Code, ErrorKind, TransactionError};
use vivarium_sql_engine::{Error, SqlState};

pub(crate) fn of_abort(abort: TransactionError) -> Error {
    match abort {
        TransactionError::Consensus(NodeError::Conflict | NodeError::Reopened) => {
            Error::new(SqlState::SERIALIZATION_FAILURE, "could not serialize access due to a concurrent change")
                .with_detail(
                    "Another transaction has changed rows that this one has read and not kept locked with FOR UPDATE, \
                     or a table that it has used. A condition that calls a function or joins tables may count as reading every \
                     row. After DDL of its own, a transaction cannot lock a row that has changed, and conflicts with all other \
                     DDL in its database.",
                )
                .with_hint("The transaction has no effect: run it again.")
        }
        TransactionError::Consensus(NodeError::Lock(failure)) => of_lock(failure),
        TransactionError::Consensus(NodeError::UnknownOutcome) => Error::new(
            SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
            "it is not known whether the transaction was committed",
        )
        .with_hint("Check the data before you retry it."),
        TransactionError::Consensus(NodeError::DeadlineExceeded) => timed_out(),
        TransactionError::Consensus(NodeError::VersionGone { .. }) => {
            Error::new(SqlState::SNAPSHOT_TOO_OLD, "snapshot too old")
        }
        TransactionError::Consensus(NodeError::TooLarge { bytes, limit }) => Error::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("the transaction writes {bytes} bytes, more than {limit}"),
        )
        .with_hint("Split it into several, or load large files with `vivarium import`."),
        abort => of_failure(abort.into_failure()),
    }
}

fn of_lock(failure: LockFailure) -> Error {
    match failure {
        LockFailure::Deadlock => Error::new(SqlState::DEADLOCK_DETECTED, "deadlock detected")
            .with_detail("The transaction would wait for a row of one that waits for it.")
            .with_hint("Run it again, and lock rows in the same order everywhere."),
        LockFailure::Lost => {
            Error::new(SqlState::SERIALIZATION_FAILURE, "could not serialize access: a row lock was lost")
                .with_detail("The leader has changed, or the transaction was idle or cut off while another one waited.")
                .with_hint("The transaction has no effect: run it again.")
        }
        LockFailure::Busy => Error::new(SqlState::LOCK_NOT_AVAILABLE, "could not obtain lock on row"),
        LockFailure::TimedOut => lock_timed_out(),
        LockFailure::TooMany => Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "too many rows are locked")
            .with_detail(format!(
                "A transaction locks at most {LOCKED_ROWS_MAX} rows, and fewer while others lock many."
            ))
            .with_hint("Lock fewer rows in each transaction, with LIMIT."),
    }
}

pub(crate) fn row_is_locked(table: &str) -> Error {
    Error::new(SqlState::LOCK_NOT_AVAILABLE, format!("could not obtain lock on row in relation \"{table}\""))
}

pub(super) fn lock_timed_out() -> Error {
    Error::new(SqlState::LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout")
}

pub(crate) fn of_failure(failure: ApiError) -> Error {
    let has = |member: &str| failure.extra.iter().any(|(name, _)| *name == member);
    let code = match failure.code {
        Code::UniqueViolation => SqlState::UNIQUE_VIOLATION,
        Code::ReferenceViolation => SqlState::FOREIGN_KEY_VIOLATION,
        // With an input path, a referenced record is missing; without one, the database itself is gone.
        Code::NotFound if has("inputPath") => SqlState::FOREIGN_KEY_VIOLATION,
        Code::NotFound => SqlState::INVALID_CATALOG_NAME,
        Code::CheckViolation => SqlState::CHECK_VIOLATION,
        Code::Rejected => {
            let reason =
                failure.extra.iter().find(|(name, _)| *name == "reason").and_then(|(_, reason)| reason.as_str());
            return Error {
                detail: reason.map(str::to_owned),
                ..Error::new(SqlState::RAISE_EXCEPTION, &failure.message)
            };
        }
        Code::FunctionFailed => SqlState::EXTERNAL_ROUTINE_EXCEPTION,
        Code::BadUserInput if failure.is(ErrorKind::RequiredValue) => SqlState::NOT_NULL_VIOLATION,
        Code::BadUserInput => SqlState::INVALID_TEXT_REPRESENTATION,
        Code::Unauthenticated => SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
        Code::Forbidden if has("quota") => SqlState::DISK_FULL,
        Code::DiskFull => SqlState::DISK_FULL,
        Code::Forbidden => SqlState::INSUFFICIENT_PRIVILEGE,
        Code::OperationNotAllowed => SqlState::READ_ONLY_SQL_TRANSACTION,
        Code::QueryTooComplex | Code::PageTooLarge | Code::AffectedLimitExceeded => SqlState::PROGRAM_LIMIT_EXCEEDED,
        Code::PreconditionFailed if has("breaks") => return breaking_ddl(&failure.message),
        Code::PreconditionFailed => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        Code::TransactionConflict => SqlState::SERIALIZATION_FAILURE,
        Code::DeadlineExceeded | Code::Cancelled => SqlState::QUERY_CANCELED,
        Code::RateLimited => SqlState::CONFIGURATION_LIMIT_EXCEEDED,
        Code::Unavailable => SqlState::CANNOT_CONNECT_NOW,
        Code::InvalidCursor => SqlState::SNAPSHOT_TOO_OLD,
        Code::InternalServerError
        | Code::GraphqlParseFailed
        | Code::GraphqlValidationFailed
        | Code::OperationResolutionFailure
        | Code::PersistedQueryNotFound
        | Code::PersistedQueryNotSupported => {
            tracing::error!(reason = failure.message, "an SQL statement failed with an internal error");
            return Error::new(SqlState::INTERNAL_ERROR, "the server failed").with_hint("Its log has the reason.");
        }
    };
    Error::new(code, failure.message)
}

pub(crate) fn of_schema_change(error: SchemaError) -> Error {
    match error {
        SchemaError::Schema(errors) => {
            let messages: Vec<&str> = errors.iter().map(|error| error.message.as_str()).collect();
            Error::new(SqlState::INVALID_TABLE_DEFINITION, messages.join(" "))
        }
        SchemaError::VersionMismatch { .. } | SchemaError::Outdated { .. } => of_abort(NodeError::Conflict.into()),
        SchemaError::Breaking(changes) => {
            breaking_ddl(&Vec::from_iter(changes.iter().map(ToString::to_string)).join("\n"))
        }
        SchemaError::Refused(reason) => Error::new(SqlState::INTEGRITY_CONSTRAINT_VIOLATION, reason),
        SchemaError::Consensus(error) => of_abort(error.into()),
    }
}

fn breaking_ddl(changes: &str) -> Error {
    let hint = "Make this change in the SDL: edit the output of `vivarium schema print`, and run `vivarium schema apply`, \
                with --functions if the module has to change too.";
    Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, "DDL cannot drop a rule or encryption, or break a function")
        .with_detail(changes)
        .with_hint(hint)
}

pub(crate) fn cancelled_by_admin() -> Error {
    Error::new(SqlState::QUERY_CANCELED, "canceling statement due to an admin's request")
}

pub(crate) fn timed_out() -> Error {
    Error::new(SqlState::QUERY_CANCELED, "canceling statement due to statement timeout").with_hint(
        "statement_timeout and the server's limits.timeout_ms limit it, and for public also \
         rate_limits.public_timeout_ms. Use a cursor to read a long result.",
    )
}
