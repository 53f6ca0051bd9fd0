//! Counts long-lived connections and subscriptions, so that they lock out neither requests nor other callers.

use super::response::HttpError;
use prometheus_client::metrics::gauge::Gauge;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use vivarium_schema::Code;
use vivarium_storage::DatabaseId;

/// One in this many connections is kept for ordinary requests.
const RESERVED_SHARE: usize = 10;

type Counts = Arc<Mutex<BTreeMap<Holder, u32>>>;

/// The open WebSockets, streamed responses and subscriptions of a server.
pub struct Occupancy {
    streams: Arc<Semaphore>,
    streams_max: u32,
    counts: Counts,
}

/// The key that subscriptions are counted by.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    User(DatabaseId, String),
    /// The public callers of one address.
    Address(IpAddr),
    /// All public callers.
    Public,
}

/// Counts a WebSocket or a streamed response until it is dropped.
pub struct StreamSlot {
    _permit: OwnedSemaphorePermit,
    gauge: Gauge,
}

/// Counts against a holder's limit until it is dropped.
pub struct HolderSlot {
    counts: Counts,
    holder: Holder,
}

impl Occupancy {
    pub fn new(connections_max: usize) -> Occupancy {
        let streams = connections_max - connections_max.div_ceil(RESERVED_SHARE);
        let streams_max = u32::try_from(streams).unwrap_or(u32::MAX);
        Occupancy { streams: Arc::new(Semaphore::new(streams_max as usize)), streams_max, counts: Counts::default() }
    }

    /// Takes a slot for a WebSocket or a streamed response, and counts it in `gauge`.
    ///
    /// # Errors
    /// 503 when all are taken.
    pub fn open_stream(&self, gauge: &Gauge) -> Result<StreamSlot, HttpError> {
        let permit = Arc::clone(&self.streams).try_acquire_owned().map_err(|_| {
            let message = "This node has too many open streams. Try another node, or raise http.connections_max.";
            HttpError::of(Code::Unavailable, message)
        })?;
        gauge.inc();
        Ok(StreamSlot { _permit: permit, gauge: gauge.clone() })
    }

    /// Resolves when no stream is open.
    pub async fn drained(&self) {
        drop(self.streams.acquire_many(self.streams_max).await);
    }

    /// Takes a slot, unless the holder has `limit` already. 0 means no limit.
    pub fn hold(&self, holder: Holder, limit: u32) -> Option<HolderSlot> {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        let count = counts.entry(holder.clone()).or_default();
        (limit == 0 || *count < limit).then(|| {
            *count += 1;
            HolderSlot { counts: Arc::clone(&self.counts), holder }
        })
    }
}

impl Drop for StreamSlot {
    fn drop(&mut self) {
        self.gauge.dec();
    }
}

impl Drop for HolderSlot {
    fn drop(&mut self) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        match counts.get_mut(&self.holder) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(counts.remove(&self.holder)),
        }
    }
}
