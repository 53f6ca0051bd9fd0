//! A client of PostgreSQL's replication protocol, and polling for a source that it cannot sign in to.
//!
//! psql cannot stream, and `pg_recvlogical` confirms changes as soon as it has printed them, before they are applied.

mod connection;
mod feed;
mod parameters;
mod poll;
mod stream;
mod tls;
mod transaction;

pub use connection::Connection;
pub use feed::{Feed, Session};
pub use parameters::Parameters;
pub use poll::Poll;
pub use stream::Stream;
pub use transaction::Transaction;

use crate::terminal::{CliError, Exit};

/// A failure after which another attempt may succeed.
fn lost(reason: impl std::fmt::Display) -> CliError {
    CliError::new(Exit::Unreachable, format!("The replication connection to PostgreSQL failed: {reason}."))
}

/// The failure for a feature of libpq that this client lacks.
fn unsupported(what: &str) -> CliError {
    CliError::new(Exit::Refused, format!("The replication connection of --follow does not support {what}."))
}
