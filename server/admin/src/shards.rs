//! Shards in the control plane: where they are, their number of replicas, and whether they move.

use super::big_int::BigInt;
use super::cluster::{audit, audit_refusal, deadline};
use super::error::unexpected_of_node;
use super::mutation::RefusedChange;
use super::regions::{self, PreferRegionsResult};
use async_graphql::{Context, Object, Result, SimpleObject, Union};
use vivarium_consensus::shards::Replicas;
use vivarium_consensus::{self as consensus, Moves, Node, NodeShards};
use vivarium_http::AppState;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::BoxFuture;

/// The complexity of `shards`, which asks every node: aliases can repeat it only a few times in one request.
pub(super) const SURVEY_COMPLEXITY: usize = 200;

/// Where the 64 shards of the data are, as the node that was asked finds them. Shards are numbered from 0.
#[derive(SimpleObject)]
pub struct Shards {
    /// The wanted number of replicas of each shard; null when every node holds all shards.
    replicas: Option<u8>,
    /// Whether moves are paused.
    paused: bool,
    /// Whether nothing is left to move, copy or delete.
    settled: bool,
    /// The shards that fewer reachable nodes serve than are wanted.
    under_replicated: Vec<u8>,
    /// The shards that no reachable node serves.
    unavailable: Vec<u8>,
    /// All nodes, in ascending order.
    nodes: Vec<ShardNode>,
}

/// The shards of a node.
#[derive(SimpleObject)]
pub struct ShardNode {
    /// Its number.
    node: BigInt,
    /// Its failure domain; null when it has none.
    zone: Option<String>,
    /// Whether it hands over its shards in order to be removed.
    leaving: bool,
    /// Whether it responded. A node of a release without shards does not.
    reachable: bool,
    /// The shards that are assigned to it now.
    holds: Vec<u8>,
    /// The shards that it holds once all moves are done.
    target: Vec<u8>,
    /// The shards that it copies from another node.
    copying: Vec<u8>,
    /// The shards whose rows it deletes.
    deleting: Vec<u8>,
    /// Bytes of its store on disk; null when it did not respond.
    store_bytes: Option<BigInt>,
    /// Bytes of its current or last copy that have arrived, before compression; null when it did not respond.
    copied_bytes: Option<BigInt>,
    /// Documents, index entries and pairs that commits have written there since it started; null when it did not
    /// respond.
    written_rows: Option<BigInt>,
    /// The last entry that it has applied; null when it did not respond.
    applied_index: Option<BigInt>,
}

/// The result of changing how shards are placed.
#[derive(Union)]
pub enum ChangeShardsResult {
    /// It is recorded, and the shards follow in the background.
    Changed(Shards),
    /// Nothing was changed.
    Refused(RefusedChange),
}

#[derive(Default)]
pub struct ShardQuery;

#[Object]
impl ShardQuery {
    /// Asks every node for its shards. Needs no leader, and waits at most 1.5 seconds for a node.
    #[graphql(complexity = "SURVEY_COMPLEXITY + child_complexity")]
    async fn shards(&self, context: &Context<'_>) -> Result<Shards> {
        Shards::of(context.data::<AppState>()?.node()).await
    }
}

#[derive(Default)]
pub struct ShardMutation;

#[Object]
impl ShardMutation {
    /// Sets how many nodes hold each shard. After the first number, releases without shards cannot serve this cluster.
    async fn set_replicas(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "1, 3 or 5; null for all nodes.")] replicas: Option<i32>,
    ) -> Result<ChangeShardsResult> {
        let replicas = match replicas.map_or(Ok(Replicas::All), |count| count.to_string().parse()) {
            Ok(replicas) => replicas,
            Err(reason) => return Ok(ChangeShardsResult::Refused(RefusedChange::new(&reason))),
        };
        let node = context.data::<AppState>()?.node();
        let action = "shards.replicas";
        audit(context, action, &format!("requested {replicas}")).await?;
        outcome(context, action, node.set_replicas(replicas, deadline()).await).await
    }

    /// Pauses the moves of shards. Copies under way are completed; no other begins, and no replica is removed.
    async fn pause_shard_moves(&self, context: &Context<'_>) -> Result<ChangeShardsResult> {
        set_moves(context, Moves::Paused, "shards.pause").await
    }

    /// Lets shards move again.
    async fn resume_shard_moves(&self, context: &Context<'_>) -> Result<ChangeShardsResult> {
        set_moves(context, Moves::Running, "shards.resume").await
    }

    /// Sets the regions in which the leader is to be. It hands over to a voter of a better one that has kept up for 30 s.
    async fn prefer_regions(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The best first; empty to leave leadership where it is.")] regions: Vec<String>,
    ) -> Result<PreferRegionsResult> {
        regions::prefer(context, regions).await
    }

    /// Cancels the removal of a node that is still handing over its shards. It then gets its share back.
    async fn cancel_removal(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The node's number.")] node: BigInt,
    ) -> Result<ChangeShardsResult> {
        let action = "member.keep";
        audit(context, action, &format!("requested for node {}", node.0)).await?;
        outcome(context, action, context.data::<AppState>()?.node().cancel_removal(node.0, deadline()).await).await
    }
}

fn set_moves<'a>(context: &'a Context<'_>, moves: Moves, action: &'a str) -> BoxFuture<'a, Result<ChangeShardsResult>> {
    Box::pin(async move {
        let node = context.data::<AppState>()?.node();
        audit(context, action, "requested").await?;
        outcome(context, action, node.set_moves(moves, deadline()).await).await
    })
}

fn outcome<'a>(
    context: &'a Context<'_>,
    action: &'a str,
    changed: consensus::Result<()>,
) -> BoxFuture<'a, Result<ChangeShardsResult>> {
    Box::pin(async move {
        match changed {
            Ok(()) => Shards::of(context.data::<AppState>()?.node()).await.map(ChangeShardsResult::Changed),
            Err(consensus::Error::Refused(reason)) => {
                Ok(ChangeShardsResult::Refused(audit_refusal(context, action, &reason).await))
            }
            Err(error) => Err(unexpected_of_node(&error)),
        }
    })
}

impl Shards {
    fn of(node: &Node) -> BoxFuture<'_, Result<Shards>> {
        Box::pin(async move {
            let status = node.shard_status().await.map_err(|error| unexpected_of_node(&error))?;
            Ok(Shards {
                replicas: (status.replicas != Replicas::All).then_some(status.replicas as u8),
                paused: status.is_paused,
                settled: status.is_settled,
                under_replicated: numbers(status.under_replicated),
                unavailable: numbers(status.unavailable),
                nodes: status.nodes.into_iter().map(ShardNode::from).collect(),
            })
        })
    }
}

impl From<NodeShards> for ShardNode {
    fn from(NodeShards { node, placement, assignment, report }: NodeShards) -> ShardNode {
        let report = report.as_ref();
        ShardNode {
            node: node.into(),
            zone: Some(placement.zone).filter(|zone| !zone.is_empty()),
            leaving: placement.is_leaving,
            reachable: report.is_some(),
            holds: numbers(assignment.holds),
            target: numbers(assignment.target),
            // A node that has lost its store copies shards that the map already assigns to it.
            copying: numbers(assignment.copies | report.map_or(ShardSet::EMPTY, |report| report.copying)),
            deleting: numbers(report.map_or(ShardSet::EMPTY, |report| report.released)),
            store_bytes: report.map(|report| report.store_bytes.into()),
            copied_bytes: report.map(|report| report.copied_bytes.into()),
            written_rows: report.map(|report| report.written_rows.into()),
            applied_index: report.map(|report| report.index.into()),
        }
    }
}

fn numbers(shards: ShardSet) -> Vec<u8> {
    shards.iter().map(|shard| shard.number()).collect()
}
