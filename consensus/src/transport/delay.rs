//! Slows a connection down as a long link would, for the demo, the tests and the simulator.
//!
//! Bytes keep their order. Each connection has the whole bandwidth, as if routers queued the flows fairly.

use super::connection::{Duplex, first};
use futures_util::future::join;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, duplex, split};
use tokio::sync::mpsc;
use vivarium_storage::runtime::{Instant, now, sleep, spawn};

/// Bytes that arrive together.
const CHUNK_BYTES: usize = 16 << 10;
/// Chunks under way in one direction: more than a fast link holds at the longest delay.
const CHUNKS_MAX: usize = 2_048;
/// How far a sender may be ahead of the bandwidth, as in the buffer of a socket.
const BUFFERED_TIME: Duration = Duration::from_millis(50);

/// A simulated link to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkDelay {
    /// Half of it is added in each direction.
    pub round_trip: Duration,
    /// The bandwidth in each direction; at least 1.
    pub bytes_per_second: u32,
}

impl LinkDelay {
    /// A gigabit link with this round trip.
    pub fn of(round_trip: Duration) -> LinkDelay {
        LinkDelay { round_trip, bytes_per_second: 125_000_000 }
    }

    /// The near end of this link, whose far end is `stream`. A task relays between them until either closes.
    pub(super) fn apply(self, stream: Box<dyn Duplex>) -> Box<dyn Duplex> {
        let (near, relayed) = duplex(CHUNK_BYTES);
        let (near_reader, near_writer) = split(relayed);
        let (far_reader, far_writer) = split(stream);
        spawn("delayed link", first(self.relay(near_reader, far_writer), self.relay(far_reader, near_writer))).detach();
        Box::new(near)
    }

    async fn relay(self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
        let (sender, mut under_way) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
        let sending = async move {
            let mut buffer = vec![0; CHUNK_BYTES];
            let mut free_at = now();
            while let Ok(length @ 1..) = from.read(&mut buffer).await {
                free_at = free_at.max(now()) + Duration::from_secs(length as u64) / self.bytes_per_second;
                if sender.send((free_at + self.round_trip / 2, buffer[..length].to_vec())).await.is_err() {
                    return;
                }
                wait(free_at.saturating_duration_since(now() + BUFFERED_TIME)).await;
            }
        };
        let delivering = async move {
            while let Some((due, chunk)) = under_way.recv().await {
                wait(due.saturating_duration_since(now())).await;
                if to.write_all(&chunk).await.is_err() || to.flush().await.is_err() {
                    return;
                }
            }
        };
        join(sending, delivering).await;
    }
}

/// A timer takes a millisecond at least, which would limit the bandwidth.
async fn wait(time: Duration) {
    if !time.is_zero() {
        sleep(time).await;
    }
}
