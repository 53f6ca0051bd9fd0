//! Streams a running server's backup to a client that may be slow or stop reading.
//!
//! Invariant: a slow or vanished client blocks no commit, and pins the store's old files for a bounded time.

use super::{BackupSource, BackupStream};
use bytes::Bytes;
use futures_util::Stream;
use futures_util::stream::poll_fn;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Poll, ready};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::SendTimeoutError;
use tokio::sync::{Semaphore, mpsc};
use vivarium_backup::{BACKUPS_MAX, BackupRefusal, snapshot};
use vivarium_consensus::Node;
use vivarium_storage::{DatabaseId, runtime};

/// Buffered pieces: a few megabytes, unless records are very large.
const PIECES_MAX: usize = 4;

/// Limits on waiting for a client. History since the backup began is retained meanwhile.
#[derive(Clone, Copy, Debug)]
struct Timeouts {
    /// The interval of checks whether the store must be released.
    poll_interval: Duration,
    /// How long a client may read nothing.
    idle_timeout: Duration,
    /// How long the whole backup may take.
    time_max: Duration,
}

const TIMEOUTS: Timeouts = Timeouts {
    poll_interval: Duration::from_secs(1),
    idle_timeout: Duration::from_secs(60),
    time_max: Duration::from_secs(24 * 60 * 60),
};

static TURNS: Semaphore = Semaphore::const_new(BACKUPS_MAX);
/// Separate, so that the admins of single databases cannot block a backup of the cluster.
static SINGLE_DATABASE_TURNS: Semaphore = Semaphore::const_new(BACKUPS_MAX);

/// Streams a backup of every commit acknowledged so far. An error truncates the stream, which the decoder detects.
/// `only` selects one database; `may_continue` is called before each piece, may block, and returns a reason to abort.
///
/// # Errors
/// [`BackupRefusal`].
pub async fn send(
    node: &Node,
    only: Option<DatabaseId>,
    may_continue: impl Fn() -> Result<(), String> + Send + 'static,
) -> Result<impl Stream<Item = io::Result<Bytes>> + Send + 'static, BackupRefusal> {
    let turns = if only.is_some() { &SINGLE_DATABASE_TURNS } else { &TURNS };
    let turn = turns.try_acquire().map_err(|_| BackupRefusal::Busy)?;
    let snapshot = snapshot(node).await?;
    let version = snapshot.version();
    let source = BackupSource::open(node, snapshot, only).await?;
    let (sender, mut pieces) = mpsc::channel(PIECES_MAX);
    let whole = Arc::new(AtomicBool::new(false));
    let ended = whole.clone();
    let backup_sender = BackupSender {
        sender,
        node: node.clone(),
        may_continue: Box::new(may_continue),
        timeouts: TIMEOUTS,
        runtime: Handle::current(),
    };
    // Reading and compressing would block the request threads.
    runtime::thread("backup", move || {
        lower_priority();
        let _turn = turn;
        let backup = BackupStream::begin(&backup_sender.node, source).map_err(|error| error.to_string());
        match backup.and_then(|backup| backup_sender.send(backup)) {
            Ok(bytes) => {
                ended.store(true, Ordering::Release);
                tracing::info!(version = version.0, bytes, "backup sent");
            }
            Err(reason) => tracing::warn!(version = version.0, reason, "backup aborted"),
        }
    });
    let mut reported = false;
    Ok(poll_fn(move |context| match ready!(pieces.poll_recv(context)) {
        Some(piece) => Poll::Ready(Some(Ok(piece))),
        None if reported || whole.load(Ordering::Acquire) => Poll::Ready(None),
        None => {
            reported = true;
            Poll::Ready(Some(Err(io::Error::other("the backup was aborted"))))
        }
    }))
}

/// Lowers this thread's priority, so that requests take precedence when the CPU is busy.
fn lower_priority() {
    // Linux only: on other systems this would affect the whole process.
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::setpriority_process(None, 10) {
        tracing::debug!(%error, "cannot lower the backup's priority");
    }
}

/// The sending end of a backup's channel.
struct BackupSender {
    sender: mpsc::Sender<Bytes>,
    node: Node,
    may_continue: Box<dyn Fn() -> Result<(), String> + Send>,
    timeouts: Timeouts,
    runtime: Handle,
}

impl BackupSender {
    /// Sends the whole backup. Returns its size, or the reason for aborting.
    fn send(&self, backup: BackupStream) -> Result<u64, String> {
        let Timeouts { poll_interval, idle_timeout, time_max } = self.timeouts;
        let began = runtime::now();
        let mut bytes = 0;
        for piece in backup {
            let piece = piece.map_err(|error| error.to_string())?;
            bytes += piece.len() as u64;
            let mut piece = Bytes::from(piece);
            let offered = runtime::now();
            loop {
                self.check()?;
                if began.elapsed() > time_max {
                    return Err(format!(
                        "it was not downloaded within {}",
                        vivarium_schema::counted(time_max.as_secs() / 3600, "hour")
                    ));
                }
                match self.runtime.block_on(self.sender.send_timeout(piece, poll_interval)) {
                    Ok(()) => break,
                    Err(SendTimeoutError::Closed(_)) => return Err("the client disconnected".to_owned()),
                    Err(SendTimeoutError::Timeout(_)) if offered.elapsed() > idle_timeout => {
                        return Err(format!("the client read nothing for {} s", idle_timeout.as_secs()));
                    }
                    Err(SendTimeoutError::Timeout(back)) => piece = back,
                }
            }
        }
        Ok(bytes)
    }
    /// Fails when the snapshot must be released.
    fn check(&self) -> Result<(), String> {
        // A reopening node waits until all snapshots of its old store are dropped.
        self.node.store().map_err(|error| error.to_string())?;
        (self.may_continue)()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::StreamExt;
    use vivarium_consensus::{CommitOptions, Consistency, NodeOptions};
    use vivarium_storage::runtime::Runtime;
    use vivarium_storage::{Space, StoreOptions, WalOptions};

    async fn node(dir: &std::path::Path) -> Node {
        let options = NodeOptions {
            dir: dir.join("data"),
            store: StoreOptions::default(),
            wal: WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() },
            runtime: Runtime::seeded(1),
            cluster: None,
        };
        let node = Node::open(options).await.unwrap();
        // More than the channel buffers: incompressible data in many chunks.
        for key in 0..16_u8 {
            let deadline = runtime::now() + Duration::from_secs(20);
            let mut transaction = node.begin(Consistency::Strong, deadline).await.unwrap();
            let value = (0..64 << 10).flat_map(|_| node.runtime().random().to_le_bytes()).collect();
            transaction.put(Space::KeyValue, [key].into(), value);
            transaction.commit(CommitOptions::default(), deadline).await.unwrap();
        }
        node
    }

    /// The error that aborts a backup whose client never reads.
    async fn abort_reason(timeouts: Timeouts, is_stopping: bool) -> String {
        let dir = tempfile::tempdir().unwrap();
        let node = node(dir.path()).await;
        let before = node.store().unwrap().snapshots_held();
        let (sender, _pieces) = mpsc::channel(PIECES_MAX);
        let (ended, end) = tokio::sync::oneshot::channel();
        let source = BackupSource::open(&node, snapshot(&node).await.unwrap(), None).await.unwrap();
        let backup_sender = BackupSender {
            sender,
            node: node.clone(),
            may_continue: Box::new(move || if is_stopping { Err("the server is stopping".to_owned()) } else { Ok(()) }),
            timeouts,
            runtime: Handle::current(),
        };
        runtime::thread("backup", move || {
            let backup = BackupStream::begin(&backup_sender.node, source).unwrap();
            ended.send(backup_sender.send(backup).unwrap_err()).unwrap();
        });
        let reason = end.await.unwrap();
        assert_eq!(node.store().unwrap().snapshots_held(), before, "the store's old files are let go");
        node.close().await.unwrap();
        reason
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_stalled_client_times_out() {
        let (short, long) = (Duration::from_millis(20), Duration::from_secs(600));
        let timeouts = Timeouts { poll_interval: Duration::from_millis(5), idle_timeout: long, time_max: long };
        let reason = abort_reason(Timeouts { idle_timeout: short, ..timeouts }, false).await;
        assert!(reason.contains("read nothing"), "{reason}");
        let reason = abort_reason(Timeouts { time_max: short, ..timeouts }, false).await;
        assert!(reason.contains("not downloaded within"), "{reason}");
        let reason = abort_reason(timeouts, true).await;
        assert!(reason.contains("the server is stopping"), "{reason}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_backup_that_breaks_off_ends_in_an_error_and_more_than_two_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let node = node(dir.path()).await;
        let mut first = Box::pin(send(&node, None, || Ok(())).await.unwrap());
        let second = send(&node, None, || Err("the server is stopping".to_owned())).await.unwrap();
        assert!(matches!(send(&node, None, || Ok(())).await, Err(BackupRefusal::Busy)));
        let pieces: Vec<_> = second.collect().await;
        assert!(pieces.last().is_some_and(Result::is_err), "the client sees the truncation");
        while let Some(piece) = first.next().await {
            piece.unwrap();
        }
        node.close().await.unwrap();
    }
}
