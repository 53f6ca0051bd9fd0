//! A backup as blocking reads, for the thread that sends or saves it.

use futures_util::FutureExt;
use std::io::{self, Read};
use std::sync::Arc;
use tokio::runtime::Handle;
use vivarium_backup::{SnapshotEncoder, SnapshotSource};
use vivarium_consensus::Node;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{DatabaseId, Snapshot};

/// An iterator over the encoded bytes of one snapshot's backup. It blocks, so no async task may advance it.
pub struct BackupStream {
    encoder: SnapshotEncoder,
    runtime: Option<Handle>,
}

/// The rows of a backup.
pub struct BackupSource {
    source: SnapshotSource,
    /// Runs the calls to replicas; `None` if all rows are local.
    runtime: Option<Handle>,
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
            let source = SnapshotSource::open(node, snapshot, only).await?;
            Ok(BackupSource { runtime: (!source.is_local()).then(Handle::current), source })
        })
    }
}

impl BackupStream {
    /// Starts a backup.
    ///
    /// # Errors
    /// When the compressor cannot allocate.
    pub fn begin(node: &Node, source: BackupSource) -> io::Result<BackupStream> {
        Ok(BackupStream { encoder: SnapshotEncoder::begin(node, source.source)?, runtime: source.runtime })
    }
    /// Adapts the stream to `Read`.
    pub fn reader(self) -> impl Read {
        Reader { backup: self, piece: Vec::new(), read: 0 }
    }
}

impl Iterator for BackupStream {
    type Item = io::Result<Vec<u8>>;
    fn next(&mut self) -> Option<io::Result<Vec<u8>>> {
        let piece = self.encoder.next_piece();
        match &self.runtime {
            Some(runtime) => runtime.block_on(piece).transpose(),
            None => piece.now_or_never().expect("a local export waits for nothing").transpose(),
        }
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
