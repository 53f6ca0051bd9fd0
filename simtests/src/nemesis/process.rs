//! Draws process faults: power failures, kills, clean shutdowns and pauses.

use super::{Fault, Target, draw_policy, draw_target};
use crate::rng::Rng;

/// Nodes that stop and restart.
pub fn draw(nodes: u64, rng: &mut Rng) -> Fault {
    let target = if rng.chance(1, 5) { Target::All } else { draw_target(nodes, rng) };
    if rng.chance(1, 8) {
        return Fault::Close { target };
    }
    let power = rng.chance(2, 3).then(|| draw_policy(rng));
    let after_changes = if rng.chance(1, 4) { 0 } else { rng.spread(1, 60) };
    Fault::Crash { target, power, after_changes }
}

/// Nodes that are paused and resumed.
pub fn draw_pause(nodes: u64, rng: &mut Rng) -> Fault {
    Fault::Pause { target: draw_target(nodes, rng) }
}
