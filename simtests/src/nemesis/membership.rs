//! Draws membership changes: joins, removals, replacements and leadership transfers.

use super::{Fault, Target, draw_target};
use crate::rng::Rng;

/// A membership change or a leadership transfer.
pub fn draw(nodes: u64, rng: &mut Rng) -> Fault {
    let one = |rng: &mut Rng| {
        if rng.chance(1, 3) { Target::Leader } else { Target::Nodes(vec![rng.between(1, nodes)]) }
    };
    match rng.below(10) {
        0..=2 => Fault::Join { machines: rng.between(1, 2) },
        3..=6 => Fault::Remove { target: one(rng), runs_on: rng.chance(2, 3) },
        7 => Fault::Replace { target: draw_target(nodes, rng) },
        _ => Fault::Transfer { to: rng.chance(2, 3).then(|| Target::Nodes(vec![rng.between(1, nodes)])) },
    }
}
