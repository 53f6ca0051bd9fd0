//! Operator commands for shards: setting the number of replicas, and reporting their placement.

use super::planner::views;
use crate::membership::{raise_to_floor, read_table};
use crate::running_node::RunningNode;
use crate::shard_rpc::ShardReport;
use crate::shards::{Assignment, Placement, Replicas, ShardMap, next_step};
use crate::transaction::{CommitOptions, Consistency, Transaction};
use crate::{Error, Result};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::Instant;

/// Where the shards of a cluster are, as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardStatus {
    /// The wanted number of replicas.
    pub replicas: Replicas,
    /// No move begins, and no replica is removed.
    pub is_paused: bool,
    /// Nothing is left to move, copy or delete, as far as the nodes that responded are concerned.
    pub is_settled: bool,
    /// The members, ascending.
    pub nodes: Vec<NodeShards>,
    /// Shards served by fewer responding nodes than wanted.
    pub under_replicated: ShardSet,
    /// Shards served by no responding node.
    pub unavailable: ShardSet,
}

/// The shards of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeShards {
    /// Its id.
    pub node: u64,
    /// Its zone, and whether it is being drained.
    pub placement: Placement,
    /// What the shard map assigns to it.
    pub assignment: Assignment,
    /// Its report; `None` if it did not respond.
    pub report: Option<ShardReport>,
}

/// See [`crate::Node::shard_status`].
pub(crate) async fn status(node: &RunningNode) -> Result<ShardStatus> {
    let (member_table, stored) = (node.address_book.member_table(), node.address_book.shard_map());
    let ids: BTreeSet<u64> = member_table.present().map(|(id, _)| id).chain([node.identity.node]).collect();
    let map = stored.as_deref().cloned().unwrap_or_else(|| ShardMap::fully_replicated(ids.iter().copied()));
    let index = node.progress.applied();
    let poll = node.shards.poll_replicas(index, None, |_| false).await?;
    // A node that reopens ends its calls, which says nothing about its peers.
    node.progress.check()?;
    let describe = |id: &u64| {
        let report = poll.0.get(id).cloned();
        let reported =
            || Placement { zone: report.as_ref().map(|it| it.zone.clone()).unwrap_or_default(), is_leaving: false };
        let placement = map.members.get(id).cloned().unwrap_or_else(reported);
        NodeShards { node: *id, placement, assignment: map.assignment(*id), report }
    };
    let nodes: Vec<NodeShards> = ids.iter().map(describe).collect();
    let wanted = map.replicas.on(nodes.iter().filter(|node| !node.placement.is_leaving).count());
    // A node that lags far behind reports outdated shards, and cannot serve current reads.
    let current = || poll.0.values().filter(|report| report.index >= index);
    let serving = |shard| current().filter(|report| report.served.contains(shard)).count();
    let has_followed = |node: &NodeShards| {
        let has_followed = |report: &ShardReport| report.held == node.assignment.holds && report.released.is_empty();
        let is_placed = map.members.get(&node.node).is_some_and(|member| !member.is_leaving);
        is_placed && node.report.as_ref().is_none_or(has_followed)
    };
    let unpaused = ShardMap { is_paused: false, ..map.clone() };
    let views = views(&map, &node.address_book.regions(), |_| true);
    let is_planned = map.is_settled() && map.members.len() == ids.len() && next_step(&unpaused, &views).is_none();
    Ok(ShardStatus {
        replicas: map.replicas,
        is_paused: map.is_paused,
        is_settled: stored.is_none() || is_planned && nodes.iter().all(has_followed),
        nodes,
        under_replicated: ShardSet::ALL.iter().filter(|shard| serving(*shard) < wanted).collect(),
        unavailable: ShardSet::ALL - poll.served(index),
    })
}

/// See [`crate::Node::set_replicas`].
pub(crate) async fn set_replicas(node: &Arc<RunningNode>, replicas: Replicas, deadline: Instant) -> Result<()> {
    loop {
        let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, deadline).await?;
        let map = match transaction.shard_map()? {
            Some(map) if map.replicas == replicas => return Ok(()),
            None if replicas == Replicas::All => return Ok(()),
            Some(map) => map,
            None => first_map(node, &mut transaction).await?,
        };
        transaction.put_shard_map(&ShardMap { replicas, ..map });
        match transaction.commit(CommitOptions::default(), deadline).await {
            Err(Error::Conflict | Error::UnknownOutcome) => {}
            committed => return committed.map(drop),
        }
    }
}

/// The initial map: every member holds all shards, as in a cluster without a map.
async fn first_map(node: &Arc<RunningNode>, transaction: &mut Transaction) -> Result<ShardMap> {
    let ids: Vec<u64> = read_table(transaction).await?.present().map(|(id, _)| id).collect();
    if ids.is_empty() || node.address_book.transport().is_none() {
        return Err(Error::Refused("this node is in no cluster: serve it with --cluster-listen first".to_owned()));
    }
    raise_to_floor(node, transaction).await?;

    // Without its zone, a node would be given shards that must move again.
    let mut poll = node.shards.poll_replicas(0, None, |_| false).await?;
    let silent: Vec<u64> = ids.iter().copied().filter(|id| !poll.0.contains_key(id)).collect();
    if !silent.is_empty() {
        let silent = Vec::from_iter(silent.iter().map(|id| format!("node {id}"))).join(", ");
        return Err(Error::Refused(format!(
            "every node must be reachable when data is first sharded; start or remove these: {silent}"
        )));
    }

    let mut placement = |id: &u64| Some((*id, Placement { zone: poll.0.remove(id)?.zone, is_leaving: false }));
    Ok(ShardMap { members: ids.iter().filter_map(&mut placement).collect(), ..ShardMap::fully_replicated(ids) })
}
