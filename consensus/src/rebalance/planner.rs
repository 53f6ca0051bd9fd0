//! The leader's task that commits the next steps of the shard map, and removes the members that have been drained.

use super::{COMMIT_TIME_MAX, NextRound};
use crate::Result;
use crate::membership::{mark_removed, read_table};
use crate::raft::Role;
use crate::rpc::Request;
use crate::running_node::RunningNode;
use crate::shard_rpc::ReplicaPoll;
use crate::shards::{Assignment, NodeView, Placement, PlacementStep, Regions, ShardMap, next_step};
use crate::state_machine::MemberTable;
use crate::transaction::{CommitOptions, Consistency, Transaction};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::runtime::{Instant, now, sometimes};

/// How long a node may be down or behind before the copies from it are abandoned.
const GRACE: Duration = Duration::from_secs(10);

/// The task's state between rounds.
#[derive(Default)]
pub(crate) struct Planner {
    /// Since when each member has been down or behind, as far as this leader has seen.
    unhealthy: BTreeMap<u64, Instant>,
}

impl Planner {
    /// Commits the steps that are possible now, if this node leads.
    ///
    /// # Errors
    /// Transaction errors.
    pub async fn round(&mut self, node: &Arc<RunningNode>) -> Result<NextRound> {
        let has_work =
            |map: Arc<ShardMap>| has_work(&map, &node.address_book.regions(), &node.address_book.member_table());
        if node.raft_status.load().role != Role::Leader || !node.address_book.shard_map().is_some_and(has_work) {
            self.unhealthy.clear();
            return Ok(NextRound::AfterPause);
        }
        let deadline = now() + COMMIT_TIME_MAX;
        let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, deadline).await?;
        let Some(before) = transaction.shard_map()? else { return Ok(NextRound::AfterPause) };
        let (member_table, mut map) = (read_table(&mut transaction).await?, before.clone());
        map.members.retain(|id, _| !member_table.is_removed(*id));
        let poll = node.shards.poll_replicas(transaction.index(), None, |_| false).await?;
        self.take_steps(&mut map, &transaction.regions()?, &poll, transaction.index());
        if map != before {
            transaction.put_shard_map(&map);
            return transaction.commit(CommitOptions::default(), deadline).await.map(|_| NextRound::Now);
        }
        drop(transaction);
        let is_drained = |id: u64| map.assignment(id) == Assignment::default();
        if let Some((&id, _)) = map.members.iter().find(|(id, member)| member.is_leaving && is_drained(**id)) {
            node.leader.call_leader(&Request::Remove(id), deadline).await?;
            mark_removed(node, id, deadline).await?;
            sometimes("a node is removed after its shards have moved");
        }
        Ok(NextRound::AfterPause)
    }

    fn take_steps(&mut self, map: &mut ShardMap, regions: &Regions, poll: &ReplicaPoll, index: u64) {
        let is_healthy = |id: &u64| {
            let is_complete = |held| (map.assignment(*id).holds - held).is_empty();
            poll.0.get(id).is_some_and(|report| report.index >= index && is_complete(report.held))
        };
        let unhealthy = map.members.keys().filter(|id| !is_healthy(id));
        self.unhealthy = unhealthy.map(|id| (*id, self.unhealthy.get(id).copied().unwrap_or_else(now))).collect();
        let healthy = views(map, regions, |id| !self.unhealthy.contains_key(&id));
        let recently_healthy =
            views(map, regions, |id| self.unhealthy.get(&id).is_none_or(|since| now() < *since + GRACE));
        // A step needs the nodes to be healthy now, except that a copy outlasts a short outage of its source.
        while let Some(step) = next_step(map, &healthy) {
            let ends_copy = matches!(step, PlacementStep::Remove { node, shards } if !(shards & map.assignment(node).copies).is_empty());
            if ends_copy && next_step(map, &recently_healthy).as_ref() != Some(&step) {
                break;
            }
            tracing::debug!(?step, "changing the shard map");
            map.apply(&step);
            // Until a node has applied the plan, its floor may pass the replicas that stay. So those must report the
            // plan's entry before the others are removed.
            if matches!(step, PlacementStep::Plan(_)) {
                break;
            }
        }
    }
}

/// False if the map is done, or paused.
fn has_work(map: &ShardMap, regions: &Regions, member_table: &MemberTable) -> bool {
    map.members.iter().any(|(id, member)| member.is_leaving || member_table.is_removed(*id))
        || !map.is_paused && !map.is_settled()
        || next_step(map, &views(map, regions, |_| true)).is_some()
}

pub(super) fn views(map: &ShardMap, regions: &Regions, is_reachable: impl Fn(u64) -> bool) -> Vec<NodeView> {
    let view = |(id, member): (&u64, &Placement)| NodeView {
        id: *id,
        zone: member.zone.clone(),
        region: regions.of(*id).to_owned(),
        is_leaving: member.is_leaving,
        is_reachable: is_reachable(*id),
    };
    map.members.iter().map(view).collect()
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;
    use crate::shard_rpc::ShardReport;
    use crate::shards::Replicas;
    use vivarium_storage::engine::ShardSet;

    /// Nodes from 1 on that serve all shards at these entries.
    fn poll(indexes: [u64; 3]) -> ReplicaPoll {
        let report = |index| ShardReport {
            index,
            held: ShardSet::ALL,
            served: ShardSet::ALL,
            copying: ShardSet::EMPTY,
            released: ShardSet::EMPTY,
            copied_bytes: 0,
            store_bytes: 0,
            written_rows: 0,
            zone: String::new(),
            backup_index: None,
            members: Vec::new(),
        };
        ReplicaPoll((1..).zip(indexes.map(report)).collect())
    }

    #[test]
    fn the_floor_waits_for_the_replicas_that_stay_before_the_others_are_removed() {
        let mut map = ShardMap { replicas: Replicas::One, ..ShardMap::fully_replicated(1..=3) };
        map.members = (1..=3).map(|node| (node, Placement { zone: String::new(), is_leaving: false })).collect();
        assert_eq!(poll([12, 12, 10]).floor(&map), 12);
        Planner::default().take_steps(&mut map, &Regions::default(), &poll([10; 3]), 10);
        assert!(map.assignments().all(|(_, node)| node.holds == ShardSet::ALL), "node 3 may have stopped at entry 10");
        assert_eq!(poll([20, 20, 13]).floor(&map), 13);
        Planner::default().take_steps(&mut map, &Regions::default(), &poll([13; 3]), 13);
        assert!(map.is_settled());
    }
}
