//! Replaces an unusable store that the log cannot rebuild with a peer's snapshot, before Raft starts.
//!
//! The log, with this node's votes and acknowledgements, is kept. A synced checkpoint record is the commit point:
//! docs/decisions/clusters.md#membership.

use super::log_loss::missing_log;
use crate::options::NodeOptions;
use crate::raft::{self, SnapshotRequired};
use crate::state_transfer::{FetchedSnapshot, SnapshotFetcher};
use crate::{Error, Result};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::runtime::{now, sleep, sometimes};
use vivarium_storage::wal::{GROUP, Record};
use vivarium_storage::{DataFolder, Error as StorageError, Store, StoreOptions, Wal};

/// How long to keep trying: peers may be starting too, and a large store takes time.
const REPAIR_TIME_MAX: Duration = Duration::from_secs(30 * 60);
/// The pause between rounds over all peers.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Fetches a snapshot from one of `peers`, for the next open to install. False if the log suffices or there are no
/// peers.
///
/// # Errors
/// Storage errors; `Stopped` if no peer supplied a snapshot.
pub(crate) async fn fetch_store(fetcher: &SnapshotFetcher, options: &NodeOptions, peers: &[u64]) -> Result<bool> {
    let folder = &fetcher.folder;
    if peers.is_empty() {
        return Ok(false);
    }
    let Some((at_least, reason)) = required_snapshot(folder, options)? else { return Ok(false) };
    tracing::error!(%reason, at_least, ?peers, "fetching the store from a peer");
    let fetched = fetch(fetcher, peers, at_least, &reason).await?;
    let index = fetched.meta.position.index;
    adopt(folder, options, fetched).await?;
    tracing::warn!(index, "the store was fetched from a peer");
    sometimes("a store that was corrupt is fetched from a peer");
    Ok(true)
}

/// The index that a snapshot must reach, and why, if the store is unusable with this log.
fn required_snapshot(folder: &Arc<DataFolder>, options: &NodeOptions) -> Result<Option<(u64, String)>> {
    if missing_log(folder)?.is_some() {
        // Opening it would create a new one, and hide the loss.
        return Ok(None);
    }
    let wal = Wal::open(&folder.log(), options.wal.clone(), &options.runtime)?;
    let first = wal.recovered(GROUP).first.0;
    wal.close();
    let reason = match open_store(folder, &options.store) {
        _ if first == 0 => None,
        None => Some("the store is gone".to_owned()),
        Some(Err(error @ StorageError::Corrupt { .. })) => Some(error.to_string()),
        Some(Err(error)) => return Err(error.into()),
        Some(Ok(store)) => {
            let index = store.position().index;
            (index < first).then(|| format!("the store ends at entry {index}, and the log begins at {}", first + 1))
        }
    };
    Ok(reason.map(|reason| (first, reason)))
}

fn open_store(folder: &DataFolder, options: &StoreOptions) -> Option<vivarium_storage::Result<Store>> {
    let dir = folder.store();
    dir.exists().then(|| Store::open(&dir, options.clone()))
}

async fn fetch(fetcher: &SnapshotFetcher, peers: &[u64], at_least: u64, reason: &str) -> Result<FetchedSnapshot> {
    let deadline = now() + REPAIR_TIME_MAX;
    let mut last = String::new();
    while now() < deadline {
        for peer in peers {
            let required = SnapshotRequired { from: *peer, term: 0, at_least };
            match fetcher.fetch(required, &AtomicU64::new(*peer)).await {
                Ok(fetched) => return Ok(fetched),
                Err(error) => {
                    tracing::warn!(peer, %error, "a peer did not supply a checkpoint");
                    last = format!("node {peer}: {error}");
                }
            }
        }
        sleep(RETRY_INTERVAL).await;
    }
    Err(Error::Stopped(format!("{reason}; no peer supplied a checkpoint to replace it; last error: {last}")))
}

/// Sets an unreadable store aside, and commits to the fetched snapshot with a checkpoint record.
async fn adopt(folder: &Arc<DataFolder>, options: &NodeOptions, fetched: FetchedSnapshot) -> Result<()> {
    if let Some(Err(StorageError::Corrupt { .. })) = open_store(folder, &options.store) {
        let aside = Store::set_aside(&folder.store())?;
        tracing::warn!(aside = %aside.display(), "the corrupt store is set aside");
    }
    let wal = Wal::open(&folder.log(), options.wal.clone(), &options.runtime)?;
    let position = fetched.meta.position;
    let hard_state =
        raft::advance_hard_state(wal.recovered(GROUP).hard_state.as_deref(), position.term, position.index)
            .map_err(|detail| StorageError::Corrupt { what: "hard state", path: folder.log(), detail })?;
    let records = vec![
        Record::Checkpoint { index: position.index, term: position.term, payload: fetched.meta.configuration },
        Record::HardState { payload: hard_state },
    ];
    let (done, durable) = oneshot::channel();
    // The receiver may be dropped; the next start then recovers from what is on disk.
    wal.append(GROUP, records, Box::new(move |written| drop(done.send(written))));
    let written = durable.await;
    wal.close();
    written.map_err(|_| Error::Stopped("the log is closed".to_owned()))??;
    Ok(())
}
