//! Requests for chunks that are under way at once. Their answers are taken in the order of the chunks.
//!
//! One at first, and one more with each that came: a way that breaks often is not asked for much in vain.

use super::CHUNKS_IN_FLIGHT_MAX;
use super::snapshot_fetcher::PendingResponse;
use crate::transport::RequestError;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::Poll;

type ChunkResult = Result<Vec<u8>, RequestError>;

/// What was asked for, oldest first.
pub(super) struct ChunkPipeline {
    requests: VecDeque<Slot>,
    /// How many may be under way.
    window: usize,
}

enum Slot {
    Waiting(PendingResponse),
    Answered(ChunkResult),
}

impl ChunkPipeline {
    /// Nothing is under way.
    pub fn new() -> ChunkPipeline {
        ChunkPipeline { requests: VecDeque::new(), window: 1 }
    }

    /// Whether one more may be asked for.
    pub fn has_capacity(&self) -> bool {
        self.requests.len() < self.window
    }

    /// One more may be under way from here on.
    pub fn grow_window(&mut self) {
        self.window = (self.window + 1).min(CHUNKS_IN_FLIGHT_MAX);
    }

    /// How many were asked for and not taken.
    pub fn len(&self) -> usize {
        self.requests.len()
    }

    /// Asks for the chunk after all others.
    pub fn push(&mut self, request: PendingResponse) {
        self.requests.push_back(Slot::Waiting(request));
    }

    /// Asks once more for the chunk that was just taken.
    pub fn retry(&mut self, request: PendingResponse) {
        self.requests.push_front(Slot::Waiting(request));
    }

    /// The answer for the first of them, once it is there. All others are on their way meanwhile.
    ///
    /// # Panics
    /// When nothing was asked for.
    pub async fn first(&mut self) -> ChunkResult {
        poll_fn(|context| {
            for slot in &mut self.requests {
                if let Slot::Waiting(request) = slot
                    && let Poll::Ready(answer) = request.as_mut().poll(context)
                {
                    *slot = Slot::Answered(answer);
                }
            }
            match self.requests.pop_front().expect("something was asked for") {
                Slot::Answered(answer) => Poll::Ready(answer),
                waiting => {
                    self.requests.push_front(waiting);
                    Poll::Pending
                }
            }
        })
        .await
    }
}
