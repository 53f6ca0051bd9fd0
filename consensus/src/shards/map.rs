//! The shard map: each node's held, copying and target shards. One row: docs/internals/format.md, "Shards".
//!
//! Invariant: some node holds each shard, and no node both holds and copies one.

use std::collections::BTreeMap;
use std::str::FromStr;
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::{Error, MetaKind, Result, Snapshot, Space};

const FORMAT: u8 = 1;
/// `[node u64][holds u64][copies u64][target u64]`
const ASSIGNMENT_BYTES: usize = 32;
/// The maximum length of a zone name.
pub const ZONE_BYTES_MAX: usize = 64;

/// The number of replicas of each shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replicas {
    /// Every node.
    All = 0,
    /// One node: tolerates no failure.
    One = 1,
    /// Three nodes, of which one may fail.
    Three = 3,
    /// Five nodes, of which two may fail.
    Five = 5,
}

/// The shards of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Assignment {
    /// The shards that it serves.
    pub holds: ShardSet,
    /// The shards that it is copying from another node.
    pub copies: ShardSet,
    /// The shards that it will hold once all moves are done.
    pub target: ShardSet,
}

/// A member's inputs to shard placement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    /// Its failure domain, of at most [`ZONE_BYTES_MAX`] bytes. Nodes without one share the empty name.
    pub zone: String,
    /// It gives up its shards, and is then removed.
    pub is_leaving: bool,
}

/// The placement of all shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardMap {
    /// The wanted number of replicas. A cluster with fewer nodes has one on each.
    pub replicas: Replicas,
    /// No move begins, and no replica is removed.
    pub is_paused: bool,
    /// The members that have registered for shards, by id.
    pub members: BTreeMap<u64, Placement>,
    /// By node id. A node without an entry has no shard.
    pub(crate) nodes: BTreeMap<u64, Assignment>,
}

impl ShardMap {
    /// The key of its row in [`vivarium_storage::Space::Meta`].
    pub const KEY: &[u8] = &[MetaKind::ShardMap as u8];

    /// The map of a cluster that has no row: each of `nodes` holds everything.
    ///
    /// # Panics
    /// If `nodes` is empty.
    pub fn fully_replicated(nodes: impl IntoIterator<Item = u64>) -> ShardMap {
        let all = Assignment { holds: ShardSet::ALL, copies: ShardSet::EMPTY, target: ShardSet::ALL };
        let nodes: BTreeMap<_, _> = nodes.into_iter().map(|node| (node, all)).collect();
        assert!(!nodes.is_empty(), "a cluster has a node");
        ShardMap { replicas: Replicas::All, is_paused: false, members: BTreeMap::new(), nodes }
    }

    /// The map in a snapshot, if there is one.
    ///
    /// # Errors
    /// Storage errors.
    pub fn read(snapshot: &Snapshot) -> Result<Option<ShardMap>> {
        let cell = snapshot.get_many(Space::Meta, &[ShardMap::KEY.into()], snapshot.version())?.pop().flatten();
        cell.map(|cell| ShardMap::decode(&cell.value)).transpose()
    }

    /// How many nodes hold a shard.
    pub fn holders(&self, shard: Shard) -> usize {
        self.nodes.values().filter(|node| node.holds.contains(shard)).count()
    }

    /// A majority of a shard's replicas. Those that it is about to lose do not count.
    pub fn majority(&self, shard: Shard) -> usize {
        self.holders(shard).min(self.nodes.values().filter(|node| node.target.contains(shard)).count()) / 2 + 1
    }

    /// True if every node holds its target, and nothing else.
    pub fn is_settled(&self) -> bool {
        self.nodes.values().all(|node| node.holds == node.target && node.copies.is_empty())
    }

    /// The shards of a node.
    pub fn assignment(&self, node: u64) -> Assignment {
        self.nodes.get(&node).copied().unwrap_or_default()
    }

    /// The nodes that have current or target shards, ascending.
    pub fn assignments(&self) -> impl Iterator<Item = (u64, Assignment)> {
        self.nodes.iter().map(|(node, assignment)| (*node, *assignment))
    }

    /// For a caller that waits for the end of a node's drain.
    ///
    /// # Errors
    /// `Refused` if the drain was cancelled.
    pub fn check_still_leaving(&self, node: u64) -> crate::Result<()> {
        match self.members.get(&node) {
            Some(member) if !member.is_leaving => {
                Err(crate::Error::Refused(format!("the removal of node {node} was cancelled")))
            }
            _ => Ok(()),
        }
    }

    /// Records a node's report that its store holds `held`. Only shards that it was assigned to copy count, so a late
    /// report cannot restore a removed replica.
    pub fn cut_over(&mut self, node: u64, held: ShardSet) {
        if let Some(Assignment { holds, copies, .. }) = self.nodes.get_mut(&node) {
            (*holds, *copies) = (*holds | (*copies & held), *copies - held);
        }
    }

    /// The value of its row.
    pub fn encode(&self) -> Vec<u8> {
        let mut row = vec![FORMAT, self.replicas as u8, u8::from(self.is_paused), self.nodes.len() as u8];
        for (node, Assignment { holds, copies, target }) in self.assignments() {
            row.extend([node, holds.0, copies.0, target.0].map(u64::to_be_bytes).as_flattened());
        }
        for (node, Placement { zone, is_leaving }) in &self.members {
            row.extend(node.to_be_bytes());
            row.extend([u8::from(*is_leaving), zone.len() as u8]);
            row.extend(zone.as_bytes());
        }
        row
    }

    /// Decodes the output of [`ShardMap::encode`].
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn decode(row: &[u8]) -> Result<ShardMap> {
        let decode = || {
            let (&[FORMAT, replicas, paused, count], rest) = row.split_first_chunk()? else { return None };
            let (assignments, mut rest) = rest.split_at_checked(usize::from(count) * ASSIGNMENT_BYTES)?;
            let replicas = Replicas::EACH.into_iter().find(|known| *known as u8 == replicas)?;
            let nodes = assignments.as_chunks::<ASSIGNMENT_BYTES>().0.iter().map(|bytes| {
                let [node, holds, copies, target] =
                    [0, 1, 2, 3].map(|nth| u64::from_be_bytes(bytes.as_chunks().0[nth]));
                (node, Assignment { holds: ShardSet(holds), copies: ShardSet(copies), target: ShardSet(target) })
            });
            let mut members = BTreeMap::new();
            while let Some((&[node @ .., leaving, zone_bytes], after)) = rest.split_first_chunk::<10>() {
                let (zone, after) = after.split_at_checked(zone_bytes.into())?;
                let zone = String::from_utf8(zone.to_vec()).ok()?;
                members.insert(u64::from_be_bytes(node), Placement { zone, is_leaving: leaving == 1 });
                rest = after;
            }
            let map = ShardMap { replicas, is_paused: paused == 1, members, nodes: nodes.collect() };
            // Stray bytes, and nodes that repeat or are out of order, encode differently.
            (map.is_consistent() && map.encode() == row).then_some(map)
        };
        let detail = || format!("{} bytes in format {:?}", row.len(), row.first());
        decode().ok_or_else(|| Error::Corrupt { what: "shard map", path: "store".into(), detail: detail() })
    }

    /// True if the invariant holds.
    pub(crate) fn is_consistent(&self) -> bool {
        let held = self.nodes.values().fold(ShardSet::EMPTY, |held, node| held | node.holds);
        held == ShardSet::ALL && self.nodes.values().all(|node| (node.holds & node.copies).is_empty())
    }
}

impl Replicas {
    pub(super) const EACH: [Replicas; 4] = [Replicas::All, Replicas::One, Replicas::Three, Replicas::Five];

    /// How many replicas each shard has on this many nodes.
    pub fn on(self, nodes: usize) -> usize {
        if self == Replicas::All { nodes } else { nodes.min(self as usize) }
    }
}

impl std::fmt::Display for Replicas {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if *self == Replicas::All { f.write_str("all") } else { write!(f, "{}", *self as u8) }
    }
}

impl FromStr for Replicas {
    type Err = String;
    fn from_str(text: &str) -> std::result::Result<Replicas, String> {
        let reason = match text {
            "all" => return Ok(Replicas::All),
            "1" => return Ok(Replicas::One),
            "3" => return Ok(Replicas::Three),
            "5" => return Ok(Replicas::Five),
            "2" => "2 replicas stop at the first failure",
            "4" => "4 replicas survive no more failures than 3",
            _ => "this number of replicas is not supported",
        };
        Err(format!("{reason}: choose 1, 3, 5 or all"))
    }
}
