//! A cover: few nodes that together hold the shards of a read, each shard assigned to exactly one of them.

use super::map::ShardMap;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::{buggify_setting, mutant};

impl ShardMap {
    /// Chooses the node from which `local` reads each of `shards`: itself first, then the usable node that holds most
    /// of the rest. Ties go to the next id after its own, so that different nodes use different replicas.
    ///
    /// # Errors
    /// The shards that no usable node holds.
    pub fn cover(
        &self,
        shards: ShardSet,
        local: u64,
        is_usable: impl Fn(u64) -> bool,
    ) -> Result<Vec<(u64, ShardSet)>, ShardSet> {
        let (mut cover, mut left) = (Vec::new(), shards);
        let is_scattered = buggify_setting("buggify: a cover takes the smallest parts");
        let worth = |part: &ShardSet| if is_scattered { !part.len() } else { part.len() };
        while !left.is_empty() {
            let parts = self.assignments().map(|(node, assignment)| (node, assignment.holds & left));
            let parts = parts.filter(|(node, part)| !part.is_empty() && is_usable(*node));
            let best = parts.max_by_key(|(node, part)| (*node == local, worth(part), local.wrapping_sub(*node)));
            let (node, part) = best.ok_or(left)?;
            // A planted bug: two nodes answer for one shard.
            cover.push((
                node,
                if mutant("cover-assigns-shard-twice") { self.assignment(node).holds & shards } else { part },
            ));
            left = left - part;
        }
        Ok(cover)
    }
}
