//! The server's policy for a connection: TLS, keyless access, rate limits and admission. It is the same as for HTTP.

use super::{RunningStatement, Socket};
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;
use vivarium_schema::auth::Identity;
use vivarium_schema::database::Databases;
use vivarium_schema::{ApiError, Database, Session};
use vivarium_sql_engine::SqlState;

/// A stream of plaintext in both directions.
pub trait Stream: Read + Write + Send {}
impl<T: Read + Write + Send> Stream for T {}

/// A slot of admission control, which is held until it is dropped.
pub type Permit = Box<dyn Send>;

/// Where a connection comes from.
#[derive(Clone, Copy, Debug)]
pub struct Client {
    /// The server has a certificate.
    pub is_offered_tls: bool,
    /// Its traffic is private without TLS: it is on this machine, or behind a proxy that terminates TLS.
    pub is_private: bool,
}

/// The server's side of one connection. A trait, because the server crate depends on this one. Calls may block.
pub trait Guard: Send + Sync {
    /// Where the connection comes from.
    fn client(&self) -> Client;

    /// Wraps the socket in TLS; the handshake happens at the first read.
    ///
    /// # Errors
    /// Without a certificate.
    fn start_tls(&self, socket: Socket) -> io::Result<Box<dyn Stream>>;

    /// The node's databases.
    ///
    /// # Errors
    /// `UNAVAILABLE` until they are open.
    fn databases(&self) -> Result<Databases, ApiError>;

    /// The session of this client if it needs no key.
    fn keyless(&self) -> Option<Session>;

    /// Whether the client's address has failed to sign in too often.
    fn is_throttled(&self) -> bool;

    /// Logs and counts a failed sign-in. Returns `UNAUTHENTICATED`, or `RATE_LIMITED` after too many.
    fn reject(&self, database: &str, reason: &str) -> ApiError;

    /// Records the caller of all following statements, and returns the session to run them in.
    fn sign_in(&self, database: (&str, &Database), session: Session, identity: &Identity) -> Session;

    /// Counts a statement against the rate limits, and waits for its turn.
    ///
    /// # Errors
    /// `RATE_LIMITED`; `UNAVAILABLE` when a queue is full; `UNAUTHENTICATED` if the session has no key and needs one now.
    fn admit(&self, wait_max: Duration) -> Result<Permit, ApiError>;

    /// Waits for a long-query slot.
    ///
    /// # Errors
    /// `UNAVAILABLE` if the queue is full, or after waiting for `wait_max`.
    fn admit_long(&self, wait_max: Duration) -> Result<Permit, ApiError>;

    /// Lists a statement as running, until [`Guard::ended`].
    fn started(&self, statement: Arc<RunningStatement>);

    /// Notes that the statement has ended or is suspended, and logs it if it was slow.
    fn ended(&self, error: Option<SqlState>);

    /// Counts a statement that has completed.
    fn executed(&self, elapsed: Duration);

    /// Counts an error by its SQLSTATE, and logs a denied access.
    fn failed(&self, code: SqlState);
}
