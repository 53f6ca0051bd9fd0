//! A cover: few nodes that together hold the shards of a read, each shard assigned to exactly one of them.

use super::map::ShardMap;
use super::regions::Regions;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::{buggify_setting, mutant};

/// The node that reads, and what it knows of the others.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    /// Its id.
    pub node: u64,
    /// The leader, which has work enough.
    pub leader: Option<u64>,
    /// Where the nodes are.
    pub regions: &'a Regions,
}

/// How near a replica is to a reader, the farthest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Nearness {
    Elsewhere,
    SameRegion,
    SameZone,
    SameNode,
}

impl ShardMap {
    /// Chooses the node from which `reader` reads each of `shards`: the nearest usable one, then the one that holds most
    /// of the rest, then one that does not lead. The nodes that lack the same shards take equal replicas in turn.
    ///
    /// # Errors
    /// The shards that no usable node holds.
    pub fn cover(
        &self,
        shards: ShardSet,
        reader: Reader<'_>,
        is_usable: impl Fn(u64) -> bool,
    ) -> Result<Vec<(u64, ShardSet)>, ShardSet> {
        let (mut cover, mut left) = (Vec::new(), shards);
        let is_scattered = buggify_setting("buggify: a cover takes the smallest parts");
        let worth = |(node, part): &(u64, ShardSet)| {
            let size = if is_scattered { !part.len() } else { part.len() };
            (self.nearness(reader, *node), size, reader.leader != Some(*node))
        };
        while !left.is_empty() {
            let parts = self.assignments().map(|(node, assignment)| (node, assignment.holds & left));
            let mut parts: Vec<_> = parts.filter(|(node, part)| !part.is_empty() && is_usable(*node)).collect();
            let best = parts.iter().map(worth).max().ok_or(left)?;
            parts.retain(|part| worth(part) == best);
            let (node, part) = parts[self.turn(reader.node, parts[0].1) % parts.len()];
            // A planted bug: two nodes answer for one shard.
            cover.push((
                node,
                if mutant("cover-assigns-shard-twice") { self.assignment(node).holds & shards } else { part },
            ));
            left = left - part;
        }
        Ok(cover)
    }

    fn nearness(&self, reader: Reader<'_>, node: u64) -> Nearness {
        let zone = |node: u64| self.members.get(&node).map(|member| &member.zone);
        if node == reader.node {
            Nearness::SameNode
        } else if reader.regions.of(node) != reader.regions.of(reader.node) {
            Nearness::Elsewhere
        } else if zone(node) != zone(reader.node) {
            Nearness::SameRegion
        } else {
            Nearness::SameZone
        }
    }

    /// How many nodes before `reader` need others for `shards`.
    fn turn(&self, reader: u64, shards: ShardSet) -> usize {
        self.nodes.range(..reader).filter(|(_, node)| !(shards - node.holds).is_empty()).count()
    }
}
