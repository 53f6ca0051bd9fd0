//! The part of a plan that spreads the data over the nodes, and changes the placement during the run.

use super::BURST_MS;
use super::bursts::Bursts;
use super::cluster::TimedFault;
use crate::nemesis::{Fault, draw_target};
use crate::rng::Rng;
use serde::{Deserialize, Serialize};

/// How the data is spread when the clients begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharding {
    /// The replicas of each shard; 0 for one on every node.
    pub replicas: u8,
    /// The clients begin once the shards have moved.
    pub settles: bool,
}

/// The settings of the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardingKnobs {
    /// The number of zones; machines are assigned round-robin.
    pub zones: u64,
    /// Bytes that a transaction may send to nodes that do not need them, before it takes two phases.
    pub surplus_bytes_max: u64,
    /// How long a prepared transaction can be decided.
    pub lifetime_ms: u64,
}

impl ShardingKnobs {
    pub(super) fn draw(rng: &mut Rng) -> ShardingKnobs {
        ShardingKnobs {
            zones: *rng.pick(&[1, 1, 2, 3, 3]),
            surplus_bytes_max: *rng.pick(&[0, 0, 200, 4096, 1 << 30]),
            lifetime_ms: *rng.pick(&[50, 500, 500, 30_000]),
        }
    }
}

pub(super) fn draw(nodes: u64, bursts: &Bursts, rng: &mut Rng) -> (Option<Sharding>, Vec<TimedFault>) {
    // Disks are lost only in runs that never have a single replica.
    let choices: &[u8] = if rng.chance(2, 5) { &[1, 1, 1, 3, 0] } else { &[3, 3, 3, 3, 5, 0] };
    let sharding = Sharding { replicas: *rng.pick(choices), settles: rng.chance(2, 3) };
    let [burst_ms, _] = BURST_MS;
    let changes = rng.between(u64::from(sharding.replicas == 0), 3 + bursts.count());
    let mut faults: Vec<Fault> = (0..changes).map(|_| Fault::Replicas { replicas: *rng.pick(choices) }).collect();
    faults.extend(rng.chance(1, 5).then_some(Fault::PauseMoves));
    faults.extend(rng.chance(1, 2).then(|| Fault::Backup { target: draw_target(nodes, rng) }));
    let timed = |fault| (bursts.moment_ms(burst_ms, rng), rng.spread(10, 8000), fault);
    (Some(sharding), faults.into_iter().map(timed).collect())
}
