//! The driver's message channel. Client requests are bounded and refused on overflow. Internal notifications are
//! bounded by the work in flight; they are never dropped and never block the log's thread.

use super::log_end::LogEnd;
use super::proposal::Proposal;
use crate::progress::RETRY_WHEN_FULL;
use crate::raft::{Message, SnapshotRequired};
use crate::state_transfer::FetchedSnapshot;
use crate::{Error, Result};
use futures_util::future::{Either, select};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use vivarium_storage::Version;
use vivarium_storage::runtime::{mutant, timeout};
use vivarium_storage::wal::GroupId;

/// The maximum number of queued requests: about 20 ms of the driver's work.
const REQUESTS_MAX: usize = 4096;
/// Messages handled per iteration before Raft's output is processed.
const BATCH_MESSAGES_MAX: usize = 1024;

/// A message to the driver.
pub(crate) enum DriverMessage {
    /// Commit a transaction.
    Commit(Box<Proposal>),
    /// Obtain a read index that covers every acknowledged commit.
    ReadIndex(oneshot::Sender<Result<u64>>),
    /// Ensure that no future commit gets this version or a lower one.
    CloseVersion(Version, oneshot::Sender<Result<()>>),
    /// Report the end of the leader's log.
    LogEnd(oneshot::Sender<Result<LogEnd>>),
    /// Transfer leadership to this voter.
    Transfer(u64, oneshot::Sender<Result<()>>),
    /// A Raft message. Its connection bounds how many are in flight.
    Message(GroupId, Message),
    /// A snapshot fetch has succeeded or failed.
    SnapshotFetched(GroupId, SnapshotRequired, std::result::Result<FetchedSnapshot, String>),
    /// The records of the `Ready` with this number, and of all earlier ones, are durable.
    Persisted(GroupId, u64),
    /// A log write failed; its records may be lost.
    LogFailed(String),

    /// The store is durable up to this index, and the log is long.
    Purge(u64),
    /// Report the queue depths.
    QueueDepths(oneshot::Sender<QueueDepths>),
    /// Finish pending commits, then exit.
    Close,
}

impl DriverMessage {
    fn is_client_request(&self) -> bool {
        matches!(
            self,
            DriverMessage::Commit(_)
                | DriverMessage::ReadIndex(_)
                | DriverMessage::CloseVersion(..)
                | DriverMessage::LogEnd(_)
                | DriverMessage::Transfer(..)
        )
    }
}

/// The queue depths of a node. All are zero when it is idle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueDepths {
    /// Requests that the driver has not yet received.
    pub requests: usize,
    /// Readers that wait for an index.
    pub readers: usize,
    /// Commits that wait for their entries.
    pub commits: usize,
    /// The number of tasks waiting for a position to be applied.
    pub waiting: usize,
    /// Bytes of entries that wait to be applied.
    pub unapplied_bytes: usize,
    /// Bytes that wait for connections to other nodes.
    pub unsent_bytes: usize,
}

/// The sending side. Cheap to clone.
#[derive(Clone)]
pub(crate) struct DriverHandle {
    messages: mpsc::UnboundedSender<DriverMessage>,
    requests: Arc<AtomicUsize>,
}

/// The driver's side.
pub(crate) struct DriverReceiver {
    messages: mpsc::UnboundedReceiver<DriverMessage>,
    requests: Arc<AtomicUsize>,
}

/// Creates the driver's channel.
pub(crate) fn driver_channel() -> (DriverHandle, DriverReceiver) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let requests = Arc::new(AtomicUsize::new(0));
    (DriverHandle { messages: sender, requests: requests.clone() }, DriverReceiver { messages: receiver, requests })
}

impl DriverHandle {
    /// Submits a client request to the driver.
    ///
    /// # Errors
    /// `Unavailable` when too many requests wait, `Stopped` when the driver has ended.
    pub fn request(&self, message: DriverMessage) -> Result<()> {
        debug_assert!(message.is_client_request(), "only requests are counted");
        if self.requests.fetch_add(1, Ordering::AcqRel) >= REQUESTS_MAX {
            self.requests.fetch_sub(1, Ordering::AcqRel);
            return Err(Error::Unavailable { retry_after: RETRY_WHEN_FULL });
        }
        self.messages.send(message).map_err(|_| Error::Stopped("its driver has stopped".to_owned()))
    }

    /// Sends an internal notification. It is ignored if the driver has exited.
    pub fn notify(&self, message: DriverMessage) {
        debug_assert!(!message.is_client_request(), "requests are bounded");
        let _ = self.messages.send(message);
    }
}

impl DriverReceiver {
    /// Waits up to `wait` for a message or for `woken`, and returns a batch of those that are queued.
    pub async fn take(&mut self, wait: Duration, woken: impl Future<Output = ()>) -> Vec<DriverMessage> {
        let mut messages = Vec::new();
        let first = match self.messages.try_recv() {
            Ok(message) => Some(message),
            Err(_) => match timeout(wait, select(pin!(self.messages.recv()), pin!(woken))).await {
                Ok(Either::Left((message, _))) => message,
                Ok(Either::Right(_)) | Err(_) => None,
            },
        };
        messages.extend(first);
        while messages.len() < BATCH_MESSAGES_MAX
            && let Ok(message) = self.messages.try_recv()
        {
            messages.push(message);
        }
        // A planted bug: read requests are never subtracted from the count.
        let forgotten = |message: &DriverMessage| {
            mutant("read-requests-stay-counted") && matches!(message, DriverMessage::ReadIndex(_))
        };
        let taken = |message: &&DriverMessage| message.is_client_request() && !forgotten(message);
        let requests = messages.iter().filter(taken).count();
        self.requests.fetch_sub(requests, Ordering::AcqRel);
        messages
    }

    /// Requests that the driver has not yet received.
    pub fn requests(&self) -> usize {
        self.requests.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::progress::Progress;
    use futures_util::FutureExt;
    use std::future::pending;

    fn request(driver_handle: &DriverHandle) -> Result<oneshot::Receiver<Result<u64>>> {
        let (reader, index) = oneshot::channel();
        driver_handle.request(DriverMessage::ReadIndex(reader)).map(|()| index)
    }

    #[tokio::test]
    async fn a_wake_up_before_the_wait_ends_it_exactly_once() {
        let (_driver_handle, mut receiver) = driver_channel();
        let progress = Progress::new(Default::default());
        progress.wake_driver();
        let mut is_woken =
            || receiver.take(Duration::from_secs(3600), progress.driver_woken()).now_or_never().is_some();
        assert!(is_woken());
        assert!(!is_woken());
    }

    #[tokio::test]
    async fn requests_are_bounded_and_notifications_are_not() {
        let (driver_handle, mut receiver) = driver_channel();
        for _ in 0..REQUESTS_MAX {
            request(&driver_handle).unwrap();
        }
        assert!(matches!(request(&driver_handle), Err(Error::Unavailable { .. })));
        driver_handle.notify(DriverMessage::Persisted(GroupId(1), 7));
        let taken = receiver.take(Duration::ZERO, pending()).await;
        assert_eq!(taken.len(), BATCH_MESSAGES_MAX);
        for _ in 0..BATCH_MESSAGES_MAX {
            request(&driver_handle).unwrap();
        }
        assert!(matches!(request(&driver_handle), Err(Error::Unavailable { .. })));
        let mut told = 0;
        while told == 0 {
            let messages = receiver.take(Duration::ZERO, pending()).await;
            told = messages.iter().filter(|message| matches!(message, DriverMessage::Persisted(GroupId(1), 7))).count();
        }
    }

    #[tokio::test]
    async fn requests_fail_after_the_driver_exits() {
        let (driver_handle, receiver) = driver_channel();
        drop(receiver);
        assert!(matches!(request(&driver_handle), Err(Error::Stopped(_))));
        driver_handle.notify(DriverMessage::Close);
    }
}
