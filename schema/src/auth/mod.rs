//! Authentication: credentials, kept in the replicated store and checked in an operation's own snapshot.

mod session;

pub use session::Session;
