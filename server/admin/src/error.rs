//! Errors of the lower layers as GraphQL errors with a code.

use async_graphql::{Error, ErrorExtensions};
use vivarium_schema::{ApiError, Code, TransactionError, database};

/// Converts the error of a transaction, and keeps its code.
pub fn refused(abort: TransactionError) -> Error {
    match abort {
        TransactionError::Failed(failure) if failure.extra.iter().any(|(name, _)| *name == "outcome") => {
            with_unknown_outcome(coded(failure.message, failure.code))
        }
        TransactionError::Failed(failure) => coded(failure.message, failure.code),
        TransactionError::Consensus(error) => unexpected_of_node(&error),
    }
}

/// Converts a failure that has no union member: the node is unavailable or corrupt.
pub fn unexpected(error: &database::Error) -> Error {
    match error {
        database::Error::Consensus(below) => unexpected_of_node(below),
        _ => {
            tracing::error!(%error, "control plane request failed");
            coded(error.to_string(), Code::InternalServerError)
        }
    }
}

/// As [`unexpected`], for errors of the node.
pub fn unexpected_of_node(error: &vivarium_consensus::Error) -> Error {
    use vivarium_consensus::Error as Node;
    let (code, message) = match error {
        Node::Unavailable { .. } => {
            (Code::Unavailable, "No leader is reachable. Check `vivarium cluster status` and try again.".into())
        }
        Node::ShardsUnavailable(shards) => (
            Code::Unavailable,
            format!("Too few replicas of {shards} are reachable. Check `vivarium cluster shards` and try again."),
        ),
        Node::DiskFull { node, .. } => {
            (Code::DiskFull, format!("The disk of node {node} is full. Nothing was changed: free up space on it."))
        }
        Node::UnknownOutcome => {
            let message = "It is not known whether the request took effect. Check that before retrying.";
            return with_unknown_outcome(coded(message.into(), Code::Unavailable));
        }
        Node::KeyMissing(master) => (Code::Unavailable, ApiError::key_missing(*master).message),
        Node::Reopened => (Code::Unavailable, "This node is catching up. Try again.".into()),
        Node::Stopped(reason) => (Code::Unavailable, format!("This node has stopped: {reason}.")),
        Node::DeadlineExceeded => {
            (Code::DeadlineExceeded, "The request timed out. Check whether it took effect before retrying.".into())
        }
        Node::Conflict => {
            (Code::TransactionConflict, "The request kept conflicting with concurrent changes. Try again.".into())
        }
        error => {
            tracing::error!(%error, "control plane request failed");
            (Code::InternalServerError, format!("The request failed: {error}."))
        }
    };
    coded(message, code)
}

pub fn coded(message: String, code: Code) -> Error {
    Error::new(message).extend_with(|_, extensions| {
        let name = serde_json::to_value(code).ok().and_then(|name| name.as_str().map(str::to_owned));
        extensions.set("code", name.unwrap_or_default());
    })
}

/// Marks the error of a request that may have committed, as the data plane does.
fn with_unknown_outcome(error: Error) -> Error {
    error.extend_with(|_, extensions| extensions.set("outcome", "UNKNOWN"))
}
