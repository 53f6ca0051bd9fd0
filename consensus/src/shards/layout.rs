//! A layout: the target nodes of each shard. Starts from the current placement, and moves single replicas while that
//! improves the balance.
//!
//! In a balanced layout each shard has its number of replicas, spread over the regions and then over the zones as
//! evenly as their sizes allow, and nodes of one zone differ by at most one shard. Each move lowers the sum of squares
//! of one of these, and raises none of an earlier one, so balancing terminates.

use super::placement::NodeView;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::runtime::mutant;

/// A set of nodes: bit `n` stands for the `n`th of the layout.
type NodeSet = u64;

/// The replicas of all shards. Nodes are numbered by their index in the input list.
pub(super) struct Layout {
    replicas: Vec<NodeSet>,
    /// The nodes that already have each shard: a replica there needs no copy.
    present: Vec<NodeSet>,
    /// For each node, the nodes of its region.
    regions: Vec<NodeSet>,
    /// For each node, the nodes of its zone.
    zones: Vec<NodeSet>,
    /// For each node, its number of shards.
    loads: Vec<usize>,
}

#[derive(Clone, Copy)]
struct Move {
    shard: usize,
    from: usize,
    to: usize,
}

impl Layout {
    /// The layout in which each of `nodes` has the shards that `shards_of` returns for its id.
    pub fn new(nodes: &[&NodeView], shards_of: impl Fn(u64) -> ShardSet) -> Layout {
        assert!(nodes.len() <= NodeSet::BITS as usize, "a cluster has far fewer nodes");
        let set = |is_member: &dyn Fn(&NodeView) -> bool| {
            nodes.iter().enumerate().map(|(nth, node)| NodeSet::from(is_member(node)) << nth).sum()
        };
        let replicas: Vec<_> =
            ShardSet::ALL.iter().map(|shard| set(&|node| shards_of(node.id).contains(shard))).collect();
        Layout {
            present: replicas.clone(),
            replicas,
            regions: nodes.iter().map(|node| set(&|other| other.region == node.region)).collect(),
            zones: nodes
                .iter()
                .map(|node| set(&|other| other.region == node.region && other.zone == node.zone))
                .collect(),
            loads: nodes.iter().map(|node| shards_of(node.id).len()).collect(),
        }
    }

    /// The shards of a node.
    pub fn shards(&self, node: usize) -> ShardSet {
        ShardSet::ALL.iter().filter(|shard| has(self.replicas[usize::from(shard.number())], node)).collect()
    }

    /// True if [`Layout::balance`] would change nothing.
    pub fn is_balanced(&self, count: usize) -> bool {
        self.replicas.iter().all(|set| set.count_ones() as usize == count) && self.improvements().next().is_none()
    }

    /// Gives each shard `count` replicas, which is at most the number of nodes, and evens them out.
    pub fn balance(&mut self, count: usize) {
        for shard in 0..Shard::COUNT {
            while self.replicas[shard].count_ones() as usize > count {
                let set = self.replicas[shard];
                let node = self.members(set).max_by_key(|node| (self.neighbours(set, *node), self.loads[*node]));
                self.toggle(shard, node.expect("it has too many"));
            }
        }
        for shard in 0..Shard::COUNT {
            while (self.replicas[shard].count_ones() as usize) < count {
                let set = self.replicas[shard];
                let node = self.members(!set).min_by_key(|node| (self.neighbours(set, *node), self.loads[*node]));
                self.toggle(shard, node.expect("there are enough nodes"));
            }
        }
        while let Some(Move { shard, from, to }) = self.best_move() {
            self.toggle(shard, from);
            self.toggle(shard, to);
        }
    }

    /// Prefers, in this order: regions, zones, balance, no copy, and sets of replicas that are common. Few distinct sets keep
    /// covers small, and make it less likely that several failures destroy all replicas of a shard.
    fn best_move(&self) -> Option<Move> {
        let mut uses = BTreeMap::<NodeSet, usize>::new();
        self.replicas.iter().for_each(|set| *uses.entry(*set).or_default() += 1);
        self.improvements().max_by_key(|step @ Move { shard, from, to }| {
            let (before, after) = (self.replicas[*shard], self.replicas[*shard] ^ 1 << from ^ 1 << to);
            // A replica that has not been copied yet can be reassigned for free.
            let saved = u8::from(has(self.present[*shard], *to)) + u8::from(!has(self.present[*shard], *from));
            (self.gains(*step), saved, uses.get(&after).copied(), Reverse(uses[&before]))
        })
    }

    fn improvements(&self) -> impl Iterator<Item = Move> {
        let moves = self.replicas.iter().enumerate().flat_map(move |(shard, set)| {
            self.members(*set).flat_map(move |from| self.members(!set).map(move |to| Move { shard, from, to }))
        });
        // Between nodes that differ by one shard, a move would only swap their roles.
        moves.filter(|step| self.gains(*step) > (0, 0, 1))
    }

    /// The gain of a move, as the old node's count minus the new node's: first of the shard's other replicas in the
    /// node's region, then of those in its zone, then of the node's shards.
    fn gains(&self, Move { shard, from, to }: Move) -> (isize, isize, isize) {
        let others = self.replicas[shard] ^ 1 << from;
        let fewer = |old: usize, new: usize| old.cast_signed() - new.cast_signed();
        let (old, new) = (self.neighbours(others, from), self.neighbours(others, to));
        (fewer(old.0, new.0), fewer(old.1, new.1), fewer(self.loads[from], self.loads[to]))
    }

    /// How many of `set` are in the region of `node`, and how many in its zone.
    fn neighbours(&self, set: NodeSet, node: usize) -> (usize, usize) {
        let among = |nodes: NodeSet| (set & nodes).count_ones() as usize;
        let in_region = among(self.regions[node]);
        // A planted bug: zones are ignored.
        (in_region, if mutant("placement-ignores-zones") { 0 } else { among(self.zones[node]) })
    }

    fn members(&self, set: NodeSet) -> impl Iterator<Item = usize> + use<> {
        (0..self.loads.len()).filter(move |node| has(set, *node))
    }

    fn toggle(&mut self, shard: usize, node: usize) {
        self.replicas[shard] ^= 1 << node;
        self.loads[node] = if has(self.replicas[shard], node) { self.loads[node] + 1 } else { self.loads[node] - 1 };
    }
}

fn has(set: NodeSet, node: usize) -> bool {
    set >> node & 1 == 1
}
