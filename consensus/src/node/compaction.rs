//! Compacts the store and the log of this node on request, and with that removes the bytes of erased records.

use super::Node;
use crate::{Consistency, Error, Result};
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::engine::{Compaction, SegmentCache};
use vivarium_storage::runtime::{BoxFuture, now, sleep, sometimes};
use vivarium_storage::wal::GROUP;
use vivarium_storage::{DataFolder, Version};

/// How long a purge may take. The applier asks for it within a second; a backup or a lagging shard can hold it up.
const PURGE_TIME_MAX: Duration = Duration::from_secs(5);
const PURGE_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long it waits for the leader. A compaction also works without one.
const LEADER_TIME_MAX: Duration = Duration::from_secs(2);

/// The result of [`Node::compact`].
#[derive(Clone, Debug)]
pub struct NodeCompaction {
    /// What became of the store.
    pub store: Compaction,
    /// The size of the log before.
    pub log_bytes_before: u64,
    /// Its size afterwards.
    pub log_bytes_after: u64,
    /// Why the folder may still hold values of the records that were erased up to [`Compaction::last_erasure`].
    pub remnants: Vec<Remnant>,
}

/// A reason why erased values may remain in a data folder.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Remnant {
    /// The node may lack an erasure.
    #[error("the node has not caught up with a leader, and may be missing the latest erasures or changes")]
    Behind,
    /// A part of the store or of the log was not rewritten.
    #[error("the disk has no free space to rewrite the store or to begin a new segment of the log")]
    NoRoom,
    /// Old snapshots keep old files.
    #[error("a backup or a long transaction still reads the old files of the store")]
    Readers,
    /// Rows of moving shards do not follow the log.
    #[error("the node is copying or deleting shards")]
    MovingShards,
    /// The old segments were not purged in time.
    #[error("a continuous backup or a lagging node still needs the old log")]
    Log,
    /// Another log or store in the folder.
    #[error("{} is another copy of the data", .0.display())]
    Copy(PathBuf),
}

/// When a compaction also cuts the log, and looks for remnants.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scrub {
    Always,
    /// In a store with erased or encrypted records.
    IfPersonal,
}

impl Node {
    /// Removes dead rows and ended history from this node's store, and purges its log down to the segments that are
    /// always kept; with erased or encrypted records, those too. Reads and writes go on meanwhile.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`, `Storage`.
    pub fn compact(&self) -> BoxFuture<'_, Result<NodeCompaction>> {
        self.compact_with(Scrub::IfPersonal)
    }

    /// As [`Node::compact`] with erased records, whatever the store has: it leaves no byte of what is no longer readable,
    /// or reports why.
    ///
    /// # Errors
    /// As [`Node::compact`].
    pub fn scrub(&self) -> BoxFuture<'_, Result<NodeCompaction>> {
        self.compact_with(Scrub::Always)
    }

    fn compact_with(&self, scrub: Scrub) -> BoxFuture<'_, Result<NodeCompaction>> {
        Box::pin(async move {
            let log_bytes = || self.running().map(|running| running.wal.disk_bytes());
            let log_bytes_before = log_bytes()?;
            let is_behind = self.begin(Consistency::Strong, now() + LEADER_TIME_MAX).await.is_err();
            let holdings = self.running()?.store.snapshot().holdings().clone();
            // Holding the running node meanwhile would block reopening.
            let compaction = self.running()?.store.compact();
            let store = compaction.await?;
            let mut remnants = Vec::new();
            // With a keyring, old files have values from before their encryption, and data keys under retired master keys.
            if scrub == Scrub::Always || store.last_erasure > Version(0) || !self.keyrings()?.is_empty() {
                remnants.extend(is_behind.then_some(Remnant::Behind));
                remnants.extend((!(holdings.copying | holdings.released).is_empty()).then_some(Remnant::MovingShards));
                remnants.extend(store.is_held.then_some(Remnant::Readers));
                remnants.extend((!store.is_complete).then_some(Remnant::NoRoom));
                remnants.extend(self.cut_log().await?);
                remnants.dedup();
                let copies = DataFolder::other_copies(&self.handle.lifecycle.options.dir)?;
                let columns = SegmentCache::dir(self.running()?.store.dir());
                remnants.extend(copies.into_iter().chain(store.has_old_columns.then_some(columns)).map(Remnant::Copy));
            }
            wait_until(&|| Ok(log_bytes()? <= self.running()?.wal.kept_bytes())).await?;
            Ok(NodeCompaction { store, log_bytes_before, log_bytes_after: log_bytes()?, remnants })
        })
    }

    /// Begins a new segment, and waits until the applier has had the older ones purged.
    async fn cut_log(&self) -> Result<Option<Remnant>> {
        // A log that cannot create its segment stops the node.
        if self.running()?.store.room() < self.running()?.wal.sizes().segment_bytes {
            return Ok(Some(Remnant::NoRoom));
        }
        let (wal, (done, rolled)) = (self.running()?.wal.clone(), oneshot::channel());
        wal.roll(Box::new(move |outcome| drop(done.send(outcome))));
        rolled.await.map_err(|_| Error::Reopened)??;
        // A follower that lacks a purged entry must fetch the whole store.
        let last = wal.recovered(GROUP).last.0;
        wait_until(&|| {
            Ok(self.running()?.raft_status.load().followers.iter().all(|it| !it.active || it.matched >= last))
        })
        .await?;
        wal.retire_older_segments();
        self.outlive_parts().await?;
        if !wait_until(&|| Ok(wal.retired_index(GROUP).is_none())).await? {
            return Ok(Some(Remnant::Log));
        }
        sometimes("the log is cut after an erasure");
        Ok(None)
    }

    /// Waits until the parts of two-phase commits in the retired segments expire. Only a commit shows that they have.
    async fn outlive_parts(&self) -> Result<()> {
        let expiry = self.running()?.shards.parts.retired_expiry();
        let deadline = now() + Duration::from_micros(self.running()?.two_phase.lifetime_micros) + PURGE_TIME_MAX;
        while self.running()?.progress.version() < expiry && now() < deadline {
            if self.close_version(expiry, now() + LEADER_TIME_MAX).await.is_err() {
                sleep(LEADER_TIME_MAX).await;
            }
        }
        Ok(())
    }
}

/// False after [`PURGE_TIME_MAX`].
async fn wait_until(is_done: &(dyn Fn() -> Result<bool> + Sync)) -> Result<bool> {
    let deadline = now() + PURGE_TIME_MAX;
    while !is_done()? && now() < deadline {
        sleep(PURGE_POLL_INTERVAL).await;
    }
    is_done()
}
