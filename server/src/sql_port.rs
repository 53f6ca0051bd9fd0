//! The listener of the SQL port. It gives each connection a thread, because statements are executed synchronously.
//!
//! Invariant: a statement never runs on a thread of the runtime, so it delays neither HTTP nor Raft beyond its share of the cores.

use crate::{allocator, stack};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{sleep, timeout};
use vivarium_http::config::Settings;
use vivarium_http::{HttpService, SqlGuard, Tls};
use vivarium_sql::port::{Port, STACK_BYTES};

/// The backoff after `accept` fails, for example for lack of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(50);
/// How many threads in a row may fail to start, a backoff apart, before connections are refused instead of held.
const FAILED_STARTS_MAX: u32 = 20;
/// How long cancelled sessions may take to notify their clients.
const ABORT_WAIT_MAX: Duration = Duration::from_secs(1);

/// A bound socket, and what its connections need.
pub struct SqlListener {
    socket: TcpListener,
    settings: Settings,
    tls: Option<Arc<Tls>>,
}

struct Acceptor {
    port: Arc<Port>,
    threads: Arc<Semaphore>,
    service: HttpService,
    /// The threads that have failed to start since the last one started.
    failed_starts: u32,
}

/// Hands a new thread what it is to do.
type IdleThread = oneshot::Sender<Box<dyn FnOnce() + Send>>;

impl SqlListener {
    /// Connections wait in the socket's backlog until it serves.
    pub fn new(socket: TcpListener, settings: &Settings, tls: Option<Arc<Tls>>) -> SqlListener {
        SqlListener { socket, settings: settings.clone(), tls }
    }

    /// Serves until the service stops, then lets open transactions finish for at most `http.drain_ms_max`.
    pub async fn serve(self, service: HttpService) {
        let sql = &self.settings.sql;
        let options = sql.port_options(&self.settings.http);
        let port = Arc::new(Port::new(options, Handle::current(), service.state().node().runtime().clone()));
        let threads_max = u32::try_from(sql.sockets_max()).unwrap_or(u32::MAX);
        let threads = Arc::new(Semaphore::new(threads_max as usize));
        let mut acceptor = Acceptor { port, threads, service, failed_starts: 0 };
        if let Ok(address) = self.socket.local_addr() {
            acceptor.service.announce_sql_port(&acceptor.port, address);
            tracing::info!(%address, "serving SQL");
        }
        loop {
            let accepted = tokio::select! {
                accepted = self.socket.accept() => accepted,
                () = acceptor.service.stopping() => break,
            };
            let started = match accepted {
                Ok((stream, client)) => acceptor.start(&self, stream, client).await,
                Err(error) => Err(error),
            };
            if let Err(error) = started {
                tracing::warn!(%error, "cannot accept a SQL connection");
                sleep(ACCEPT_RETRY).await;
            }
        }
        drop(self.socket);
        acceptor.port.stop();
        if timeout(self.settings.http.drain_max(), acceptor.threads.acquire_many(threads_max)).await.is_err() {
            acceptor.port.abort();
            // Statements that still run after that commit nothing, because the node closes.
            let _ = timeout(ABORT_WAIT_MAX, acceptor.threads.acquire_many(threads_max)).await;
        }
    }
}

impl Acceptor {
    async fn start(&mut self, listener: &SqlListener, stream: TcpStream, client: SocketAddr) -> io::Result<()> {
        let stream = stream.into_std()?;
        let Ok(permit) = Arc::clone(&self.threads).try_acquire_owned() else {
            self.port.refuse(stream);
            return Ok(());
        };
        let thread = match self.wait_for_thread().await {
            Ok(thread) => thread,
            Err(error) => {
                self.port.refuse_for_lack_of_thread(stream);
                return Err(error);
            }
        };

        stream.set_nonblocking(false)?;
        // Answers are written in one piece, so Nagle's algorithm would only delay them.
        let _ = stream.set_nodelay(true);
        let guard = Arc::new(SqlGuard::new(&self.service, &listener.settings.sql, listener.tls.clone(), client.ip()));
        let port = Arc::clone(&self.port);
        let serve = move || {
            port.serve(stream, guard);
            drop(permit);
        };
        thread.send(Box::new(serve)).map_err(|_| io::Error::other("the connection's thread has stopped"))
    }

    /// A busy node that is near a limit on its memory often has no room for a stack, but only for a moment.
    async fn wait_for_thread(&mut self) -> io::Result<IdleThread> {
        loop {
            match start_thread().await {
                Ok(thread) => {
                    self.failed_starts = 0;
                    return Ok(thread);
                }
                Err(error) if self.failed_starts >= FAILED_STARTS_MAX => return Err(error),
                Err(_) => self.failed_starts += 1,
            }
            sleep(ACCEPT_RETRY).await;
        }
    }
}

/// The thread gets its connection afterwards, because a start that fails drops all that the thread was given.
async fn start_thread() -> io::Result<IdleThread> {
    let is_data_limited = allocator::has_tight_data_limit();
    let (exempt, exempted) = oneshot::channel::<()>();
    let (thread, work): (IdleThread, _) = oneshot::channel();
    let run = move || {
        if is_data_limited {
            stack::exempt_from_data_limit();
        }
        drop(exempt);
        if let Ok(work) = work.blocking_recv() {
            work();
        }
    };

    std::thread::Builder::new().name("sql".to_owned()).stack_size(STACK_BYTES).spawn(run)?;
    if is_data_limited {
        // Until the sender is dropped the whole stack counts, so a burst of connections must start one by one.
        let _ = exempted.await;
    }
    Ok(thread)
}
