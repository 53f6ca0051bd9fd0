//! The SQL port: version 3.0 of PostgreSQL's protocol. Each connection has a thread, on which its statements run.
//!
//! Invariant: no statement runs before its caller has signed in, and no connection waits without a deadline.

mod backend;
pub(crate) mod encoding;
mod guard;
pub(crate) mod message;
pub(crate) mod running;
mod scram;
mod script;
pub(crate) mod startup;
pub(crate) mod wire;

pub use backend::{Activity, Backend};
pub use guard::{Allowance, Client, Guard, Handshake, Permit, Signal, Stream};
pub use running::RunningStatement;
pub(crate) use running::StatementText;
pub use script::{Script, ScriptAnswer};
pub use vivarium_sql_engine::SqlState;
pub use wire::{Departure, Socket};

use crate::scan::SchemaCache;
use crate::session::{Session, SpareCompiler};
use message::Severity;
use std::collections::BTreeMap;
use std::io::Write;
use std::net::TcpStream;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::runtime::Handle;
use vivarium_sql_engine::Error;
use vivarium_storage::runtime::{self, Runtime};
use wire::{SessionError, Wire};

/// The stack of a session's thread. Syntax trees are dropped by recursion. Only the pages that are touched take memory.
pub const STACK_BYTES: usize = 16 << 20;
/// How long the last message of a connection may take to send.
const FAREWELL_MAX: Duration = Duration::from_secs(1);

/// The limits of the port.
#[derive(Clone, Debug)]
pub struct Options {
    /// The maximum number of concurrent sessions, for messages. The guard enforces it.
    pub sessions_max: usize,
    /// Bytes of one message of a client.
    pub message_bytes_max: usize,
    /// How long a client may take to sign in, or to send the rest of a message.
    pub arrival_max: Duration,
    /// How long a session may be idle outside a transaction.
    pub idle_max: Duration,
    /// How long it may be idle inside a transaction.
    pub idle_in_transaction_max: Duration,
    /// How long a transaction may last.
    pub transaction_max: Duration,
}

/// What the connections of one listener share.
pub struct Port {
    pub(crate) options: Options,
    pub(crate) handle: Handle,
    pub(crate) runtime: Runtime,
    pub(crate) schemas: SchemaCache,
    pub(crate) spare_compiler: SpareCompiler,
    backends: Mutex<BTreeMap<u32, Arc<Backend>>>,
    stopping: AtomicBool,
}

impl Port {
    /// A port whose statements wait for the database on `handle`.
    pub fn new(options: Options, handle: Handle, runtime: Runtime) -> Port {
        let (schemas, spare_compiler, backends, stopping) = Default::default();
        Port { options, handle, runtime, schemas, spare_compiler, backends, stopping }
    }

    /// How many schemas it has cached: one for each database, set of roles and search path.
    pub fn cached_schemas(&self) -> usize {
        self.schemas.count()
    }

    /// The memory of the parsed schema that it keeps for the next session with DDL.
    pub fn spare_compiler_bytes(&self) -> usize {
        self.spare_compiler.memory_bytes()
    }

    /// Serves one connection on this thread, until it ends.
    pub fn serve(self: &Arc<Port>, stream: TcpStream, guard: Arc<dyn Guard>) {
        let socket = Socket::new(stream);
        let backend = self.register(Some(socket.clone()));
        let mut wire = Wire::new(socket, &self.options);
        let served = catch_unwind(AssertUnwindSafe(|| {
            let Some(signed_in) = startup::run(self, &backend, &*guard, &mut wire)? else { return Ok(()) };
            Session::new(self, &backend, guard.clone(), signed_in, &mut wire)?.run()
        }));
        self.backends().remove(&backend.id);
        guard.close_session();
        let error = match served {
            Ok(Ok(())) => return,
            Ok(Err(SessionError::Closed)) if backend.is_terminated() => terminated(),
            Ok(Err(SessionError::Closed)) if self.is_stopping() && backend.is_idle.load(SeqCst) => shutting_down(),
            Ok(Err(SessionError::Closed)) => return,
            Ok(Err(SessionError::Failed(error) | SessionError::Fatal(error))) => error,
            Err(_) => {
                wire.output.truncate(0);
                panicked()
            }
        };
        guard.failed(error.code);
        wire.output.report(Severity::Fatal, &error);
        // The connection closes whether or not the client reads the message.
        let _ = wire.flush(runtime::now() + FAREWELL_MAX);
    }

    /// Tells a client that the port has all the connections that it allows. Does not wait.
    pub fn refuse(&self, stream: TcpStream) {
        turn_away(stream, &too_many(&format!("the limit is {} (sql.connections_max)", self.options.sessions_max)));
    }

    /// Tells a client that the system does not start a thread for it. Does not wait.
    pub fn refuse_for_lack_of_thread(&self, stream: TcpStream) {
        let error = Error::new(SqlState::OUT_OF_MEMORY, "the server cannot start a thread for a session");
        turn_away(stream, &error.with_hint("Try again later, or raise the server's limits on memory and threads."));
    }

    /// Ends idle sessions now, and the others when their transaction ends.
    pub fn stop(&self) {
        self.stopping.store(true, SeqCst);
        self.backends().values().filter(|each| each.is_idle.load(SeqCst)).for_each(|each| each.stop_reading());
    }

    /// Cancels all statements, and stops sessions from reading further ones.
    pub fn abort(&self) {
        for backend in self.backends().values() {
            backend.cancelled.store(true, SeqCst);
            backend.is_idle.store(true, SeqCst);
            backend.stop_reading();
        }
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(SeqCst)
    }

    fn register(&self, socket: Option<Socket>) -> Arc<Backend> {
        let mut backends = self.backends();
        // Clients read the id as a positive `int4`.
        let mut ids = std::iter::repeat_with(|| (self.runtime.random() >> 33) as u32);
        let id = ids.find(|id| *id != 0 && !backends.contains_key(id)).expect("the iterator is infinite");
        let backend = Arc::new(Backend::new(id, self.runtime.random() as u32, socket));
        backends.insert(id, backend.clone());
        backend
    }

    fn cancel(&self, id: u32, secret: u32) {
        if let Some(backend) = self.backends().get(&id).filter(|backend| backend.secret == secret) {
            backend.cancel();
        }
    }

    fn backends(&self) -> MutexGuard<'_, BTreeMap<u32, Arc<Backend>>> {
        lock(&self.backends)
    }
}

fn turn_away(mut stream: TcpStream, error: &Error) {
    let mut output = message::Output::default();
    output.report(Severity::Fatal, error);
    // The connection closes whether or not the client reads the message.
    let _ = stream.set_nonblocking(true).and_then(|()| stream.write(output.bytes()));
}

fn too_many(limit: &str) -> Error {
    Error::new(SqlState::TOO_MANY_CONNECTIONS, format!("too many connections: {limit}"))
        .with_hint("Close one, use a pool, or connect to another node.")
}

pub(crate) fn terminated() -> Error {
    Error::new(SqlState::ADMIN_SHUTDOWN, "terminating connection due to administrator command")
}

fn panicked() -> Error {
    Error::new(SqlState::INTERNAL_ERROR, "the server failed").with_hint("Its log has the reason.")
}

pub(crate) fn shutting_down() -> Error {
    Error::new(SqlState::ADMIN_SHUTDOWN, "terminating connection because the server is stopping")
}

/// Locks a mutex, ignoring poison. A panic ends only its own connection, and leaves shared maps consistent.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
