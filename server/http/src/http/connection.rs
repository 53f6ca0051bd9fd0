//! Idle and request timeouts of client connections.
//!
//! Invariant: a connection closes in bounded time if its client is idle, trickles a request, or does not read its
//! response.

use super::stalls::{Stall, WriteStalls};
use super::tls::{ClientStream, Tls};
use crate::metrics::Metrics;
use poem::http::uri::Scheme;
use poem::listener::Acceptor;
use poem::web::{LocalAddr, RemoteAddr};
use std::collections::BTreeMap;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::{Instant, Sleep};

/// The idle timeout while the connection limit is reached.
pub const IDLE_WHEN_FULL: Duration = Duration::from_secs(5);
/// hyper doubles a connection's buffer whenever a read fills it, up to 400 KiB that no budget counts. This stops it at 64.
const READ_BYTES_MAX: usize = 60 << 10;

/// Why an address cannot be listened on.
#[derive(Debug, thiserror::Error)]
#[error("{source}")]
pub struct BindError {
    /// Another process listens on the address.
    pub in_use: bool,
    /// The operating system's reason.
    pub source: io::Error,
}

/// Binds the address. Called before the data folder is opened, so that a port in use fails fast.
///
/// # Errors
/// When binding fails.
pub async fn bind(address: SocketAddr) -> Result<TcpListener, BindError> {
    TcpListener::bind(address)
        .await
        .map_err(|source| BindError { in_use: source.kind() == io::ErrorKind::AddrInUse, source })
}

/// Counts, by client address, the running requests that exempt their connection from timeouts.
#[derive(Default)]
pub struct TimeoutExemptions(Mutex<BTreeMap<SocketAddr, usize>>);

/// Exempts a connection from timeouts until it is dropped.
pub struct Exemption<'a>(&'a TimeoutExemptions, SocketAddr);

impl TimeoutExemptions {
    /// Exempts the connection of `client`.
    pub fn begin(&self, client: SocketAddr) -> Exemption<'_> {
        *self.lock().entry(client).or_default() += 1;
        Exemption(self, client)
    }

    fn has(&self, client: SocketAddr) -> bool {
        self.lock().contains_key(&client)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, usize>> {
        // The map stays consistent even if a lock holder panics.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Exemption<'_> {
    fn drop(&mut self) {
        let mut clients = self.0.lock();
        if let Some(count) = clients.get_mut(&self.1) {
            *count -= 1;
            if *count == 0 {
                clients.remove(&self.1);
            }
        }
    }
}

/// Feeds poem with the connections that the listener accepted.
pub struct Connections {
    pub incoming: mpsc::Receiver<AcceptedConnection>,
    pub local: LocalAddr,
    pub idle_max: Duration,
    pub request_max: Duration,
    pub exemptions: Arc<TimeoutExemptions>,
    pub stalls: Arc<WriteStalls>,
}

/// A connection in transit from the listener to the threads that serve it.
pub struct AcceptedConnection {
    pub stream: std::net::TcpStream,
    pub client: SocketAddr,
    pub slot: ConnectionSlot,
    /// Set when the client has begun a TLS handshake.
    pub tls: Option<Arc<Tls>>,
}

/// One slot of the connection limit, released on drop.
pub struct ConnectionSlot {
    metrics: Arc<Metrics>,
    permit: OwnedSemaphorePermit,
}

impl ConnectionSlot {
    pub fn new(metrics: Arc<Metrics>, permit: OwnedSemaphorePermit) -> ConnectionSlot {
        metrics.connections.inc();
        ConnectionSlot { metrics, permit }
    }

    /// True when no other connection can be accepted.
    pub fn is_last(&self) -> bool {
        self.permit.semaphore().available_permits() == 0
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.metrics.connections.dec();
    }
}

impl Acceptor for Connections {
    type Io = Connection;

    fn local_addr(&self) -> Vec<LocalAddr> {
        vec![self.local.clone()]
    }

    async fn accept(&mut self) -> io::Result<(Connection, LocalAddr, RemoteAddr, Scheme)> {
        // The listener closes only at shutdown; no connection follows.
        let Some(AcceptedConnection { stream, client, slot, tls }) = self.incoming.recv().await else {
            return pending().await;
        };
        // The address may be that of a connection that was reset, and whose mutation still runs.
        slot.metrics.running.forget_departure(client);
        let connection = Connection {
            stream: ClientStream::new(TcpStream::from_std(stream)?, tls.as_deref()),
            client,
            exemptions: Arc::clone(&self.exemptions),
            stalls: Arc::clone(&self.stalls),
            stall: None,
            timer: Box::pin(tokio::time::sleep(self.idle_max.min(IDLE_WHEN_FULL))),
            idle_max: self.idle_max,
            request_max: self.request_max,
            last_activity: Instant::now(),
            request_since: None,
            is_abandoned: false,
            slot,
        };
        let scheme = if tls.is_some() { Scheme::HTTPS } else { Scheme::HTTP };
        Ok((connection, self.local.clone(), RemoteAddr(client.into()), scheme))
    }
}

/// A stream with deadlines: at most `request_max` from the first byte of a request to the first byte of its response,
/// unless it is in [`TimeoutExemptions`]; otherwise at most `idle_max` between any two bytes.
pub struct Connection {
    stream: ClientStream,
    client: SocketAddr,
    exemptions: Arc<TimeoutExemptions>,
    stalls: Arc<WriteStalls>,
    /// From a write that would block until the next flush, which hyper begins when its buffer is empty.
    stall: Option<Stall>,
    /// Armed for the earliest possible deadline and reset only when it fires, which keeps requests cheap.
    timer: Pin<Box<Sleep>>,
    idle_max: Duration,
    request_max: Duration,
    last_activity: Instant,
    request_since: Option<Instant>,
    /// The client hung up during a streamed response.
    is_abandoned: bool,
    slot: ConnectionSlot,
}

impl Connection {
    fn deadline(&self) -> Instant {
        match self.request_since {
            Some(since) => since + self.request_max,
            None if self.slot.is_last() => self.last_activity + self.idle_max.min(IDLE_WHEN_FULL),
            None => self.last_activity + self.idle_max,
        }
    }

    fn poll_deadline(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while self.timer.as_mut().poll(context).is_ready() {
            let deadline = self.deadline();
            let now = Instant::now();
            if deadline > now {
                // The connection limit may be reached before then, which shortens the timeout.
                self.timer.as_mut().reset(deadline.min(now + IDLE_WHEN_FULL));
            } else if self.exemptions.has(self.client) {
                self.timer.as_mut().reset(now + self.idle_max);
            } else {
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }

    /// Records write progress, or checks the deadline when the write would block.
    fn written(&mut self, context: &mut Context<'_>, poll: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if poll.is_ready() {
            self.request_since = None;
            self.last_activity = Instant::now();
        } else if self.stall.is_none() {
            self.stall = Some(self.stalls.begin(self.client));
        }
        self.within_deadline(context, poll)
    }

    /// Fails an operation that would block beyond the deadline. With TLS, flushing and closing can block too.
    fn within_deadline<T>(&mut self, context: &mut Context<'_>, poll: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if poll.is_ready() {
            return poll;
        }
        self.poll_deadline(context).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.slot.metrics.running.forget_departure(self.client);
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let poll = self.stream.poll(context, |stream, context| {
            if buffer.remaining() <= READ_BYTES_MAX {
                return stream.poll_read(context, buffer);
            }
            Pin::new(&mut stream.take(READ_BYTES_MAX as u64)).poll_read(context, buffer)
        });
        if buffer.filled().len() > before && self.request_since.is_none() {
            self.request_since = Some(Instant::now());
        } else if poll.is_ready() && self.request_since.is_none() && buffer.remaining() > 0 {
            self.is_abandoned = self.exemptions.has(self.client);
        } else if poll.is_ready() && buffer.filled().len() == before && buffer.remaining() > 0 {
            // poem lets the request run on, so its operation has to look.
            self.slot.metrics.running.note_departure(self.client);
        }
        self.within_deadline(context, poll)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let poll = self.stream.poll(context, |stream, context| stream.poll_write(context, bytes));
        self.written(context, poll)
    }
    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stall = None;
        // poem keeps a connection until a write fails, which for a quiet subscription takes two keep-alives.
        if self.is_abandoned {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let poll = self.stream.poll(context, |stream, context| stream.poll_flush(context));
        self.within_deadline(context, poll)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let poll = self.stream.poll(context, |stream, context| stream.poll_shutdown(context));
        self.within_deadline(context, poll)
    }
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let poll = self.stream.poll(context, |stream, context| stream.poll_write_vectored(context, parts));
        self.written(context, poll)
    }
    fn is_write_vectored(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;
    use tokio::sync::Semaphore;

    async fn pair(idle_ms: u64, request_ms: u64) -> (Connection, TcpStream) {
        let listener = bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let address = listener.local_addr().unwrap();
        let peer = TcpStream::connect(address).await.unwrap();
        let (stream, client) = listener.accept().await.unwrap();
        let permit = Arc::new(Semaphore::new(1)).acquire_owned().await.unwrap();
        let (arrives, incoming) = mpsc::channel(1);
        let slot = ConnectionSlot::new(Arc::new(Metrics::default()), permit);
        arrives
            .try_send(AcceptedConnection { stream: stream.into_std().unwrap(), client, slot, tls: None })
            .ok()
            .unwrap();
        let mut connections = Connections {
            incoming,
            local: LocalAddr(address.into()),
            idle_max: Duration::from_millis(idle_ms),
            request_max: Duration::from_millis(request_ms),
            exemptions: Arc::default(),
            stalls: Arc::default(),
        };
        (connections.accept().await.unwrap().0, peer)
    }

    #[tokio::test]
    async fn an_idle_connection_is_closed() {
        let (mut connection, _client) = pair(20, 10_000).await;
        let error = connection.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_trickling_request_times_out() {
        let (mut connection, mut client) = pair(10_000, 30).await;
        for _ in 0..3 {
            client.write_all(b"x").await.unwrap();
            connection.read_u8().await.unwrap();
        }
        // The timer was armed with the idle timeout when the connection opened; make it fire now.
        connection.timer.as_mut().reset(Instant::now());
        let error = connection.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn an_exempt_request_keeps_its_connection() {
        let (mut connection, mut client) = pair(10, 10).await;
        client.write_all(b"x").await.unwrap();
        connection.read_u8().await.unwrap();
        let exemptions = Arc::clone(&connection.exemptions);
        let work = exemptions.begin(client.local_addr().unwrap());
        let silent = tokio::time::timeout(Duration::from_millis(100), connection.read_u8()).await;
        assert!(silent.is_err(), "{silent:?}");
        drop(work);
        assert_eq!(connection.read_u8().await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_client_that_never_reads_is_disconnected() {
        let (mut connection, mut client) = pair(100, 100).await;
        client.write_all(b"x").await.unwrap();
        connection.read_u8().await.unwrap();
        // More than the buffers of both ends hold.
        let error = connection.write_all(&vec![7; 64 << 20]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn an_answer_ends_the_request() {
        let (mut connection, mut client) = pair(10_000, 10_000).await;
        client.write_all(b"x").await.unwrap();
        connection.read_u8().await.unwrap();
        assert!(connection.request_since.is_some());
        connection.write_all(b"y").await.unwrap();
        assert!(connection.request_since.is_none());
    }
}
