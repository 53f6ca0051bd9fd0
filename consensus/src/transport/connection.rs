//! A framed connection with an idle timeout.

use super::disconnect::DisconnectReason;
use super::frame::{Frame, HANDSHAKE_FRAME_BYTES_MAX, MAGIC};
use std::future::{Future, poll_fn};
use std::io::ErrorKind;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf, split};
use vivarium_storage::runtime::{Instant, now, timeout};

/// The idle timeout. The dialer pings every second, and the acceptor responds.
const SILENCE_MAX: Duration = Duration::from_millis(2_500);
/// The assumed minimum bandwidth, which extends the timeout while written bytes may still be in transit.
const BYTES_PER_SECOND_MIN: u64 = 1 << 20;
/// So many bytes received count as a ping, since the real one may wait behind them for longer than the idle timeout.
const PING_BYTES: usize = 256 << 10;
/// The default read size.
const READ_BYTES: usize = 64 << 10;
/// The maximum read size, so that memory grows with the bytes received rather than the length announced.
const READ_BYTES_MAX: usize = 1 << 20;
/// The prefixes of TLS records: a client's handshake, and a server's alert in response to plaintext.
const TLS_RECORDS: [[u8; 2]; 2] = [[0x16, 0x03], [0x15, 0x03]];
/// Input discarded before closing, so that the peer can still read the reason.
const DRAIN_BYTES_MAX: usize = 64 << 10;
/// The time limit for that.
const DRAIN_FOR: Duration = Duration::from_millis(500);

/// A connection that is not split yet.
pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// When the peer was last heard from, and the bytes written since.
struct LastHeard(Mutex<(Instant, u64)>);

impl LastHeard {
    fn heard(&self) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = (now(), 0);
    }
    fn wrote(&self, bytes: usize) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).1 += bytes as u64;
    }
    /// The current idle timeout and its deadline.
    fn limit(&self) -> (Duration, Instant) {
        let (heard, written) = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let limit = SILENCE_MAX + Duration::from_secs(written) / BYTES_PER_SECOND_MIN as u32;
        (limit, heard + limit)
    }
}

/// The reading half.
pub(super) struct Incoming {
    half: ReadHalf<Box<dyn Duplex>>,
    buffer: Vec<u8>,
    /// Where in the buffer the next frame starts.
    start: usize,
    /// Bytes received since they last counted as a ping.
    unacknowledged_bytes: usize,
    last_heard: Arc<LastHeard>,
}

/// The writing half.
pub(super) struct Outgoing {
    half: WriteHalf<Box<dyn Duplex>>,
    last_heard: Arc<LastHeard>,
}

/// Both halves of a connection.
pub(super) fn halves(stream: Box<dyn Duplex>) -> (Incoming, Outgoing) {
    let (read, write) = split(stream);
    let last_heard = Arc::new(LastHeard(Mutex::new((now(), 0))));
    (
        Incoming { half: read, buffer: Vec::new(), start: 0, unacknowledged_bytes: 0, last_heard: last_heard.clone() },
        Outgoing { half: write, last_heard },
    )
}

impl Incoming {
    /// Reads and checks the peer's first eight bytes.
    ///
    /// # Errors
    /// `ForeignProtocol` if they are not the protocol's magic.
    pub async fn magic(&mut self) -> Result<(), DisconnectReason> {
        while self.buffer.len() < MAGIC.len() {
            if !MAGIC.starts_with(&self.buffer) {
                break;
            }
            self.fill_buffer(HANDSHAKE_FRAME_BYTES_MAX).await?;
        }
        if !self.buffer.starts_with(&MAGIC) {
            let shown = &self.buffer[..self.buffer.len().min(16)];
            if TLS_RECORDS.iter().any(|record| shown.starts_with(record)) {
                return Err(DisconnectReason::Tls("the other side uses it, but this node does not".to_owned()));
            }
            return Err(DisconnectReason::ForeignProtocol(format!("\"{}\"", shown.escape_ascii())));
        }
        self.start = MAGIC.len();
        Ok(())
    }

    /// Reads and validates the next frame.
    ///
    /// # Errors
    /// The connection closed or timed out, or the frame is malformed.
    pub async fn frame(&mut self, bytes_max: usize) -> Result<Frame, DisconnectReason> {
        loop {
            match self.buffered_frame(bytes_max)? {
                Ok(frame) => return Ok(frame),
                Err(missing) => self.fill_buffer(missing).await?,
            }
        }
    }

    /// As [`Incoming::frame`], but also returns a ping after each [`PING_BYTES`], even in the middle of a frame.
    ///
    /// # Errors
    /// As [`Incoming::frame`].
    pub async fn frame_or_ping(&mut self, bytes_max: usize) -> Result<Frame, DisconnectReason> {
        while self.unacknowledged_bytes < PING_BYTES {
            match self.buffered_frame(bytes_max)? {
                Ok(frame) => return Ok(frame),
                Err(missing) => self.fill_buffer(missing).await?,
            }
        }
        self.unacknowledged_bytes = 0;
        Ok(Frame::Ping)
    }

    /// The next frame if it has arrived, or else the least number of missing bytes.
    fn buffered_frame(&mut self, bytes_max: usize) -> Result<Result<Frame, usize>, DisconnectReason> {
        Ok(Frame::take(&self.buffer[self.start..], bytes_max)?.map(|(frame, taken)| {
            self.start += taken;
            frame
        }))
    }

    /// True if a whole frame has arrived, so that [`Incoming::frame`] will not wait.
    pub fn has_frame(&self) -> bool {
        Frame::is_whole(&self.buffer[self.start..])
    }

    async fn fill_buffer(&mut self, missing: usize) -> Result<(), DisconnectReason> {
        self.buffer.drain(..self.start);
        self.start = 0;
        if self.buffer.is_empty() && self.buffer.capacity() > READ_BYTES_MAX {
            self.buffer = Vec::new();
        }
        self.buffer.reserve(missing.clamp(READ_BYTES, READ_BYTES_MAX));
        loop {
            let (limit, until) = self.last_heard.limit();
            match timeout(until.saturating_duration_since(now()), self.half.read_buf(&mut self.buffer)).await {
                Ok(Ok(0)) => return Err(DisconnectReason::Closed),
                Ok(Ok(bytes)) => {
                    self.unacknowledged_bytes = self.unacknowledged_bytes.saturating_add(bytes);
                    break;
                }
                // TLS reports a close without `close_notify` as an error.
                Ok(Err(error)) if error.kind() == ErrorKind::UnexpectedEof => return Err(DisconnectReason::Closed),
                Ok(Err(error)) => return Err(super::tls::read_failure(&error)),
                // Writes have extended the deadline.
                Err(_) if now() < self.last_heard.limit().1 => {}
                Err(_) => return Err(DisconnectReason::IdleTimeout(limit)),
            }
        }
        self.last_heard.heard();
        Ok(())
    }

    /// Discards pending input: closing with unread bytes would reset the connection and lose the final frame.
    async fn drain(&mut self) {
        let mut drained = 0;
        while drained < DRAIN_BYTES_MAX {
            self.buffer.clear();
            match self.half.read_buf(&mut self.buffer).await {
                Ok(read) if read > 0 => drained += read,
                _ => return,
            }
        }
    }
}

impl Outgoing {
    /// Writes all of `bytes`.
    ///
    /// # Errors
    /// When the connection is broken.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<(), DisconnectReason> {
        let broken = |error: std::io::Error| DisconnectReason::Broken(error.to_string());
        self.last_heard.wrote(bytes.len());
        #[cfg(madsim)]
        vivarium_storage::runtime::note_sent(bytes);
        self.half.write_all(bytes).await.map_err(broken)?;
        self.half.flush().await.map_err(broken)
    }

    /// Writes a final message and closes gracefully, so that the peer can read it.
    pub async fn goodbye(&mut self, incoming: &mut Incoming, bytes: &[u8]) {
        let closing = async {
            if self.write(bytes).await.is_ok() && self.half.shutdown().await.is_ok() {
                incoming.drain().await;
            }
        };
        // Best effort.
        let _ = timeout(DRAIN_FOR, closing).await;
    }
}

/// Resolves with the first of two futures. Alternates the polling order, so that neither starves.
pub(super) async fn first<T>(one: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    let (mut one, mut other) = (pin!(one), pin!(other));
    let mut turn = false;
    poll_fn(|context| {
        turn = !turn;
        let ahead = if turn { one.as_mut().poll(context) } else { other.as_mut().poll(context) };
        match ahead {
            Poll::Pending if turn => other.as_mut().poll(context),
            Poll::Pending => one.as_mut().poll(context),
            ready => ready,
        }
    })
    .await
}
