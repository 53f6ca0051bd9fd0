//! The node's public calls about regions.

use super::Node;
use crate::Result;
use crate::membership::{self, members};
use crate::shards::RegionSurvey;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_storage::runtime::{BoxFuture, Instant};

/// For each node that answered, its round trips to the peers that it is connected to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoundTrips(pub BTreeMap<u64, BTreeMap<u64, Duration>>);

impl RoundTrips {
    /// The shortest round trip between two groups of nodes, measured from either.
    pub fn between(&self, one: &[u64], other: &[u64]) -> Option<Duration> {
        let measured = |from: u64, to: u64| self.0.get(&from)?.get(&to).copied();
        let pairs = one.iter().flat_map(|from| other.iter().map(move |to| (*from, *to)));
        pairs.flat_map(|(from, to)| [measured(from, to), measured(to, from)]).flatten().min()
    }
}

impl Node {
    /// The region in this node's settings.
    pub fn region(&self) -> Option<&str> {
        let cluster = self.handle.lifecycle.options.cluster.as_ref()?;
        Some(cluster.region.as_str()).filter(|region| !region.is_empty())
    }

    /// The regions that the cluster has recorded, and what the loss of each would cost. Asks no other node.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`.
    pub fn regions(&self) -> Result<RegionSurvey> {
        let node = self.running()?;
        let nodes = Vec::from_iter(members(&node).iter().map(|member| member.node));
        let (regions, map) = (node.address_book.regions(), node.address_book.shard_map());
        Ok(RegionSurvey::of(&regions, &nodes, &node.raft_status.load_full().voters, map.as_deref()))
    }

    /// Collects the round trips that the connected members have measured. Needs no leader, and takes two seconds at most.
    ///
    /// # Errors
    /// `Reopened`, `Stopped`.
    pub fn round_trips(&self) -> BoxFuture<'_, Result<RoundTrips>> {
        Box::pin(async move {
            let client = self.running()?.leader.clone();
            let (client, own) = (&client, client.round_trips());
            let peers = Vec::from_iter(own.keys().copied());
            let ask = |peer: u64| async move { Some((peer, client.probe_round_trips(peer).await?)) };
            let answers = join_all(Vec::from_iter(peers.into_iter().map(ask))).await;
            Ok(RoundTrips(answers.into_iter().flatten().chain([(client.node, own)]).collect()))
        })
    }

    /// Sets the regions in which the leader is to be, the best first. With none, leadership stays where it is.
    ///
    /// # Errors
    /// `Refused` for a region without a node or one that is listed twice, and as [`Node::require_floor`];
    /// transaction errors.
    pub fn prefer_regions<'f>(&'f self, regions: &'f [String], deadline: Instant) -> BoxFuture<'f, Result<()>> {
        Box::pin(async move { membership::prefer_regions(&self.running()?, regions, deadline).await })
    }
}
