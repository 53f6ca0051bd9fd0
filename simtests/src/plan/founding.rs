//! The plan of the profile `found`: when the nodes of one `--join` list start, and what happens to them meanwhile.

use crate::defaults::is_default;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};

/// Nodes that found their cluster by themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// When each node first starts, in virtual milliseconds; nodes without an entry start at once.
    #[serde(default, skip_serializing_if = "is_default")]
    pub starts_ms: Vec<u64>,
    /// This node lists itself first until the faults are over; none when 0.
    #[serde(default, skip_serializing_if = "is_default")]
    pub misconfigured: u64,
    /// The faults, in order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub faults: Vec<FoundingFault>,
}

/// A fault of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundingFault {
    /// The stage that it waits for, for a bounded time. The races last milliseconds, so a drawn time would miss them.
    pub after: Stage,
    /// Virtual milliseconds after that.
    pub wait_ms: u64,
    /// The machine.
    pub node: u64,
    /// What happens to it.
    pub kind: FaultKind,
    /// For how long it stays down, in virtual milliseconds.
    pub down_ms: u64,
    /// For how long it is partitioned from the others, from the same moment on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub isolated_ms: u64,
}

/// How far the founding has progressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// At any time.
    Any,
    /// A volume holds a node.
    Founded,
    /// Two volumes do.
    Joined,
    /// All nodes serve and vote.
    Complete,
}

/// How a machine goes down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// It comes back with an empty volume.
    LoseVolume,
    /// Its power fails after this many disk changes.
    PowerCut(u64),
}

/// The founding of a seed.
pub(super) fn draw(nodes: u64, rng: &mut Rng) -> Founding {
    let fault = |rng: &mut Rng| FoundingFault {
        after: *rng.pick(&[
            Stage::Any,
            Stage::Founded,
            Stage::Founded,
            Stage::Joined,
            Stage::Complete,
            Stage::Complete,
        ]),
        wait_ms: rng.spread(1, 1000),
        node: if rng.chance(1, 2) { 1 } else { rng.between(1, nodes) },
        kind: if rng.chance(2, 3) { FaultKind::LoseVolume } else { FaultKind::PowerCut(rng.spread(1, 60)) },
        down_ms: rng.spread(1, 4000),
        isolated_ms: if rng.chance(1, 3) { rng.between(1000, 15_000) } else { 0 },
    };
    Founding {
        starts_ms: (0..nodes).map(|_| rng.spread(1, 16_000)).collect(),
        misconfigured: if rng.chance(1, 6) { rng.between(2, nodes) } else { 0 },
        faults: (0..rng.between(1, 4)).map(|_| fault(rng)).collect(),
    }
}
