//! Accepts connections on the priority threads, which neither requests nor the disk block. Plain liveness probes are
//! answered there; all other connections are handed to the request threads.
//!
//! Invariant: open connections never exceed `http.connections_max`.

use super::accept::ResponseMediaType;
use super::connection::{AcceptedConnection, ConnectionSlot, Connections, IDLE_WHEN_FULL};
use super::health;
use super::response::HttpError;
use super::server::serve_fixed;
use super::service::HttpService;
use super::tls::Tls;
use crate::config::HttpSettings;
use crate::metrics::Metrics;
use poem::Request;
use poem::http::{HeaderValue, StatusCode, header};
use poem::web::LocalAddr;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use vivarium_schema::Code;
use vivarium_storage::runtime::{Task, Threads};

/// The backoff after `accept` fails, for example for lack of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(50);
/// How long requests wait for the node to open before they are refused.
const OPENING_WAIT_MAX: Duration = Duration::from_secs(2);
/// The capacity of the hand-off channels.
const BACKLOG_MAX: usize = 64;
/// The first bytes of a liveness probe.
const PROBES: [&[u8]; 2] = [b"GET /health/live ", b"HEAD /health/live "];
const PROBE_BYTES_MAX: usize = PROBES[1].len();
/// The first byte of a TLS connection.
const TLS_HANDSHAKE: u8 = 0x16;
/// The answer to plain HTTP on a TLS port. It is no redirect, which would hide that a token was sent unencrypted.
const TLS_REQUIRED: &[u8] = b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-type: text/plain\r\n\r\n\
                              This port requires TLS. Use https:// instead of http://.\n";
/// How much of such a request is read: closing with unread bytes would reset the connection before the answer arrives.
const REFUSED_BYTES_MAX: u64 = 64 * 1024;

/// A bound socket with its accept loop.
pub struct Listener {
    address: SocketAddr,
    metrics: Arc<Metrics>,
    incoming: mpsc::Receiver<AcceptedConnection>,
    /// Dropping them closes the socket.
    tasks: [Task; 2],
}

/// Routes new connections by their first bytes.
#[derive(Clone)]
struct Router {
    probes: mpsc::Sender<AcceptedConnection>,
    others: mpsc::Sender<AcceptedConnection>,
    idle_max: Duration,
    tls: Option<Arc<Tls>>,
}

impl Listener {
    /// Starts accepting on `threads`. Liveness probes succeed from now on; other connections wait for the HTTP service.
    ///
    /// # Errors
    /// An OS error when the listener is unusable.
    pub fn open(
        listener: TcpListener,
        settings: &HttpSettings,
        tls: Option<Arc<Tls>>,
        threads: &Threads,
    ) -> io::Result<Listener> {
        let address = listener.local_addr()?;
        let listener = listener.into_std()?;
        let listener = threads.within(|| TcpListener::from_std(listener))?;
        let metrics = Arc::new(Metrics::default());
        if let Some(tls) = &tls {
            metrics.certificates.follow_clients(tls);
        }
        let (probes, probing) = mpsc::channel(BACKLOG_MAX);
        let (others, incoming) = mpsc::channel(BACKLOG_MAX);
        let router = Router { probes, others, idle_max: settings.idle_max(), tls };
        let permits = Arc::new(Semaphore::new(settings.connections_max));
        let probing = short_connections(probing, address, settings);
        let tasks = [
            threads.spawn("listener", accept_loop(listener, router, permits, Arc::clone(&metrics))),
            threads.spawn("probes", answer_probes(probing)),
        ];
        Ok(Listener { address, metrics, incoming, tasks })
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The server's metrics.
    pub fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.metrics)
    }

    /// Awaits `opening`. If that takes long, as when a node without its log waits for peers, requests get 503
    /// with `message` meanwhile.
    pub async fn refuse_during<T>(
        &mut self,
        opening: impl Future<Output = T>,
        message: &'static str,
        settings: &HttpSettings,
    ) -> T {
        let mut opening = pin!(opening);
        if let Ok(opened) = timeout(OPENING_WAIT_MAX, &mut opening).await {
            return opened;
        }
        let (refused, _while_opening) = self.start_refusing(message, settings);
        loop {
            tokio::select! {
                biased;
                opened = &mut opening => return opened,
                Some(connection) = self.incoming.recv() => drop(refused.send(connection).await),
            }
        }
    }

    /// Refuses the connections sent to the first sender, until the second is dropped.
    fn start_refusing(
        &self,
        message: &'static str,
        settings: &HttpSettings,
    ) -> (mpsc::Sender<AcceptedConnection>, oneshot::Sender<()>) {
        let (refused, incoming) = mpsc::channel(BACKLOG_MAX);
        let (while_opening, opened) = oneshot::channel();
        tokio::spawn(refuse_requests(short_connections(incoming, self.address, settings), message, opened));
        (refused, while_opening)
    }

    /// Splits into the HTTP service's acceptor and the tasks that feed it.
    pub(super) fn into_acceptor(self, service: &HttpService) -> (Connections, [Task; 2]) {
        let options = service.options();
        let connections = Connections {
            incoming: self.incoming,
            local: LocalAddr(self.address.into()),
            idle_max: options.http.idle_max(),
            // A request may arrive slowly and then run for as long as an operation may.
            request_max: options.http.arrival_max() + options.operation_max,
            exemptions: service.exemptions(),
            stalls: Arc::clone(service.stalls()),
        };
        (connections, self.tasks)
    }
}

/// An acceptor for requests that are answered immediately.
fn short_connections(
    incoming: mpsc::Receiver<AcceptedConnection>,
    address: SocketAddr,
    settings: &HttpSettings,
) -> Connections {
    Connections {
        incoming,
        local: LocalAddr(address.into()),
        idle_max: settings.idle_max(),
        request_max: settings.arrival_max(),
        exemptions: Arc::default(),
        stalls: Arc::default(),
    }
}

async fn accept_loop(listener: TcpListener, router: Router, permits: Arc<Semaphore>, metrics: Arc<Metrics>) {
    let mut arriving = JoinSet::new();
    loop {
        let permit = Arc::clone(&permits).acquire_owned().await.expect("the semaphore is never closed");
        while arriving.try_join_next().is_some() {}
        match listener.accept().await {
            Ok((stream, client)) => {
                // Responses are written in one piece, so Nagle's algorithm would only delay them.
                let _ = stream.set_nodelay(true);
                arriving.spawn(router.clone().dispatch(
                    stream,
                    client,
                    ConnectionSlot::new(Arc::clone(&metrics), permit),
                ));
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                sleep(ACCEPT_RETRY).await;
            }
        }
    }
}

impl Router {
    /// Peeks at the first bytes and routes the connection. An idle connection is closed.
    async fn dispatch(self, stream: TcpStream, client: SocketAddr, slot: ConnectionSlot) {
        let mut first = [0; PROBE_BYTES_MAX];
        let since = Instant::now();
        let read = loop {
            match timeout(self.idle_max.min(IDLE_WHEN_FULL), stream.peek(&mut first)).await {
                Ok(Ok(read)) => break read,
                Ok(Err(_)) => return,
                Err(_) if slot.is_last() || since.elapsed() >= self.idle_max => return,
                Err(_) => {}
            }
        };
        let (route, tls) = if PROBES.iter().any(|probe| first[..read].starts_with(probe)) {
            (self.probes, None)
        } else if self.tls.is_some() && first[0] != TLS_HANDSHAKE {
            // The connection closes whether or not the client reads the response.
            let _ = timeout(IDLE_WHEN_FULL, refuse_plaintext(stream)).await;
            return;
        } else {
            (self.others, self.tls)
        };
        if let Ok(stream) = stream.into_std() {
            // The receiver is dropped at shutdown.
            let _ = route.send(AcceptedConnection { stream, client, slot, tls }).await;
        }
    }
}

async fn refuse_plaintext(mut stream: TcpStream) -> io::Result<u64> {
    stream.write_all(TLS_REQUIRED).await?;
    stream.shutdown().await?;
    tokio::io::copy(&mut stream.take(REFUSED_BYTES_MAX), &mut tokio::io::sink()).await
}

/// Answers the first request of each connection and closes it, because the next request may not be a probe.
async fn answer_probes(connections: Connections) {
    let live = |_| {
        let mut response = health::live();
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        response
    };
    if let Err(error) = serve_fixed(connections, live, Box::pin(std::future::pending()), None).await {
        tracing::error!(%error, "liveness probes are no longer served");
    }
}

/// Answers all but liveness probes with 503, and closes all connections when the sender of `opened` is dropped.
async fn refuse_requests(connections: Connections, message: &'static str, opened: oneshot::Receiver<()>) {
    let refuse = move |request: Request| {
        if request.uri().path() == "/health/live" {
            return health::live();
        }
        HttpError::new(StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable, message)
            .into_response(ResponseMediaType::Json, "")
    };
    let opened = Box::pin(async { opened.await.unwrap_or_default() });
    if let Err(error) = serve_fixed(connections, refuse, opened, Some(OPENING_WAIT_MAX)).await {
        tracing::error!(%error, "requests are not served while the data directory opens");
    }
}
