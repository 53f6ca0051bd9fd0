//! The bytes that a client sends, on their way to the WebSocket library: a large message waits for memory, as a body does.
//!
//! The library reserves the announced length of a frame, and never shrinks that buffer. So long frames are cut into fragments.
//!
//! Invariant: beyond its first 16 KiB, a message stays in the socket until there is memory for it.

use super::link::Link;
use crate::http::body::{UNCOUNTED_BYTES, WEIGHT};
use crate::http::service::HttpService;
use futures_util::FutureExt;
use poem::Upgraded;
use std::io::{self, Cursor};
use std::mem::take;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncBufRead, AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf, Take};
use tokio::task::JoinHandle;
use tokio::time::{Sleep, timeout};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use vivarium_storage::meter::{BodyClaim, BodyOwner};

/// The size of the library's read buffer. A multiple of four, so that each fragment can have the mask of its frame.
pub const FRAGMENT_BYTES_MAX: usize = 512;
const HEADER_BYTES_MAX: usize = 14;

/// A connection whose reads yield short frames.
pub struct Incoming {
    /// Its limit is the rest of the present fragment's payload.
    connection: Take<Link>,
    service: HttpService,
    /// Whose share of the memory its messages use.
    pub owner: BodyOwner,
    /// The start of a header that has not arrived whole.
    received_header: Vec<u8>,
    /// The header of the present fragment, as far as the library has not read it.
    unread_header: Vec<u8>,
    /// What is left of the present frame after that fragment.
    frame: Option<(FrameHeader, u64)>,
    /// The payload of the present message so far.
    message_bytes: u64,
    large: Option<LargeMessage>,
}

struct LargeMessage {
    deadline: Pin<Box<Sleep>>,
    memory: Memory,
}

enum Memory {
    /// By a task of its own: a socket that is not read for a while must not hold up the queue of claims.
    Awaited(JoinHandle<Option<BodyClaim>>),
    Granted(BodyClaim),
}

impl Incoming {
    pub fn new(connection: Upgraded, service: &HttpService, owner: BodyOwner) -> Incoming {
        Incoming {
            connection: Link::new(connection).take(0),
            service: service.clone(),
            owner,
            received_header: Vec::new(),
            unread_header: Vec::new(),
            frame: None,
            message_bytes: 0,
            large: None,
        }
    }

    /// The connection itself, whose frames are not cut.
    pub fn connection(&mut self) -> &mut Link {
        self.connection.get_mut()
    }

    /// The memory of the message that has just ended, if it is a large one.
    pub fn take_claim(&mut self, message_bytes: usize) -> Option<BodyClaim> {
        let Memory::Granted(mut claim) = self.large.take()?.memory else { return None };
        claim.set(message_bytes.saturating_mul(WEIGHT));
        Some(claim)
    }

    /// Reads more of the next header. False at the end of the connection.
    fn poll_header(&mut self, context: &mut Context<'_>) -> Poll<io::Result<bool>> {
        let mut connection = Pin::new(self.connection.get_mut());
        let arrived = ready!(connection.as_mut().poll_fill_buf(context))?;
        let known = self.received_header.len();
        let added = arrived.len().min(HEADER_BYTES_MAX - known);
        self.received_header.extend_from_slice(&arrived[..added]);
        let mut cursor = Cursor::new(&self.received_header);
        match FrameHeader::parse(&mut cursor) {
            Ok(None) => connection.consume(added),
            Ok(frame) => {
                connection.consume(cursor.position() as usize - known);
                self.received_header.clear();
                self.frame = frame;
            }
            // The library refuses it in the same way.
            Err(_) => {
                connection.consume(added);
                self.unread_header = take(&mut self.received_header);
            }
        }
        Poll::Ready(Ok(added > 0))
    }

    /// Begins the next fragment of a frame of which `bytes` are left.
    fn poll_fragment(&mut self, context: &mut Context<'_>, header: FrameHeader, bytes: u64) -> Poll<io::Result<()>> {
        let bytes_max = self.service.options().http.body_bytes_max as u64;
        // The library refuses a frame that is too long as soon as it has the header.
        let length = if bytes > bytes_max { bytes } else { bytes.min(FRAGMENT_BYTES_MAX as u64) };
        let is_final = header.is_final && length == bytes;
        if matches!(header.opcode, OpCode::Data(_)) && bytes <= bytes_max {
            let known_bytes = self.message_bytes + bytes;
            if known_bytes > UNCOUNTED_BYTES as u64 {
                ready!(
                    self.poll_memory(context, if header.is_final { known_bytes.min(bytes_max) } else { bytes_max })
                )?;
            }
            self.message_bytes = if is_final { 0 } else { self.message_bytes + length };
        }
        FrameHeader { is_final, ..header }.format(length, &mut self.unread_header).map_err(io::Error::other)?;
        let rest = FrameHeader { opcode: OpCode::Data(Data::Continue), ..header };
        self.frame = (length < bytes).then_some((rest, bytes - length));
        self.connection.set_limit(length);
        Poll::Ready(Ok(()))
    }

    /// Waits until the present message has memory.
    fn poll_memory(&mut self, context: &mut Context<'_>, bytes: u64) -> Poll<io::Result<()>> {
        let large = self.large.get_or_insert_with(|| {
            let memory = self.service.state().databases().main().request_memory().clone();
            let owner = self.owner.clone();
            let arrival_max = self.service.options().http.arrival_max();
            let weight = (bytes as usize).saturating_mul(WEIGHT);
            let claim =
                tokio::spawn(async move { timeout(arrival_max, memory.claim_body_of(&owner, weight)).await.ok() });
            let mut deadline = Box::pin(tokio::time::sleep(arrival_max));
            // It wakes the task even if nothing else does.
            let _ = deadline.poll_unpin(context);
            LargeMessage { deadline, memory: Memory::Awaited(claim) }
        });
        if let Memory::Awaited(claim) = &mut large.memory {
            let Ok(Some(claim)) = ready!(claim.poll_unpin(context)) else {
                self.large = None;
                return Poll::Ready(Err(io::ErrorKind::QuotaExceeded.into()));
            };
            large.memory = Memory::Granted(claim);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for Incoming {
    /// Fails with [`io::ErrorKind::QuotaExceeded`] if a large message has not arrived in time.
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.large.take_if(|large| large.deadline.poll_unpin(context).is_ready()).is_some() {
            return Poll::Ready(Err(io::ErrorKind::QuotaExceeded.into()));
        }
        loop {
            if !this.unread_header.is_empty() {
                let bytes = this.unread_header.len().min(into.remaining());
                into.put_slice(this.unread_header.drain(..bytes).as_slice());
                return Poll::Ready(Ok(()));
            }
            if this.connection.limit() > 0 {
                return Pin::new(&mut this.connection).poll_read(context, into);
            }
            match this.frame.clone() {
                Some((header, bytes)) => ready!(this.poll_fragment(context, header, bytes))?,
                None if ready!(this.poll_header(context))? => {}
                None => return Poll::Ready(Ok(())),
            }
        }
    }
}

impl AsyncWrite for Incoming {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(self.get_mut().connection()).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.get_mut().connection()).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.get_mut().connection()).poll_shutdown(context)
    }
}
