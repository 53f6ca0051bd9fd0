//! The body of a download, in pieces.
//!
//! Invariant: a download that waits for its client holds one piece. Its chunk is counted among the node's responses, and
//! is read again if the client is slow or that memory is full.

use crate::http::context::RequestContext;
use crate::http::response_memory::SharedReservation;
use crate::http::service::HttpService;
use bytes::Bytes;
use poem::Body;
use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use vivarium_schema::TransactionError;
use vivarium_schema::database::Download;
use vivarium_storage::key::CHUNK_BYTES;

/// As a response that is too small to be counted: the number of connections bounds their total.
const PIECE_BYTES: usize = 32 << 10;
/// A client that takes a piece within this time keeps its chunk in memory.
const PROMPT: Duration = Duration::from_millis(100);

/// What remains of a download.
pub struct Pieces {
    service: HttpService,
    client: Option<SocketAddr>,
    download: Download,
    rest: Range<usize>,
    chunk: Option<Chunk>,
    /// Its one permit is with the piece that the connection has. HTTP/2 keeps that until the stream's window has room.
    turn: Arc<Semaphore>,
}

struct Chunk {
    number: usize,
    bytes: Vec<u8>,
    reservation: Option<SharedReservation>,
}

struct Piece {
    bytes: Vec<u8>,
    _turn: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Pieces {
    /// The body for a range that is not empty. Its first piece is read at once, so that a failure gets its status.
    pub async fn body(
        context: &RequestContext<'_>,
        download: Download,
        rest: Range<usize>,
    ) -> Result<Body, TransactionError> {
        let turn = Arc::new(Semaphore::new(1));
        let mut pieces =
            Pieces { service: context.service.clone(), client: context.client, download, rest, chunk: None, turn };
        let first = pieces.next().await?;
        let stream = futures_util::stream::try_unfold((pieces, Some(first)), |(mut pieces, ready)| async move {
            let piece = match ready {
                Some(piece) => piece,
                None if pieces.rest.is_empty() => return io::Result::Ok(None),
                // The connection breaks before the announced length, which tells the client.
                None => pieces.next().await.map_err(|error| io::Error::other(error.into_failure().message))?,
            };
            Ok(Some((piece, (pieces, None))))
        });
        Ok(Body::from_bytes_stream(stream))
    }

    async fn next(&mut self) -> Result<Bytes, TransactionError> {
        let turn = self.wait_for_turn().await;
        let (number, start) = (self.rest.start / CHUNK_BYTES, self.rest.start % CHUNK_BYTES);
        let chunk = match self.chunk.take().filter(|chunk| chunk.number == number) {
            Some(chunk) => chunk,
            None => {
                let bytes = self.download.chunk(number).await?;
                let reservation = self.service.response_memory().reserve_spare(bytes.len());
                Chunk { number, bytes, reservation }
            }
        };
        let end = chunk.bytes.len().min(start + self.rest.len().min(PIECE_BYTES));
        let bytes = chunk.bytes[start..end].to_vec();
        self.rest.start += bytes.len();
        self.chunk = Some(chunk).filter(|chunk| chunk.reservation.is_some() && end < chunk.bytes.len());
        Ok(Bytes::from_owner(Piece { bytes, _turn: turn }))
    }

    /// Waits until the connection has written the previous piece.
    async fn wait_for_turn(&mut self) -> OwnedSemaphorePermit {
        let mut written = std::pin::pin!(async {
            if let Some(client) = self.client {
                self.service.stalls().until_written(client).await;
            }
            Arc::clone(&self.turn).acquire_owned().await
        });
        let turn = match tokio::time::timeout(PROMPT, &mut written).await {
            Ok(turn) => turn,
            Err(_) => {
                self.chunk = None;
                written.await
            }
        };
        turn.expect("the semaphore is never closed")
    }
}
