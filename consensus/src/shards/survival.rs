//! What the loss of each region would cost, and what else an operator should know about a layout.

use super::map::ShardMap;
use super::regions::Regions;
use std::collections::BTreeSet;
use std::fmt;
use vivarium_storage::engine::{Shard, ShardSet};

/// The regions of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionSurvey {
    /// Those that have members, by name.
    pub regions: Vec<Region>,
    /// Where the leader is to be, the best first.
    pub preferred: Vec<String>,
}

/// One region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region {
    /// Empty for the nodes that have named none.
    pub name: String,
    /// Its members, ascending.
    pub nodes: Vec<u64>,
    /// Those of them that vote.
    pub voters: Vec<u64>,
    /// What its loss would cost; `None` if the other regions go on.
    pub loss: Option<RegionLoss>,
}

/// Why a cluster does not survive the loss of a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegionLoss {
    /// The other voters are no majority.
    Majority,
    /// No other region has these shards.
    Shards(ShardSet),
    /// The other replicas of these shards are no majority, so the log cannot be purged.
    Replicas(ShardSet),
}

impl RegionSurvey {
    /// The survey of the members `nodes`. Without a `map`, each holds all data.
    pub fn of(regions: &Regions, nodes: &[u64], voters: &[u64], map: Option<&ShardMap>) -> RegionSurvey {
        let names: BTreeSet<&str> = nodes.iter().map(|node| regions.of(*node)).collect();
        let region = |name: &str| {
            let within = |all: &[u64]| Vec::from_iter(all.iter().copied().filter(|node| regions.of(*node) == name));
            let (nodes, own_voters) = (within(nodes), within(voters));
            let has_majority = 2 * own_voters.len() < voters.len();
            let loss =
                if has_majority { map.and_then(|map| shard_loss(map, &nodes)) } else { Some(RegionLoss::Majority) };
            Region { name: name.to_owned(), nodes, voters: own_voters, loss }
        };
        RegionSurvey { regions: names.into_iter().map(region).collect(), preferred: regions.preferred.clone() }
    }

    /// A sentence for each way in which the layout falls short of what naming and preferring regions promises.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for Region { name, nodes, loss, .. } in self.regions.iter().filter(|_| self.regions.len() > 1) {
            if name.is_empty() {
                let nodes = Vec::from_iter(nodes.iter().map(u64::to_string)).join(", ");
                warnings.push(format!(
                    "These nodes have no region, and count as one: {nodes}. Start them with --region. A node that has \
                     just joined records its region within a few seconds."
                ));
            }
            let name = if name.is_empty() { "the nodes without a region" } else { name };
            warnings.extend(loss.map(|loss| format!("After the loss of {name}, {loss}. {}", loss.remedy())));
        }
        for name in &self.preferred {
            if !self.regions.iter().any(|region| region.name == *name && !region.voters.is_empty()) {
                warnings.push(format!(
                    "The preferred region {name} has no voter, so it cannot lead. Add one, or change the list with \
                     `vivarium cluster regions --prefer`."
                ));
            }
        }
        warnings
    }
}

fn shard_loss(map: &ShardMap, lost: &[u64]) -> Option<RegionLoss> {
    let left =
        |shard: Shard| map.assignments().filter(|(id, node)| !lost.contains(id) && node.holds.contains(shard)).count();
    let gone: ShardSet = ShardSet::ALL.iter().filter(|shard| left(*shard) == 0).collect();
    if !gone.is_empty() {
        return Some(RegionLoss::Shards(gone));
    }
    let outvoted: ShardSet = ShardSet::ALL.iter().filter(|shard| left(*shard) < map.majority(*shard)).collect();
    (!outvoted.is_empty()).then_some(RegionLoss::Replicas(outvoted))
}

impl RegionLoss {
    fn remedy(self) -> &'static str {
        match self {
            RegionLoss::Majority => "Use three regions or more, each with less than half of the voters.",
            RegionLoss::Shards(_) | RegionLoss::Replicas(_) => "Keep 3 or 5 replicas in three regions or more.",
        }
    }
}

impl fmt::Display for RegionLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RegionLoss::Majority => f.write_str("writes stop: the other voters are not a majority"),
            RegionLoss::Shards(shards) => write!(f, "requests fail that need one of {} shards", shards.len()),
            RegionLoss::Replicas(shards) => {
                write!(f, "the log grows until writes stop: {} shards lose most of their replicas", shards.len())
            }
        }
    }
}
