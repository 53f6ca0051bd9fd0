//! The part of a plan that puts the machines into regions with long links between them, and loses whole regions.

use super::{BrokenMinority, Plan, ScheduledFault};
use crate::defaults::is_default;
use crate::nemesis::{Fault, Shape, Target};
use crate::rng::Rng;
use crate::simfs::image::Policy;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// With fewer nodes, no loss of a region is survived.
const NODES_MIN: u64 = 3;
/// A prepared transaction must outlive several round trips.
const LIFETIME_MS_MIN: u64 = 30_000;

/// Where the machines are. The delays last for the whole run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Geography {
    /// The number of regions, 2 or 3; machines are assigned round-robin.
    pub regions: u64,
    /// The round trips between regions 0 and 1, 0 and 2, and 1 and 2.
    pub round_trips_ms: [u64; 3],
    /// The bandwidth of each connection between two regions.
    pub bytes_per_second: u32,
    /// The leader prefers the region of this machine; 0 for none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub preferred_machine: u64,
}

impl Geography {
    /// The name of a machine's region.
    pub fn region(&self, machine: u64) -> String {
        format!("region-{}", machine % self.regions)
    }

    /// The round trip between two machines, without the simulator's own latency.
    pub fn round_trip(&self, one: u64, other: u64) -> Duration {
        match (one % self.regions, other % self.regions) {
            (one, other) if one == other => Duration::ZERO,
            (one, other) => Duration::from_millis(self.round_trips_ms[(one + other - 1) as usize]),
        }
    }

    /// The machines up to `machines` that share a region with `machine`.
    fn neighbours(&self, machine: u64, machines: u64) -> Target {
        Target::Nodes((1..=machines).filter(|other| other % self.regions == machine % self.regions).collect())
    }
}

/// Spreads the plan's cluster over regions, and adds their losses. A small cluster stays as it is.
pub(super) fn adopt(plan: &mut Plan) {
    let Some(cluster) = plan.cluster.as_mut().filter(|cluster| cluster.nodes >= NODES_MIN) else { return };
    let mut rng = Rng::stream(plan.seed, "geography");
    let geography = Geography {
        regions: *rng.pick(&[2, 3, 3, 3]),
        round_trips_ms: [(); 3].map(|()| *rng.pick(&[10, 30, 120, 150, 300])),
        bytes_per_second: *rng.pick(&[1_100_000, 5_000_000, 125_000_000]),
        preferred_machine: if rng.chance(1, 2) { rng.between(1, cluster.nodes) } else { 0 },
    };
    let (nodes, machines) = (cluster.nodes, cluster.nodes + cluster.spares);
    for _ in 0..rng.below(4) {
        let target = geography.neighbours(rng.between(1, nodes), machines);
        let fault = match rng.below(3) {
            0 => Fault::Crash { target, power: Some(*rng.pick(&Policy::ALL)), after_changes: 0 },
            _ => Fault::Partition { shape: Shape::Split(target) },
        };
        // Together with another fault, or as the clients begin.
        let position = rng.below(cluster.faults.len() as u64 + 1) as usize;
        cluster.faults.insert(position, ScheduledFault { wait_ms: 0, lasts_ms: rng.spread(1_000, 15_000), fault });
    }
    if rng.chance(1, 2) {
        let broken = geography.neighbours(rng.between(1, nodes), nodes);
        cluster.broken_minority = Some(BrokenMinority { broken, cut_off: rng.chance(1, 2) });
    }
    // Their deadlines are those of one zone.
    cluster.isolated_faults.clear();
    if let Some(sharding) = &mut plan.knobs.sharding {
        sharding.zones = geography.regions;
        sharding.lifetime_ms = sharding.lifetime_ms.max(LIFETIME_MS_MIN);
    }
    plan.knobs.geography = Some(geography);
}
