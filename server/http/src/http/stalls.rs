//! The connections whose clients do not take what is written.
//!
//! hyper copies a body of HTTP/1 into a buffer that no budget counts, however slow the client is: 400 KiB of a streamed
//! one, and all of any other. A body that waits here after each piece leaves only that piece in it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// By client address. Each sender is dropped when its stall ends.
#[derive(Default)]
pub struct WriteStalls(Mutex<BTreeMap<SocketAddr, watch::Sender<()>>>);

/// Marks a connection as stalled until it is dropped.
pub struct Stall(Arc<WriteStalls>, SocketAddr);

impl WriteStalls {
    pub fn begin(self: &Arc<WriteStalls>, client: SocketAddr) -> Stall {
        self.lock().insert(client, watch::Sender::new(()));
        Stall(Arc::clone(self), client)
    }

    /// Waits until the connection has written what the calling body has given it.
    pub async fn until_written(&self, client: SocketAddr) {
        // hyper writes when the body has nothing ready.
        tokio::task::yield_now().await;
        let stall = self.lock().get(&client).map(watch::Sender::subscribe);
        if let Some(mut stall) = stall {
            let _ = stall.changed().await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, watch::Sender<()>>> {
        // The map stays consistent even if a lock holder panics.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Stall {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}
