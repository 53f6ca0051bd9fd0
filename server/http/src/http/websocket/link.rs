//! The connection below a WebSocket. It has a buffer only while there are bytes in it, so an idle socket has none.
//!
//! Invariant: a queued frame is written whole before any later bytes.

use bytes::{Buf, Bytes};
use poem::Upgraded;
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncBufRead, AsyncRead, AsyncWrite, ReadBuf};

/// What one system call reads.
const READ_BYTES_MAX: usize = 4 << 10;

/// An upgraded connection with its unread and unwritten bytes.
pub struct Link {
    connection: Upgraded,
    unread: Bytes,
    unwritten: Bytes,
}

impl Link {
    pub fn new(connection: Upgraded) -> Link {
        Link { connection, unread: Bytes::new(), unwritten: Bytes::new() }
    }

    /// Sets the frame that the next write or flush begins with. The link must have been flushed.
    pub fn queue(&mut self, frame: Bytes) {
        assert!(self.unwritten.is_empty(), "one frame is queued at a time");
        self.unwritten = frame;
    }

    fn poll_queued(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unwritten.is_empty() {
            match ready!(Pin::new(&mut self.connection).poll_write(context, &self.unwritten))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => advance(&mut self.unwritten, written),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncBufRead for Link {
    fn poll_fill_buf(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<&[u8]>> {
        let this = self.get_mut();
        if this.unread.is_empty() {
            let mut space = [MaybeUninit::uninit(); READ_BYTES_MAX];
            let mut read = ReadBuf::uninit(&mut space);
            ready!(Pin::new(&mut this.connection).poll_read(context, &mut read))?;
            this.unread = Bytes::copy_from_slice(read.filled());
        }
        Poll::Ready(Ok(&this.unread[..]))
    }

    fn consume(mut self: Pin<&mut Self>, bytes: usize) {
        advance(&mut self.unread, bytes);
    }
}

impl AsyncRead for Link {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let arrived = ready!(self.as_mut().poll_fill_buf(context))?;
        let bytes = arrived.len().min(into.remaining());
        into.put_slice(&arrived[..bytes]);
        self.consume(bytes);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Link {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_queued(context))?;
        Pin::new(&mut self.connection).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_queued(context))?;
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_queued(context))?;
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}

/// Discards the first bytes of a buffer, and frees it after the last one.
fn advance(buffer: &mut Bytes, bytes: usize) {
    buffer.advance(bytes);
    if buffer.is_empty() {
        *buffer = Bytes::new();
    }
}
