//! Encodes a backup on demand, so that memory does not grow with the data.
//!
//! Invariant: a backup has all shards. Those that the local store lacks come from their replicas, as of the same version.

use crate::file::{Encoder, Header};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{ClusterExport, Consistency, Node};
use vivarium_schema::database::backup_filter;
use vivarium_storage::engine::Export;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{DatabaseId, Snapshot, runtime};

/// Timeout of the initial linearizable read: longer than an election.
const BEGIN_TIME_MAX: Duration = Duration::from_secs(10);

/// The encoded bytes of one snapshot's backup, piece by piece.
pub struct SnapshotEncoder {
    source: SnapshotSource,
    encoder: Encoder,
    head: Option<Vec<u8>>,
}

/// The rows of a backup.
pub struct SnapshotSource {
    chunks: Chunks,
    only: Option<DatabaseId>,
}

enum Chunks {
    Local(Box<Export>),
    Gathered(Box<ClusterExport>),
}

/// A snapshot that contains every commit acknowledged so far by any node.
///
/// # Errors
/// `Unavailable` and `DeadlineExceeded` while no leader is reachable; `Reopened`, `Stopped`.
pub fn snapshot(node: &Node) -> BoxFuture<'_, vivarium_consensus::Result<Arc<Snapshot>>> {
    Box::pin(async move {
        // A planted bug: a lagging node backs up what it has.
        if !mutant("backup-reads-stale-snapshot") {
            // Beginning a strong transaction waits until the local store has caught up.
            drop(node.begin(Consistency::Strong, runtime::now() + BEGIN_TIME_MAX).await?);
        }
        Ok(node.store()?.snapshot())
    })
}

impl SnapshotSource {
    /// Opens the database `only`, or else all, as of a fresh snapshot. Sessions are excluded.
    ///
    /// # Errors
    /// `ShardsUnavailable`, `Reopened`, `Stopped`.
    pub fn open(
        node: &Node,
        snapshot: Arc<Snapshot>,
        only: Option<DatabaseId>,
    ) -> BoxFuture<'_, vivarium_consensus::Result<SnapshotSource>> {
        Box::pin(async move {
            let is_complete = snapshot.holdings().is_complete();
            let export = snapshot.export_newest().retain(backup_filter(only));
            let chunks = match is_complete {
                true => Chunks::Local(Box::new(export)),
                false => Chunks::Gathered(Box::new(node.export_all_shards(export).await?)),
            };
            Ok(SnapshotSource { chunks, only })
        })
    }

    /// True if all rows are in the local store. The pieces of its backup are then ready at their first poll.
    pub fn is_local(&self) -> bool {
        matches!(self.chunks, Chunks::Local(_))
    }

    /// The next chunk, and whether it is the last.
    async fn next(&mut self) -> io::Result<Option<(Vec<u8>, bool)>> {
        Ok(match &mut self.chunks {
            Chunks::Local(export) => {
                export.next().transpose().map_err(io::Error::other)?.map(|chunk| (chunk, export.is_over()))
            }
            Chunks::Gathered(export) => {
                export.next().await.map_err(io::Error::other)?.map(|chunk| (chunk, export.is_over()))
            }
        })
    }
}

impl SnapshotEncoder {
    /// Starts a backup.
    ///
    /// # Errors
    /// When the compressor cannot allocate.
    pub fn begin(node: &Node, source: SnapshotSource) -> io::Result<SnapshotEncoder> {
        let made = i64::try_from(node.runtime().now_micros()).unwrap_or(i64::MAX);
        let made = jiff::Timestamp::from_microsecond(made).unwrap_or(jiff::Timestamp::MAX);
        let said = [
            ("cluster", node.status().cluster),
            ("made", made.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()),
            ("release", env!("CARGO_PKG_VERSION").to_owned()),
        ];
        let mut said: BTreeMap<String, String> = said.map(|(name, value)| (name.to_owned(), value)).into();
        said.extend(source.only.map(|database| ("database".to_owned(), database.0.to_string())));
        let (head, encoder) = Encoder::begin(&Header(said))?;
        Ok(SnapshotEncoder { source, encoder, head: Some(head) })
    }

    /// The next bytes of the backup; `None` after the last. Reads the local store, so it may block.
    ///
    /// # Errors
    /// Storage errors, and the loss of a replica.
    pub fn next_piece(&mut self) -> BoxFuture<'_, io::Result<Option<Vec<u8>>>> {
        Box::pin(async move {
            if let Some(head) = self.head.take() {
                return Ok(Some(head));
            }
            let chunk = self.source.next().await?;
            chunk.map(|(chunk, is_last)| self.encoder.part(&chunk, is_last)).transpose()
        })
    }
}
