//! The bytes of one connection: framing, buffering and deadlines.
//!
//! Invariant: memory for a message is allocated as its bytes arrive, never from its declared length.

use super::message::{Message, Output};
use super::{Handshake, Options, Stream, lock};
use crate::session::memory::Held;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use vivarium_sql_engine::{Error, SqlState};
use vivarium_storage::runtime::{self, Instant};

/// The size of one read.
const READ_BYTES: usize = 16 << 10;
/// The longest message before sign-in, as in PostgreSQL.
const STARTUP_BYTES_MAX: usize = 10_000;
/// Less of a message than this is not counted: the number of sessions bounds the total.
const COUNTED_BYTES_MIN: usize = 64 << 10;
/// The type of TLS's first record.
const TLS_HANDSHAKE: u8 = 22;
/// A `Sync`. No message is shorter.
const SYNC: [u8; 5] = [b'S', 0, 0, 0, 4];
/// The deadline of reads that do not wait.
const PROBE_MAX: Duration = Duration::from_secs(1);
/// How late a timeout may end. The kernel rounds it up to its tick anyway.
const LATENESS_MAX: Duration = Duration::from_millis(2);

/// Why processing a message failed.
#[derive(Debug)]
pub(crate) enum SessionError {
    /// The statement failed, and the session continues.
    Failed(Error),
    /// The session ends with this error.
    Fatal(Error),
    /// The client cannot be reached any more.
    Closed,
}

impl From<Error> for SessionError {
    fn from(error: Error) -> SessionError {
        SessionError::Failed(error)
    }
}

/// A client's socket. Its reads and writes fail at a deadline, however many of them TLS needs.
#[derive(Clone)]
pub struct Socket(Arc<(TcpStream, Mutex<Timeouts>)>);

/// The deadline, and the timeouts that the socket has now.
struct Timeouts {
    deadline: Instant,
    read: Duration,
    write: Duration,
}

/// Tells whether a client has left. Does not wait.
pub type Departure = Arc<dyn Fn() -> bool + Send + Sync>;

/// One connection.
pub(crate) struct Wire {
    /// What has not been sent yet.
    pub output: Output,
    /// Only for the connection's own thread.
    pub has_left: Departure,
    /// The memory of the last message. `None` before the sign-in.
    pub input_memory: Option<Held>,
    /// The type of the last message.
    pub last_tag: u8,
    link: Arc<Mutex<Link>>,
    arrival_max: Duration,
    message_bytes_max: usize,
}

/// The stream and what it has received. A running statement shares it, to look for the end of its client.
struct Link {
    /// `None` for a script, which has no connection of its own.
    socket: Option<Socket>,
    stream: Box<dyn Stream>,
    input: Box<[u8]>,
    /// The part of `input` that has been received but not consumed.
    unread: std::ops::Range<usize>,
}

impl Socket {
    pub(super) fn new(stream: TcpStream) -> Socket {
        let timeouts = Timeouts { deadline: runtime::now(), read: Duration::MAX, write: Duration::MAX };
        Socket(Arc::new((stream, Mutex::new(timeouts))))
    }

    /// Makes all reads, including one in progress, return end of stream.
    pub(super) fn stop_reading(&self) {
        // It fails only if the client has gone already.
        let _ = self.0.0.shutdown(Shutdown::Read);
    }

    fn set_deadline(&self, deadline: Instant) {
        lock(&self.0.1).deadline = deadline;
    }

    fn peek(&self, buffer: &mut [u8]) -> io::Result<usize> {
        self.arm(|timeouts| &mut timeouts.read, TcpStream::set_read_timeout)?;
        self.0.0.peek(buffer)
    }

    /// Makes a timeout end at the deadline. That takes a system call, unless it is about as long as the last one.
    fn arm(
        &self,
        timeout: fn(&mut Timeouts) -> &mut Duration,
        set: fn(&TcpStream, Option<Duration>) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut timeouts = lock(&self.0.1);
        let left = timeouts.deadline.saturating_duration_since(runtime::now());
        if left.is_zero() {
            return Err(ErrorKind::TimedOut.into());
        }
        let (armed, wanted) = (timeout(&mut timeouts), left + LATENESS_MAX / 2);
        if !(left..=left + LATENESS_MAX).contains(armed) {
            set(&self.0.0, Some(wanted))?;
            *armed = wanted;
        }
        Ok(())
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.arm(|timeouts| &mut timeouts.read, TcpStream::set_read_timeout)?;
        (&self.0.0).read(buffer)
    }
}

impl Write for Socket {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.arm(|timeouts| &mut timeouts.write, TcpStream::set_write_timeout)?;
        (&self.0.0).write(buffer)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Wire {
    pub(super) fn new(socket: Socket, options: &Options) -> Wire {
        let link = Link::new(Box::new(socket.clone()), Some(socket));
        let probed = Arc::clone(&link);
        Wire::over(link, Arc::new(move || lock(&probed).has_left()), options)
    }

    /// A wire without a connection, whose owner reads the output.
    pub(super) fn detached(has_left: Departure, options: &Options) -> Wire {
        Wire::over(Link::new(Box::new(io::empty()), None), has_left, options)
    }

    fn over(link: Arc<Mutex<Link>>, has_left: Departure, options: &Options) -> Wire {
        let Options { arrival_max, message_bytes_max, .. } = *options;
        Wire {
            output: Output::default(),
            input_memory: None,
            last_tag: 0,
            has_left,
            link,
            arrival_max,
            message_bytes_max,
        }
    }

    /// Continues in TLS.
    pub(super) fn encrypt(
        &mut self,
        start: impl FnOnce(Socket) -> io::Result<(Box<dyn Stream>, Handshake)>,
    ) -> Result<Handshake, SessionError> {
        let mut link = lock(&self.link);
        // A man in the middle could have injected these bytes to pass them off as encrypted.
        if !link.unread.is_empty() {
            return Err(violation("received unencrypted data after the request for TLS"));
        }
        let socket = link.socket.clone().ok_or(SessionError::Closed)?;
        let (stream, handshake) = start(socket).map_err(|_| SessionError::Closed)?;
        link.stream = stream;
        Ok(handshake)
    }

    /// Whether the connection begins with a handshake of TLS. No startup message is long enough to begin alike.
    pub(super) fn begins_with_tls(&self, deadline: Instant) -> bool {
        let (link, mut first) = (self.link_until(deadline), [0]);
        // The read that follows meets the same failure.
        link.socket.as_ref().is_some_and(|socket| socket.peek(&mut first).is_ok()) && first == [TLS_HANDSHAKE]
    }

    /// Reads a message without a type byte: the first of a connection.
    pub(super) fn read_startup(&mut self, deadline: Instant) -> Result<Vec<u8>, SessionError> {
        self.link_until(deadline).read_body(STARTUP_BYTES_MAX, "PostgreSQL's protocol")
    }

    /// Reads a message of the sign-in.
    pub(super) fn read_password(&mut self, deadline: Instant) -> Result<Vec<u8>, SessionError> {
        let mut link = self.link_until(deadline);
        match link.take(1)?[0] {
            b'p' => link.read_body(STARTUP_BYTES_MAX, "PostgreSQL's protocol"),
            b'X' => Err(SessionError::Closed),
            _ => Err(violation("expected a password message")),
        }
    }

    /// Waits for the beginning of the next message. False at the deadline.
    pub(crate) fn wait(&mut self, deadline: Instant) -> Result<bool, SessionError> {
        self.input_memory.iter_mut().for_each(|memory| memory.set(0));
        let mut link = self.link_until(deadline);
        Ok(!link.unread.is_empty() || link.fill()?)
    }

    /// Reads the next message; `None` if none has started by `deadline`. One without room is skipped, and `Failed`.
    pub(crate) fn read(&mut self, deadline: Instant) -> Result<Option<Message>, SessionError> {
        if !self.wait(deadline)? {
            return Ok(None);
        }
        let mut link = lock(&self.link);
        link.set_deadline(runtime::now() + self.arrival_max);
        let tag = link.unread()[0];
        link.unread.start += 1;
        self.last_tag = tag;
        let length = link.read_length(self.message_bytes_max, "sql.message_bytes_max")?;
        let mut body = link.take(length.min(COUNTED_BYTES_MIN))?;
        while body.len() < length {
            let left = length - body.len();
            let reserved = self.input_memory.as_mut().map_or(Ok(()), |memory| memory.resize(body.len()));
            if let Err(error) = reserved {
                drop(body);
                return link.skip(left).and(Err(error.into()));
            }
            body.extend(link.take(left.min(COUNTED_BYTES_MIN))?);
        }
        Ok(Some(Message { tag, body }))
    }

    /// Takes the next message, if all of it has arrived and its length is valid.
    pub(crate) fn take_arrived(&mut self) -> Option<Message> {
        let mut link = lock(&self.link);
        let (&[tag, length @ ..], rest) = link.unread().split_first_chunk::<{ SYNC.len() }>()?;
        let length = (u32::from_be_bytes(length) as usize).checked_sub(4).filter(|it| *it <= self.message_bytes_max)?;
        let body = rest.get(..length)?.to_vec();
        link.unread.start += SYNC.len() + length;
        self.last_tag = tag;
        self.input_memory.iter_mut().filter(|memory| memory.bytes() > 0).for_each(|memory| memory.set(0));
        Some(Message { tag, body })
    }

    /// The type of the next message, if it has arrived.
    pub(crate) fn peek(&self) -> Option<u8> {
        lock(&self.link).unread().first().copied()
    }

    /// Whether nothing but a `Sync` and a `Terminate` has arrived and is unread.
    pub(crate) fn has_no_further_work(&self) -> bool {
        matches!(lock(&self.link).after_sync(), [] | [b'X', ..])
    }

    /// Sends the output.
    pub(crate) fn flush(&mut self, deadline: Instant) -> Result<(), SessionError> {
        if self.flush_until(deadline)? { Ok(()) } else { Err(SessionError::Closed) }
    }

    /// Sends the output. False if some is left at the deadline.
    pub(crate) fn flush_until(&mut self, deadline: Instant) -> Result<bool, SessionError> {
        let (mut link, mut sent) = (self.link_until(deadline), 0);
        let flushed = loop {
            let written = match &self.output.bytes()[sent..] {
                [] => link.stream.flush().map(|()| None),
                rest => link.stream.write(rest).map(Some),
            };
            match written.map_err(|error| error.kind()) {
                Ok(None) => break Ok(true),
                Ok(Some(count @ 1..)) => sent += count,
                Err(ErrorKind::Interrupted) => {}
                Err(ErrorKind::WouldBlock | ErrorKind::TimedOut) => break Ok(false),
                Ok(Some(0)) | Err(_) => break Err(SessionError::Closed),
            }
        };
        drop(link);
        self.output.consume(sent);
        flushed
    }

    fn link_until(&self, deadline: Instant) -> MutexGuard<'_, Link> {
        let link = lock(&self.link);
        link.set_deadline(deadline);
        link
    }
}

impl Link {
    fn new(stream: Box<dyn Stream>, socket: Option<Socket>) -> Arc<Mutex<Link>> {
        Arc::new(Mutex::new(Link { socket, stream, input: vec![0; READ_BYTES].into(), unread: 0..0 }))
    }

    fn set_deadline(&self, deadline: Instant) {
        if let Some(socket) = &self.socket {
            socket.set_deadline(deadline);
        }
    }

    fn unread(&self) -> &[u8] {
        &self.input[self.unread.clone()]
    }

    fn after_sync(&self) -> &[u8] {
        self.unread().strip_prefix(&SYNC).unwrap_or(self.unread())
    }

    /// Whether the client has ended the session or the stream, and asked for nothing before that. It has to read,
    /// because a `Terminate` or TLS's `close_notify` stands before the end of the socket.
    fn has_left(&mut self) -> bool {
        let Some(socket) = self.socket.clone() else { return false };
        socket.set_deadline(runtime::now() + PROBE_MAX);
        let mut filled = socket.0.0.set_nonblocking(true).map(|()| true).map_err(|_| SessionError::Closed);
        while matches!(filled, Ok(true)) && self.after_sync().len() < SYNC.len() {
            filled = self.fill();
        }
        let is_terminated = self.after_sync().first() == Some(&b'X');
        socket.0.0.set_nonblocking(false).is_err() || filled.is_err() || is_terminated
    }

    fn read_body(&mut self, bytes_max: usize, limit: &str) -> Result<Vec<u8>, SessionError> {
        let length = self.read_length(bytes_max, limit)?;
        self.take(length)
    }

    fn skip(&mut self, mut count: usize) -> Result<(), SessionError> {
        while count > 0 {
            count -= self.take(count.min(READ_BYTES))?.len();
        }
        Ok(())
    }

    fn read_length(&mut self, bytes_max: usize, limit: &str) -> Result<usize, SessionError> {
        let length = self.take(4)?.into_iter().fold(0, |length, byte| length << 8 | usize::from(byte));
        match length.checked_sub(4) {
            Some(bytes) if bytes <= bytes_max => Ok(bytes),
            Some(bytes) => Err(violation(format!("a message of {bytes} bytes is longer than {bytes_max} ({limit})"))),
            None => Err(violation("invalid message length")),
        }
    }

    fn take(&mut self, count: usize) -> Result<Vec<u8>, SessionError> {
        let mut bytes = Vec::with_capacity(count.min(READ_BYTES));
        while bytes.len() < count {
            if self.unread.is_empty() && !self.fill()? {
                return Err(violation("a message did not arrive in time"));
            }
            let end = self.unread.end.min(self.unread.start + count - bytes.len());
            bytes.extend_from_slice(&self.input[self.unread.start..end]);
            self.unread.start = end;
        }
        Ok(bytes)
    }

    /// Reads some bytes behind the few that are unread. False at the deadline.
    fn fill(&mut self) -> Result<bool, SessionError> {
        self.input.copy_within(self.unread.clone(), 0);
        self.unread = 0..self.unread.len();
        loop {
            match self.stream.read(&mut self.input[self.unread.end..]).map_err(|error| error.kind()) {
                Err(ErrorKind::Interrupted) => {}
                Err(ErrorKind::WouldBlock | ErrorKind::TimedOut) => return Ok(false),
                Ok(0) | Err(_) => return Err(SessionError::Closed),
                Ok(count) => {
                    self.unread.end += count;
                    return Ok(true);
                }
            }
        }
    }
}

/// Ends a connection whose client does not follow the protocol.
pub(crate) fn violation(message: impl Into<String>) -> SessionError {
    SessionError::Fatal(Error::new(SqlState::PROTOCOL_VIOLATION, message))
}
