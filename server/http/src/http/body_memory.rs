//! Bounds the memory of the large bodies that visitors send. One that does not fit stays in its socket, and waits.
//!
//! Invariant: a body's share is held from before its first byte is read until its request is answered.

use super::admission::busy;
use super::response::HttpError;
use crate::config::HttpSettings;
use poem::Request;
use poem::http::{Method, header};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use vivarium_storage::runtime::mutant;

/// A body up to this size never waits: the number of requests bounds the total.
const UNCOUNTED_BYTES: usize = 16 << 10;
const UNIT_BYTES: usize = 1 << 10;

/// The memory for the bodies of visitors: as much as for responses, and at least enough for one.
pub struct BodyMemory {
    units: Semaphore,
    body_bytes_max: usize,
}

impl BodyMemory {
    pub fn new(settings: &HttpSettings) -> BodyMemory {
        let bytes = settings.answers_bytes_max.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(usize::MAX);
        let units = (units(bytes.max(settings.body_bytes_max)) as usize).min(Semaphore::MAX_PERMITS);
        BodyMemory { units: Semaphore::new(units), body_bytes_max: settings.body_bytes_max }
    }

    /// The size that the body of a request counts with, unless it is small. Without a length, that is the largest.
    pub fn counted_bytes(&self, request: &Request) -> Option<usize> {
        let bytes = match request.headers().get(header::CONTENT_LENGTH) {
            Some(length) => length.to_str().ok()?.parse::<usize>().ok()?.min(self.body_bytes_max),
            None if [Method::POST, Method::PUT, Method::PATCH].contains(request.method()) => self.body_bytes_max,
            None => 0,
        };
        (bytes > UNCOUNTED_BYTES && !mutant("bodies-are-not-counted")).then_some(bytes)
    }

    /// Waits for the memory of a body, in the order of arrival.
    ///
    /// # Errors
    /// 503 when `wait_max` passes.
    pub async fn reserve(&self, bytes: usize, wait_max: Duration) -> Result<SemaphorePermit<'_>, HttpError> {
        let share = tokio::time::timeout(wait_max, self.units.acquire_many(units(bytes))).await.map_err(|_| busy())?;
        Ok(share.expect("the semaphore is never closed"))
    }
}

fn units(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(UNIT_BYTES)).unwrap_or(u32::MAX)
}
