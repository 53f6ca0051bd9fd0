//! WebSocket framing, pings and the closing handshake.
//!
//! Invariant: a client that stops reading or answering is dropped within three ping intervals.

use super::incoming::{self, Incoming};
use super::protocol::{Close, CloseCode};
use crate::http::service::HttpService;
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use poem::Upgraded;
use std::future::poll_fn;
use std::io::ErrorKind;
use std::mem::{replace, take};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, Interval, MissedTickBehavior};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};
use vivarium_storage::meter::{BodyClaim, BodyOwner};

pub use tokio_tungstenite::tungstenite::handshake::derive_accept_key as accept_key;

/// Larger messages are fragmented, so that a frame's copy of its payload is small, and pings pass in between.
const FRAGMENT_BYTES_MAX: usize = 16 << 10;
const HEADER_BYTES_MAX: usize = 4;
/// Bounds the pongs for a client that pings without reading. The library writes no other frames than those of control.
const CONTROL_BYTES_MAX: usize = 1 << 10;
const UNANSWERED_PINGS_MAX: u8 = 2;
/// How long the client may take to confirm a close.
const CLOSE_WAIT_MAX: Duration = Duration::from_secs(2);

/// A WebSocket that sends one message at a time, and reads meanwhile.
pub struct Transport {
    socket: WebSocketStream<Incoming>,
    /// The rest of the message that is being sent, and the opcode of its next fragment.
    unsent: Option<(Bytes, Data)>,
    /// The last write found the connection's buffers full.
    is_blocked: bool,
    pings: Interval,
    is_ping_due: bool,
    has_pinged: bool,
    unanswered_pings: u8,
}

/// A message of the client.
pub struct Received {
    pub text: Bytes,
    /// The memory of a large one.
    pub claim: Option<BodyClaim>,
}

impl Transport {
    pub async fn new(connection: Upgraded, service: &HttpService, owner: BodyOwner) -> Transport {
        let settings = &service.options().http;
        let config = WebSocketConfig::default()
            .read_buffer_size(incoming::FRAGMENT_BYTES_MAX)
            .write_buffer_size(0)
            .max_write_buffer_size(CONTROL_BYTES_MAX)
            .max_frame_size(Some(settings.body_bytes_max))
            .max_message_size(Some(settings.body_bytes_max));
        let socket =
            WebSocketStream::from_raw_socket(Incoming::new(connection, service, owner), Role::Server, Some(config))
                .await;
        let mut pings = tokio::time::interval_at(Instant::now() + settings.ping_interval(), settings.ping_interval());
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Transport {
            socket,
            unsent: None,
            is_blocked: false,
            pings,
            is_ping_due: false,
            has_pinged: false,
            unanswered_pings: 0,
        }
    }

    /// Sets whose share of the memory later messages use.
    pub fn set_owner(&mut self, owner: BodyOwner) {
        self.socket.get_mut().owner = owner;
    }

    /// Whether the last message has been written to the connection.
    pub fn is_idle(&self) -> bool {
        self.unsent.is_none()
    }

    /// Whether the socket has been open for an interval between pings.
    pub fn has_pinged(&self) -> bool {
        self.has_pinged
    }

    /// Sets the text that [`Transport::exchange`] and [`Transport::flush`] write.
    pub fn send(&mut self, text: Bytes) {
        assert!(self.is_idle(), "one message is sent at a time");
        self.unsent = Some((text, Data::Text));
    }

    /// Writes and reads until a message arrives, or the outgoing one is written (`None`). Cancel-safe.
    pub async fn exchange(&mut self) -> Result<Option<Received>, Close> {
        let was_idle = self.is_idle();
        poll_fn(|context| {
            // A blocked write must not hold up reading.
            let _ = self.poll_write(context)?;
            match self.poll_read(context) {
                Poll::Pending if self.is_idle() && !was_idle => Poll::Ready(Ok(None)),
                read => read.map_ok(Some),
            }
        })
        .await
    }

    /// Writes the outgoing message without reading. Cancel-safe.
    pub async fn flush(&mut self) -> Result<(), Close> {
        poll_fn(|context| self.poll_write(context)).await
    }

    /// Closes the socket, in bounded time.
    pub async fn close(mut self, Close { code, reason }: Close) {
        if code == CloseCode::Abnormal {
            return;
        }
        let handshake = async {
            if code != CloseCode::Normal {
                self.socket.close(Some(CloseFrame { code: (code as u16).into(), reason: reason.into() })).await.ok()?;
            }
            while let Some(Ok(_)) = self.socket.next().await {}
            // Closing with unread bytes would reset the connection before the client sees the code.
            self.socket.get_mut().shutdown().await.ok()?;
            tokio::io::copy(self.socket.get_mut().connection(), &mut tokio::io::sink()).await.ok()
        };
        let _ = tokio::time::timeout(CLOSE_WAIT_MAX, handshake).await;
    }

    fn poll_write(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Close>> {
        while self.pings.poll_tick(context).is_ready() {
            if self.unanswered_pings == UNANSWERED_PINGS_MAX {
                return Poll::Ready(Err(broken()));
            }
            self.unanswered_pings += 1;
            self.is_ping_due = true;
            self.has_pinged = true;
        }
        loop {
            let flushed = self.socket.poll_flush_unpin(context).map_err(|_| broken())?;
            let was_blocked = replace(&mut self.is_blocked, flushed.is_pending());
            ready!(flushed);
            // The client is reading, although a ping may still be queued in its buffers.
            if was_blocked {
                self.unanswered_pings = 0;
            }
            if take(&mut self.is_ping_due) {
                self.socket.start_send_unpin(Message::Ping(Bytes::new())).map_err(|_| broken())?;
                continue;
            }
            let Some(frame) = self.next_frame() else { return Poll::Ready(Ok(())) };
            // The library would copy it into a buffer that never shrinks.
            self.socket.get_mut().connection().queue(frame);
        }
    }

    fn next_frame(&mut self) -> Option<Bytes> {
        let (mut rest, opcode) = self.unsent.take().filter(|(rest, _)| !rest.is_empty())?;
        let fragment = rest.split_to(rest.len().min(FRAGMENT_BYTES_MAX));
        let header = FrameHeader { is_final: rest.is_empty(), opcode: OpCode::Data(opcode), ..FrameHeader::default() };
        let mut frame = Vec::with_capacity(HEADER_BYTES_MAX + fragment.len());
        header.format(fragment.len() as u64, &mut frame).expect("a vector takes any bytes");
        frame.extend_from_slice(&fragment);
        self.unsent = Some((rest, Data::Continue));
        Some(frame.into())
    }

    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<Result<Received, Close>> {
        let close = loop {
            match ready!(self.socket.poll_next_unpin(context)) {
                Some(Ok(message @ (Message::Text(_) | Message::Binary(_)))) => {
                    let claim = self.socket.get_mut().take_claim(message.len());
                    return Poll::Ready(Ok(Received { text: message.into_data(), claim }));
                }
                // Unsolicited pongs do not excuse a client that does not read.
                Some(Ok(Message::Pong(_))) if !self.is_ping_due => self.unanswered_pings = 0,
                Some(Ok(Message::Close(_))) => break Close::new(CloseCode::Normal, ""),
                Some(Ok(_)) => {}
                Some(Err(Error::Capacity(_))) => {
                    break Close::new(
                        CloseCode::MessageTooBig,
                        "The message exceeds http.body_bytes_max. Send a smaller message.",
                    );
                }
                Some(Err(Error::Io(error))) if error.kind() == ErrorKind::QuotaExceeded => {
                    break Close::new(
                        CloseCode::TryAgainLater,
                        "A large message found no memory, or did not arrive, within http.arrival_ms_max.",
                    );
                }
                None | Some(Err(Error::Io(_) | Error::Protocol(ProtocolError::ResetWithoutClosingHandshake))) => {
                    break broken();
                }
                Some(Err(_)) => {
                    break Close::new(CloseCode::BadRequest, "The frame is malformed, or its text is not UTF-8.");
                }
            }
        };
        Poll::Ready(Err(close))
    }
}

fn broken() -> Close {
    Close::new(CloseCode::Abnormal, "")
}
