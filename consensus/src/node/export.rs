//! Exports all shards from a node that lacks some, with the help of their replicas.

use super::Node;
use crate::shard_rpc::{LocalShards, ReadResult, ShardRead, ShardRequest, ShardResponse};
use crate::{Error, Result};
use futures_util::future::join_all;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::engine::{Export, ExportPage, GatheringExport};
use vivarium_storage::runtime::{BoxFuture, now, sleep, sometimes};

/// The timeout of one page, which may queue behind the chunks of copies and snapshots.
const PAGE_TIME_MAX: Duration = Duration::from_secs(10);
/// Attempts for one page: a broken connection is back within seconds.
const PAGE_ATTEMPTS_MAX: u32 = 5;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The chunks of all shards at one version. Replicas pin that version until the export finishes.
pub struct ClusterExport {
    export: GatheringExport,
    shards: Arc<LocalShards>,
    /// The replicas, and the numbers of their pins.
    pins: Vec<(u64, u64)>,
}

impl Node {
    /// Completes an export of [`vivarium_storage::Snapshot::export_newest`], whose snapshot was just taken.
    ///
    /// # Errors
    /// `ShardsUnavailable`; `Reopened` (take a new snapshot), `Stopped`.
    pub fn export_all_shards(&self, export: Export) -> BoxFuture<'_, Result<ClusterExport>> {
        Box::pin(async move {
            let (shards, export) = (self.running()?.shards.clone(), GatheringExport::new(export));
            let (snapshot, pin) = (export.snapshot(), ShardRead::Pin { id: self.runtime().random() });
            let (found, _) =
                shards.read((snapshot, snapshot.version()), (export.missing(), pin), None, None, usize::MAX).await?;
            let pin =
                |(node, found)| if let ReadResult::Pin(pin) = found { Ok((node, pin)) } else { Err(Error::Reopened) };
            let pins = found.into_iter().map(pin).collect::<Result<_>>()?;
            Ok(ClusterExport { export, shards, pins })
        })
    }
}

impl ClusterExport {
    /// True once the last chunk has been returned.
    pub fn is_over(&self) -> bool {
        self.export.is_over()
    }

    /// The next chunk. Reads the local store, so it may block.
    ///
    /// # Errors
    /// `Refused` if a replica was lost; storage errors.
    #[expect(clippy::should_implement_trait, reason = "it returns a future")]
    pub fn next(&mut self) -> BoxFuture<'_, Result<Option<Vec<u8>>>> {
        Box::pin(async move {
            let chunk = self.chunk().await;
            if chunk.is_err() || self.is_over() {
                for (node, pin) in std::mem::take(&mut self.pins) {
                    // A pin that is not released expires.
                    self.shards.call(node, &ShardRequest::Unpin(pin), now() + RETRY_PAUSE).await;
                }
            }
            chunk
        })
    }

    async fn chunk(&mut self) -> Result<Option<Vec<u8>>> {
        while !self.is_over() {
            let mut calls = Vec::new();
            if let Some(cursor) = self.export.wanted() {
                if self.pins.is_empty() && !self.export.missing().is_empty() {
                    return Err(Error::Refused("the export has failed".to_owned()));
                }
                let request = |pin| ShardRequest::Page { pin, cursor: cursor.clone() };
                calls.extend(self.pins.iter().map(|(node, pin)| page(&self.shards, *node, request(*pin))));
            }
            let pages = join_all(calls).await.into_iter().collect::<Result<_>>()?;
            if let Some(chunk) = self.export.step(pages)? {
                return Ok(Some(chunk));
            }
        }
        Ok(None)
    }
}

async fn page(shards: &LocalShards, node: u64, request: ShardRequest) -> Result<ExportPage> {
    for _ in 0..PAGE_ATTEMPTS_MAX {
        if let Some(ShardResponse::Page(page)) = shards.call(node, &request, now() + PAGE_TIME_MAX).await {
            sometimes("a replica gives its shards to an export");
            return Ok(page);
        }
        shards.client.progress.check()?;
        sleep(RETRY_PAUSE).await;
    }
    Err(Error::Refused(format!("node {node} stopped sending its shards")))
}
