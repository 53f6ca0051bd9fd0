//! The bytes of one connection: framing, buffering and deadlines.
//!
//! Invariant: memory for a message is allocated as its bytes arrive, never from its declared length.

use super::message::{Message, Output};
use super::{Options, Stream, lock};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use vivarium_sql_engine::{Error, SqlState};
use vivarium_storage::runtime::{self, Instant};

/// The size of one read.
const READ_BYTES: usize = 16 << 10;
/// The longest message before sign-in, as in PostgreSQL.
const STARTUP_BYTES_MAX: usize = 10_000;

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
pub struct Socket(Arc<(TcpStream, Mutex<Instant>)>);

/// One connection.
pub(crate) struct Wire {
    /// What has not been sent yet.
    pub output: Output,
    socket: Socket,
    stream: Box<dyn Stream>,
    input: Box<[u8]>,
    /// The part of `input` that has been received but not consumed.
    unread: std::ops::Range<usize>,
    arrival_max: Duration,
    message_bytes_max: usize,
}

impl Socket {
    pub(super) fn new(stream: TcpStream) -> Socket {
        Socket(Arc::new((stream, Mutex::new(runtime::now()))))
    }

    /// Makes all reads, including one in progress, return end of stream.
    pub(super) fn stop_reading(&self) {
        // It fails only if the client has gone already.
        let _ = self.0.0.shutdown(Shutdown::Read);
    }

    /// Whether the client has closed the connection, and sent nothing that is still unread. Does not wait. Only for the
    /// connection's own thread, because the socket is non-blocking meanwhile.
    pub(crate) fn has_hung_up(&self) -> bool {
        let stream = &self.0.0;
        let peeked = stream.set_nonblocking(true).and_then(|()| stream.peek(&mut [0]));
        match stream.set_nonblocking(false).and(peeked) {
            Ok(bytes) => bytes == 0,
            Err(error) => !matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted),
        }
    }

    fn set_deadline(&self, deadline: Instant) {
        *lock(&self.0.1) = deadline;
    }

    fn time_left(&self) -> io::Result<Option<Duration>> {
        let left = lock(&self.0.1).saturating_duration_since(runtime::now());
        if left.is_zero() { Err(ErrorKind::TimedOut.into()) } else { Ok(Some(left)) }
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.0.set_read_timeout(self.time_left()?)?;
        (&self.0.0).read(buffer)
    }
}

impl Write for Socket {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.0.0.set_write_timeout(self.time_left()?)?;
        (&self.0.0).write(buffer)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Wire {
    pub(super) fn new(socket: Socket, options: &Options) -> Wire {
        Wire {
            output: Output::default(),
            stream: Box::new(socket.clone()),
            socket,
            input: vec![0; READ_BYTES].into(),
            unread: 0..0,
            arrival_max: options.arrival_max,
            message_bytes_max: options.message_bytes_max,
        }
    }

    /// Continues in TLS.
    pub(super) fn encrypt(
        &mut self,
        start: impl FnOnce(Socket) -> io::Result<Box<dyn Stream>>,
    ) -> Result<(), SessionError> {
        // A man in the middle could have injected these bytes to pass them off as encrypted.
        if !self.unread.is_empty() {
            return Err(violation("received unencrypted data after the request for TLS"));
        }
        self.stream = start(self.socket.clone()).map_err(|_| SessionError::Closed)?;
        Ok(())
    }

    /// Reads a message without a type byte: the first of a connection.
    pub(super) fn read_startup(&mut self, deadline: Instant) -> Result<Vec<u8>, SessionError> {
        self.socket.set_deadline(deadline);
        self.read_body(STARTUP_BYTES_MAX, "PostgreSQL's protocol")
    }

    /// Reads a message of the sign-in.
    pub(super) fn read_password(&mut self, deadline: Instant) -> Result<Vec<u8>, SessionError> {
        self.socket.set_deadline(deadline);
        match self.take(1)?[0] {
            b'p' => self.read_body(STARTUP_BYTES_MAX, "PostgreSQL's protocol"),
            b'X' => Err(SessionError::Closed),
            _ => Err(violation("expected a password message")),
        }
    }

    /// Reads the next message; `None` if none has started by `deadline`.
    pub(crate) fn read(&mut self, deadline: Instant) -> Result<Option<Message>, SessionError> {
        if self.unread.is_empty() {
            self.socket.set_deadline(deadline);
            if !self.fill()? {
                return Ok(None);
            }
        }
        self.socket.set_deadline(runtime::now() + self.arrival_max);
        let tag = self.input[self.unread.start];
        self.unread.start += 1;
        Ok(Some(Message { tag, body: self.read_body(self.message_bytes_max, "sql.message_bytes_max")? }))
    }

    /// The type of the next message, if it has arrived.
    pub(crate) fn peek(&self) -> Option<u8> {
        self.input[self.unread.clone()].first().copied()
    }

    /// Whether nothing but a `Sync` has arrived and is unread.
    pub(crate) fn has_only_sync(&self) -> bool {
        matches!(self.input[self.unread.clone()], [] | [b'S', 0, 0, 0, 4])
    }

    /// Sends the output.
    pub(crate) fn flush(&mut self, deadline: Instant) -> Result<(), SessionError> {
        self.socket.set_deadline(deadline);
        let sent = self.stream.write_all(self.output.bytes()).and_then(|()| self.stream.flush());
        self.output.truncate(0);
        sent.map_err(|_| SessionError::Closed)
    }

    fn read_body(&mut self, bytes_max: usize, limit: &str) -> Result<Vec<u8>, SessionError> {
        let length = self.take(4)?.into_iter().fold(0, |length, byte| length << 8 | usize::from(byte));
        match length.checked_sub(4) {
            Some(bytes) if bytes <= bytes_max => self.take(bytes),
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

    /// Reads some bytes. False at the deadline.
    fn fill(&mut self) -> Result<bool, SessionError> {
        loop {
            match self.stream.read(&mut self.input).map_err(|error| error.kind()) {
                Err(ErrorKind::Interrupted) => {}
                Err(ErrorKind::WouldBlock | ErrorKind::TimedOut) => return Ok(false),
                Ok(0) | Err(_) => return Err(SessionError::Closed),
                Ok(count) => {
                    self.unread = 0..count;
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
