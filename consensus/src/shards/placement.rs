//! The next change to the shard map. It follows membership, regions, zones and the number of replicas, never load or liveness.
//!
//! The map keeps its target until that no longer suits the nodes, and every other step leads towards it, so the steps
//! terminate. A replica is removed only when all replicas of the target hold its shard, and a majority of them can be
//! reached.

use super::layout::Layout;
use super::map::{Assignment, ShardMap};
use std::collections::BTreeMap;
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::runtime::mutant;

/// The maximum number of reachable nodes that copy concurrently. Each copy makes its source read its whole store.
pub(super) const COPIES_MAX: usize = 2;

/// A member of the cluster, as the leader sees it. A node of the map that is not listed is leaving and unreachable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeView {
    /// Its id.
    pub id: u64,
    /// Its failure domain. Nodes without one share the empty name.
    pub zone: String,
    /// The region of that zone, likewise.
    pub region: String,
    /// Its removal was requested: it gives up all shards.
    pub is_leaving: bool,
    /// The leader has heard from it recently.
    pub is_reachable: bool,
}

/// One change to the map, for one commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlacementStep {
    /// Replace the targets of all nodes.
    Plan(BTreeMap<u64, ShardSet>),
    /// A node begins to copy shards that one reachable node holds. [`ShardMap::cut_over`] ends the copy.
    Copy {
        /// The node.
        node: u64,
        /// The shards.
        shards: ShardSet,
    },
    /// A node gives up shards that it holds or copies.
    Remove {
        /// The node.
        node: u64,
        /// The shards.
        shards: ShardSet,
    },
}

/// The next step; `None` if the map is done, paused, or waits for a copy or for a node.
pub fn next_step(map: &ShardMap, nodes: &[NodeView]) -> Option<PlacementStep> {
    let mut staying: Vec<_> = nodes.iter().filter(|node| !node.is_leaving).collect();
    if map.is_paused || staying.is_empty() {
        return None;
    }
    staying.sort_by_key(|node| node.id);
    let is_reachable = |id: &u64| nodes.iter().any(|node| node.id == *id && node.is_reachable);
    let reachable: Vec<_> = map.assignments().filter(|(id, _)| is_reachable(id)).collect();
    plan(map, &staying).or_else(|| removal(map, &reachable)).or_else(|| copy(&reachable))
}

impl ShardMap {
    /// Applies a step returned by [`next_step`].
    ///
    /// # Panics
    /// If it removes the last replica of a shard.
    pub fn apply(&mut self, step: &PlacementStep) {
        match step {
            PlacementStep::Plan(targets) => {
                self.nodes.values_mut().for_each(|node| node.target = ShardSet::EMPTY);
                targets.iter().for_each(|(node, target)| self.nodes.entry(*node).or_default().target = *target);
            }
            PlacementStep::Copy { node, shards } => self.nodes.entry(*node).or_default().copies = *shards,
            PlacementStep::Remove { node, shards } => {
                let Assignment { holds, copies, .. } = self.nodes.entry(*node).or_default();
                (*holds, *copies) = (*holds - *shards, *copies - *shards);
            }
        }
        self.nodes.retain(|_, node| *node != Assignment::default());
        assert!(self.is_consistent(), "{step:?} leaves every shard a replica");
    }
}

/// A new target, as close as possible to the current placement, if the current one is not balanced over `staying`.
fn plan(map: &ShardMap, staying: &[&NodeView]) -> Option<PlacementStep> {
    let count = map.replicas.on(staying.len());
    let is_placed = |(id, node): (u64, Assignment)| node.target.is_empty() || staying.iter().any(|node| node.id == id);
    if map.assignments().all(is_placed) && Layout::new(staying, |id| map.assignment(id).target).is_balanced(count) {
        return None;
    }
    let mut layout = Layout::new(staying, |id| map.assignment(id).holds | map.assignment(id).copies);
    layout.balance(count);
    Some(PlacementStep::Plan(staying.iter().enumerate().map(|(nth, node)| (node.id, layout.shards(nth))).collect()))
}

/// Removes replicas whose successors are in place, and ends copies that are not wanted or have lost their source.
fn removal(map: &ShardMap, reachable: &[(u64, Assignment)]) -> Option<PlacementStep> {
    let is_settled = |shard: &Shard| {
        let targets = || map.nodes.values().filter(|node| node.target.contains(*shard));
        // A planted bug: a replica is removed while its successor is still copying.
        let has = |node: &Assignment| {
            node.holds.contains(*shard) || mutant("replica-released-before-copy-ends") && node.copies.contains(*shard)
        };
        let alive = reachable.iter().filter(|(_, node)| node.target.contains(*shard)).count();
        targets().all(has) && 2 * alive > targets().count()
    };
    let settled: ShardSet = ShardSet::ALL.iter().filter(is_settled).collect();
    map.assignments().find_map(|(node, Assignment { holds, copies, target })| {
        let shards = ((holds - target) & settled) | (copies - from_one_source(copies & target, reachable));
        (!shards.is_empty()).then_some(PlacementStep::Remove { node, shards })
    })
}

/// Begins the largest copy that is possible.
fn copy(reachable: &[(u64, Assignment)]) -> Option<PlacementStep> {
    let idle: Vec<_> = reachable.iter().filter(|(_, node)| node.copies.is_empty()).collect();
    if reachable.len() - idle.len() >= COPIES_MAX {
        return None;
    }
    let copies = idle.iter().map(|(id, node)| (*id, from_one_source(node.target - node.holds, reachable)));
    let (node, shards) = copies.filter(|(_, shards)| !shards.is_empty()).max_by_key(|(_, shards)| shards.len())?;
    Some(PlacementStep::Copy { node, shards })
}

/// The largest part of `shards` that one reachable node holds.
fn from_one_source(shards: ShardSet, reachable: &[(u64, Assignment)]) -> ShardSet {
    reachable.iter().map(|(_, node)| node.holds & shards).max_by_key(|part| part.len()).unwrap_or_default()
}
