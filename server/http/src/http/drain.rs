//! Drains the unread part of a request body, for a bounded time.
//!
//! Closing while the client still sends resets the connection, and the client never sees the error (RFC 9112, 9.6).

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use poem::http::header::EXPECT;
use poem::{Body, Request};
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

type Parts = Pin<Box<dyn Stream<Item = io::Result<Bytes>> + Send>>;

/// Receives a request's body back from its handler.
pub struct BodyDrain {
    back: Arc<Mutex<Option<Parts>>>,
}

impl BodyDrain {
    /// Wraps the body so that it comes back when the handler drops it. `None` when there is no body.
    pub fn of(request: &mut Request) -> Option<BodyDrain> {
        let body = request.take_body();
        if body.is_empty() {
            return None;
        }
        let expects_continue = request.headers().contains_key(EXPECT);
        let back = Arc::new(Mutex::new(None));
        let parts: Parts = Box::pin(body.into_bytes_stream());
        request.set_body(Body::from_bytes_stream(DrainableBody {
            parts: Some(parts),
            expects_continue,
            back: Arc::clone(&back),
        }));
        Some(BodyDrain { back })
    }

    /// Reads to the end, for at most `time_max`.
    pub async fn drain(self, time_max: Duration) {
        let parts = self.back.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(mut parts) = parts {
            let end = async { while let Some(Ok(_)) = parts.next().await {} };
            // Bounded, because a client may send forever.
            let _ = tokio::time::timeout(time_max, end).await;
        }
    }
}

/// A body that returns to its [`BodyDrain`] when it is dropped before its end.
struct DrainableBody {
    parts: Option<Parts>,
    /// The client waits for `100 Continue`, which the first read would send.
    expects_continue: bool,
    back: Arc<Mutex<Option<Parts>>>,
}

impl Stream for DrainableBody {
    type Item = io::Result<Bytes>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<io::Result<Bytes>>> {
        self.expects_continue = false;
        let Some(parts) = &mut self.parts else { return Poll::Ready(None) };
        let polled = parts.as_mut().poll_next(context);
        if matches!(polled, Poll::Ready(None | Some(Err(_)))) {
            self.parts = None;
        }
        polled
    }
}

impl Drop for DrainableBody {
    fn drop(&mut self) {
        if !self.expects_continue {
            *self.back.lock().unwrap_or_else(PoisonError::into_inner) = self.parts.take();
        }
    }
}
