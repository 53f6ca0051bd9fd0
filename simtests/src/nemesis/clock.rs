//! Draws clock skew and drift, which may affect latency but never correctness.

use super::{Fault, draw_target};
use crate::rng::Rng;

/// The drift rates of bad and of very bad clocks.
const DRIFTS_PPM: [i64; 6] = [-500, 500, -20_000, 20_000, -300_000, 1_000_000];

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
    *rng.pick(&[0, -10_000, 10_000, -500_000, 500_000, -3_600_000_000, 3_600_000_000])
}
