//! Draws clock skew and drift, which may affect latency but never correctness.

use super::{Fault, Target, draw_target};
use crate::rng::Rng;

/// Longer than the lease of an advisory lock, and too little for the other nodes to outvote.
pub const TOLERATED_SKEW_MICROS: i64 = 25_000_000;
/// The drift rates of bad and of very bad clocks.
const DRIFTS_PPM: [i64; 6] = [-500, 500, -20_000, 20_000, -300_000, 1_000_000];

/// An hour, less than the day that pauses expiry, more than a year, and ten years.
const STEPS_HOURS: [i64; 4] = [1, 20, 400 * 24, 3_650 * 24];

/// A wall clock that jumps, or that runs too fast or too slowly.
pub fn draw(nodes: u64, rng: &mut Rng) -> Fault {
    let target = draw_target(nodes, rng);
    match rng.below(3) {
        0 => Fault::Drift { target, drift_ppm: *rng.pick(&DRIFTS_PPM) },
        _ => Fault::Clock { target, skew_micros: draw_skew(rng) },
    }
}

/// How far a wall clock is off.
pub fn draw_skew(rng: &mut Rng) -> i64 {
    *rng.pick(&[0, -10_000, TOLERATED_SKEW_MICROS, -500_000, 500_000, -3_600_000_000, 3_600_000_000])
}

/// One clock that steps ahead or back by hours or years.
pub fn draw_step(nodes: u64, rng: &mut Rng) -> Fault {
    let (target, skew_micros) = draw_far_off(nodes, rng);
    Fault::ClockStep { target, skew_micros, restarts: false }
}

/// As [`draw_step`], for a node that restarts.
pub fn draw_step_at_start(nodes: u64, rng: &mut Rng) -> Fault {
    let (target, skew_micros) = draw_far_off(nodes, rng);
    Fault::ClockStep { target, skew_micros, restarts: true }
}

fn draw_far_off(nodes: u64, rng: &mut Rng) -> (Target, i64) {
    let target = if rng.chance(1, 2) { Target::Leader } else { Target::Nodes(vec![rng.between(1, nodes)]) };
    (target, *rng.pick(&STEPS_HOURS) * *rng.pick(&[-3_600_000_000, 3_600_000_000]))
}
