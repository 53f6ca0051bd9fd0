//! Accounts for the memory of buffered responses, which slow clients can pin for a long time.
//!
//! Invariant: the total size of large query responses is bounded, and those of visitors leave room for other callers.

use super::response::{self, HttpError};
use super::stalls::WriteStalls;
use bytes::Bytes;
use futures_util::Stream;
use poem::http::{StatusCode, header};
use poem::{Body, Response};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use vivarium_schema::Code;
use vivarium_schema::memory::{Limit, MemoryBudget, Reservation};
use vivarium_schema::shared_pool::{Portion, SharedPool};
use vivarium_storage::fair_queue::Class;

/// Smaller responses are not counted: the connection limit bounds their total.
const COUNTED_BYTES_MIN: usize = 64 << 10;
/// The same for messages of subscriptions, of which there are many more than connections.
const COUNTED_MESSAGE_BYTES_MIN: usize = 4 << 10;
/// What a connection gets of a larger body at once. It may hold that much uncounted, as it may a small response.
const PIECE_BYTES: usize = COUNTED_BYTES_MIN;
/// `Retry-After` when the budget is exhausted: a local client reads a response in this time.
const RETRY: Duration = Duration::from_secs(1);

/// The responses' share of the node's memory budget. Only its own limit refuses a response: SQL sessions yield to them.
pub struct ResponseMemory {
    budget: MemoryBudget,
    pool: SharedPool,
    public_percent: usize,
}

/// A clonable reservation, as response extensions require.
#[derive(Clone)]
pub struct SharedReservation(#[expect(dead_code, reason = "it is dropped")] Arc<(Reservation, Portion)>);

impl ResponseMemory {
    /// A budget of `bytes_max` for all responses together.
    pub fn new(bytes_max: u64, public_percent: usize, node: &MemoryBudget) -> ResponseMemory {
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        let budget = node.share(Limit { name: "responses (http.answers_bytes_max)", bytes_max });
        ResponseMemory { budget, pool: SharedPool::default(), public_percent }
    }

    /// What is reserved now.
    pub fn bytes(&self) -> usize {
        self.budget.bytes()
    }

    /// Reserves memory for a response; small ones are free. A mutation is never refused, because it has already
    /// committed.
    ///
    /// # Errors
    /// 503 when the budget is exhausted.
    pub fn reserve(&self, class: Class, bytes: usize, mutation: bool) -> Result<Option<SharedReservation>, HttpError> {
        (bytes >= COUNTED_BYTES_MIN)
            .then(|| self.take(class, bytes, if mutation { usize::MAX } else { self.budget.bytes_max() }))
            .transpose()
    }

    /// As [`ResponseMemory::reserve`], for a message of a subscription.
    pub fn reserve_message(&self, class: Class, bytes: usize) -> Result<Option<SharedReservation>, HttpError> {
        (bytes >= COUNTED_MESSAGE_BYTES_MIN).then(|| self.take(class, bytes, self.budget.bytes_max())).transpose()
    }

    /// Reserves memory for what a response can do without, while half of the budget is free. It counts as a visitor's.
    pub fn reserve_spare(&self, bytes: usize) -> Option<SharedReservation> {
        self.take(Class::Public, bytes, self.budget.bytes_max() / 2).ok()
    }

    fn take(&self, class: Class, bytes: usize, total_max: usize) -> Result<SharedReservation, HttpError> {
        let portion = self.pool.take(class, bytes);
        // A single response always passes: limits.answer_bytes_max bounds it.
        if portion.is_alone() || portion.fits(total_max, self.public_percent) {
            let mut reservation = self.budget.reserve();
            reservation.set(bytes);
            return Ok(SharedReservation(Arc::new((reservation, portion))));
        }
        let message = "The server's response memory (http.answers_bytes_max) is full of responses that clients have not \
                       read. Try again later, or request less data.";
        let refusal = HttpError::new(StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable, message);
        Err(refusal.with_header(header::RETRY_AFTER, response::retry_after(RETRY)))
    }
}

/// A response body with its reservation.
struct ReservedBody {
    bytes: Bytes,
    _reservation: SharedReservation,
}

impl AsRef<[u8]> for ReservedBody {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Bytes that keep their reservation until they are dropped.
pub fn hold(bytes: impl Into<Bytes>, reservation: Option<SharedReservation>) -> Bytes {
    match reservation {
        Some(reservation) => Bytes::from_owner(ReservedBody { bytes: bytes.into(), _reservation: reservation }),
        None => bytes.into(),
    }
}

/// Attaches the reservation to the body's bytes, so that it is released once the connection has written them.
pub async fn attach(mut response: Response, stalls: &Arc<WriteStalls>, client: Option<SocketAddr>) -> Response {
    let Some(reservation) = response.extensions_mut().remove::<SharedReservation>() else { return response };
    let bytes = response.take_body().into_bytes().await.expect("what is in memory can be read");
    let bytes = hold(bytes, Some(reservation));
    if bytes.len() <= PIECE_BYTES {
        response.set_body(bytes);
    } else {
        response.headers_mut().insert(header::CONTENT_LENGTH, bytes.len().into());
        response.set_body(Body::from_bytes_stream(in_pieces(bytes, Arc::clone(stalls), client)));
    }
    response
}

/// Gives a connection the next piece when it has written the last, and keeps `bytes` until then. For HTTP/1, hyper
/// would copy them all at once and drop them, and with them their reservation.
pub fn in_pieces(
    bytes: Bytes,
    stalls: Arc<WriteStalls>,
    client: Option<SocketAddr>,
) -> impl Stream<Item = io::Result<Bytes>> {
    let client = client.filter(|_| bytes.len() >= COUNTED_MESSAGE_BYTES_MIN);
    futures_util::stream::unfold((bytes, 0, stalls), move |(bytes, start, stalls)| async move {
        if let Some(client) = client.filter(|_| start > 0) {
            stalls.until_written(client).await;
        }
        let end = bytes.len().min(start + PIECE_BYTES);
        (start < end).then(|| (Ok(bytes.slice(start..end)), (bytes, end, stalls)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::StreamExt;

    #[tokio::test]
    async fn an_answer_holds_memory_until_it_is_written() {
        let node = MemoryBudget::new(1);
        let response_memory = ResponseMemory::new(1 << 20, 25, &node);
        let taken = || node.bytes();
        let response = |reservation| {
            let mut response = Response::builder().body(vec![7; 700 << 10]);
            response.extensions_mut().insert(reservation);
            response
        };
        let first = response_memory.reserve(Class::Client, 700 << 10, false).unwrap().unwrap();
        assert_eq!(response_memory.reserve(Class::Client, 700 << 10, false).err().unwrap().status, 503);
        assert_eq!(taken(), 700 << 10);
        assert!(response_memory.reserve(Class::Client, 100, false).unwrap().is_none());
        let mutation = response_memory.reserve(Class::Client, 700 << 10, true).unwrap();
        assert_eq!(taken(), 1400 << 10, "what a mutation did is said");
        drop(mutation);
        let stalls = Arc::default();
        let mut body = Box::pin(attach(response(first), &stalls, None).await.into_body().into_bytes_stream());
        let mut written = 0;
        while let Some(piece) = body.next().await {
            written += piece.unwrap().len();
            assert_eq!(taken(), 700 << 10);
        }
        assert_eq!((written, taken()), (700 << 10, 0));
        assert!(
            response_memory.reserve(Class::Client, 5 << 20, false).unwrap().is_some(),
            "one alone has its own bound"
        );
    }
}
