//! Regions in the control plane: their nodes, distances and risks, and where the leader is to be.

use super::big_int::BigInt;
use super::cluster::{Cluster, audit, audit_refusal, deadline};
use super::error::unexpected_of_node;
use super::mutation::RefusedChange;
use async_graphql::{Context, Result, SimpleObject, Union};
use vivarium_consensus::{Error, Node, shards};
use vivarium_http::AppState;
use vivarium_storage::runtime::BoxFuture;

/// The nodes that name the same region.
#[derive(SimpleObject)]
pub struct Region {
    /// Its name; null for the nodes that have none.
    name: Option<String>,
    /// Its nodes, in ascending order.
    nodes: Vec<BigInt>,
    /// Those of them that vote.
    voters: Vec<BigInt>,
    /// What its loss would cost, as a sentence fragment; null when the other regions keep working.
    loss: Option<String>,
    /// The shortest round trip to each region, in the order of the list; null where no connected nodes have measured one.
    round_trips_seconds: Vec<Option<f64>>,
}

/// The result of setting the preferred regions.
#[derive(Union)]
pub enum PreferRegionsResult {
    /// It is recorded, and leadership follows in the background.
    Changed(Cluster),
    /// Nothing was changed.
    Refused(RefusedChange),
}

/// The regions of a node's cluster, by name.
pub(super) fn regions(node: &Node) -> BoxFuture<'_, Result<Vec<Region>>> {
    Box::pin(async move {
        let round_trips = node.round_trips().await.map_err(|error| unexpected_of_node(&error))?;
        let regions = node.regions().map_err(|error| unexpected_of_node(&error))?.regions;
        let region = |region: &shards::Region| {
            let seconds_to =
                |other: &shards::Region| Some(round_trips.between(&region.nodes, &other.nodes)?.as_secs_f64());
            Region {
                name: Some(region.name.clone()).filter(|name| !name.is_empty()),
                nodes: region.nodes.iter().copied().map(BigInt).collect(),
                voters: region.voters.iter().copied().map(BigInt).collect(),
                loss: region.loss.map(|loss| loss.to_string()),
                round_trips_seconds: regions.iter().map(seconds_to).collect(),
            }
        };
        Ok(regions.iter().map(region).collect())
    })
}

pub(super) fn prefer<'a>(context: &'a Context<'_>, regions: Vec<String>) -> BoxFuture<'a, Result<PreferRegionsResult>> {
    Box::pin(async move {
        let (node, action) = (context.data::<AppState>()?.node(), "regions.prefer");
        audit(context, action, &format!("requested {regions:?}")).await?;
        match node.prefer_regions(&regions, deadline()).await {
            Ok(()) => Cluster::of(node).map(PreferRegionsResult::Changed),
            Err(Error::Refused(reason)) => {
                Ok(PreferRegionsResult::Refused(audit_refusal(context, action, &reason).await))
            }
            Err(error) => Err(unexpected_of_node(&error)),
        }
    })
}
