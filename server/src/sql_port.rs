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
}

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
        let acceptor = Acceptor { port, threads: Arc::new(Semaphore::new(threads_max as usize)), service };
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
    async fn start(&self, listener: &SqlListener, stream: TcpStream, client: SocketAddr) -> io::Result<()> {
        let stream = stream.into_std()?;
        let Ok(permit) = Arc::clone(&self.threads).try_acquire_owned() else {
            self.port.refuse(stream);
            return Ok(());
        };
        stream.set_nonblocking(false)?;
        // Answers are written in one piece, so Nagle's algorithm would only delay them.
        let _ = stream.set_nodelay(true);
        let guard = Arc::new(SqlGuard::new(&self.service, &listener.settings.sql, listener.tls.clone(), client.ip()));
        let port = Arc::clone(&self.port);
        let is_data_limited = allocator::has_tight_data_limit();
        let (exempt, exempted) = oneshot::channel::<()>();
        let serve = move || {
            if is_data_limited {
                stack::exempt_from_data_limit();
            }
            drop(exempt);
            port.serve(stream, guard);
            drop(permit);
        };
        std::thread::Builder::new().name("sql".to_owned()).stack_size(STACK_BYTES).spawn(serve)?;
        if is_data_limited {
            // Until the sender is dropped the whole stack counts, so a burst of connections must start one by one.
            let _ = exempted.await;
        }
        Ok(())
    }
}
