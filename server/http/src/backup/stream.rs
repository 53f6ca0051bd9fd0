//! Encodes a backup on demand, so that memory does not grow with the data.
//!
//! Invariant: a backup has all shards. Those that the local store lacks come from their replicas, as of the same version.

use super::Header;
use super::file::Encoder;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use vivarium_consensus::{ClusterExport, Consistency, Node};
use vivarium_schema::database::backup_filter;
use vivarium_storage::engine::Export;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{DatabaseId, Snapshot, runtime};

/// Timeout of the initial linearizable read: longer than an election.
const BEGIN_TIME_MAX: Duration = Duration::from_secs(10);

/// An iterator over the encoded bytes of one snapshot's backup. It blocks, so no async task may advance it.
pub struct BackupStream {
    source: BackupSource,
    encoder: Encoder,
    head: Option<Vec<u8>>,
}

/// The rows of a backup.
pub struct BackupSource {
    chunks: Chunks,
    only: Option<DatabaseId>,
}

enum Chunks {
    Local(Box<Export>),
    Gathered(Box<ClusterExport>, Handle),
}

/// A snapshot that contains every commit acknowledged so far by any node.
///
/// # Errors
/// `Unavailable` and `DeadlineExceeded` while no leader is reachable; `Reopened`, `Stopped`.
pub fn snapshot(node: &Node) -> BoxFuture<'_, vivarium_consensus::Result<Arc<Snapshot>>> {
    Box::pin(async move {
        // Beginning a strong transaction waits until the local store has caught up.
        drop(node.begin(Consistency::Strong, runtime::now() + BEGIN_TIME_MAX).await?);
        Ok(node.store()?.snapshot())
    })
}

impl BackupSource {
    /// Opens the database `only`, or else all, as of a fresh snapshot. Sessions are excluded.
    ///
    /// # Errors
    /// `ShardsUnavailable`, `Reopened`, `Stopped`.
    pub fn open(
        node: &Node,
        snapshot: Arc<Snapshot>,
        only: Option<DatabaseId>,
    ) -> BoxFuture<'_, vivarium_consensus::Result<BackupSource>> {
        Box::pin(async move {
            let is_complete = snapshot.holdings().is_complete();
            let export = snapshot.export_newest().retain(backup_filter(only));
            let chunks = match is_complete {
                true => Chunks::Local(Box::new(export)),
                false => Chunks::Gathered(Box::new(node.export_all_shards(export).await?), Handle::current()),
            };
            Ok(BackupSource { chunks, only })
        })
    }

    /// The next chunk, and whether it is the last.
    fn next(&mut self) -> io::Result<Option<(Vec<u8>, bool)>> {
        Ok(match &mut self.chunks {
            Chunks::Local(export) => {
                export.next().transpose().map_err(io::Error::other)?.map(|chunk| (chunk, export.is_over()))
            }
            Chunks::Gathered(export, runtime) => {
                runtime.block_on(export.next()).map_err(io::Error::other)?.map(|chunk| (chunk, export.is_over()))
            }
        })
    }
}

impl BackupStream {
    /// Starts a backup.
    ///
    /// # Errors
    /// When the compressor cannot allocate.
    pub fn begin(node: &Node, source: BackupSource) -> io::Result<BackupStream> {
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
        Ok(BackupStream { source, encoder, head: Some(head) })
    }
    /// Adapts the stream to `Read`.
    pub fn reader(self) -> impl Read {
        Reader { backup: self, piece: Vec::new(), read: 0 }
    }
}

impl Iterator for BackupStream {
    type Item = io::Result<Vec<u8>>;
    fn next(&mut self) -> Option<io::Result<Vec<u8>>> {
        if let Some(head) = self.head.take() {
            return Some(Ok(head));
        }
        let chunk = self.source.next().transpose()?;
        Some(chunk.and_then(|(chunk, is_last)| self.encoder.part(&chunk, is_last)))
    }
}

struct Reader {
    backup: BackupStream,
    piece: Vec<u8>,
    /// Bytes of the piece that were read.
    read: usize,
}

impl Read for Reader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.read == self.piece.len() {
            match self.backup.next() {
                Some(piece) => (self.piece, self.read) = (piece?, 0),
                None => return Ok(0),
            }
        }
        let bytes = into.len().min(self.piece.len() - self.read);
        into[..bytes].copy_from_slice(&self.piece[self.read..self.read + bytes]);
        self.read += bytes;
        Ok(bytes)
    }
}
