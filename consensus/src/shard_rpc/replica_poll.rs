//! Polls the members for their shards and their applied log positions.
//!
//! An applied entry counts as durable, because a node can replay its own log up to it after a crash.

use super::local::LocalShards;
use super::message::{ShardRequest, ShardResponse};
use crate::Result;
use crate::shards::ShardMap;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::runtime::now;

/// How long a node waits to apply the requested entry before it reports.
pub(super) const REPORT_WAIT_MAX: Duration = Duration::from_secs(1);
const SURVEY_TIME_MAX: Duration = Duration::from_millis(1_500);

/// The shards of one node, as it reports them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardReport {
    /// The last entry that it has applied.
    pub index: u64,
    /// Complete and durable in its store.
    pub held: ShardSet,
    /// Those of `held` that the shard map assigns to it at `index`. It may be about to release the others.
    pub served: ShardSet,
    /// Being copied.
    pub copying: ShardSet,
    /// Being deleted.
    pub released: ShardSet,
    /// Bytes of the current or the last copy that have arrived since the node opened.
    pub copied_bytes: u64,
    /// Bytes of its store on disk.
    pub store_bytes: u64,
    /// Rows of its shards that commits have written since the node opened.
    pub written_rows: u64,
    /// Its failure domain.
    pub zone: String,
    /// The entry after which a continuous backup of this node still needs the log.
    pub(crate) backup_index: Option<u64>,
    /// The members that it knows, with their addresses.
    pub(crate) members: Vec<(u64, String)>,
}

/// The reports of the nodes that responded, by id.
#[derive(Default)]
pub(crate) struct ReplicaPoll(pub BTreeMap<u64, ShardReport>);

impl LocalShards {
    /// Collects reports, including this node's, until all have arrived or `is_enough` holds. Each node waits briefly to
    /// apply the entry at `index`. The node `except` is skipped.
    ///
    /// # Errors
    /// Storage errors.
    pub async fn poll_replicas(
        &self,
        index: u64,
        except: Option<u64>,
        is_enough: impl Fn(&ReplicaPoll) -> bool,
    ) -> Result<ReplicaPoll> {
        let (client, mut poll) = (&self.client, ReplicaPoll::default());
        if except != Some(client.node) {
            poll.0.insert(client.node, self.report()?);
        }
        let (request, deadline) = (&ShardRequest::Report { index }, now() + SURVEY_TIME_MAX);
        let peers = client.peers().into_iter().filter(|peer| except != Some(*peer));
        let mut calls: FuturesUnordered<_> =
            peers.map(|peer| async move { (peer, client.call(peer, request, deadline).await) }).collect();
        while !is_enough(&poll)
            && let Some((peer, response)) = calls.next().await
        {
            if let Some(ShardResponse::Report(report)) = response {
                poll.0.insert(peer, report);
            }
        }
        Ok(poll)
    }

    /// The subset of `shards` that no responding node other than `except` serves at `index`.
    ///
    /// # Errors
    /// Storage errors.
    pub async fn unserved(&self, shards: ShardSet, index: u64, except: u64) -> Result<ShardSet> {
        let poll = self.poll_replicas(index, Some(except), |poll| (shards - poll.served(index)).is_empty()).await?;
        Ok(shards - poll.served(index))
    }
}

impl ReplicaPoll {
    /// The shards that some node serves at `index`.
    pub fn served(&self, index: u64) -> ShardSet {
        let reports = self.0.values().filter(|report| report.index >= index);
        reports.fold(ShardSet::EMPTY, |served, report| served | report.served)
    }

    /// The shards that a majority of their replicas serves at `index`.
    pub fn served_by_majority(&self, map: &ShardMap, index: u64) -> ShardSet {
        ShardSet::ALL.iter().filter(|shard| self.majority_index(map, *shard) >= index).collect()
    }

    /// The last entry that, for every shard, a majority of its replicas has applied.
    pub fn floor(&self, map: &ShardMap) -> u64 {
        ShardSet::ALL.iter().map(|shard| self.majority_index(map, shard)).min().unwrap_or_default()
    }

    fn majority_index(&self, map: &ShardMap, shard: Shard) -> u64 {
        // Once the whole target holds the shard, a commit that removes its other replicas may be under way.
        let is_moving = map.assignments().any(|(_, node)| (node.target - node.holds).contains(shard));
        let counts = |node: u64| is_moving || map.assignment(node).target.contains(shard);
        let replicas = self.0.iter().filter(|(node, report)| report.served.contains(shard) && counts(**node));
        let mut indexes: Vec<u64> = replicas.map(|(_, report)| report.index).collect();
        indexes.sort_unstable();
        indexes.iter().rev().nth(map.majority(shard) - 1).copied().unwrap_or_default()
    }
}
