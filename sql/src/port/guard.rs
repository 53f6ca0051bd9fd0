//! The server's policy for a connection: TLS, keyless access, rate limits and admission. It is the same as for HTTP.

use super::{Backend, RunningStatement, Socket};
use std::io::{self, Read, Write};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use vivarium_schema::auth::Identity;
use vivarium_schema::memory::MemoryBudget;
use vivarium_schema::{ApiError, Database, Databases, Session};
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

/// What the handshake of TLS has established.
pub struct Handshake {
    /// The client has named PostgreSQL's protocol.
    pub has_alpn: bool,
    /// The hash of the server's certificate, if a sign-in can be bound to it.
    pub end_point: Option<Vec<u8>>,
}

/// The limits of one statement of a caller.
#[derive(Clone, Copy, Debug)]
pub struct Allowance {
    /// How long it may run.
    pub timeout: Duration,
    /// How many rows its scans may find, and the name of that limit.
    pub cost_max: Option<(u64, &'static str)>,
}

/// What one session asks of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// To stop its statement.
    Cancel,
    /// To end.
    Terminate,
}

/// The server's side of one connection. A trait, because the server crate depends on this one. Calls may block.
pub trait Guard: Send + Sync {
    /// Where the connection comes from.
    fn client(&self) -> Client;

    /// Performs the handshake of TLS, and returns the plaintext.
    ///
    /// # Errors
    /// Without a certificate, or if the handshake fails.
    fn start_tls(&self, socket: Socket) -> io::Result<(Box<dyn Stream>, Handshake)>;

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

    /// Counts and lists the connection as a session, until [`Guard::close_session`].
    ///
    /// # Errors
    /// The limit on sessions that is reached.
    fn open_session(&self, backend: &Arc<Backend>) -> Result<(), String>;

    /// Frees the place of the session, if there is one.
    fn close_session(&self);

    /// The sessions of this node and database that the caller may see, with the addresses of their clients.
    fn sessions(&self) -> Vec<(Arc<Backend>, IpAddr)>;

    /// Sends a signal to a session. False if this node and database have none with the id.
    ///
    /// # Errors
    /// `FORBIDDEN` if it is not among [`Guard::sessions`].
    fn signal(&self, id: u32, signal: Signal) -> Result<bool, ApiError>;

    /// The session's share of the node's memory budget.
    fn memory(&self) -> MemoryBudget;

    /// The percentage of the memory of requests that visitors get, if the caller is one.
    fn visitor_percent(&self) -> Option<usize>;

    /// The limits of the caller's next statement.
    fn allowance(&self) -> Allowance;

    /// Checks the credential against this node's store. It passes if the node cannot tell.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` if it is revoked or has expired, or if the session has no key and needs one now.
    fn confirm(&self, session: &Session) -> Result<(), ApiError>;

    /// Counts a statement against the rate limits.
    ///
    /// # Errors
    /// `RATE_LIMITED`; `UNAUTHENTICATED` if the session has no key and needs one now.
    fn charge(&self) -> Result<(), ApiError>;

    /// Waits for the slots that every statement needs.
    ///
    /// # Errors
    /// `UNAVAILABLE` if a queue is full, or after waiting for `wait_max`.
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
