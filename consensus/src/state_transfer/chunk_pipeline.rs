//! Pipelines chunk requests, and yields their responses in chunk order.
//!
//! The window starts at one and grows with each chunk received, so an unreliable link wastes few requests.

use super::CHUNKS_IN_FLIGHT_MAX;
use super::snapshot_fetcher::PendingResponse;
use crate::transport::RequestError;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::Poll;

type ChunkResult = Result<Vec<u8>, RequestError>;

/// The outstanding requests, oldest first.
pub(super) struct ChunkPipeline {
    requests: VecDeque<Slot>,
    /// The current limit on outstanding requests.
    window: usize,
}

enum Slot {
    Waiting(PendingResponse),
    Answered(ChunkResult),
}

impl ChunkPipeline {
    /// An empty pipeline.
    pub fn new() -> ChunkPipeline {
        ChunkPipeline { requests: VecDeque::new(), window: 1 }
    }

    /// True if the window allows another request.
    pub fn has_capacity(&self) -> bool {
        self.requests.len() < self.window
    }

    /// Grows the window by one, up to its maximum.
    pub fn grow_window(&mut self) {
        self.window = (self.window + 1).min(CHUNKS_IN_FLIGHT_MAX);
    }

    /// The number of outstanding requests.
    pub fn len(&self) -> usize {
        self.requests.len()
    }

    /// Adds the request for the next chunk.
    pub fn push(&mut self, request: PendingResponse) {
        self.requests.push_back(Slot::Waiting(request));
    }

    /// Puts a repeated request for the chunk just taken at the front.
    pub fn retry(&mut self, request: PendingResponse) {
        self.requests.push_front(Slot::Waiting(request));
    }

    /// Waits for the oldest response, while driving all other requests.
    ///
    /// # Panics
    /// If the pipeline is empty.
    pub async fn first(&mut self) -> ChunkResult {
        poll_fn(|context| {
            for slot in &mut self.requests {
                if let Slot::Waiting(request) = slot
                    && let Poll::Ready(answer) = request.as_mut().poll(context)
                {
                    *slot = Slot::Answered(answer);
                }
            }
            match self.requests.pop_front().expect("a request is outstanding") {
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
